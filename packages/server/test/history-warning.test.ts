import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { RecordingLogger } from "../../../test/support/platform/index.ts";
import { warnOfGrowingHistory } from "../src/node/history-warning.ts";

test("a member warns of a growing history seldom, and not while a client compacts", async () => {
  const scheduler = new SimScheduler();
  const logger = new RecordingLogger();
  const runtime = { clock: new SimClock(scheduler), timers: new SimTimers(scheduler), logger };
  const store = { revision: 1_000, compactRevision: 0, keys: 10, sizeInUseBytes: 0 };
  const options = { autoCompaction: { mode: "off" }, quotaBytes: 100e6 } as const;
  const warning = warnOfGrowingHistory(options, () => store, runtime);
  for (const [name, change, hours, warnings] of [
    ["a small store", { sizeInUseBytes: 9e6 }, 1, 0],
    ["a tenth of the quota", { sizeInUseBytes: 10e6 }, 1, 1],
    ["a little more", { sizeInUseBytes: 14e6 }, 1, 1],
    ["half as much again", { sizeInUseBytes: 15e6 }, 1, 2],
    ["a compaction", { sizeInUseBytes: 60e6, compactRevision: 10 }, 24, 2],
    ["no further compaction", {}, 2, 3],
  ] as const) {
    Object.assign(store, change);
    await scheduler.advanceAndDrain(hours * 3_600_000);
    assert.equal(logger.messages("warn").length, warnings, name);
  }
  assert.match(logger.messages().join(), /--auto-compaction-retention=1h/);
  warning.close();
});
