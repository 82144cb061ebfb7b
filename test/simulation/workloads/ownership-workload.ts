/** Owners of locks and of offices, who write under guard; judged by K1 to K4. */
import { op, type Txn } from "@quorate/client";
import { Election, Mutex, openSession, RecipeError, type Session } from "@quorate/recipes";
import type { SeededRandom } from "../../support/sim/index.ts";
import { checkOwnerships } from "../checkers/ownership-checker.ts";
import type {
  FencedWrite,
  ObservedLeader,
  Ownership,
  OwnershipBelief,
} from "../history/ownership-history.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import { attempt, isTrouble, latin1, limitTime, pause } from "./pacing.ts";
import type { Surroundings, Workload } from "./workload.ts";

/** A lock or a leadership. */
interface Owned {
  readonly key: string;
  readonly token: number;
  readonly lost: AbortSignal;
  isHeld(): boolean;
  txn(): Txn;
}

/** Grows while a workload runs. */
interface History {
  readonly ownerships: Ownership[];
  readonly writes: FencedWrite[];
  readonly beliefs: OwnershipBelief[];
  readonly observed: ObservedLeader[];
}

/** Locks that several contend for. */
export const mutexWorkload: Workload = (surroundings) => {
  return own(surroundings, ["locks/a", "locks/b"], async (owner, session, signal) => {
    const { random, name } = owner;
    const mutex = new Mutex(name);
    const lock = await owner.acquire(session, () =>
      random.chance(0.25) ? mutex.tryLock(session, { signal }) : mutex.lock(session, { signal }),
    );
    if (lock === undefined) return;
    await owner.work(session, lock);
    if (random.chance(0.8)) await quietly(() => lock.unlock());
    else session.detach();
  });
};

/** Elections, and observers who follow the leaders. */
export const electionWorkload: Workload = async (surroundings) => {
  const { connect, count, random, signal } = surroundings;
  const name = "elections/shard";
  const observed: ObservedLeader[] = [];
  const observers = count(1, 2).map((place) => {
    const label = `observer ${place}`;
    return observe({ label, name, observed }, connect(label), random.split(label), signal);
  });
  const lead = async (owner: Owner, session: Session, limit: AbortSignal): Promise<void> => {
    const election = new Election(owner.machine.client, name);
    const leadership = await owner.acquire(session, () =>
      election.campaign(session, "first", { signal: limit }),
    );
    if (leadership === undefined) return;
    for (let round = random.between(1, 3); round > 0 && !signal.aborted; round -= 1) {
      await owner.work(session, leadership);
      if (random.chance(0.4)) await quietly(() => leadership.proclaim(`round ${round}`));
    }
    if (random.chance(0.6)) await quietly(() => leadership.resign());
  };
  const judge = await own(surroundings, [name], lead, observed);
  await Promise.all(observers);
  return judge;
};

/**
 * Has several own some of the names.
 *
 * @param ownOnce - Owns and gives back, within a time.
 */
async function own(
  surroundings: Surroundings,
  possible: readonly string[],
  ownOnce: (owner: Owner, session: Session, limit: AbortSignal) => Promise<void>,
  observed: ObservedLeader[] = [],
): ReturnType<Workload> {
  const { world, random, connect, count, signal } = surroundings;
  const history: History = { ownerships: [], writes: [], beliefs: [], observed };
  const names = possible.slice(0, random.between(1, possible.length));
  const compete = async (place: number): Promise<void> => {
    const label = `owner ${place}`;
    const name = names[place % names.length] ?? "";
    const parts = { surroundings, history, machine: connect(label), random: random.split(label) };
    const owner = new Owner(label, name, parts);
    const { timers, client } = owner.machine;
    while (!signal.aborted) {
      const ttlSeconds = owner.random.pick([1, 2, 2, 3, 5, 10]);
      const session = await quietly(() => openSession(client, { ttlSeconds }));
      for (let left = owner.random.between(1, 3); left > 0 && session?.isAlive(); left -= 1) {
        const limit = limitTime(timers, owner.random.between(500, 20_000), signal);
        await ownOnce(owner, session, limit);
      }
      if (owner.random.chance(0.6)) await quietly(() => session?.close());
      else session?.detach();
      await pause(timers, owner.random.between(10, 800), signal);
    }
  };
  await Promise.all(count(2, 5).map(compete));
  return (truth) => {
    const { driftMax } = world.plan.machine;
    checkOwnerships(history, truth, world.coverage, { driftMax });
  };
}

/** One contender for one name. */
class Owner {
  readonly name: string;
  readonly machine: ClientMachine;
  readonly random: SeededRandom;
  readonly #surroundings: Surroundings;
  readonly #history: History;
  readonly #label: string;
  #writes = 0;

  constructor(
    label: string,
    name: string,
    parts: {
      readonly surroundings: Surroundings;
      readonly history: History;
      readonly machine: ClientMachine;
      readonly random: SeededRandom;
    },
  ) {
    this.#label = label;
    this.name = name;
    this.machine = parts.machine;
    this.random = parts.random;
    this.#history = parts.history;
    this.#surroundings = parts.surroundings;
  }

  /** Waits for an ownership and notes it. @param acquire - Undefined when somebody else has it */
  async acquire<Kind extends Owned>(
    session: Session,
    acquire: () => Promise<Kind | undefined>,
  ): Promise<Kind | undefined> {
    const { nowMillis } = this.#surroundings;
    const sentMillis = nowMillis();
    const owned = await quietly(acquire);
    if (owned === undefined) return undefined;
    this.#history.ownerships.push({
      ...{ name: this.name, key: latin1(Buffer.from(owned.key)), token: owned.token },
      ...{ sentMillis, answeredMillis: nowMillis(), ttlSeconds: session.lease.ttlSeconds },
    });
    return owned;
  }

  /** Writes under guard a few times; believes, now and then, what its clock says. */
  async work(session: Session, owned: Owned): Promise<void> {
    const { random } = this;
    const { timers } = this.machine;
    const { signal, nowMillis, world } = this.#surroundings;
    const { key, token } = owned;
    const { ttlSeconds } = session.lease;
    for (let left = random.between(1, 5); left > 0 && !signal.aborted; left -= 1) {
      const atMillis = nowMillis();
      if (owned.isHeld()) this.#history.beliefs.push({ key, token, ttlSeconds, atMillis });
      await this.#write(owned);
      await pause(timers, random.between(0, 1_200), signal);
    }
    if (!random.chance(0.15)) return;
    // Lives on as if nothing was, its session long gone: only the guard stops it (C47).
    session.detach();
    await pause(timers, ttlSeconds * 1_000 * random.pick([0.5, 1, 2]), signal);
    await this.#write(owned);
    world.coverage.sometimes("write of an owner whose session was given up", true);
  }

  async #write(owned: Owned): Promise<void> {
    const { name } = this;
    const { nowMillis } = this.#surroundings;
    this.#writes += 1;
    const resource = `${name}-resource`;
    const value = `${this.#label} ${this.#writes}`;
    const sentMillis = nowMillis();
    const result = await attempt(() => owned.txn().then(op.put(resource, value)).commit());
    const { key, token } = owned;
    const window = { sentMillis, answeredMillis: nowMillis() };
    const write = { name, key, token, resource, value, ...window };
    const isUnknown = result.kind === "failed" && result.error.isOutcomeUnknown;
    const outcome: FencedWrite["outcome"] =
      result.kind === "done" && result.answer.succeeded
        ? { kind: "done", revision: result.answer.revision }
        : { kind: isUnknown ? "unknown" : "refused" };
    this.#history.writes.push({ ...write, outcome });
  }
}

/** Follows the leaders, and asks for the present one now and then. */
async function observe(
  { label, name, observed }: { label: string; name: string; observed: ObservedLeader[] },
  { client, timers }: ClientMachine,
  random: SeededRandom,
  signal: AbortSignal,
): Promise<void> {
  const election = new Election(client, name);
  for (let round = 1; !signal.aborted; round += 1) {
    const note = (leader: Awaited<ReturnType<typeof election.leader>>): void => {
      if (leader === undefined) return;
      const { key, token, revision } = leader;
      const value = latin1(leader.value.value);
      observed.push({ observer: `${label}.${round}`, name, key, token, value, revision });
    };
    await quietly(async () => {
      if (random.chance(0.5)) note(await election.leader());
      const limit = limitTime(timers, random.between(2_000, 9_000), signal);
      for await (const leader of election.observe({ signal: limit })) note(leader);
    });
    await pause(timers, random.between(50, 1_000), signal);
  }
}

/** Codes with which the store refuses what is bound to a lease that is gone. */
const goneCodes: readonly string[] = ["lease-not-found", "lease-lost"];

/** Runs what may fail as recipes fail. @returns Undefined for a failure. @throws all others */
async function quietly<Result>(
  run: () => Promise<Result> | undefined,
): Promise<Result | undefined> {
  try {
    const result = await attempt(async () => await run(), goneCodes);
    return result.kind === "done" ? result.answer : undefined;
  } catch (error) {
    if (error instanceof RecipeError || isTrouble(error)) return undefined;
    throw error;
  }
}
