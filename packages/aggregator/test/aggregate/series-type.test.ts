import assert from "node:assert/strict";
import { test } from "node:test";
import { MetricTypes } from "../../src/aggregate/matching/series-type.ts";

const counter = (name: string) => ({ name, type: 1 });

test("a tenant's x_total makes only its own x a gauge, before or after the metadata", () => {
  const types = new MetricTypes();
  types.notice("b", "x_total");
  for (const tenant of ["a", "b", "c"]) types.learn(tenant, counter("x"));
  types.notice("c", "x_total");
  const found = ["a", "b", "c"].map((tenant) => types.typeOf(tenant, "x"));
  assert.deepEqual(found, ["counter", "gauge", "gauge"]);
});

test("a tenant with too many names leaves room for the metadata of others", () => {
  const types = new MetricTypes();
  for (let index = 0; index < 100_000; index++) types.learn("a", counter(`x${index}`));
  for (const tenant of ["a", "b"]) types.learn(tenant, counter("y"));
  assert.deepEqual([types.typeOf("a", "y"), types.typeOf("b", "y")], ["gauge", "counter"]);
});
