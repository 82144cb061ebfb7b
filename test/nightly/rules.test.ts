/**
 * A hundred thousand changes of metric rules, by four writers at once, on connections that break
 * and a store that is away now and then. The simulation does the same with whole clusters, and less
 * often.
 */
import { test } from "node:test";

import { connect } from "@quorate/client";
import { SeededRandom, SimClock, SimScheduler, SimTimers } from "../support/sim/index.ts";

import { MemoryStore } from "../../packages/recipes/test/memory-store.ts";
import { lossy } from "../../packages/rule-store/test/simulated-store.ts";
import { Coverage } from "../simulation/coverage.ts";
import type { TruthRevision } from "../simulation/history/truth.ts";
import { latin1 } from "../simulation/workloads/pacing.ts";
import { rulesWorkload } from "../simulation/workloads/rules-workload.ts";
import type { Surroundings } from "../simulation/workloads/workload.ts";

const changes = Number(process.env["QUORATE_TEST_RULE_CHANGES"] ?? 100_000);

test(`${changes} changes of rules: none is lost, and readers show what there was`, async () => {
  const scheduler = new SimScheduler();
  const random = new SeededRandom(1n);
  const store = new MemoryStore(scheduler);
  const revisions = recordRevisions(store, scheduler);
  const ending = new AbortController();
  const isOver = (): boolean => ending.signal.aborted;
  const breakConnections = lossy(store.factory, () =>
    isOver() || random.chance(0.98) ? "none" : random.pick(["request", "response"]),
  );
  const surroundings = {
    world: { coverage: new Coverage() },
    random,
    signal: ending.signal,
    nowMillis: () => scheduler.nowMillis,
    connect: (name: string) => {
      const timers = new SimTimers(scheduler);
      const runtime = { clock: new SimClock(scheduler), timers, random: random.split(name) };
      const createChannel = breakConnections;
      return {
        timers,
        client: connect({ endpoints: "a:1", runtime: { ...runtime, createChannel } }),
      };
    },
    count: (min: number) => Array.from({ length: min }, (_, place) => place),
  } as unknown as Surroundings;
  const fail = (): void => {
    scheduler.schedule(random.between(1_000, 60_000), () => {
      if (isOver()) return;
      store.stop();
      scheduler.schedule(random.between(10, 5_000), () => store.start());
      fail();
    });
  };
  fail();
  const working = rulesWorkload(surroundings);
  let judge: Awaited<typeof working> | undefined;
  let failure: unknown;
  working.then(
    (result) => {
      judge = result;
    },
    (error: unknown) => {
      failure = error;
    },
  );
  await scheduler.drainUntil(() => {
    if (revisions.length >= changes) ending.abort();
    return judge !== undefined || failure !== undefined;
  });
  if (judge === undefined) throw failure;
  judge({
    ...{ revisions, leases: [], accessChanges: [], compactions: [], leadershipsMillis: [] },
    ...{ forgetful: new Set(), final: new Map() },
  });
});

/** Notes what the store holds at each revision. */
function recordRevisions(store: MemoryStore, scheduler: SimScheduler): readonly TruthRevision[] {
  const revisions: TruthRevision[] = [];
  store.onRevision = (revision, changed) => {
    const events = changed.map(({ type, kv: { key, value, ...rest } }) => {
      const name = latin1(key);
      const pair = { ...rest, value: name.includes("quorate-rules") ? "" : latin1(value) };
      const kind = type === 0 ? ("put" as const) : ("delete" as const);
      return { ...pair, kind, key: name, previous: undefined };
    });
    const atMillis = scheduler.nowMillis;
    revisions.push({ revision, events, index: revision, isWrite: true, atMillis });
  };
  return revisions;
}
