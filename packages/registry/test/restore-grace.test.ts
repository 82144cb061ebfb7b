import assert from "node:assert/strict";
import { test } from "node:test";
import { SimScheduler, SimTimers } from "@quorate/platform/sim";
import { type Change, RestoreGrace } from "../src/restore-grace.ts";
import type { Row } from "../src/rows.ts";
import type { Instance } from "../src/views.ts";

test("a recovery is told by its cluster id, if neither revisions nor rows show it", async () => {
  const instance = { node: { name: "a" }, definition: { id: "x" }, status: "passing" } as Instance;
  const removal: readonly Change[] = [[instance, undefined]];
  // Another agent has already written to the new cluster.
  const written = { key: "b", row: { modRevision: 9 } as Row, previous: undefined, revision: 9 };
  for (const [clusterId, shown, delayed] of [
    [1n, removal, []],
    [2n, [], removal],
  ] as const) {
    const [scheduler, later] = [new SimScheduler(), [] as Change[]];
    const grace = new RestoreGrace(new SimTimers(scheduler), (changes) => later.push(...changes));
    grace.filter({ revision: 5, isReload: true, changes: [] }, 1n, []);
    const reload = { revision: 9, isReload: true, changes: [written] };
    assert.deepEqual(grace.filter(reload, clusterId, removal), shown);
    await scheduler.advanceAndDrain(10_000);
    assert.deepEqual(later, delayed);
  }
});
