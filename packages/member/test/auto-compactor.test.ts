import type { AutoCompaction } from "@quorate/member";
import assert from "node:assert/strict";
import { test } from "node:test";
import { noopLogger } from "@quorate/platform";
import { SimClock, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { AutoCompactor } from "../src/auto-compactor.ts";

function start(policy: AutoCompaction): {
  readonly scheduler: SimScheduler;
  readonly target: { isLeader: boolean; isRefusing: boolean; currentRevision: number };
  readonly compacted: string[];
  readonly compactor: AutoCompactor;
} {
  const scheduler = new SimScheduler();
  const compacted: string[] = [];
  const target = {
    isLeader: true,
    isRefusing: false,
    currentRevision: 1,
    compact: (revision: number) => {
      if (target.isRefusing) return Promise.reject(new Error("no leader"));
      compacted.push(`${scheduler.nowMillis / 60_000}m:${revision}`);
      return Promise.resolve();
    },
  };
  const compactor = new AutoCompactor(policy, target, {
    clock: new SimClock(scheduler),
    timers: new SimTimers(scheduler),
    logger: noopLogger,
  });
  return { scheduler, target, compacted, compactor };
}

test("AutoCompactor compacts an idle store once", () => {
  for (const policy of [
    { mode: "periodic", retentionMillis: 60_000 },
    { mode: "revision", retentionRevisions: 10 },
  ] as const) {
    const { scheduler, target, compacted } = start(policy);
    const get = () => Number(compacted.at(-1)?.split(":")[1] ?? -1);
    Object.defineProperty(target, "compactRevision", { get });
    target.currentRevision = 100;
    scheduler.advance(3_600_000);
    assert.equal(compacted.length, 1, policy.mode);
  }
});

test("AutoCompactor in periodic mode compacts to the revision of one retention ago", () => {
  const policy = { mode: "periodic", retentionMillis: 30 * 60_000 } as const;
  const { scheduler, target, compacted } = start(policy);
  for (let minute = 0; minute < 100; minute += 1) {
    target.currentRevision += 10;
    scheduler.advance(60_000);
  }
  assert.deepEqual(compacted, ["33m:31", "63m:331", "93m:631"]);
});

test("AutoCompactor in periodic mode tries again at the next sample after a refusal", async () => {
  const { scheduler, target, compacted } = start({ mode: "periodic", retentionMillis: 600_000 });
  target.isRefusing = true;
  for (let minute = 0; minute < 24; minute += 1) {
    target.isRefusing = minute < 13;
    scheduler.advance(60_000);
    // The refusal arrives in a turn of its own.
    await new Promise(setImmediate);
  }
  assert.deepEqual(compacted, ["14m:1", "24m:1"]);
});

test("AutoCompactor in revision mode keeps the newest revisions, every five minutes, on the leader", () => {
  const { scheduler, target, compacted } = start({ mode: "revision", retentionRevisions: 100 });
  target.currentRevision = 90;
  scheduler.advance(5 * 60_000);
  target.currentRevision = 500;
  scheduler.advance(5 * 60_000);
  target.isLeader = false;
  scheduler.advance(5 * 60_000);
  assert.deepEqual(compacted, ["10m:400"]);
});

test("AutoCompactor does nothing when it is off or closed", () => {
  const off = start({ mode: "off" });
  off.scheduler.advance(1e9);
  const closed = start({ mode: "revision", retentionRevisions: 1 });
  closed.target.currentRevision = 100;
  closed.compactor.close();
  closed.scheduler.advance(1e9);
  assert.deepEqual([...off.compacted, ...closed.compacted], []);
});
