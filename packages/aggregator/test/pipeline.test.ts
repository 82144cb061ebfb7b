import assert from "node:assert/strict";
import { test } from "node:test";
import { type Span, trace, type Tracer } from "@opentelemetry/api";
import { SeededRandom, SimFileSystem } from "../../../test/support/sim/index.ts";
import type { Instance } from "../../placement/src/placement.ts";
import { passThroughWindow } from "../src/model/flush.ts";
import { decodeQueued } from "../src/model/queued-request.ts";
import type { Log } from "../src/pipeline/log.ts";
import type { LogHead } from "../src/pipeline/state-machine.ts";
import { GatedQueue } from "../src/replication/gated-queue.ts";
import { Lane } from "../src/replication/lane.ts";
import { decodeState } from "../src/storage/state-format.ts";
import { batchOf } from "./aggregate/harness.ts";
import { rulesOf } from "./aggregate/rules-of.ts";
import { createBed } from "./pipeline-bed.ts";
import { key, rowsOf } from "./remote-write/harness.ts";

const rules = rulesOf("rules: [{ match: load, without: [pod], interval: 10s, type: gauge }]");

/** A leader with a new log. `write` gives it one sample, and waits until that is acknowledged. */
async function begin(
  options: Partial<Parameters<typeof createBed>[0]> = {},
  files = new SimFileSystem(),
) {
  const bed = createBed({ rules, wallMillis: 1_000_000, ...options });
  const log = await bed.open(files);
  const leader = await bed.lead(log);
  const write = (series: string, atMillis = bed.clock.wallMillis()) =>
    bed.settle(leader.write(batchOf([[series, atMillis / 1_000, 1]])));
  const errors = () => bed.logger.records.filter(({ level }) => level === "error");
  /** The log that a new process finds on the disk as it is now. */
  const recover = (damage: (disk: SimFileSystem) => unknown = () => undefined) => {
    const disk = files.clone(new SeededRandom(1n));
    return Promise.resolve(damage(disk)).then(() => bed.open(disk));
  };
  return { ...bed, ...leader, log, write, errors, recover };
}

const pod = (name: number): string => `load{pod="${name}"}`;
const standOf = ({ replica, index, state }: Log) => [replica, index, state.aggregation.seriesCount];
const pathOf = (files: SimFileSystem, kind: string): string =>
  `/data/${files.names("/data").findLast((name) => name.startsWith(kind))}`;

test("a sender with one request at a time waits for no pause between syncs", async () => {
  const { write, clock } = await begin({ passesOriginals: true });
  const beganMillis = clock.monotonicMillis();
  for (const name of ["a", "b", "c"]) await write(name);
  assert.equal(clock.monotonicMillis(), beganMillis);
});

test("at --max-series, the pods of earlier rollouts give their rows to new ones", async () => {
  const { log, clock, scheduler, settle, writePart, recover } = await begin({ maxSeries: 25 });
  const pods = (rollout: number, value: number | "stale") =>
    Array.from(
      { length: 12 },
      (_, at) => [pod(12 * rollout + at), Math.floor(clock.wallMillis() / 1_000), value] as const,
    );
  for (let rollout = 0; rollout < 5; rollout++) {
    assert.equal(await settle(writePart(batchOf(pods(rollout, 1)), "all")), undefined);
    await scheduler.advanceAndDrain(1_000);
    if (rollout > 0) await settle(writePart(batchOf(pods(rollout - 1, "stale")), "all"));
    await scheduler.advanceAndDrain(20_000);
  }
  assert.deepEqual(standOf(await recover()), standOf(log));
});

test("a type that a pass-through part has taught survives a restart", async () => {
  const { log, settle, writePart, recover } = await begin();
  const metadata = Uint8Array.of(0x08, 1, 0x12, 8, ...Buffer.from("requests"));
  await settle(writePart(batchOf([], metadata), "originals"));
  for (const { state } of [log, await recover()])
    assert.equal(state.aggregation.binder.types.typeOf("", "requests"), "counter");
});

test("a new replica receives the results that are still queued", async () => {
  const spans = new Set<string>();
  const startSpan = (name: string): Span => {
    spans.add(name);
    return trace.wrapSpanContext({ traceId: "1", spanId: "1", traceFlags: 0 });
  };
  const startActiveSpan = (name: string, _options: unknown, run: (span: Span) => unknown) =>
    run(startSpan(name));
  const tracer = { startSpan, startActiveSpan } as Tracer;
  const { scheduler, settle, open, log, senders, write } = await begin({ tracer });
  for (let count = 0; count < 5; count++) {
    await write(pod(1));
    await scheduler.advanceAndDrain(5_000);
  }
  const waiting = await log.queue.next();
  assert.equal(waiting?.endMillis, 1_010_000);
  assert.deepEqual(senders.tally.sources, new Map([["p", { samples: 5, newSeries: 1 }]]));
  assert.deepEqual(spans, new Set(["close windows"]));
  const replica = await open(new SimFileSystem());
  async function* parts() {
    for await (const encoded of (await log.copy(() => undefined)) ?? []) yield decodeState(encoded);
  }
  await settle(replica.replace(parts()));
  const copied = await replica.queue.next();
  assert.deepEqual([copied?.endMillis, copied?.samples], [waiting.endMillis, waiting.samples]);
  assert.deepEqual(copied?.requests.map(Buffer.from), waiting.requests.map(Buffer.from));
});

test("pass-through samples from after a move of shards wait for the former owner, whatever the clock says", async () => {
  const cutoverMillis = 1_000_500;
  const instance = (id: string, shardSet: number, shard: Instance["shards"][number]): Instance => {
    return { id, url: `http://${id}:1`, isolationGroup: id, weight: 1, shardSet, shards: [shard] };
  };
  const placement = {
    ...{ shardCount: 1, replicas: 1, windowMillis: 500, lastShardSet: 2 },
    instances: [
      instance("b", 1, { id: 0, state: "leaving", cutoverMillis: 0, cutoffMillis: cutoverMillis }),
      instance("a", 2, { id: 0, state: "initializing", cutoverMillis, source: "b" }),
    ],
  };
  const { log, write } = await begin({ passesOriginals: true, placement, shardSet: 2 });
  await write("up", cutoverMillis);
  const passedAt = async (gateMillis: number) =>
    (
      await new GatedQueue(new Lane(log.state, "r", 0, ""), () => gateMillis).next(
        passThroughWindow,
      )
    )?.requests.length;
  assert.deepEqual([await passedAt(cutoverMillis), await passedAt(Infinity)], [0, 1]);
});

test("acknowledged pass-through samples survive a power cut, and their retry is not queued again", async () => {
  const { settle, lead, recover, write } = await begin({ passesOriginals: true });
  await write("up", 999_000);
  const log = await recover((disk) => disk.crash("drop-all"));
  await settle((await lead(log)).write(batchOf([["up", 999, 1]])));
  assert.equal(log.queue.samples, 1);
  assert.deepEqual(rowsOf((await log.queue.next())?.requests ?? []), [[key("up"), 999_000, 1]]);
});

test("acknowledged samples that a rule replaces survive a power cut", async () => {
  const { log, recover, write } = await begin();
  for (const name of [1, 2, 3]) await write(pod(name));
  assert.equal(log.state.aggregation.seriesCount, 3);
  assert.deepEqual(standOf(await recover((disk) => disk.crash("drop-all"))), standOf(log));
});

test("a copy of a pass-through sample is not queued after a restart from a checkpoint", async () => {
  const { settle, lead, recover, write, end, log } = await begin({ passesOriginals: true });
  await write("up", 999_000);
  end();
  await settle(log.close());
  const restarted = await recover();
  await settle((await lead(restarted)).write(batchOf([["up", 999, 1]])));
  assert.equal(restarted.queue.samples, 1);
});

test("a full disk holds back samples and windows, until a checkpoint has mended the journal", async () => {
  const files = new SimFileSystem({ capacityBytes: 2 ** 21 });
  const { scheduler, log, write, recover } = await begin({}, files);
  await write(pod(0));
  await scheduler.advanceAndDrain(2_000);
  const { closed } = log.state.aggregation;
  const filler = await files.open("/filler", "create");
  filler.writeSync([new Uint8Array(await files.freeBytes("/"))], 0);
  let acknowledged = 1;
  await assert.rejects(async () => {
    for (; acknowledged < 100; acknowledged++) await write(pod(acknowledged));
  }, /waits for its disk/);
  for (let seconds = 0; seconds < 30; seconds++) {
    log.maintain();
    await scheduler.advanceAndDrain(1_000);
  }
  await assert.rejects(write(pod(0)), /waits for its disk.*no space/i);
  assert.deepEqual(log.state.aggregation.closed, closed);
  const crashed = await recover((disk) => disk.setCapacity(Infinity));
  assert.deepEqual(standOf(crashed), [log.replica, log.written, acknowledged]);

  await filler.truncate(0);
  log.maintain();
  await scheduler.advanceAndDrain(1_000);
  await write(pod(acknowledged + 1));
  assert.deepEqual(standOf(await recover()), [log.replica, log.index, acknowledged + 2]);
});

test("recovery ends before a torn record, and applies nothing that follows the gap", async () => {
  const files = new SimFileSystem();
  const { settle, open, log, write, errors, recover } = await begin({}, files);
  await write(pod(1));
  const before = standOf(log);
  await write(pod(2));
  const journal = pathOf(files, "journal");
  const tear = async (disk: SimFileSystem) =>
    await (await disk.open(journal, "write")).truncate(disk.contents(journal).length - 3);
  assert.deepEqual(standOf(await recover(tear)), before);

  // The next process writes another file, as the mending of a journal does before its checkpoint is
  // complete.
  const disk = files.clone(new SeededRandom(1n));
  const next = await open(disk);
  next.append(next.term, { kind: "sent", receiver: "r", windowMillis: 10_000, endMillis: 1 });
  disk.killProcess();
  await settle(tear(disk));
  const recovered = await open(disk);
  assert.deepEqual([standOf(recovered), recovered.state.sent.size, errors()], [before, 0, []]);
});

test("a flipped bit in a checkpoint or journal is logged, and the log begins empty under another name", async () => {
  for (const [kind, offset] of [
    ["journal", 20],
    ["journal", 2],
    ["state", 20],
  ] as const) {
    const { log, write, errors, recover } = await begin();
    for (const name of [1, 2]) await write(pod(name));
    assert.deepEqual([standOf(await recover()), errors()], [standOf(log), []]);
    const { isEmpty, replica, state } = await recover((disk) =>
      disk.flipBit(pathOf(disk, kind), offset),
    );
    assert.deepEqual([isEmpty, state.aggregation.seriesCount, errors().length], [true, 0, 1]);
    assert.notEqual(replica, log.replica);
  }
});

test("the event loop turns while many silent series are closed, and a request then waits for its turn", async () => {
  const bed = await begin({ maxSeries: 50_000 });
  const { log, clock, scheduler, settle, writePart } = bed;
  const round = () =>
    Array.from({ length: 45_000 }, (_, at) => [pod(at), clock.wallMillis() / 1_000, 1] as const);
  await settle(writePart(batchOf(round()), "all"));
  await scheduler.drainUntil(() => log.state.aggregation.isScanning);
  const written = writePart(batchOf([[pod(-1), Math.floor(clock.wallMillis() / 1_000), 1]]), "all");
  assert.equal(log.state.aggregation.isScanning, true);
  await settle(written);
  assert.equal(log.state.aggregation.seriesCount, 45_001);
  assert.deepEqual(standOf(await bed.recover()), standOf(log));
});

test("many changes of large rules lead to a checkpoint, even without samples", async () => {
  const files = new SimFileSystem();
  const large = rulesOf(`rules: [{ match: 'load{a="${"x".repeat(50_000)}"}', without: [pod] }]`);
  const { log, scheduler } = await begin({ rules: large }, files);
  const before = pathOf(files, "journal");
  const config = log.state.config ?? assert.fail();
  for (let at = 0; at < 70; at++) log.state.configure({ ...config, receivers: [`${at}`] });
  log.maintain();
  await scheduler.advanceAndDrain(1_000);
  assert.notEqual(pathOf(files, "journal"), before);
});

test("checkpoints that take long are so rare that they take a twentieth of the time", async (t) => {
  const files = new SimFileSystem();
  const { log, scheduler, clock } = await begin({}, files);
  const { state } = log;
  const snapshot = state.snapshot.bind(state);
  const monotonicMillis = clock.monotonicMillis.bind(clock);
  let spentMillis = 0;
  t.mock.method(clock, "monotonicMillis", () => monotonicMillis() + spentMillis);
  const made = t.mock.method(state, "snapshot", function* (head: LogHead) {
    yield* snapshot(head);
    spentMillis += 500;
  });
  for (let second = 0; second < 25; second++) {
    state.work = Infinity;
    log.maintain();
    await scheduler.advanceAndDrain(1_000);
  }
  assert.equal(made.mock.callCount(), 3);
});

test("the results of a window are compressed before they enter the log", async () => {
  const { log, write, scheduler } = await begin();
  for (let second = 0; second < 25; second++) {
    await write(pod(1));
    await scheduler.advanceAndDrain(1_000);
  }
  const requests = log.state.latest.get(10_000)?.requests.map(decodeQueued) ?? [];
  assert.deepEqual(
    requests.map(({ isCompressed, samples }) => [isCompressed, samples]),
    [[true, 1]],
  );
});
