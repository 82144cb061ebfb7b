import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeClock, NodeFileSystem, NodeRandom, NodeTimers, noopLogger } from "@quorate/platform";
import { readBatch } from "@quorate/samples";
import { encodeSamples } from "../../../test/support/traffic/write-request.ts";
import { type Backoff, backoffs } from "../src/model/backoff.ts";
import { decodeQueued } from "../src/model/queued-request.ts";
import { compressedOf } from "../src/model/routed-part.ts";
import { configOf } from "../src/pipeline/config.ts";
import { Log } from "../src/pipeline/log.ts";
import { Senders } from "../src/pipeline/senders.ts";
import { Sequencer } from "../src/pipeline/sequencer.ts";
import { SteadyClock } from "../src/pipeline/steady-clock.ts";
import type { Term } from "../src/pipeline/term.ts";

/**
 * A leader without rules, and what it has waited for and queued.
 *
 * @param former - The last requests under a former leader, by how many milliseconds ago they came.
 */
async function start(
  passesOriginals: boolean,
  former: { agesMillis: number[]; isSilent?: boolean } = { agesMillis: [] },
) {
  const options = {
    ...{ id: "a", dataDirectory: undefined, passesOriginals, maxSeries: 10 },
    ...{ latenessMillis: 15_000, settlingMillis: 0, seriesTtlMillis: 3_600_000 },
  };
  const config = configOf(options, {
    placement: undefined,
    shardSet: 0,
    receivers: [""],
    rules: new Map(),
  });
  const clock = new SteadyClock(new NodeClock());
  const timers = new NodeTimers();
  const runtime = {
    clock,
    timers,
    random: new NodeRandom(),
    files: new NodeFileSystem(),
    logger: noopLogger,
  };
  const log = await Log.open(options, { ...runtime, currentConfig: () => config });
  const levels: string[] = [];
  const queued: Uint8Array[] = [];
  const missing: string[] = [];
  const term: Term = {
    signal: new AbortController().signal,
    missing,
    append: (entry) => {
      if (entry.kind === "request") queued.push(...(entry.originals?.requests ?? []));
      log.append(1, entry);
    },
    committed: (level) => Promise.resolve(void levels.push(level)),
    isPresent: () => true,
  };
  term.append({ kind: "config", config });
  for (const ageMillis of former.agesMillis) {
    const receivedMillis = (log.state.receivedMillis = Date.now() - ageMillis);
    log.state.deliveries.apply({ receivedMillis, newestMillis: receivedMillis });
  }
  const senders = new Senders(options.latenessMillis, clock);
  const silent = { entrance: "former/1", sentMillis: 0, heardMillis: 0, heldMillis: 0 };
  if (former.isSilent) senders.watermarks.adopt({ nowMillis: 10_000, entrances: [silent] });
  senders.lead(log.state);
  const sequencer = new Sequencer(options, {
    log,
    term,
    senders,
    timers,
    hasCurrentRules: () => true,
  });
  const receivedMillis = Date.now();
  const write = (ageMinutes: number, source = "one", via?: string, backoff?: Backoff) => {
    const atMillis = receivedMillis - ageMinutes * 60_000;
    const bytes = encodeSamples([{ labels: { __name__: "up" }, atMillis, value: 1 }]);
    const samples = { use: "all", source, tenant: "", canRepeat: true, isPlain: false } as const;
    const batch = readBatch({ format: "prometheus-1", source, receivedMillis, bytes });
    const watermark = { entrance: "a/1", sentMillis: 0, heldMillis: 0, backoff };
    const part = { shardSet: 0, samples, via, watermark, compressed: compressedOf(batch) };
    return sequencer.write(part, batch);
  };
  return { write, levels, queued, missing };
}

test("Sequencer waits for a sync for all samples, and for their copies", async () => {
  for (const passesOriginals of [true, false]) {
    const { write, levels } = await start(passesOriginals);
    await Promise.all([write(0), write(0)]);
    assert.deepEqual(levels, ["synced", "synced"]);
  }
});

test("Sequencer takes an old sample for a copy if its sender's other queue is past it", async () => {
  const { write, queued } = await start(true);
  await write(0, "a third");
  await write(5);
  await write(30, "one", "b");
  await write(40, "another", "b");
  assert.deepEqual(
    queued.map((each) => decodeQueued(each).mayBeCopy === true),
    [false, false, true, false],
  );
});

test("Sequencer takes a sample from before its term for a copy, unless its request may have hung", async () => {
  for (const [isSilent, backoff, isCopy] of [
    [false, backoffs.vmagent, true],
    [true, undefined, true],
    [true, backoffs.vmagent, false],
  ] as const) {
    const { write, queued } = await start(true, { agesMillis: [10_000], isSilent });
    await write(0, "one", undefined, backoff);
    await write(2, "one", undefined, backoff);
    assert.equal(queued.map(decodeQueued)[1]?.mayBeCopy === true, isCopy);
  }
});

test("Sequencer lets a backlog with a hole wait only if its sender overtakes its own retries", async () => {
  for (const [backoff, waits] of [
    [undefined, false],
    [backoffs.vmagent, true],
    [backoffs.collector, true],
  ] as const) {
    const { write, queued } = await start(true);
    for (const ageMinutes of [7, 6, 5, 2]) await write(ageMinutes, "one", undefined, backoff);
    assert.equal(queued.map(decodeQueued).at(-1)?.heldUntilMillis !== undefined, waits);
  }
});

test("Sequencer refuses samples at once while a missing member holds up all commits", async () => {
  const { write, levels, missing } = await start(true);
  missing.push("b");
  await assert.rejects(write(0), { name: "NotReadyError", message: /or a follower/ });
  assert.deepEqual(levels, []);
  missing.pop();
  await write(0);
});
