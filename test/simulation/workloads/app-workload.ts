/**
 * Applications whose handlers take locks and lead, and give up at any moment; judged by K8 to K10.
 */
import { type App, join, type Owned, WaitCancelledError } from "@quorate/app";
import type { SeededRandom } from "../../support/sim/index.ts";
import { RecipeError } from "@quorate/recipes";
import { check, CheckFailure } from "../checkers/check-failure.ts";
import { checkTryLocks } from "../checkers/try-lock-checker.ts";
import type { TryLockHistory } from "../history/ownership-history.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import { isTrouble, limitTime, pause, servedMillis, untilDone, untilServed } from "./pacing.ts";
import type { Surroundings, Workload } from "./workload.ts";

const prefix = "apps/";
const ttlSeconds = 20;
const triedName = `${prefix}tried`;

export const appWorkload: Workload = async (surroundings) => {
  const { world, connect, count, random, signal, nowMillis } = surroundings;
  const history: TryLockHistory = { name: triedName, tokens: new Set(), refusals: [] };
  const serve = async (place: number): Promise<App | undefined> => {
    const machine = connect(`app ${place}`);
    const own = random.split(`app ${place}`);
    const open = () => join({ client: machine.client, ttlSeconds, logger: { warn() {} } });
    const app = await untilDone(machine.timers, open, nowMillis() + 10_000, nowMillis);
    const tasks: Promise<void>[] = [];
    const trying =
      app &&
      keepTrying({ app, machine, history }, own.split("try"), surroundings).catch(
        (error: unknown) => world.fail(error),
      );
    while (app !== undefined && !signal.aborted) {
      const name = own.chance(0.3) ? `${prefix}shared` : `${prefix}${place}-${tasks.length}`;
      tasks.push(
        runTask({ app, machine, name }, own, surroundings).catch((error: unknown) =>
          world.fail(error),
        ),
      );
      await pause(machine.timers, own.between(10, 400), signal);
    }
    await Promise.all(tasks);
    await trying;
    return app;
  };
  const apps = await Promise.all(count(1, 3).map(serve));

  // All tasks have ended, the store is well, and the processes live on.
  const witness = connect("witness");
  const list = () => witness.client.getAll({ prefix });
  for (const endMillis = nowMillis() + 1_000 * ttlSeconds + servedMillis(witness.client); ;) {
    const [left] = (await untilServed("list", witness, list, nowMillis)).kvs;
    if (left === undefined) break;
    check(nowMillis() < endMillis, "K8", () => `${left.keyText()} outlives its task`);
    await pause(witness.timers, 1_000);
  }
  world.coverage.checked("K8");
  await Promise.all(apps.map(async (app) => app?.close()));
  return (truth) => checkTryLocks(history, truth, world.coverage);
};

/** Asks for one lock in bursts, with `ifFree`, and faster than the store responds. */
async function keepTrying(
  { app, machine, history }: { app: App; machine: ClientMachine; history: TryLockHistory },
  random: SeededRandom,
  { signal, nowMillis }: Surroundings,
): Promise<void> {
  const { timers } = machine;
  let working = 0;
  const work = async ({ token }: Owned): Promise<void> => {
    history.tokens.add(token);
    working += 1;
    await pause(timers, random.between(0, 5));
    working -= 1;
  };
  const ask = async (): Promise<void> => {
    const sentMillis = nowMillis();
    // A process whose own work still runs may refuse without asking the store.
    const isJudged = working === 0;
    try {
      await app.withLock(history.name, work, { ifFree: true, deadlineMillis: 2_000 });
    } catch (error) {
      if (!(error instanceof RecipeError) && !isTrouble(error)) throw error;
      // A wait that has run out of time has a cause.
      const isRefused = error instanceof WaitCancelledError && error.cause === undefined;
      if (isJudged && isRefused) history.refusals.push({ sentMillis, answeredMillis: nowMillis() });
    }
  };
  while (!signal.aborted) {
    const calls: Promise<void>[] = [];
    const gapMillis = random.pick([1, 3, 10]);
    for (let left = random.between(5, 25); left > 0; left -= 1) {
      calls.push(ask());
      await pause(timers, random.between(0, gapMillis));
    }
    await Promise.all(calls);
    await pause(timers, random.between(500, 4_000), signal);
  }
}

/** Takes a lock or leads, until a deadline or a signal. */
async function runTask(
  { app, machine: { timers }, name }: { app: App; machine: ClientMachine; name: string },
  random: SeededRandom,
  { world }: Surroundings,
): Promise<void> {
  const millis = random.between(1, random.pick([5, 50, 500, 5_000]));
  const signal = limitTime(timers, millis, new AbortController().signal);
  let isWaiting = true;
  const work = (): Promise<void> => {
    isWaiting = false;
    return pause(timers, random.between(0, 100));
  };
  // The second timer lets a process that has stood still catch up.
  void pause(timers, millis)
    .then(() => pause(timers, 10))
    .then(() => {
      if (isWaiting)
        world.fail(new CheckFailure("K9", `the wait for ${name} outlasts ${millis} ms`));
      world.coverage.checked("K9");
    });
  try {
    if (!name.endsWith("shared") && random.chance(0.2))
      await app.lead(name, work, { signal, value: name });
    else await app.withLock(name, work, random.pick([{ signal }, { deadlineMillis: millis }]));
  } catch (error) {
    world.coverage.sometimes(
      "wait that an application gave up",
      error instanceof WaitCancelledError,
    );
    if (!(error instanceof RecipeError) && !isTrouble(error)) throw error;
  }
  isWaiting = false;
}
