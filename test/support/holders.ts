/**
 * Services, candidates, lock holders and watchers as users of the recipes write them: who loses
 * what it holds asks for it again, and who is told that its watch has ended reads anew. Nobody
 * restarts them. They live on the clock of their clients, real or simulated.
 */
import { EtcdError, type Client } from "@quorate/client";
import {
  Election,
  Mutex,
  openSession,
  RecipeError,
  Registry,
  type InstanceWatch,
  type Leader,
  type Leadership,
  type Registration,
  type RegistrationEvent,
  type Session,
} from "@quorate/recipes";

/** Who they are. */
export interface HoldersOptions {
  /** Name of the service, the office, the lock and the mark. */
  readonly name: string;
  /** Copies of the service. */
  readonly services: number;
  /** The TTL of everything that the holders hold. */
  readonly ttlSeconds: number;
  /** A client for one of them. */
  readonly connect: () => Client;
}

/** The pause between two looks at what is wrong, and after a failure. */
const pauseMillis = 250;
/** How long somebody needs the lock. */
const lockMillis = 1_000;

export class Holders implements AsyncDisposable {
  readonly #options: HoldersOptions;
  readonly #clients: Client[] = [];
  /** Asks what is true. */
  readonly #reader: Client;
  readonly #registrations: Registration[] = [];
  readonly #leaderships = new Set<Leadership>();
  #instances: InstanceWatch | undefined;
  readonly #election: Election;
  #observed: Leader | undefined;
  #locks = 0;
  #mark = "";
  #marks = 0;
  /** What ended somebody who should have lived on. */
  #end: unknown;

  private constructor(options: HoldersOptions) {
    this.#options = options;
    this.#reader = this.#connect();
    this.#election = new Election(this.#reader, `office/${options.name}`);
  }

  /** Registers all copies of the service, however long that takes, and has all others begin. */
  static async start(options: HoldersOptions): Promise<Holders> {
    const holders = new Holders(options);
    const { services, name: service, ttlSeconds } = options;
    // No other process writes these rows. A displaced registration recovers, but has aborted its
    // `lost`.
    const onEvent = ({ state, cause }: RegistrationEvent): void => {
      if (state === "displaced") holders.#end ??= cause;
    };
    for (let place = 0; place < services; place += 1) {
      const client = holders.#connect();
      const instance = { service, id: `${place}`, address: `10.0.0.${place}:80` };
      const register = async (): Promise<void> => {
        const registry = new Registry(client);
        holders.#registrations.push(await registry.register(instance, { ttlSeconds, onEvent }));
      };
      while (!(await isDone(client, register))) continue;
    }
    for (let place = 0; place < 2; place += 1) {
      holders.#go((client) => holders.#own(client, (session) => holders.#lead(session)));
      holders.#go((client) => holders.#own(client, (session) => holders.#lock(session)));
    }
    holders.#go((client) => holders.#observe(client));
    holders.#go((client) => holders.#followMark(client));
    holders.#go((client) => holders.#followRegistry(client));
    return holders;
  }

  /** Has every service change what it says of itself. */
  async change(): Promise<void> {
    for (const [place, registration] of this.#registrations.entries()) {
      await registration.update({ address: `10.0.1.${place}:80` });
    }
  }

  /**
   * Waits until everybody holds what it wants, and sees what is there.
   *
   * @returns What is still wrong when the time is over, after a number of `PROMISES.md`; else "".
   */
  async wrongAfter(withinMillis: number): Promise<string> {
    const { clock } = this.#reader.runtime;
    const endMillis = clock.monotonicMillis() + withinMillis;
    const locks = this.#locks;
    this.#marks += 1;
    for (;;) {
      const wrong = await this.#look(locks, `${this.#marks}`).catch((error: unknown) => {
        if (!(error instanceof EtcdError)) throw error;
        return `V1: no answer: ${error.message}`;
      });
      if (wrong === "" || clock.monotonicMillis() >= endMillis) return wrong;
      await pause(this.#reader);
    }
  }

  /** Ends everybody, and leaves what they hold to its TTL. */
  close(): void {
    for (const client of this.#clients) client.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
    await Promise.resolve();
  }

  async #look(locksBefore: number, mark: string): Promise<string> {
    const { name } = this.#options;
    const reader = this.#reader;
    const { instances } = await new Registry(reader).resolve(name);
    const leader = await this.#election.leader();
    const written = await reader.get(`mark/${name}`);
    if (written?.text() !== mark) await reader.put(`mark/${name}`, mark);
    // A row under a lease that was lost may still be there for a while.
    const wanted = this.#registrations.map(({ instance, leaseId, state }) => {
      return { ...instance, leaseId: state === "registered" ? leaseId : 0n };
    });
    const unregistered = differenceOf(instances, wanted);
    const unseen = differenceOf([...(this.#instances?.instances.values() ?? [])], instances);
    const isLed = [...this.#leaderships].some((one) => one.isHeld() && one.token === leader?.token);
    const leads = leader === undefined ? "nobody" : leader.key;
    const observed = this.#observed;
    const isObserved = observed?.key === leader?.key && observed?.token === leader?.token;
    const wrongs: readonly (readonly [isWrong: boolean, what: string])[] = [
      [this.#end !== undefined, `R2: somebody has ended: ${String(this.#end)}`],
      [unregistered !== "", `R2: wrong in the registry: ${unregistered}`],
      [!isLed, `R2: ${leads} leads, and does not know it`],
      [this.#locks === locksBefore, "R2: nobody gets the lock"],
      [unseen !== "", `R3: wrong in a watch of the registry: ${unseen}`],
      [!isObserved, `R3: an observer has ${observed?.key} as leader, not ${leads}`],
      [this.#mark !== mark, `R3: a watch of a key has "${this.#mark}", not "${mark}"`],
    ];
    return wrongs.flatMap(([isWrong, what]) => (isWrong ? `${what} (${name})` : [])).join("; ");
  }

  #connect(): Client {
    const client = this.#options.connect();
    this.#clients.push(client);
    return client;
  }

  #go(live: (client: Client) => Promise<void>): void {
    const client = this.#connect();
    live(client).catch((error: unknown) => {
      if (!client.closed.aborted) this.#end = error;
    });
  }

  /** Owns something in one session after the other. */
  async #own(client: Client, own: (session: Session) => Promise<void>): Promise<void> {
    const { ttlSeconds } = this.#options;
    const live = async (): Promise<void> => {
      await using session = await openSession(client, { ttlSeconds });
      while (session.isAlive()) await own(session);
    };
    while (!client.closed.aborted) await isDone(client, live);
  }

  /** Leads until that is lost. */
  async #lead(session: Session): Promise<void> {
    const election = new Election(session.client, this.#election.name);
    const leadership = await election.campaign(session, "");
    this.#leaderships.add(leadership);
    await new Promise<void>((resolve) => {
      if (leadership.lost.aborted) resolve();
      leadership.lost.addEventListener("abort", () => resolve(), { once: true });
    });
    this.#leaderships.delete(leadership);
  }

  /** Takes the lock for a moment. */
  async #lock(session: Session): Promise<void> {
    await using lock = await new Mutex(`lock/${this.#options.name}`).lock(session);
    if (lock.isHeld()) this.#locks += 1;
    await pause(session.client, lockMillis);
  }

  async #observe(client: Client): Promise<void> {
    const election = new Election(client, this.#election.name);
    for await (const leader of election.observe()) this.#observed = leader;
  }

  /**
   * A watch fails if its first read does, as on a busy machine. Once it has begun, it must last.
   */
  async #followRegistry(client: Client): Promise<void> {
    while (!client.closed.aborted) {
      const watch = new Registry(client).watch(this.#options.name);
      try {
        for await (const { kind } of watch) if (kind === "snapshot") this.#instances = watch;
        return;
      } catch (error) {
        if (this.#instances === watch || !(error instanceof EtcdError && error.isTransient))
          throw error;
        await pause(client);
      }
    }
  }

  /** Mirrors a key as the README of the client says. */
  async #followMark(client: Client): Promise<void> {
    const key = `mark/${this.#options.name}`;
    const follow = async (): Promise<void> => {
      const { kvs, revision } = await client.range(key);
      this.#mark = kvs[0]?.text() ?? "";
      for await (const { kv } of client.watch(key, { startRevision: revision + 1 })) {
        this.#mark = kv.text();
      }
    };
    while (!client.closed.aborted) await isDone(client, follow);
  }
}

interface Row {
  readonly id: string;
  readonly address: string;
  readonly leaseId: bigint;
}

/** The rows that only one side has: `+` is too much, `-` is missing. */
function differenceOf(actual: readonly Row[], expected: readonly Row[]): string {
  const [had, wanted] = [actual, expected].map((rows) => {
    return rows.map(({ id, address, leaseId }) => `${id}=${address}/${leaseId.toString(16)}`);
  });
  const surplus = had?.filter((row) => wanted?.includes(row) === false).map((row) => `+${row}`);
  const missing = wanted?.filter((row) => had?.includes(row) === false).map((row) => `-${row}`);
  return [...(surplus ?? []), ...(missing ?? [])].join(" ");
}

/** False, after a pause, for what the store or the recipes have refused. @throws other errors */
async function isDone(client: Client, act: () => Promise<void>): Promise<boolean> {
  try {
    await act();
    return true;
  } catch (error) {
    if (!(error instanceof EtcdError || error instanceof RecipeError)) throw error;
    await pause(client);
    return false;
  }
}

function pause({ runtime }: Client, millis: number = pauseMillis): Promise<void> {
  return new Promise((resolve) => void runtime.timers.setTimer(millis, resolve));
}
