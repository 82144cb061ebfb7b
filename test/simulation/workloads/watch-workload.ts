/** Mirrors of keys that others change, judged by W1 to W11. */
import { compare, op, type Client } from "@quorate/client";
import type { SeededRandom } from "../../support/sim/index.ts";
import { checkWatches } from "../checkers/watch-checker.ts";
import type { CatchUp, WatchWish } from "../history/watch-history.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import { attempt, pause, untilServed } from "./pacing.ts";
import { ClientMirror } from "./watch-client-mirror.ts";
import type { WatchLog } from "./watch-log.ts";
import { StreamMirror } from "./watch-stream-mirror.ts";
import type { Surroundings, Workload } from "./workload.ts";

/** Keys of the workload, in order. */
const watchedKeys: readonly string[] = Array.from({ length: 8 }, (_, i) => `w/${i}`);

/** What mirrors of a workload share. */
export interface Mirrored extends Surroundings {
  readonly logs: WatchLog[];
  readonly catchUps: CatchUp[];
  /** Newest and compacted revision that somebody has learnt of. */
  readonly known: { newest: number; compacted: number };
}

/**
 * Milliseconds a mirror has to see everything, from a read of a healed cluster. A member that fell
 * silent is noticed by its connection after 15 s.
 */
export const catchUpMillis = 35_000;

export const watchWorkload: Workload = async (surroundings) => {
  const { world, random, signal, connect, count, nowMillis } = surroundings;
  const known = { newest: 1, compacted: 0 };
  const mirrored: Mirrored = { ...surroundings, logs: [], catchUps: [], known };
  // Hundreds of watchers on one stream, in some runs (C40, C43).
  const isCrowd = random.chance(0.15);
  world.coverage.sometimes("hundreds of watchers on one stream (C40)", isCrowd);
  const streamMirrors = count(1, 3).map((place) => {
    const watchersMax = isCrowd && place === 0 ? 200 : random.between(1, 5);
    const name = `stream mirror ${place}`;
    return new StreamMirror(name, mirrored, connect(name), watchersMax);
  });
  const shared = connect("mirrors");
  const clientMirrors = count(1, 4).map((place) => {
    return new ClientMirror(`mirror ${place}`, mirrored, shared);
  });
  const changing = count(1, 2).map((place) => {
    const name = `writer ${place}`;
    return changeKeys(connect(name), random.split(name), signal);
  });
  if (random.chance(0.7)) changing.push(compact(connect("compactor"), mirrored));
  if (random.chance(0.2)) changing.push(changeMuch(connect("large writer"), surroundings));
  const watching = clientMirrors.map((mirror) => mirror.run());
  await Promise.all([...streamMirrors.map((mirror) => mirror.run()), ...changing]);
  // Once the store serves, every mirror sees all that it holds (W11).
  const reader = connect("reader");
  const { revision } = await untilServed(
    "read",
    reader,
    () => reader.client.range("w/"),
    nowMillis,
  );
  await Promise.all([...streamMirrors, ...clientMirrors].map((mirror) => mirror.catchUp(revision)));
  await Promise.all(watching);
  const { logs: records, catchUps } = mirrored;
  return (truth) => checkWatches({ records, catchUps }, truth, world.coverage);
};

/** Draws what a watcher asks for, given what is known. */
export function drawWish(random: SeededRandom, { known }: Mirrored): WatchWish {
  const ranges = [
    [random.pick(watchedKeys), ""],
    ["w/2", "w/6"],
    ["w/", "w0"],
    ["w/", "w0"],
    ["w/3", "\0"],
    ["\0", "\0"],
  ] as const;
  const [key, rangeEnd] = random.pick(ranges);
  const filter = random.nextInt(6);
  const startRevision = random.pick([
    ...[0, 0, known.newest + 1, known.newest + random.between(2, 60)],
    Math.max(1, known.newest - random.nextInt(40)),
    // From the compact revision on everything is there; from below it nothing is (W9, C41).
    Math.max(1, known.compacted - random.pick([0, 0, 0, 1, 5])),
  ]);
  const filters = { withoutPuts: filter === 0, withoutDeletes: filter === 1 };
  return { key, rangeEnd, startRevision, previous: random.chance(0.4), ...filters };
}

/** Changes the watched keys until told to stop: puts, deletes, whole ranges, transactions. */
async function changeKeys(
  { client, timers }: ClientMachine,
  random: SeededRandom,
  signal: AbortSignal,
): Promise<void> {
  const pauseMillis = random.pick([5, 30, 150]);
  let lease = 0n;
  for (let count = 0; !signal.aborted; count += 1) {
    if (lease === 0n || random.chance(0.02)) {
      const granted = await attempt(() => client.lease.grant(random.between(1, 4)));
      if (granted.kind === "done") lease = granted.answer.id;
    }
    const change = drawChange(client, random, `${count}`, random.chance(0.2) ? lease : 0n);
    const result = await attempt(change, ["lease-not-found"]);
    if (result.kind === "failed" && result.error.code === "lease-not-found") lease = 0n;
    await pause(timers, random.between(0, 2 * pauseMillis), signal);
  }
}

function drawChange(
  client: Client,
  random: SeededRandom,
  value: string,
  lease: bigint,
): () => Promise<unknown> {
  const [key = "", other = "", ...more] = random.shuffle([...watchedKeys]);
  const put = (): Promise<unknown> => client.put(key, value, { lease });
  return random.pick<() => Promise<unknown>>([
    ...[put, put, put, put],
    () => client.delete(key),
    () => client.delete({ begin: "w/2", end: "w/5" }),
    () =>
      client
        .txn()
        .if(compare.exists(key))
        .then(op.put(other, value, { lease }), op.delete(key))
        .else(op.put(key, value, { lease }))
        .commit(),
    () =>
      client
        .txn()
        .then(...more.map((each) => op.put(each, value)))
        .commit(),
  ]);
}

/** Revisions too large for one answer with the pairs, or the revision, before them (W4). */
async function changeMuch(
  { client, timers }: ClientMachine,
  { random, signal }: Surroundings,
): Promise<void> {
  for (let count = 0; count < 3 && !signal.aborted; count += 1) {
    const value = `${count}`.repeat(700_000);
    await attempt(() => client.txn().then(op.put("w/2.", value), op.put("w/3.", value)).commit());
    await pause(timers, random.between(500, 5_000), signal);
  }
}

/** Compacts now and then behind the newest revision, to overtake watchers that are slow. */
async function compact(
  { client, timers }: ClientMachine,
  { known, random: all, signal }: Mirrored,
): Promise<void> {
  const random = all.split("compactor");
  const pauseMillis = random.pick([400, 2_000, 8_000]);
  while (!signal.aborted) {
    await pause(timers, random.between(1, 2 * pauseMillis), signal);
    const seen = await attempt(() => client.range("w/0", { keysOnly: true }));
    if (seen.kind === "failed") continue;
    known.newest = Math.max(known.newest, seen.answer.revision);
    const revision = Math.max(1, known.newest - random.pick([0, 0, 3, 20]));
    const done = await attempt(() => client.compact(revision), ["compacted"]);
    if (done.kind === "done") known.compacted = Math.max(known.compacted, revision);
  }
}
