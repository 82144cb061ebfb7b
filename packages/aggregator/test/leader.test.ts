import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { RecordingLogger } from "../../../test/support/platform/index.ts";
import { tickMillis } from "../src/model/times.ts";
import { Tail } from "../src/pipeline/tail.ts";
import { Leader, type LeaderDependencies } from "../src/replication/leader.ts";
import { logVersion } from "../src/storage/entry.ts";

const mebibyte = 1024 * 1024;

/** @returns Whether a leader keeps its entries for a connected follower that is so far behind. */
async function keepsEntries(behindMebibytes: number, checkpointMebibytes: number) {
  const scheduler = new SimScheduler();
  const tail = new Tail();
  tail.reset({ term: 1, index: 0 });
  const log = {
    ...{ replica: "a/1", tail, index: 1, written: 1, synced: 1 },
    checkpointBytes: checkpointMebibytes * mebibyte,
    state: { budgets: { ledger: {} } },
  };
  tail.push({ term: 1, index: 1, encoded: { length: behindMebibytes * mebibyte } as Uint8Array });
  const leader = new Leader({ term: 1, leader: "a/1", url: "", members: ["a/1"] }, undefined, {
    log,
    logger: new RecordingLogger(),
    timers: new SimTimers(scheduler),
    senders: { now: {}, watermarks: { save: () => undefined } },
  } as unknown as LeaderDependencies);
  const messages = new PassThrough({ objectMode: true });
  messages.write({ kind: "hello", replica: "b/1", term: 1, index: 0, version: logVersion });
  await leader.serve(messages, undefined).next();
  const running = leader.run();
  await scheduler.advanceAndDrain(2 * tickMillis);
  leader.end();
  await running;
  return tail.sizeBytes > 0;
}

test("a follower that catches up may be further behind by the size of the state that it has copied", async () => {
  assert.equal(await keepsEntries(1_000, 900), true);
  assert.equal(await keepsEntries(1_000, 1), false);
});
