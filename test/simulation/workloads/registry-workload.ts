/** Services that come and go, and observers of them, judged by R1 and W11. */
import { formatInstance, type Client } from "@quorate/client";
import { RecipeError, Registry, type Registration } from "@quorate/recipes";
import type { SeededRandom } from "../../support/sim/index.ts";
import { checkRegistries, checkServices } from "../checkers/registry-checker.ts";
import type { KeptService, RegistryEvent, RegistryObserver } from "../history/registry-history.ts";
import { attempt, isTrouble, pause, untilServed } from "./pacing.ts";
import type { Surroundings, Workload } from "./workload.ts";

const root = "/sim/registry/";
const services = ["api", "web"] as const;
/** Fewer than there are registrars: some displace others. */
const ids = ["host-1", "host-2", "host-3"] as const;
/** Comes behind every other row. */
const lastKey = `${root}web/zz`;
/** A silent member is noticed by its connection after 15 s. */
const withinMillis = 35_000;

/** A row that is written when all else has ended. */
interface LastRow {
  readonly revision: number;
  readonly askedMillis: number;
}

export const registryWorkload: Workload = async (surroundings) => {
  const { world, random, connect, count, nowMillis } = surroundings;
  const observers: RegistryObserver[] = [];
  let settle: (row: LastRow) => void = () => undefined;
  const lastRow = new Promise<LastRow>((resolve) => {
    settle = resolve;
  });
  const followers = count(2, 3).map((place) => {
    const service = random.pick([undefined, "web"] as const);
    return follow(surroundings, `observer ${place}`, service, lastRow, observers);
  });
  const kept: KeptService[] = [];
  const keeping = count(1, 3).map((place) => keep(surroundings, `kept-${place}`, lastRow, kept));
  const operator = connect("operator");
  await Promise.all([
    ...count(2, 4).map((place) => churn(surroundings, `registrar ${place}`)),
    disturb(surroundings, operator.client),
  ]);
  const put = (): Promise<{ readonly revision: number }> =>
    operator.client.put(lastKey, rowOf("10.9.9.9:9"));
  const { revision } = await untilServed("write", operator, put, nowMillis);
  settle({ revision, askedMillis: nowMillis() });
  await Promise.all([...followers, ...keeping]);
  return (truth) => {
    checkRegistries(observers, truth, world.coverage);
    checkServices(kept, world.coverage);
  };
};

/** Registers once, under an id that nobody else uses, and looks for the row when all is well. */
async function keep(
  { connect, nowMillis, random: all }: Surroundings,
  id: string,
  lastRow: Promise<LastRow>,
  kept: KeptService[],
): Promise<void> {
  const { client, timers } = connect(id);
  const random = all.split(id);
  const instance = { service: random.pick(services), id, address: "10.0.3.1:80" };
  const ttlSeconds = random.between(2, 5);
  const registry = new Registry(client, { root });
  let registration: Registration | undefined;
  while (registration === undefined) {
    registration = await orRefused(() => registry.register(instance, { ttlSeconds }));
    await pause(timers, 100);
  }
  const { askedMillis } = await lastRow;
  const limitMillis = ttlSeconds * 1_000 + withinMillis;
  const { key } = registration;
  let isThere = false;
  while (!isThere && nowMillis() <= askedMillis + limitMillis) {
    const row = await orRefused(() => client.get(key));
    // A row under a lease that was lost may still be there for a while.
    isThere = registration.state === "registered" && row?.lease === registration.leaseId;
    if (!isThere) await pause(timers, 250);
  }
  const reachedMillis = isThere ? nowMillis() : undefined;
  const { state } = registration;
  kept.push({ key, state, askedMillis, reachedMillis, withinMillis: limitMillis });
  await registration.close();
}

/** Registers, changes, deregisters or dies, again and again. */
async function churn({ connect, world, signal, random: all }: Surroundings, label: string) {
  const random = all.split(label);
  let machine = connect(label);
  for (let lives = 1; !signal.aborted;) {
    const registration = await register(machine.client, random);
    for (let left = random.between(1, 6); left > 0 && !signal.aborted; left -= 1) {
      await pause(machine.timers, random.between(50, 2_000), signal);
      if (registration === undefined || registration.lost.aborted) break;
      const address = `10.0.1.${random.between(1, 200)}:80`;
      if (random.chance(0.4)) await orRefused(() => registration.update({ address }));
    }
    const isCrash = registration !== undefined && lives < 6 && random.chance(0.3);
    world.coverage.sometimes("registered service died", isCrash);
    if (isCrash) {
      // Dies with its connections; the row is left to its TTL.
      machine.client.close();
      lives += 1;
      machine = connect(`${label} life ${lives}`);
    } else await registration?.close();
  }
}

function register(client: Client, random: SeededRandom): Promise<Registration | undefined> {
  const address = `10.0.0.${random.between(1, 200)}:80`;
  const instance = { service: random.pick(services), id: random.pick(ids), address };
  const onConflict = random.chance(0.7) ? "replace" : "fail";
  const options = { ttlSeconds: random.pick([2, 2, 3, 5]), onConflict } as const;
  return orRefused(() => new Registry(client, { root }).register(instance, options));
}

/** Returns undefined if the call fails with an error that a registry may give. */
async function orRefused<Result>(call: () => Promise<Result>): Promise<Result | undefined> {
  try {
    return await call();
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : "";
    const isGone = ["lease-not-found", "lease-lost", "client-closed"].includes(code);
    if (isGone || isTrouble(error) || error instanceof RecipeError) return undefined;
    throw error;
  }
}

/** Foreign rows, rows by hand, removed rows, compactions that overtake slow observers (C44). */
async function disturb({ world, signal, random: all }: Surroundings, client: Client) {
  const random = all.split("disturbances");
  while (!signal.aborted) {
    await pause(world.outsideTimers, random.between(100, 3_000), signal);
    const key = `${root}${random.pick(services)}/${random.pick([...ids, "by-hand"])}`;
    const acts: readonly (() => Promise<unknown>)[] = [
      () => client.put(key, "this is no row"),
      () => client.put(key, rowOf(`10.0.2.${random.between(1, 200)}:80`)),
      () => client.delete(key),
      async () => client.compact((await client.range(key)).revision),
    ];
    await attempt(random.pick(acts), ["compacted"]);
  }
}

/** Follows with new watches now and then; after the abort until the last row is there. */
async function follow(
  { connect, signal, nowMillis, random: all }: Surroundings,
  label: string,
  service: string | undefined,
  lastRow: Promise<LastRow>,
  observers: RegistryObserver[],
): Promise<void> {
  const { client, timers } = connect(label);
  const random = all.split(label);
  const registry = new Registry(client, { root });
  let reachedMillis: number | undefined;
  let isTooLate = false;
  for (let round = 1; reachedMillis === undefined && !isTooLate; round += 1) {
    const end = new AbortController();
    if (!signal.aborted) {
      timers.setTimer(random.between(3_000, 40_000), () => {
        if (!signal.aborted) end.abort();
      });
    }
    void lastRow.then(() => {
      timers.setTimer(withinMillis + 1_000, () => {
        isTooLate = true;
        end.abort();
      });
    });
    const events: RegistryEvent[] = [];
    const isSlow = random.chance(0.3);
    await orRefused(async () => {
      for await (const event of registry.watch(service, { signal: end.signal })) {
        if (event.kind === "foreign") continue;
        const seen = event.kind === "snapshot" ? event.instances : [event.instance];
        const instances = seen.map(({ key, address, leaseId }) => ({ key, address, leaseId }));
        events.push({ kind: event.kind, revision: event.revision, instances });
        if (instances.some(({ key }) => key === lastKey)) reachedMillis = nowMillis();
        if (reachedMillis !== undefined) break;
        if (isSlow) await pause(timers, random.between(0, 1_500), signal);
      }
    });
    const isOver = reachedMillis !== undefined || isTooLate;
    const last = isOver ? { ...(await lastRow), reachedMillis, withinMillis } : undefined;
    observers.push({ name: `${label}.${round}`, prefix: registry.prefix(service), events, last });
    await pause(timers, random.between(0, 500), signal);
  }
}

function rowOf(address: string): string {
  return formatInstance({ service: "", id: "", address, metadata: {}, tags: [] });
}
