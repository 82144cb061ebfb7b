import assert from "node:assert/strict";
import { test } from "node:test";
import { type Span, trace, type Tracer } from "@opentelemetry/api";
import { connect } from "@quorate/client";
import { noopLogger, type LogField } from "@quorate/platform";
import {
  SeededRandom,
  SimClock,
  SimFileSystem,
  SimScheduler,
  SimTimers,
} from "@quorate/platform/sim";
import { Pipeline } from "../src/pipeline/pipeline.ts";
import { encodeLabels } from "../../samples/src/labels.ts";
import { FlushQueue } from "../src/storage/flush-queue.ts";
import { RemoteWriteFlushBuilder } from "../src/storage/remote-write-flush-builder.ts";
import type { Instance } from "../../placement/src/placement.ts";
import { Ownership } from "../src/model/ownership.ts";
import { rulesOf } from "./aggregate/rules-of.ts";

const compiled = rulesOf(`
rollupRules:
  - name: load
    filter: "name:load pod:*"
    targets:
      - pipeline: [{ rollup: { newName: load_of_all, tags: [], aggregation: [Sum] } }]
        storagePolicies: [10s:2d]
`);

/** A test bed that creates pipelines on a simulated clock, and records their spans and errors. */
function createSetting(passesOriginals: boolean, files = new SimFileSystem()) {
  const scheduler = new SimScheduler();
  const clock = new SimClock(scheduler, { wallMillis: 1_000_000 });
  const timers = new SimTimers(scheduler);
  const random = new SeededRandom(1n);
  const spans = new Set<string>();
  const startSpan = (name: string): Span => {
    spans.add(name);
    return trace.wrapSpanContext({ traceId: "1", spanId: "1", traceFlags: 0 });
  };
  const startActiveSpan = (name: string, _options: unknown, run: (span: Span) => unknown) =>
    run(startSpan(name));
  const tracer = { startSpan, startActiveSpan } as Tracer;
  const client = connect({ endpoints: "a:1", tracer, runtime: { clock, timers, random } });
  const errors: LogField[] = [];
  const logger = {
    ...noopLogger,
    error: (_: string, { reason = "" }: Record<string, LogField> = {}) => void errors.push(reason),
  };
  const create = async (dataDirectory?: string) => {
    const queue = await FlushQueue.open({}, { files, clock, logger: noopLogger });
    const options = {
      ...{ dataDirectory, latenessMillis: 1_000, maxSeries: 10 },
      ...{ seriesTtlMillis: 3_600_000, settlingMillis: 1, passesOriginals },
    };
    const rules = () => new Map([["default", compiled]]);
    const hasCurrentRules = (): boolean => true;
    const dependencies = { client, rules, files, queue, hasCurrentRules, logger };
    const ownership = new Ownership("a");
    const pipeline = new Pipeline(options, { ...dependencies, ownership });
    await Promise.all([pipeline.start(), scheduler.advanceAndDrain(0)]);
    return { pipeline, queue, ownership };
  };
  const write = (pipeline: Pipeline, value: number, atMillis = clock.wallMillis()) => {
    const builder = new RemoteWriteFlushBuilder({ windowMillis: 0, endMillis: 0 });
    const labels = { __name__: "load", pod: "a" };
    const key = encodeLabels(Object.entries(labels).map(([name, text]) => ({ name, value: text })));
    builder.add(key, atMillis, value);
    const [bytes = new Uint8Array()] = builder.finish().requests;
    const receivedMillis = clock.wallMillis();
    return pipeline.write({ format: "prometheus-1", source: "p", receivedMillis, bytes });
  };
  return { scheduler, client, files, errors, spans, create, write };
}

test("a new replica receives the results that are still queued", async () => {
  const { scheduler, client, spans, create, write } = createSetting(false);
  await using _ = client;
  const leader = await create();
  await leader.pipeline.join(0, () => Promise.resolve(undefined));
  for (let seconds = 0; seconds < 25; seconds += 5) {
    await write(leader.pipeline, seconds);
    await scheduler.advanceAndDrain(5_000);
  }
  const waiting = await leader.queue.next();
  assert.equal(waiting?.endMillis, 1_010_000);
  assert.deepEqual(leader.pipeline.tally.sources, new Map([["p", { samples: 5, newSeries: 1 }]]));
  assert.deepEqual(spans, new Set(["close windows"]));
  const replica = await create();
  const joined = replica.pipeline.join(0, () => Promise.resolve(leader.pipeline.state()));
  // Before it transfers its state, the leader waits for samples that the replica may have acknowledged.
  await scheduler.advanceAndDrain(5_000);
  await joined;
  assert.deepEqual(await replica.queue.next(), waiting);
});

test("a set discards pass-through samples that the first placement assigns to another set", async () => {
  const { scheduler, client, create, write } = createSetting(true);
  await using _ = client;
  const { pipeline, queue, ownership } = await create();
  const nobody = (): Promise<undefined> => Promise.resolve(undefined);
  await pipeline.join(0, nobody);
  const written = write(pipeline, 1);
  const instance = (id: string, shardSet: number): Instance => {
    const shards = [{ id: shardSet, state: "available", cutoverMillis: 0 }] as const;
    return { id, url: "", isolationGroup: id, weight: 1, shardSet, shards };
  };
  ownership.update({
    ...{ shardCount: 3, replicas: 1, windowMillis: 10_000, lastShardSet: 2 },
    instances: [instance("b", 1), instance("a", 2)],
  });
  const joined = pipeline.join(2, nobody);
  await scheduler.advanceAndDrain(1_000);
  await Promise.all([written, joined]);
  assert.equal((await queue.next())?.samples ?? 0, 0);
});

test("pass-through samples from after a move of shards are queued for after it, whatever the clock says", async () => {
  const { scheduler, client, create, write } = createSetting(true);
  await using _ = client;
  const { pipeline, queue, ownership } = await create();
  await pipeline.join(0, () => Promise.resolve(undefined));
  const cutoverMillis = 1_000_500;
  const instance = (id: string, shardSet: number, shard: Instance["shards"][number]): Instance => {
    return { id, url: "", isolationGroup: id, weight: 1, shardSet, shards: [shard] };
  };
  ownership.update({
    ...{ shardCount: 1, replicas: 1, windowMillis: 500, lastShardSet: 2 },
    instances: [
      instance("b", 1, { id: 0, state: "leaving", cutoverMillis: 0, cutoffMillis: cutoverMillis }),
      instance("a", 2, { id: 0, state: "initializing", cutoverMillis, source: "b" }),
    ],
  });
  await Promise.all([write(pipeline, 1, cutoverMillis), scheduler.advanceAndDrain(100)]);
  assert.equal((await queue.next())?.endMillis, cutoverMillis + 1);
});

test("no window is closed while a full disk makes senders keep their samples", async () => {
  const files = new SimFileSystem({ capacityBytes: 2 ** 21 });
  const { scheduler, client, create, write } = createSetting(false, files);
  await using _ = client;
  const { pipeline } = await create("/data");
  const joined = pipeline.join(0, () => Promise.resolve(undefined));
  await Promise.all([joined, scheduler.advanceAndDrain(1)]);
  await write(pipeline, 1);
  await scheduler.advanceAndDrain(2_000);
  const { closed } = pipeline.aggregation;
  const filler = await files.open("/filler", "create");
  filler.writeSync([new Uint8Array(await files.freeBytes("/"))], 0);
  await assert.rejects(async () => {
    for (let value = 2; value < 100; value++) await write(pipeline, value);
  }, /no space/i);
  await scheduler.advanceAndDrain(30_000);
  await assert.rejects(write(pipeline, 2), /waits for its disk/);
  assert.deepEqual(pipeline.aggregation.closed, closed);
  await filler.truncate(0);
  await scheduler.advanceAndDrain(1_000);
  await write(pipeline, 2);
});

test("a flipped bit in a checkpoint or journal is logged, and the state is fetched from a replica", async () => {
  for (const [name, offset] of [
    ["none", 0],
    ["journal", 20],
    ["journal", 2],
    ["state", 20],
  ] as const) {
    const { scheduler, client, files, errors, create, write } = createSetting(false);
    await using _ = client;
    const first = (await create("/data")).pipeline;
    await Promise.all([
      first.join(0, () => Promise.resolve(undefined)),
      scheduler.advanceAndDrain(1),
    ]);
    for (const value of [1, 2])
      await Promise.all([write(first, value), scheduler.advanceAndDrain(1)]);
    files.killProcess();
    for (const file of (await files.list("/data")).filter((each) => each.startsWith(name))) {
      const [handle, byte] = [await files.open(`/data/${file}`, "write"), new Uint8Array(1)];
      handle.readSync(byte, offset);
      handle.writeSync([byte.map((bits) => bits ^ 1)], offset);
    }
    const { pipeline } = await create("/data");
    let isAsked = false;
    const others = async () => void (isAsked = true);
    await Promise.all([pipeline.join(0, others), scheduler.advanceAndDrain(1)]);
    const expected = name === "none" ? [1, false, 0] : [0, true, 1];
    assert.deepEqual([pipeline.aggregation.seriesCount, isAsked, errors.length], expected);
  }
});
