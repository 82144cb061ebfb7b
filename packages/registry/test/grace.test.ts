import assert from "node:assert/strict";
import { test } from "node:test";
import { SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { type Change, Grace } from "../src/grace.ts";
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
    const scheduler = new SimScheduler();
    const later = [] as Change[];
    const grace = new Grace(new SimTimers(scheduler), (changes) => later.push(...changes));
    grace.filter(
      { revision: 5, isReload: true, changes: [] },
      { clusterId: 1n, lateMillis: 0 },
      [],
    );
    const reload = { revision: 9, isReload: true, changes: [written] };
    assert.deepEqual(grace.filter(reload, { clusterId, lateMillis: 0 }, removal), shown);
    await scheduler.advanceAndDrain(10_000);
    assert.deepEqual(later, delayed);
  }
});

test("what has only expired while the catalog was cut off stays in service for ten seconds", async () => {
  const instance = (status: string, by: string, lease = 1n, maintenance?: object) => {
    const node = { name: "a", definition: {}, checks: [{ id: "serfHealth", lease }] };
    return {
      node,
      definition: { id: "x", maintenance },
      status,
      checks: [{ status, by }],
    } as never;
  };
  const healthy = instance("passing", "a");
  const expired = instance("critical", "");
  for (const [name, lateMillis, next, isHeld] of [
    ["expired in a short absence", 12_000, expired, true],
    ["expired with its agent in a long one", 25_000, instance("critical", "", 2n), true],
    ["expired although its agent stayed", 25_000, expired, false],
    ["expired before its eyes", 2_000, expired, false],
    ["failed its check", 12_000, instance("critical", "a"), false],
    ["in maintenance", 12_000, instance("critical", "", 1n, {}), false],
    ["deregistered", 12_000, undefined, false],
  ] as const) {
    const scheduler = new SimScheduler();
    const later = [] as Change[];
    const grace = new Grace(new SimTimers(scheduler), (changes) => later.push(...changes));
    const update = { revision: 5, isReload: false, changes: [] };
    const shown = grace.filter(update, { clusterId: 1n, lateMillis }, [[healthy, next]]);
    await scheduler.advanceAndDrain(10_000);
    assert.deepEqual([shown.length, later.length], isHeld ? [0, 1] : [1, 0], name);
  }
});
