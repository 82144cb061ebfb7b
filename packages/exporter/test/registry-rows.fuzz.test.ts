/**
 * Any client may write rows of the registry: none crashes a reader or takes more than linear time
 * (S11).
 */
import assert from "node:assert/strict";
import { parseInstance } from "@quorate/client";
import { damage, fuzz, fuzzDamage } from "../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../test/support/growth.ts";
import { fc } from "../../../test/support/property.ts";
import { targetGroups } from "../../registry/src/http-sd.ts";

/** Reads a row as the exporter does, up to the labels that Prometheus gets. */
function read(text: string): void {
  const parsed = parseInstance("web/a", text);
  const groups = targetGroups("instance" in parsed ? [parsed.instance] : [], {
    services: [],
    tags: [],
  });
  for (const [name, value] of groups.flatMap(({ labels }) => Object.entries(labels)))
    assert.ok(/^\w+$/.test(name) && typeof value === "string", name);
}

const key = fc.oneof(fc.string(), fc.constantFrom("__proto__", "toString"));
const rows = fc.record(
  {
    address: fc.oneof(
      fc.constantFrom("a:1", "a"),
      fc.webUrl({ withQueryParameters: true }),
      fc.jsonValue(),
    ),
    port: fc.oneof(fc.nat(70_000), fc.jsonValue()),
    metadata: fc.oneof(fc.dictionary(key, fc.string()), fc.jsonValue()),
    tags: fc.oneof(fc.array(fc.string()), fc.jsonValue()),
  },
  { requiredKeys: ["address"] },
);

fuzz(
  "a row, damaged or not, is invalid or gives valid labels",
  { inputs: fc.tuple(rows, fc.array(fuzzDamage, { maxLength: 1 })), runs: 500 },
  ([row, damages]) => read(damages.reduce(damage, Buffer.from(JSON.stringify(row))).toString()),
);

growsLinearly<string>("reading a row takes linear time", {
  shapes: {
    "a long name": (size) =>
      JSON.stringify({ address: "a:1", metadata: { ["-".repeat(size)]: "" } }),
    "deep lists": (size) =>
      `{"address":"a:1","tags":${"[".repeat(size / 2)}${"]".repeat(size / 2)}}`,
    "a long host": (size) => JSON.stringify({ address: `${"a".repeat(size)} `, port: 1 }),
    "many tags": (size) => `{"address":"a:1","tags":[${'"a",'.repeat(size / 4)}"a"]}`,
  },
  read,
  isRefusal: () => false,
  size: 2 ** 17,
});
