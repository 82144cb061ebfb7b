import assert from "node:assert/strict";
import { KeyValue } from "@quorate/client";
import * as fc from "fast-check";
import { damage, fuzz, fuzzDamage } from "../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../test/support/growth.ts";
import { parseForeignRow } from "../src/foreign-rows.ts";
import { CatalogKeys, parseRow } from "../src/rows.ts";
import { checkOf, serviceOf } from "./definitions.ts";

const keys = new CatalogKeys("/");
const formats = ["registry", "grpc", "go-zero", "kratos", "go-micro", "skydns"] as const;
const definition = serviceOf("a", { checks: [checkOf("a")] });
const ownKeys = [keys.instance("n", definition), keys.node("n"), keys.state("n", "a")];
const values = [
  definition,
  { address: "h", taggedAddresses: {}, meta: {}, isExternal: false, checks: [] },
  { status: "passing", output: "", sinceMillis: 1, by: "n", ttlSeconds: 1 },
  { address: "h:1", Addr: "[::1]:1", host: "h", port: 1, endpoints: ["grpc://h:1"] },
  { nodes: [{ id: "a", address: "h:1", metadata: { a: [] } }], catalog: { node: "n", id: "a" } },
].map((value) => Buffer.from(JSON.stringify(value)));

function pair(key: string, value: string | Uint8Array): KeyValue {
  const stamp = { createRevision: 1, modRevision: 1, version: 1, lease: 0n };
  return new KeyValue({ ...stamp, key: Buffer.from(key), value: Buffer.from(value) });
}

/** Reads a value in every way. What is accepted must be usable, and what is not has a reason. */
function read(value: string | Uint8Array): void {
  const rows = [
    ...[...ownKeys, keys.writes("n")].map((key) => parseRow(keys, pair(key, value))),
    ...formats.map((format) => parseForeignRow({ format, prefix: "/" }, pair("/web/a", value))),
  ];
  for (const row of rows) {
    if (row.kind === "invalid") assert.notEqual(row.problem, "");
    if (row.kind === "writes") assert.ok(Number.isSafeInteger(row.offset));
    if (row.kind === "instances")
      for (const { address, definition: found } of row.instances)
        assert.ok(address !== "" && found.port >= 0 && found.port <= 65_535);
  }
}

fuzz(
  "damaged rows are read or skipped",
  {
    inputs: fc.oneof(
      fc.json(),
      fc.tuple(fc.constantFrom(...values), fuzzDamage).map((both) => damage(...both)),
    ),
    runs: 200,
  },
  read,
);

const name = fc.string({ unit: fc.constantFrom("%", "/", "2", "5", "F", "é", " "), minLength: 1 });

fuzz(
  "names come back from their keys",
  { inputs: fc.tuple(name, name, name), runs: 300 },
  ([node, service, id]) => {
    const given = serviceOf(id, { service });
    const row = parseRow(keys, pair(keys.instance(node, given), JSON.stringify(given)));
    assert.deepEqual([row.node, row.kind === "instance" && row.definition], [node, given]);
  },
);

growsLinearly("rows are read in linear time", {
  shapes: {
    "a long address": (size) => `${"a".repeat(size)} `.repeat(2),
    "a long path": (size) => JSON.stringify({ Addr: `h${"/?".repeat(size / 2)}\n` }),
    "deep metadata": (size) =>
      `{"Addr":"h:1","Metadata":{"a":${"[".repeat(size / 2)}${"]".repeat(size / 2)}}}`,
    "many wrong checks": (size) => JSON.stringify({ checks: Array(size / 16).fill({}) }),
    "many endpoints": (size) => JSON.stringify({ endpoints: Array(size / 8).fill("a://b") }),
  },
  read,
  isRefusal: () => false,
  size: 2 ** 16,
});
