import assert from "node:assert/strict";
import { mock } from "node:test";
import { SeededRandom, SimFileSystem } from "../../../test/support/sim/index.ts";
import * as fc from "fast-check";
import { fuzz } from "../../../test/support/fuzz.ts";
import { observe } from "../../samples/test/observe.ts";
import type { Log } from "../src/pipeline/log.ts";
import type { EncodedEntry } from "../src/pipeline/tail.ts";
import { decodeState } from "../src/storage/state-format.ts";
import { batchOf, type Given } from "./aggregate/harness.ts";
import { rulesOf } from "./aggregate/rules-of.ts";
import { createBed } from "./pipeline-bed.ts";
import { placesOf } from "./places-of.ts";
import { rowsOf } from "./remote-write/harness.ts";

const rules = rulesOf(`
budgets: [{ name: jobs, per: job, share: 4 }]
rules: [{ match: [hits_total, load, size, ballast], without: [pod], interval: 10s }]`);
/** Histograms are slow to close, so that these make each closing take several steps. */
const ballast = Array.from({ length: 50 }, (_, id): Given => {
  return [`ballast{job="${id}"}`, 1_000, observe([1], { schema: 0 })];
});

const sample = fc.record({
  name: fc.constantFrom("hits_total", "load", "size", "passing"),
  job: fc.constantFrom("a", "a", "b"),
  zone: fc.nat(3),
  pod: fc.nat(3),
  ageSeconds: fc.constantFrom(0, 0, 0, 2, 12),
  value: fc.oneof({ weight: 9, arbitrary: fc.nat(99) }, fc.constant("stale" as const)),
});
const step = fc.record({
  samples: fc.array(sample, { maxLength: 20, size: "max" }),
  /** With much that passes through, an entry has only the series that are aggregated. */
  padding: fc.constantFrom(1, 2_000),
  /** What metadata says that `size` is: a counter or a gauge. */
  type: fc.constantFrom(undefined, undefined, 1, 2),
  /**
   * The request comes after some seconds, or right after the leader's next entries, such as those
   * of a closing.
   */
  wait: fc.constantFrom(1, 4, "entry", "entry"),
  follower: fc.constantFrom(...["follows", "follows", "lags", "saves", "restarts", "is replaced"]),
});

/** All queued samples, in no particular order of series. */
async function queueOf(log: Log): Promise<readonly string[]> {
  const rows: string[] = [];
  for await (const { windowMillis, endMillis, requests } of log.queue.all())
    rows.push(...rowsOf(requests).map((row) => JSON.stringify([windowMillis, endMillis, row])));
  return rows.sort();
}

fuzz(
  "a follower has the leader's queue and places, and would go on with the same results",
  { inputs: fc.array(step, { maxLength: 40, size: "max" }), runs: 6 },
  async (steps) => {
    const settings = { passesOriginals: true, maxSeries: 90 };
    const { scheduler, clock, settle, open, lead } = createBed({
      ...{ rules, wallMillis: 1_000_000, ...settings },
    });
    let files = new SimFileSystem();
    const log = await open(new SimFileSystem());
    let follower = await open(files);
    const entries: EncodedEntry[] = [];
    mock.method(log.tail, "push", (entry: EncodedEntry) => void entries.push(entry));
    const follow = (): void => {
      for (const { encoded } of entries.slice(follower.index)) follower.accept(encoded);
    };
    const leader = await lead(log);
    const writes = [leader.write(batchOf(ballast))];
    for (const { samples, padding, type, wait, follower: fate } of steps) {
      if (typeof wait === "number") await scheduler.advanceAndDrain(wait * 1_000);
      const index = log.index;
      const endMillis = clock.wallMillis() + 15_000;
      if (wait === "entry")
        await scheduler.drainUntil(() => log.index > index || clock.wallMillis() > endMillis);
      const given = samples.map(({ name, job, zone, pod, ageSeconds, value }): Given => {
        const seconds = Math.floor(clock.wallMillis() / 1_000) - ageSeconds;
        return [`${name}{job="${job}",pod="${pod}",zone="${zone}"}`, seconds, value];
      });
      given.splice(3, 0, [
        `padding{text="${"x".repeat(padding)}"}`,
        Math.floor(clock.wallMillis() / 1_000),
        1,
      ]);
      const metadata = type && Uint8Array.of(0x08, type, 0x12, 4, ...Buffer.from("size"));
      writes.push(leader.write(batchOf(given, metadata)));
      if (fate === "saves") void follower.copy(follow);
      if (fate === "restarts") follower = await open((files = files.clone(new SeededRandom(1n))));
      const copy = fate === "is replaced" ? await settle(log.copy(() => undefined)) : undefined;
      if (copy !== undefined) await settle(follower.replace(decoded(copy)));
      if (fate !== "lags" && fate !== "saves") follow();
    }
    await settle(Promise.all(writes));
    leader.end();
    follow();
    await settle(follower.idle());
    assert.deepEqual(await queueOf(follower), await queueOf(log));
    assert.deepEqual(placesOf(follower), placesOf(log));

    // Each now closes the open windows by itself. Which new outputs get the last places depends on
    // the order of rows.
    for (const each of [log, follower]) mock.method(each.state.budgets, "admit", () => undefined);
    await Promise.all([lead(log), lead(follower)]);
    await scheduler.advanceAndDrain(40_000);
    assert.deepEqual(await queueOf(follower), await queueOf(log));
    mock.reset();
  },
);

async function* decoded(parts: AsyncIterable<Uint8Array>) {
  for await (const encoded of parts) yield decodeState(encoded);
}
