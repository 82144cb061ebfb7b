import assert from "node:assert/strict";
import { test } from "node:test";
import { createPlacement, removeInstances } from "@quorate/placement";
import { shardTablesOf } from "../../src/routing/shard-table.ts";

test("once a shard set that has left is gone, its successor gets its old samples", () => {
  const instances = ["a", "b"].map((id) => ({ id, url: `http://${id}`, isolationGroup: id }));
  const both = createPlacement(instances, { replicas: 1, shards: 2 });
  const placement = removeInstances(both, ["b"], { nowMillis: 0 });
  assert.deepEqual(shardTablesOf(placement, [])[0]?.originals, [1, 2]);
  const [table, ...later] = shardTablesOf(placement, [2]);
  assert.deepEqual([table?.originals, table?.results, later], [[1, 1], [[1], [1]], []]);
});
