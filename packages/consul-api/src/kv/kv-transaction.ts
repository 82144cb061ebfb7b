/**
 * Runs Consul's operations on keys. A quorum confirms the rows that they name, and they are played
 * on those. So a refusal, or a write of what is there, rests on a quorum too. Changes are committed
 * if the rows are still the same; otherwise all of it begins again. A plain put needs no row, and
 * is tried at once.
 */
import { EtcdError } from "@quorate/client";
import { HttpError } from "@quorate/http";
import type { Caller } from "../acl/caller.ts";
import type { Patience } from "../reads/patience.ts";
import { Turns } from "../reads/turns.ts";
import { type Basis, commit, isPlainPut, putUnread } from "./commit.ts";
import {
  type Changes,
  Draft,
  type Facts,
  isChanged,
  isRead,
  type KvOperation,
  type KvResult,
  unwritten,
} from "./draft.ts";
import type { KeyAccess, KeyRights } from "./key-rights.ts";
import {
  decodeEntry,
  type Holder,
  type KvRows,
  type StoredEntry,
  withoutHolder,
} from "./kv-rows.ts";
import { free, isDelaying } from "./orphans.ts";
import { scan } from "./scan.ts";
import type { Sessions } from "./sessions.ts";
import { Snapshot } from "./snapshot.ts";

/** What a transaction has read or written, or why nothing was changed. */
export interface KvOutcome {
  /** Folders are read while it is iterated. */
  readonly results: AsyncIterable<readonly [key: string, entry: StoredEntry]>;
  readonly errors: readonly { readonly OpIndex: number; readonly What: string }[];
  /** Whether an operation failed because it names no session, or one that does not exist. */
  readonly hasUnknownSession: boolean;
}

/** Who runs a transaction. */
export interface KvRequest {
  readonly caller: Caller;
  readonly patience: Patience;
  /** Whether any member may respond if it only reads. */
  readonly isStale: boolean;
}

const maxUnderWay = 4_096;
const succeeded = { errors: [], hasUnknownSession: false };

/** The transactions of one agent. */
export class KvTransactions {
  readonly #rows: KvRows;
  readonly #sessions: Sessions;
  readonly #rights: KeyRights;
  /**
   * Queues this agent's transactions by the first key that they change, so that they do not race
   * each other.
   */
  readonly #turns = new Map<string, Turns>();
  #underWay = 0;

  constructor(rows: KvRows, sessions: Sessions, rights: KeyRights) {
    this.#rows = rows;
    this.#sessions = sessions;
    this.#rights = rights;
  }

  /** Runs all operations or none. @throws HttpError 429, errors of the store. */
  run(operations: readonly KvOperation[], request: KvRequest): Promise<KvOutcome> {
    const key = operations.find((each) => !isRead(each))?.key;
    const own = { ...request, isStale: request.isStale && key === undefined };
    return this.#inTurn(key, request, () => this.#play(operations, own));
  }

  /** Runs one operation whose result nobody reads. @throws As {@link KvTransactions.run}. */
  change(operation: KvOperation, request: KvRequest): Promise<Omit<KvOutcome, "results">> {
    if (!isPlainPut(operation)) return this.run([operation], request);
    const { key, value } = operation;
    return this.#inTurn(key, request, async () => {
      const isDone = await this.#rights.use(request.caller, ({ client }) =>
        putUnread(client, this.#rows.keyOf("kv", key), value, request.patience.call),
      );
      return isDone ? succeeded : await this.#play([operation], request);
    });
  }

  /** @param key - The first that the work changes. */
  async #inTurn<Result>(
    key: string | undefined,
    { patience }: KvRequest,
    work: () => Promise<Result>,
  ): Promise<Result> {
    if (this.#underWay >= maxUnderWay)
      throw new HttpError(429, `More than ${maxUnderWay} changes of keys are under way`);
    const turns = (key === undefined ? undefined : this.#turns.get(key)) ?? new Turns(1);
    if (key !== undefined) this.#turns.set(key, turns);
    this.#underWay += 1;
    try {
      return await turns.run(patience.call.signal, work);
    } finally {
      this.#underWay -= 1;
      if (key !== undefined && turns.isIdle && this.#turns.get(key) === turns)
        this.#turns.delete(key);
    }
  }

  async #play(operations: readonly KvOperation[], request: KvRequest): Promise<KvOutcome> {
    for (;;) {
      const outcome = await this.#rights.use(request.caller, (access) =>
        this.#attempt(operations, request, access),
      );
      if (outcome !== undefined) return outcome;
    }
  }

  /** @returns Undefined if the rows have changed meanwhile. */
  async #attempt(
    operations: readonly KvOperation[],
    { caller, patience, isStale }: KvRequest,
    access: KeyAccess,
  ): Promise<KvOutcome | undefined> {
    const snapshot = new Snapshot(access.client, patience, isStale);
    const basis = await this.#read(operations, snapshot);
    const facts = await this.#factsOf(operations, basis, access);
    if (facts === undefined) return undefined;
    const draft = new Draft(facts);
    const errors = operations.flatMap((each, OpIndex) => {
      const What = draft.play(each);
      return What === undefined ? [] : [{ OpIndex, What }];
    });
    let revision = 0;
    if (errors.length === 0 && draft.keys.size + draft.deletedPrefixes.length > 0) {
      const done = await commit(draft, basis, { rows: this.#rows, hasHints: access.hasHints });
      if (done === undefined) return undefined;
      snapshot.revision = done.before;
      revision = done.after;
    }
    const results = errors.length > 0 ? [] : draft.results;
    const { hasUnknownSession } = draft;
    return {
      errors,
      hasUnknownSession,
      results: this.#expand(results, caller, snapshot, revision),
    };
  }

  async #read(operations: readonly KvOperation[], snapshot: Snapshot): Promise<Basis> {
    const named = operations.filter(({ verb }) => !verb.endsWith("-tree"));
    const locks = named.filter(({ verb }) => verb === "lock");
    // A write that counts on a session is committed only while that exists.
    const fenced = operations.every(isRead)
      ? []
      : named.filter(({ verb }) => /^(lock|unlock|check-session)$/.test(verb));
    const asked = {
      kv: [...new Set(named.map(({ key }) => this.#rows.keyOf("kv", key)))],
      delays: [...new Set(locks.map(({ key }) => this.#rows.keyOf("delays", key)))],
      sessions: [...new Set(fenced.map(({ session }) => this.#rows.keyOf("sessions", session)))],
    };
    return { snapshot, asked, found: await snapshot.rows(Object.values(asked).flat()) };
  }

  /** @returns Undefined if it had to free keys first. */
  async #factsOf(
    operations: readonly KvOperation[],
    { snapshot, asked, found }: Basis,
    { client }: KeyAccess,
  ): Promise<Facts | undefined> {
    const rows = this.#rows;
    const holders = new Map<string, Holder>();
    for (const key of asked.sessions) {
      const session = this.#sessions.parse(found.get(key));
      if (session === undefined) continue;
      const { id, behavior, lockDelayMillis } = session;
      holders.set(id, { id, behavior, lockDelayMillis });
    }
    const stored = asked.kv
      .flatMap((key) => found.get(key) ?? [])
      .map((row) => ({ row, key: rows.nameOf(row), entry: decodeEntry(row) }));
    const others = stored.flatMap(({ entry: { holder } }) =>
      holder === undefined || holders.has(holder.id) ? [] : holder.id,
    );
    const ended = await this.#sessions.endedAmong(others, snapshot);
    const isOrphan = ({ holder }: StoredEntry): boolean => !!holder && ended.has(holder.id);
    const changing = operations.filter((each) => !isRead(each));
    const due = stored.filter(
      ({ key, entry }) => isOrphan(entry) && changing.some((each) => each.key === key),
    );
    if (due.length > 0) {
      try {
        const orphans = due.map(({ row }) => row);
        await free(client, rows, orphans, snapshot.patience.call);
        return undefined;
      } catch (error) {
        // A store that is over its quota must still take deletions.
        const isFull = error instanceof EtcdError && error.code === "no-space";
        if (!isFull || !changing.every(({ verb }) => verb.startsWith("delete"))) throw error;
      }
    }
    const entries = new Map<string, StoredEntry>();
    for (const { key, entry } of stored) {
      const shown = isOrphan(entry) ? withoutHolder(entry) : entry;
      if (shown !== undefined) entries.set(key, shown);
    }
    const keys = changing.map(({ key }) => key);
    const delayed = keys.filter((key) => isDelaying(found.get(rows.keyOf("delays", key)), client));
    return { entries, holders, delayed: new Set(delayed) };
  }

  /** @param snapshot - Of the store before the commit. @param revision - Of the commit. */
  async *#expand(
    results: readonly KvResult[],
    caller: Caller,
    snapshot: Snapshot,
    revision: number,
  ): KvOutcome["results"] {
    const known = (each: number): number => (each === unwritten ? revision : each);
    for (const result of results) {
      const pairs =
        "key" in result
          ? [[result.key, result.entry] as const]
          : this.#tree(result.prefix, result.before, caller, snapshot);
      for await (const [key, entry] of pairs) {
        const { createRevision, modRevision } = entry;
        yield [
          key,
          { ...entry, createRevision: known(createRevision), modRevision: known(modRevision) },
        ];
      }
    }
  }

  async *#tree(
    prefix: string,
    changes: Changes,
    caller: Caller,
    snapshot: Snapshot,
  ): KvOutcome["results"] {
    const order = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));
    const written = [...changes.keys]
      .flatMap(([key, entry]) => (entry && key.startsWith(prefix) ? [[key, entry] as const] : []))
      .sort(([a], [b]) => order(a, b));
    const parts = { rows: this.#rows, sessions: this.#sessions, snapshot };
    for await (const page of scan(parts, caller.readableSpans(prefix)))
      for (const { key, entry } of page) {
        while (written[0] !== undefined && order(written[0][0], key) <= 0)
          yield* written.splice(0, 1);
        if (entry !== undefined && !isChanged(changes, key)) yield [key, entry];
      }
    yield* written;
  }
}
