import assert from "node:assert/strict";
import { test } from "node:test";
import { type Span, trace, type Tracer } from "@opentelemetry/api";
import { connect } from "@quorate/client";
import { noopLogger } from "@quorate/platform";
import {
  SeededRandom,
  SimClock,
  SimFileSystem,
  SimScheduler,
  SimTimers,
} from "@quorate/platform/sim";
import { Aggregator } from "../src/aggregator.ts";
import { encodeLabels } from "../../samples/src/labels.ts";
import { FlushQueue } from "../src/output/flush-queue.ts";
import { RemoteWriteFlushBuilder } from "../src/output/remote-write-flush-builder.ts";
import type { Instance } from "../../placement/src/placement.ts";
import { Ownership } from "../src/replica/ownership.ts";
import { rulesOf } from "./aggregate/rules-of.ts";

const rules = rulesOf(`
rollupRules:
  - name: load
    filter: "name:load pod:*"
    targets:
      - pipeline: [{ rollup: { newName: load_of_all, tags: [], aggregation: [Sum] } }]
        storagePolicies: [10s:2d]
`);

/** Instances whose time is the scheduler's, with the names of all spans. */
function createSetting(passesOriginals: boolean) {
  const scheduler = new SimScheduler();
  const clock = new SimClock(scheduler, { wallMillis: 1_000_000 });
  const timers = new SimTimers(scheduler);
  const files = new SimFileSystem();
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
  const create = async () => {
    const queue = await FlushQueue.open({}, { files, clock, logger: noopLogger });
    const options = {
      ...{ dataDirectory: undefined, latenessMillis: 1_000, maxSeries: 10 },
      ...{ seriesTtlMillis: 3_600_000, settlingMillis: 1, passesOriginals },
    };
    const matcher = {
      match: (metric: Parameters<typeof rules.match>[0], atMillis: number = 0) =>
        rules.match(metric, atMillis),
    };
    const isInformed = (): boolean => true;
    const dependencies = { client, matcher, files, queue, isInformed, logger: noopLogger };
    const ownership = new Ownership("a");
    const aggregator = new Aggregator(options, { ...dependencies, ownership });
    await aggregator.start();
    return { aggregator, queue, ownership };
  };
  const write = (aggregator: Aggregator, value: number) => {
    const builder = new RemoteWriteFlushBuilder({ windowMillis: 0, endMillis: 0 });
    const labels = { __name__: "load", pod: "a" };
    const key = encodeLabels(Object.entries(labels).map(([name, text]) => ({ name, value: text })));
    builder.add(key, clock.wallMillis(), value);
    const [bytes = new Uint8Array()] = builder.finish().requests;
    const receivedMillis = clock.wallMillis();
    return aggregator.write({ format: "prometheus-1", source: "p", receivedMillis, bytes });
  };
  return { scheduler, client, spans, create, write };
}

test("a new replica takes over results that nobody has accepted yet", async () => {
  const { scheduler, client, spans, create, write } = createSetting(false);
  await using _ = client;
  const leader = await create();
  await leader.aggregator.join(0, () => Promise.resolve(undefined));
  for (let seconds = 0; seconds < 25; seconds += 5) {
    await write(leader.aggregator, seconds);
    await scheduler.advanceAndDrain(5_000);
  }
  const waiting = await leader.queue.next();
  assert.equal(waiting?.endMillis, 1_010_000);
  assert.deepEqual(leader.aggregator.sources, new Map([["p", { samples: 5, newSeries: 1 }]]));
  assert.deepEqual(spans, new Set(["close windows"]));
  const replica = await create();
  const joined = replica.aggregator.join(0, () => Promise.resolve(leader.aggregator.state()));
  // The leader first waits for what the other one may have had.
  await scheduler.advanceAndDrain(5_000);
  await joined;
  assert.deepEqual(await replica.queue.next(), waiting);
});

test("samples that came just before the first placement are left to those who pass them on", async () => {
  const { scheduler, client, create, write } = createSetting(true);
  await using _ = client;
  const { aggregator, queue, ownership } = await create();
  const nobody = (): Promise<undefined> => Promise.resolve(undefined);
  await aggregator.join(0, nobody);
  const written = write(aggregator, 1);
  const instance = (id: string, shardSet: number): Instance => {
    const shards = [{ id: shardSet, state: "available", cutoverMillis: 0 }] as const;
    return { id, url: "", isolationGroup: id, weight: 1, shardSet, shards };
  };
  ownership.update({
    ...{ shardCount: 3, replicas: 1, windowMillis: 10_000, lastShardSet: 2 },
    instances: [instance("b", 1), instance("a", 2)],
  });
  const joined = aggregator.join(2, nobody);
  await scheduler.advanceAndDrain(1_000);
  await Promise.all([written, joined]);
  assert.equal((await queue.next())?.samples ?? 0, 0);
});
