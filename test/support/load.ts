/**
 * Clients that write and read while members suffer faults, and remember what they were told.
 *
 * Each member has a writer and a reader of its own. All run in one process: what was answered
 * before a call began is known exactly, and every later answer has to be at or above it (P1, P2).
 * `checkLoad` compares what they remember with the history that the members have in the end.
 */
import { setTimeout as pause } from "node:timers/promises";
import { compare, connect, EtcdError, op, type Client } from "@quorate/client";
import { until } from "./deadline.ts";

/** Leaves members the computing time to come back from their faults. */
const pauseMillis = 40;
const keyCount = 5;

/** What became of a call. */
export type Outcome =
  | { readonly kind: "done"; readonly revision: number }
  /** The call never took effect, or was a read. */
  | { readonly kind: "failed"; readonly code: string }
  | { readonly kind: "unknown"; readonly code: string };

/** One call of one client. */
export interface Call {
  /** The client, which asks one member only and makes one call after the other. */
  readonly client: string;
  readonly key: string;
  /** Highest revision that any client had been told before the call. */
  readonly floor: number;
  readonly outcome: Outcome;
}

/** A write; every value is written once only. */
export interface Write extends Call {
  readonly value: string;
  /**
   * Mod revision the key had to have, when the write was conditional. Such a write puts the same
   * value under {@link pairOf} the key.
   */
  readonly expected?: number;
}

/** What a read, or a conditional write that did not apply, saw of a key. */
export interface Read extends Call {
  readonly isSerializable: boolean;
  /** What the read returned; undefined if the key was not there or the call failed. */
  readonly seen: { readonly value: string; readonly modRevision: number } | undefined;
}

/** The key that a conditional write puts together with `key`. */
export function pairOf(key: string): string {
  return `${key}/pair`;
}

export class Load implements AsyncDisposable {
  /** Begins all keys and values. */
  readonly prefix: string;
  readonly writes: Write[] = [];
  /** The reads, in the order of the calls of each client. */
  readonly reads: Read[] = [];
  readonly #clients: readonly Client[];
  readonly #loops: readonly Promise<void>[];
  readonly #end = new AbortController();
  #floor = 0;
  #count = 0;

  /** Starts a writer and a reader for each endpoint. */
  constructor(name: string, endpoints: readonly string[]) {
    this.prefix = `${name}/`;
    this.#clients = endpoints.map((endpoint) =>
      connect({ endpoints: [endpoint], defaultDeadlineMillis: 2_000 }),
    );
    this.#loops = this.#clients.flatMap((client, index) => [
      this.#repeat((turn) => this.#write(`writer ${index}`, client, turn)),
      this.#repeat((turn) => this.#read(`reader ${index}`, client, turn)),
    ]);
  }

  /** Waits until so many more writes were acknowledged. */
  async acknowledged(count: number): Promise<void> {
    const from = this.writes.length;
    await until(120_000, `${count} acknowledged writes`, async () => {
      await pause(10);
      const done = this.writes.slice(from).filter(({ outcome }) => outcome.kind === "done");
      return done.length >= count ? true : undefined;
    });
  }

  /** Ends all clients when their calls under way have an outcome. Idempotent. */
  async stop(): Promise<void> {
    this.#end.abort();
    await Promise.all(this.#loops);
    for (const client of this.#clients) client.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  async #repeat(step: (turn: number) => Promise<void>): Promise<void> {
    for (let turn = 1; !this.#end.signal.aborted; turn += 1) {
      await step(turn);
      await pause(pauseMillis);
    }
  }

  async #write(name: string, client: Client, turn: number): Promise<void> {
    this.#count += 1;
    const key = this.#key(this.#count);
    const value = `${this.prefix}${name}/${turn}`;
    if (turn % 3 === 0) return this.#writeIfUnchanged(name, client, key, value);
    const floor = this.#floor;
    const { outcome } = await this.#settle(client.put(key, value));
    this.writes.push({ client: name, key, value, floor, outcome });
  }

  /** Writes if nobody else did since a look at the key that may be old. */
  async #writeIfUnchanged(name: string, client: Client, key: string, value: string): Promise<void> {
    const before = await this.#settle(client.range(key, { serializable: true }), false);
    if (before.answer === undefined) return;
    const expected = before.answer.kvs[0]?.modRevision ?? 0;
    const floor = this.#floor;
    const { outcome, answer } = await this.#settle(
      client
        .txn()
        .if(compare.modRevision(key, "==", expected))
        .then(op.put(key, value), op.put(pairOf(key), value))
        .else(op.get(key))
        .commit(),
    );
    const call = { client: name, key, floor, outcome };
    if (answer === undefined || answer.succeeded) {
      this.writes.push({ ...call, value, expected });
      return;
    }
    const [kv] = answer.results[0].kvs;
    const seen = kv && { value: kv.text(), modRevision: kv.modRevision };
    this.reads.push({ ...call, seen, isSerializable: false });
  }

  async #read(name: string, client: Client, turn: number): Promise<void> {
    const key = this.#key(turn);
    const isSerializable = turn % 4 === 0;
    const floor = this.#floor;
    const range = client.range(key, { serializable: isSerializable });
    // What a serializable read says may be old: it is no news for others.
    const { outcome, answer } = await this.#settle(range, !isSerializable);
    const kv = answer?.kvs[0];
    const seen = kv && { value: kv.text(), modRevision: kv.modRevision };
    this.reads.push({ client: name, key, floor, outcome, seen, isSerializable });
  }

  #key(number: number): string {
    return `${this.prefix}key-${number % keyCount}`;
  }

  async #settle<T extends { readonly revision: number }>(
    call: Promise<T>,
    raisesFloor = true,
  ): Promise<{ readonly outcome: Outcome; readonly answer: T | undefined }> {
    try {
      const answer = await call;
      const { revision } = answer;
      if (raisesFloor) this.#floor = Math.max(this.#floor, revision);
      return { outcome: { kind: "done", revision }, answer };
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      const kind = error.isOutcomeUnknown ? "unknown" : "failed";
      return { outcome: { kind, code: error.code }, answer: undefined };
    }
  }
}
