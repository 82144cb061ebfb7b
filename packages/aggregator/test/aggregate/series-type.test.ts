import assert from "node:assert/strict";
import { test } from "node:test";
import { MetricTypes } from "../../src/aggregate/matching/series-type.ts";
import { list, record, text } from "../../src/model/record-codec.ts";
import { typesCodec } from "../../src/storage/entry.ts";

const counter = (name: string) => ({ name, type: 1 });

test("a tenant's x_total takes the type of only its own x back, before or after the metadata", () => {
  const types = new MetricTypes();
  types.notice("b", "x_total");
  for (const tenant of ["a", "b", "c"]) types.learn(tenant, counter("x"));
  types.notice("c", "x_total");
  const found = ["a", "b", "c"].map((tenant) => types.typeOf(tenant, "x"));
  assert.deepEqual(found, ["counter", undefined, undefined]);
});

test("a tenant with too many names leaves room for the metadata of others", () => {
  const types = new MetricTypes();
  for (let index = 0; index < 100_000; index++) types.learn("a", counter(`x${index}`));
  for (const tenant of ["a", "b"]) types.learn(tenant, counter("y"));
  assert.deepEqual([types.typeOf("a", "y"), types.typeOf("b", "y")], [undefined, "counter"]);
});

test("stored types load, and 0.6.0 finds in them only its own exceptions", () => {
  const own = [
    { tenant: "", name: "x", type: "counter" },
    { tenant: "", name: "x_count", type: "gauge" },
  ] as const;
  const all = [...own, { tenant: "a", name: "y", type: "gauge" }] as const;
  const stored = typesCodec.write(all);
  assert.partialDeepStrictEqual(typesCodec.read(stored), all);
  const earlier = list(record({ tenant: ["tenant", text], name: ["name", text] }));
  const names = own.map(({ tenant, name }) => ({ tenant, name }));
  assert.deepEqual(earlier.read(stored), [...names, { tenant: "", name: "" }]);
  assert.deepEqual(typesCodec.read(names), own);
});
