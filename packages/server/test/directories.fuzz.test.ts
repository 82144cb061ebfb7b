/** The /v2 API of a real member: its limits, its cost, and arbitrary requests (S11). */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { request, type IncomingMessage } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { noopLogger } from "@quorate/platform";
import { fuzz } from "../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../test/support/growth.ts";
import { fc } from "../../../test/support/property.ts";
import { listBelow, type Node } from "../../gateway/src/directories/node.ts";
import { loadOptions } from "../src/config/load.ts";
import { startServer } from "../src/server.ts";

const scratch = await mkdtemp(join(tmpdir(), "quorate-v2-"));
const socketPath = join(scratch, "clients");
const flags = [
  `--data-dir=${scratch}/data`,
  `--listen-peer-urls=unix://${scratch}/peers:1`,
  `--listen-client-urls=unix://${socketPath}`,
];
const loaded = await loadOptions(flags, {});
assert.ok(loaded.kind === "run", JSON.stringify(loaded));
const events = { onFatal: assert.fail, onRemoved: () => undefined };
const server = await startServer(loaded.options, noopLogger, events);
await server.ready;
after(async () => {
  await server.close();
  await rm(scratch, { recursive: true });
});

async function send(method: string, path: string, body = ""): Promise<[number, string]> {
  const headers = { "content-length": Buffer.byteLength(body) };
  const sent = request({ socketPath, method, path, headers }).end(body);
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  return [response.statusCode ?? 0, await text(response)];
}

test("a request past a limit is refused with that limit", async () => {
  const role = (read: readonly string[]): string =>
    JSON.stringify({ role: "r", permissions: { kv: { read } } });
  const cases: readonly (readonly [string, string, number, RegExp])[] = [
    [`keys${"/a".repeat(64)}`, "value=1", 201, /"set"/],
    [`keys${"/b".repeat(65)}`, "value=1", 400, /more than 64 levels/],
    ["keys/large", `value=${"x".repeat(1_600_000)}`, 413, /--max-request-bytes/],
    ["keys/large", `value=${"x".repeat(5_000_000)}`, 413, /--max-request-bytes/],
    ["keys/fields", "a&".repeat(1_000), 400, /more than 1000 fields/],
    ["auth/roles/r", role(["/a".repeat(65)]), 400, /more than 64 levels/],
    ["auth/roles/r", role(Array.from({ length: 1_001 }, () => "/a")), 400, /1000 entries/],
    ["auth/roles/r", role([`/${"a".repeat(2 ** 18)}`]), 413, /262144 bytes/],
  ];
  for (const [path, body, status, message] of cases) {
    const response = await send("PUT", `/v2/${path}`, body);
    assert.equal(response[0], status, response[1]);
    assert.match(response[1], message);
  }
});

test("a plain listing has all entries around large subdirectories", async () => {
  const numbered = (prefix: string): string[] =>
    Array.from({ length: 600 }, (_, index) => `${prefix}${1_000 + index}`);
  const entries = ["a", "b.txt", "b/", "b0", "c/", ...numbered("d"), "e/"];
  const keys = ["", ...entries, ...numbered("b/"), ...numbered("c/"), ...numbered("e/")];
  while (keys.length > 0) {
    const success = keys
      .splice(0, 128)
      .map((key) => ({ request_put: { key: btoa(`/v2/keys/list/${key}`) } }));
    assert.equal((await send("POST", "/v3beta/kv/txn", JSON.stringify({ success })))[0], 200);
  }
  const list = async (query: string): Promise<readonly Node[]> => {
    const [, body] = await send("GET", `/v2/keys/list${query}`);
    return (JSON.parse(body) as { node: Node }).node.nodes ?? [];
  };
  const plain = await list("");
  const recursive = await list("?recursive=true");
  assert.deepEqual(
    plain.map(({ key = "", dir }) => `${key.slice("/list/".length)}${dir ? "/" : ""}`),
    entries,
  );
  assert.deepEqual(
    recursive.map((node) => ({ ...node, nodes: [] })),
    plain.map((node) => ({ ...node, nodes: [] })),
  );
  assert.deepEqual(
    recursive.flatMap(({ nodes }) => nodes?.length ?? []),
    [600, 600, 600],
  );
  assert.equal((await send("DELETE", "/v2/keys/list?dir=true"))[0], 403);
});

const name = fc.constantFrom("a", "b", "_c", "..", "", "%00", "%", "%2F", "%C3%BC", "%ff", "*");
const field = fc.tuple(
  fc.constantFrom(
    "value",
    "ttl",
    "dir",
    "recursive",
    "refresh",
    "prevExist",
    "prevIndex",
    "prevValue",
  ),
  fc.constantFrom("", "true", "false", "0", "100", "-1", "999999999999999", "%", "x"),
);
const form = fc
  .array(field, { maxLength: 3 })
  .map((fields) => fields.map((each) => each.join("=")).join("&"));
const value = fc.oneof(
  fc.array(
    name.map((each) => `/${each}`),
    { maxLength: 2 },
  ),
  fc.jsonValue({ maxDepth: 2 }),
);
const json = fc.record(
  {
    user: fc.constant("a"),
    role: fc.constant("a"),
    roles: value,
    grant: fc.oneof(value, fc.record({ kv: fc.record({ write: value }) })),
    permissions: fc.record({ kv: fc.record({ read: value }) }),
  },
  { requiredKeys: ["user", "role"] },
);
const requests = fc.tuple(
  fc.constantFrom("GET", "PUT", "POST", "DELETE", "PATCH"),
  fc.constantFrom("keys/fuzz", "keys/fuzz", "auth/roles", "auth/users", "members"),
  fc.array(name, { maxLength: 3 }),
  form,
  fc.oneof(
    form,
    json.map((each) => JSON.stringify(each)),
  ),
);

fuzz(
  "no request gets a status that blames the server",
  { inputs: requests, runs: 300 },
  async ([method, route, names, query, body]) => {
    const [status, response] = await send(method, `/v2/${route}/${names.join("/")}?${query}`, body);
    assert.ok(status < 500, response);
  },
);

growsLinearly<readonly Node[]>("a recursive listing takes linear time", {
  shapes: {
    "many directories": (size) =>
      Array.from({ length: size / 32 }, (_, index): Node[] => [
        { key: `/${index}`, dir: true },
        { key: `/${index}/file` },
      ]).flat(),
  },
  read: (nodes) => listBelow("", nodes),
  isRefusal: () => false,
});
