/** Values that callers pass to the client: texts, keys, endpoints, options and instances. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { runInNewContext } from "node:vm";

import { fc } from "../../../test/support/property.ts";

import {
  compare,
  connect,
  formatInstance,
  instanceProblems,
  InvalidOptionsError,
  parseInstance,
} from "@quorate/client";

import { damage, fuzzBytes, fuzzDamage } from "../../../test/support/fuzz.ts";
import { toBytes } from "../src/bytes.ts";
import { parseEndpoint } from "../src/endpoints/endpoint-address.ts";
import {
  keyAfter,
  prefixEnd,
  toWireRange,
  type KeyRange,
  type WireRange,
} from "../src/calls/key-range.ts";

const seed = 1;
const bytes = (...values: number[]): Uint8Array => new Uint8Array(values);

test("Keys and values that are neither text nor bytes are rejected, not written as empty", async () => {
  // Nothing is sent, so no server is needed.
  await using client = connect({ endpoints: ["127.0.0.1:1"] });
  const refusal = { code: "invalid-argument" };
  for (const value of [undefined, null, 5, true, 5n, ["a"], { a: 1 }]) {
    await assert.rejects(async () => Reflect.apply(client.put, client, ["a", value]), refusal);
    await assert.rejects(async () => Reflect.apply(client.put, client, [value, "a"]), refusal);
    assert.throws(() => Reflect.apply(client.namespace, client, [value]), refusal);
    assert.throws(() => Reflect.apply(compare.value, compare, ["a", "==", value]), refusal);
  }
  const call = { deadlineMillis: Number.NaN };
  await assert.rejects(client.put("a", "b", call), refusal);
  await assert.rejects(client.snapshot(call).next(), refusal);
});

test("Byte arrays are used as they are, even from another realm", () => {
  const other: unknown = runInNewContext("new Uint8Array([1, 2])");
  for (const each of [bytes(1, 2), other]) {
    assert.equal(Reflect.apply(toBytes, undefined, [each]), each);
  }
  assert.deepEqual(toBytes("é"), bytes(0xc3, 0xa9));
});

/**
 * Few distinct bytes, including the lowest and highest, so that random keys often hit a boundary.
 */
const borderKey = fc
  .array(fc.constantFrom(0, 1, 0x61, 0xfe, 0xff), { minLength: 1, maxLength: 3 })
  .map((values) => new Uint8Array(values));

/** Whether a wire range contains a key, as etcd's server defines it. */
function contains(range: WireRange, candidate: Uint8Array): boolean {
  if (range.rangeEnd.length === 0) return Buffer.compare(range.key, candidate) === 0;
  if (Buffer.compare(candidate, range.key) < 0) return false;
  if (range.rangeEnd.length === 1 && range.rangeEnd[0] === 0) return true;
  return Buffer.compare(candidate, range.rangeEnd) < 0;
}

function startsWith(candidate: Uint8Array, prefix: Uint8Array): boolean {
  return Buffer.compare(candidate.subarray(0, prefix.length), prefix) === 0;
}

test("A range contains exactly its keys, also in a namespace", async () => {
  const ranges: fc.Arbitrary<KeyRange> = fc.oneof(
    borderKey,
    borderKey.map((from) => ({ from })),
    fc
      .tuple(borderKey, borderKey)
      .filter(([, end]) => Buffer.compare(end, bytes(0)) !== 0)
      .map(([begin, end]) => ({ begin, end })),
    fc.constant({ prefix: "" }),
    fc.constant({ from: "" }),
  );
  await fc.assert(
    fc.property(ranges, borderKey, borderKey, (range, prefix, candidate) => {
      const isPrefixed = startsWith(candidate, prefix);
      assert.equal(contains(toWireRange({ prefix }), candidate), isPrefixed);
      const after = keyAfter(prefix);
      assert.ok(Buffer.compare(prefix, after) < 0);
      assert.ok(Buffer.compare(candidate, prefix) <= 0 || Buffer.compare(after, candidate) <= 0);
      const full = new Uint8Array([...prefix, ...candidate]);
      const outside = contains(toWireRange(range), candidate);
      assert.equal(contains(toWireRange(range, prefix), full), outside, "inside");
      if (!isPrefixed) assert.equal(contains(toWireRange(range, prefix), candidate), false);
    }),
    { seed, numRuns: 1_000 },
  );
});

test("Ranges at the ends of the key space are encoded as the protocol requires", () => {
  assert.deepEqual(prefixEnd(bytes(0x61, 0xff)), bytes(0x62));
  assert.deepEqual(prefixEnd(bytes(0xff, 0xff)), bytes(0));
  for (const all of [{ prefix: "" }, { from: "" }]) {
    assert.deepEqual(toWireRange(all), { key: bytes(0), rangeEnd: bytes(0) });
  }
  assert.deepEqual(toWireRange("", bytes(0x61)).key, bytes(), "the server refuses an empty key");
  for (const end of ["", "\0"]) {
    assert.throws(() => toWireRange({ begin: "a", end }), { code: "invalid-argument" });
  }
});

test("parseEndpoint accepts every form that etcd's tools accept", () => {
  const cases: readonly (readonly [string, string, boolean | undefined])[] = [
    ["127.0.0.1:2379", "127.0.0.1:2379", undefined],
    ["http://127.0.0.1:2379", "127.0.0.1:2379", false],
    ["https://store.example:2379/", "store.example:2379", true],
    ["[::1]:2379", "[::1]:2379", undefined],
    ["http://[::1]:2379", "[::1]:2379", false],
    ["unix:///run/store.sock", "unix:/run/store.sock", false],
    ["unixs:///run/store.sock", "unix:/run/store.sock", true],
    ["127.0.0.1:2379/", "127.0.0.1:2379", undefined],
    ["unix:relative", "unix:relative", false],
  ];
  for (const [text, target, secure] of cases) {
    const address = parseEndpoint(text);
    assert.deepEqual([address?.target, address?.secure], [target, secure], text);
  }
  const hosts = ["", "127.0.0.1", "127.0.0.1:99999", "127.0.0.1:0", "a b:1", "unix:"];
  for (const text of [...hosts, "ftp://a:1", "http:127.0.0.1:1", "http://127.0.0.1:1/path"]) {
    assert.equal(parseEndpoint(text), undefined, text);
  }
});

test("The examples in the READMEs are plain JavaScript for the oldest supported Node", () => {
  for (const name of ["client", "recipes"]) {
    const page = readFileSync(new URL(`../../${name}/README.md`, import.meta.url), "utf8");
    const samples = [...page.matchAll(/^```ts\n([^]*?)^```$/gm)].map(([, sample]) => sample);
    assert.ok(samples.length > 0);
    for (const input of samples) {
      const { stderr, status } = spawnSync(
        process.execPath,
        ["--check", "--input-type=module", "-"],
        { input, encoding: "utf8", env: {} },
      );
      assert.equal(status, 0, `${name}: ${stderr}`);
    }
  }
});

test("connect reports all invalid options at once", () => {
  const wrong = {
    endpoints: ["nonsense"],
    tls: { cert: "x" },
    auth: { user: "", password: "" },
    defaultDeadlineMillis: 0,
    keepalive: { timeMillis: 10 },
    watchBuffer: { maxEvents: Number.NaN },
  };
  assert.throws(
    () => connect(wrong),
    (error: unknown) => {
      assert.ok(error instanceof InvalidOptionsError && error.code === "invalid-options");
      const names = error.problems.map((problem) => problem.split(":")[0]);
      const limits = ["defaultDeadlineMillis", "keepaliveTimeMillis", "maxWatchBufferEvents"];
      assert.deepEqual(names, ["endpoints", "tls", "auth.user", ...limits]);
      return true;
    },
  );
  assert.throws(() => connect({ endpoints: [] }), /at least one/);
  // Calls that are possible in plain JavaScript.
  for (const options of [undefined, "127.0.0.1:2379", {}]) {
    const call = (): unknown => Reflect.apply(connect, undefined, [options]);
    assert.throws(call, /^InvalidOptionsError: Invalid options: .*"127\.0\.0\.1:2379"/);
  }
});

test("Invalid registry rows are reported with the reason", () => {
  const cases: readonly (readonly [string, string, RegExp])[] = [
    ...["web", "web/", "/a", "../a", "a b/c", "web/a/b"].map(
      (name) => [name, "{}", /key/] as const,
    ),
    ["web/a", "", /not JSON/],
    ["web/a", "[]", /not a JSON object/],
    ["web/a", "null", /not a JSON object/],
    ["web/a", "{}", /address/],
    ["web/a", '{"address":7}', /address/],
    ["web/a", `{"address":"${"x".repeat(2_000)}"}`, /address/],
    ["web/a", '{"address":"a","metadata":{"x":1}}', /metadata/],
    ["web/a", '{"address":"a","metadata":["x"]}', /metadata/],
    ["web/a", '{"address":"a","tags":"x"}', /tags/],
    ["web/a", '{"address":"a","tags":[1]}', /tags/],
    ["web/a", " ".repeat(300_000), /too long/],
  ];
  for (const [name, text, problem] of cases) {
    const parsed = parseInstance(name, text);
    assert.match("problem" in parsed ? parsed.problem : "an instance", problem, `${name} ${text}`);
  }
  assert.deepEqual(parseInstance("api/host-1:80", '{"address":"h:80","other":[]}'), {
    instance: {
      service: "api",
      id: "host-1:80",
      address: "h:80",
      tags: [],
      metadata: Object.create(null) as object,
    },
  });
});

test("A row's port is added to an address that has none", () => {
  const cases: readonly (readonly [address: string, port: unknown, expected: string])[] = [
    ["10.0.0.1", 80, "10.0.0.1:80"],
    ["web-1.example", "80", "web-1.example:80"],
    ["fd00::1", 80, "[fd00::1]:80"],
    ["[fd00::1]", 80, "[fd00::1]:80"],
    ["https://web/metrics", 8443, "https://web:8443/metrics"],
    ["web:81", 80, "web:81"],
    ["web:81", "http", "web:81"],
    ["web", 0, "web"],
    ...[65_536, -1, 1.5, "http", [80]].map(
      (port) => ["web", port, "port: expected a number from 1 to 65535"] as const,
    ),
  ];
  for (const [address, port, expected] of cases) {
    const row = JSON.stringify({ address, port });
    const parsed = parseInstance("web/a", row);
    assert.equal("problem" in parsed ? parsed.problem : parsed.instance.address, expected, row);
  }
});

const metadataKeys = fc.oneof(fc.string(), fc.constantFrom("__proto__", "constructor"));

test("An instance is read as it was written; any other row is either valid or reported", async () => {
  const instances = fc.record({
    service: fc.constantFrom("web", "api"),
    id: fc.stringMatching(/^[A-Za-z0-9._:-]{1,20}$/),
    address: fc.string({ minLength: 1, maxLength: 40 }),
    metadata: fc.dictionary(metadataKeys, fc.string(), { maxKeys: 4 }),
    tags: fc.array(fc.string(), { maxLength: 4 }),
  });
  const value = fc.oneof(fc.jsonValue(), fc.constantFrom<unknown>("h:80", ["a"], { a: "b" }));
  const fields = fc.record({ address: value, metadata: value, tags: value }, { requiredKeys: [] });
  const rows = fc.oneof(
    fc.tuple(fields, fc.array(fuzzDamage, { maxLength: 1 })).map(([row, damages]) => {
      return damages.reduce<Buffer>(damage, Buffer.from(JSON.stringify(row))).toString("utf8");
    }),
    fuzzBytes(80).map((each) => Buffer.from(each).toString("utf8")),
  );
  await fc.assert(
    fc.property(instances, rows, (instance, row) => {
      const name = `${instance.service}/${instance.id}`;
      assert.deepEqual(instanceProblems(instance), []);
      const parsed = parseInstance(name, formatInstance(instance));
      assert.ok("instance" in parsed);
      const { metadata: read, ...rest } = parsed.instance;
      const { metadata: written, ...wanted } = instance;
      assert.deepEqual({ ...rest }, { ...wanted });
      assert.equal(Object.getPrototypeOf(read), null);
      assert.deepEqual(Object.entries(read), Object.entries(written));
      const other = parseInstance(name, row);
      if ("problem" in other) assert.notEqual(other.problem, "");
      else assert.deepEqual(parseInstance(name, formatInstance(other.instance)), other);
    }),
    { seed, numRuns: 500 },
  );
});

test("A prefix that is a Buffer is left as it is", () => {
  const prefix = Buffer.from("ab");
  const { key, rangeEnd } = toWireRange({ prefix });
  assert.deepEqual(
    [prefix, key, rangeEnd].map((each) => Buffer.from(each).toString()),
    ["ab", "ab", "ac"],
  );
});
