import { type App, join } from "@quorate/app";
import { RecipeError } from "@quorate/recipes";
import { isTrouble, pause } from "../workloads/pacing.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import type { Schedule } from "./schedule.ts";
import type { Stage } from "./stage.ts";

const intervalMillis = 12_000;
const skewMillis = 2_000;
const atLeastSeconds = 5;
/** Shorter than the least time, so that a dead replica's session does not keep the lock. */
const ttlSeconds = 2;

interface Replica {
  readonly machine: ClientMachine;
  readonly app: App;
}

/** Five replicas that schedule the same job. */
export const jobSchedules: readonly Schedule[] = [
  {
    name: "five replicas whose timers differ by up to two seconds run each of 200 ticks once",
    rows: ["K11"],
    plan: { workloads: [], probeMillis: 0 },
    withinMillis: 201 * intervalMillis + 60_000,
    script: async (stage) => {
      const replicas = await startReplicas(stage);
      for (let tick = 0; tick < 200; tick += 1) {
        const runs = await playTick(stage, replicas);
        stage.expect(runs === 1, `K11: tick ${tick} has run ${runs} times`);
      }
    },
  },
  {
    name: "a tick runs at most once through killed replicas and changes of the store's leader",
    rows: ["K11"],
    plan: { workloads: [], probeMillis: 0 },
    withinMillis: 63 * intervalMillis + 60_000,
    script: async (stage) => {
      const replicas = await startReplicas(stage);
      let total = 0;
      for (let tick = 0; tick < 60; tick += 1) {
        const trouble = tick % 3 === 2 ? killLeader(stage) : killFirstReplica(stage, replicas);
        const [runs] = await Promise.all([playTick(stage, replicas), trouble]);
        stage.expect(runs <= 1, `K11: tick ${tick} has run ${runs} times`);
        total += runs;
      }
      stage.expect(total >= 30, `K11: only ${total} of 60 ticks have run`);
      await stage.wait(intervalMillis);
      stage.expect((await playTick(stage, replicas)) === 1, "K11: the job does not recover");
    },
  },
  {
    name: "a replica that reaches the store only after the least time does not repeat the job",
    rows: ["K11"],
    plan: { workloads: [] },
    script: async (stage) => {
      const { leader, helper, away } = await stage.cast();
      const replicas = [
        await startReplica(stage.client(leader, helper)),
        await startReplica(stage.client(away)),
      ];
      stage.kill(away);
      const played = playTick(stage, replicas);
      await stage.wait(1_000 * atLeastSeconds + 1_000);
      stage.up(away);
      const runs = await played;
      stage.expect(runs === 1, `K11: the tick has run ${runs} times`);
    },
  },
];

async function startReplica(machine: ClientMachine): Promise<Replica> {
  return {
    machine,
    app: await join({ client: machine.client, ttlSeconds, logger: { warn() {} } }),
  };
}

async function startReplicas(stage: Stage): Promise<Replica[]> {
  await stage.settled();
  return await Promise.all(Array.from({ length: 5 }, () => startReplica(stage.client())));
}

/**
 * Lets one interval pass. The first replica's timer fires at once, and the last one's is the latest.
 *
 * @returns How often the job has started.
 */
async function playTick(stage: Stage, replicas: readonly Replica[]): Promise<number> {
  const { random, world } = stage;
  let runs = 0;
  for (const [place, { machine, app }] of replicas.entries()) {
    const work = (): Promise<void> => {
      runs += 1;
      return pause(machine.timers, random.between(0, random.pick([10, 500])));
    };
    const fire = (): void =>
      void app.withLock("report", work, { atLeastSeconds }).catch((error: unknown) => {
        if (!(error instanceof RecipeError) && !isTrouble(error)) world.fail(error);
      });
    const between = random.pick([0, random.between(0, skewMillis)]);
    const lateMillis = place === replicas.length - 1 ? skewMillis : between;
    machine.timers.setTimer(place === 0 ? 0 : lateMillis, fire);
  }
  await stage.wait(intervalMillis);
  return runs;
}

/** Kills the earliest replica while it asks for the lock, works or releases, and replaces it. */
async function killFirstReplica(stage: Stage, replicas: Replica[]): Promise<void> {
  await stage.wait(stage.random.between(1, stage.random.pick([20, 100, 600])));
  replicas.shift()?.machine.kill();
  replicas.push(await startReplica(stage.client()));
}

async function killLeader(stage: Stage): Promise<void> {
  const leader = await stage.leader();
  await stage.wait(stage.random.between(1, stage.random.pick([20, skewMillis, 6_000])));
  stage.kill(leader);
  await stage.wait(3_000);
  stage.up(leader);
}
