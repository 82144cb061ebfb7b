/**
 * Consul's operations on keys. One or several are played on the rows in memory, and committed if
 * every row that they have read is unchanged in the store; otherwise they are played again. A
 * refusal is checked in the same way, so it never rests on an outdated row.
 */
import { compare, op, type Comparison, type Operation } from "@quorate/client";
import { HttpError } from "@quorate/http";
import { encodeEntry, type Entry, type KvRows, type StoredEntry } from "./kv-rows.ts";
import type { Sessions } from "./sessions.ts";

/** The verbs of Consul's transactions. */
export const verbs = [
  "set",
  "cas",
  "lock",
  "unlock",
  "get",
  "get-or-empty",
  "get-tree",
  "check-index",
  "check-session",
  "check-not-exists",
  "delete",
  "delete-tree",
  "delete-cas",
] as const;

/** One operation. */
export interface KvOperation {
  readonly verb: (typeof verbs)[number];
  readonly key: string;
  readonly value: Uint8Array;
  readonly flags: string;
  /** The `ModifyIndex` that the key must have; 0: it must not exist. */
  readonly index: number;
  readonly session: string;
}

/** What a transaction has read or written, or why nothing was changed. */
export interface KvOutcome {
  readonly results: readonly (StoredEntry & { readonly key: string })[];
  readonly errors: readonly { readonly OpIndex: number; readonly What: string }[];
}

const maxAttempts = 100;
const none = new Uint8Array(0);
/** Stands for the revision of the commit. */
const unwritten = -1;

/** See the head of the file. */
export class KvTransactions {
  readonly #rows: KvRows;
  readonly #sessions: Sessions;
  /** The last transaction on each first key. This agent's own need not race each other. */
  readonly #last = new Map<string, Promise<unknown>>();

  constructor(rows: KvRows, sessions: Sessions) {
    this.#rows = rows;
    this.#sessions = sessions;
  }

  /** Runs all operations or none. @throws Errors of the store. */
  run(operations: readonly KvOperation[]): Promise<KvOutcome> {
    const key = operations[0]?.key ?? "";
    const outcome = (this.#last.get(key) ?? Promise.resolve()).then(() => this.#commit(operations));
    const last: Promise<unknown> = outcome
      .catch(() => undefined)
      .then(() => this.#last.get(key) === last && this.#last.delete(key));
    this.#last.set(key, last);
    return outcome;
  }

  async #commit(operations: readonly KvOperation[]): Promise<KvOutcome> {
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      if (attempt > 0) await this.#rows.sync();
      if (operations.some(({ session }) => session !== "")) await this.#sessions.sweep();
      const draft = new Draft(this.#rows, this.#sessions, operations.length === 1);
      const errors = operations.flatMap((each, OpIndex) => {
        const What = draft.play(each);
        return What === undefined ? [] : [{ OpIndex, What }];
      });
      const writes = errors.length > 0 ? [] : draft.writes();
      const { succeeded, revision } = await this.#rows.client
        .txn()
        .if(...draft.conditions.values())
        .then(...writes)
        .commit();
      if (!succeeded) continue;
      if (writes.length > 0) await this.#rows.sync(revision);
      const known = (each: number): number => (each === unwritten ? revision : each);
      const results = draft.results.map((each) => ({
        ...each,
        createRevision: known(each.createRevision),
        modRevision: known(each.modRevision),
      }));
      return { results: errors.length > 0 ? [] : results, errors };
    }
    throw new HttpError(500, `Cannot write: others came first ${maxAttempts} times`);
  }
}

/** The rows as the operations so far have left them. */
class Draft {
  readonly conditions = new Map<string, Comparison>();
  readonly results: (StoredEntry & { readonly key: string })[] = [];
  readonly #rows: KvRows;
  readonly #sessions: Sessions;
  readonly #isAlone: boolean;
  readonly #changed = new Map<string, StoredEntry | undefined>();
  readonly #ranges: Operation<unknown>[] = [];

  constructor(rows: KvRows, sessions: Sessions, isAlone: boolean) {
    this.#rows = rows;
    this.#sessions = sessions;
    this.#isAlone = isAlone;
  }

  writes(): readonly Operation<unknown>[] {
    const single = [...this.#changed].map(([key, entry]) => {
      const row = this.#rows.keyOf("kv", key);
      return entry === undefined ? op.delete(row) : op.put(row, encodeEntry(entry));
    });
    return [...this.#ranges, ...single];
  }

  /** @returns Why it is refused, if it is. */
  play(operation: KvOperation): string | undefined {
    const { verb, key, value, flags, session } = operation;
    if (verb === "delete-tree" || verb === "get-tree") return this.#playOnTree(operation);
    const present = this.#read(key);
    const refusal =
      verb === "lock" ? this.#refusalOfLock(operation, present) : refusalOf(operation, present);
    if (refusal !== undefined) return refusal;
    const { lockIndex = 0, holder } = present ?? {};
    if (verb === "set" || verb === "cas") this.#write(key, { value, flags, lockIndex, holder });
    else if (verb === "unlock") this.#write(key, { value, flags, lockIndex });
    else if (verb === "lock")
      this.#write(key, {
        value,
        flags,
        lockIndex: lockIndex + (holder ? 0 : 1),
        holder: this.#sessions.holderOf(session),
      });
    else if (verb === "delete" || verb === "delete-cas") {
      if (present !== undefined) this.#changed.set(key, undefined);
    } else if (verb === "get-or-empty")
      this.results.push({
        value: none,
        flags: "0",
        lockIndex,
        createRevision: 0,
        modRevision: 0,
        ...present,
        key,
      });
    else if (present !== undefined)
      this.results.push({ ...present, key, value: verb === "get" ? present.value : none });
    return undefined;
  }

  #playOnTree({ verb, key: prefix }: KvOperation): undefined {
    const range = { prefix: this.#rows.keyOf("kv", prefix) };
    if (verb === "delete-tree" && this.#isAlone) {
      this.#ranges.push(op.delete(range));
      return;
    }
    this.conditions.set(
      `${range.prefix}\0*`,
      compare.modRevision(range, "<", this.#rows.mirror.revision + 1),
    );
    const drafted = [...this.#changed.keys()].filter((key) => key.startsWith(prefix));
    for (const key of [...new Set([...this.#rows.names("kv", prefix), ...drafted])].sort()) {
      const entry = this.#read(key);
      if (entry === undefined) continue;
      if (verb === "get-tree") this.results.push({ ...entry, key });
      else this.#changed.set(key, undefined);
    }
  }

  #refusalOfLock(
    { key, session }: KvOperation,
    present: StoredEntry | undefined,
  ): string | undefined {
    this.#rely(this.#rows.keyOf("sessions", session));
    this.#rely(this.#rows.keyOf("delays", key));
    // Patroni knows this error by its first words.
    if (this.#sessions.holderOf(session) === undefined) return `invalid session "${session}"`;
    if (present?.holder?.id === session) return undefined;
    if (present?.holder !== undefined) return `failed to lock key "${key}", lock is already held`;
    return this.#sessions.isDelayed(key)
      ? `failed to lock key "${key}" due to lock delay`
      : undefined;
  }

  #read(key: string): StoredEntry | undefined {
    if (this.#changed.has(key)) return this.#changed.get(key);
    this.#rely(this.#rows.keyOf("kv", key));
    return this.#rows.entry(key);
  }

  #rely(row: string): void {
    this.conditions.set(
      row,
      compare.modRevision(row, "==", this.#rows.mirror.rows.get(row)?.modRevision ?? 0),
    );
  }

  /** Writing what is there changes nothing, not even the index. */
  #write(key: string, entry: Entry): void {
    let stored = this.#read(key);
    if (stored === undefined || Buffer.compare(encodeEntry(stored), encodeEntry(entry)) !== 0) {
      stored = {
        ...entry,
        createRevision: stored?.createRevision ?? unwritten,
        modRevision: unwritten,
      };
      this.#changed.set(key, stored);
    }
    this.results.push({ ...stored, key, value: none });
  }
}

function refusalOf(
  { verb, key, index, session }: KvOperation,
  present: StoredEntry | undefined,
): string | undefined {
  const isStale = (present?.modRevision ?? 0) !== index;
  if (verb === "cas" && isStale) return `failed to set key "${key}", index is stale`;
  if (verb === "delete-cas" && present !== undefined && isStale)
    return `failed to delete key "${key}", index is stale`;
  if (verb === "check-not-exists") return present && `key "${key}" exists`;
  if (present === undefined && ["get", "check-index", "check-session", "unlock"].includes(verb))
    return `key "${key}" doesn't exist`;
  if (verb === "check-index" && isStale)
    return `failed index check for key "${key}", current modify index ${present?.modRevision} != ${index}`;
  const isForHolder = verb === "unlock" || verb === "check-session";
  return isForHolder && present?.holder?.id !== session
    ? `failed session check for key "${key}", it is not held by "${session}"`
    : undefined;
}
