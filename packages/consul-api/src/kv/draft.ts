/** Consul's operations on keys, played on rows that were read at one revision. No I/O. */
import { encodeEntry, type Entry, type Holder, type StoredEntry } from "./kv-rows.ts";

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

/** What was read for the operations. */
export interface Facts {
  /** The keys that they name, as far as those exist. */
  readonly entries: ReadonlyMap<string, StoredEntry>;
  /** The living ones of the sessions that want to lock. */
  readonly holders: ReadonlyMap<string, Holder>;
  /** Keys that cannot be locked yet. */
  readonly delayed: ReadonlySet<string>;
}

/** What operations have done. The prefixes count first. */
export interface Changes {
  readonly deletedPrefixes: readonly string[];
  /** The new entry of each changed key; undefined for a deleted key. */
  readonly keys: ReadonlyMap<string, StoredEntry | undefined>;
}

/** A key, or a folder that is yet to be read, with the changes that came before it. */
export type KvResult =
  | { readonly key: string; readonly entry: StoredEntry }
  | { readonly prefix: string; readonly before: Changes };

/** Stands for the revision of the commit. */
export const unwritten = -1;
const none = new Uint8Array(0);

/** Whether an operation changes nothing, whatever it finds. */
export function isRead({ verb }: KvOperation): boolean {
  return verb.startsWith("get") || verb.startsWith("check");
}

/** The keys as the operations so far have left them. */
export class Draft implements Changes {
  readonly deletedPrefixes: string[] = [];
  readonly keys: Map<string, StoredEntry | undefined> = new Map();
  readonly results: KvResult[] = [];
  /** Whether an operation failed because it names no session, or one that does not exist. */
  hasUnknownSession = false;
  readonly #facts: Facts;

  constructor(facts: Facts) {
    this.#facts = facts;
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
        holder: this.#facts.holders.get(session),
      });
    else if (verb === "delete" || verb === "delete-cas") {
      if (present !== undefined) this.keys.set(key, undefined);
    } else if (verb === "get-or-empty") {
      const empty = { value: none, flags: "0", lockIndex, createRevision: 0, modRevision: 0 };
      this.results.push({ key, entry: present ?? empty });
    } else if (present !== undefined)
      this.results.push({ key, entry: verb === "get" ? present : { ...present, value: none } });
    return undefined;
  }

  #playOnTree({ verb, key: prefix }: KvOperation): undefined {
    if (verb === "get-tree") {
      const before = { deletedPrefixes: [...this.deletedPrefixes], keys: new Map(this.keys) };
      this.results.push({ prefix, before });
      return;
    }
    this.deletedPrefixes.push(prefix);
    for (const key of this.keys.keys()) if (key.startsWith(prefix)) this.keys.delete(key);
  }

  #refusalOfLock(
    { key, session }: KvOperation,
    present: StoredEntry | undefined,
  ): string | undefined {
    if (session === "" || !this.#facts.holders.has(session)) {
      this.hasUnknownSession = true;
      // Patroni knows this error by its first words.
      return session === "" ? "missing session" : `invalid session "${session}"`;
    }
    if (present?.holder?.id === session) return undefined;
    if (present?.holder !== undefined) return `failed to lock key "${key}", lock is already held`;
    return this.#facts.delayed.has(key)
      ? `failed to lock key "${key}" due to lock delay`
      : undefined;
  }

  #read(key: string): StoredEntry | undefined {
    return isChanged(this, key) ? this.keys.get(key) : this.#facts.entries.get(key);
  }

  /** Writing what is there changes nothing, not even the index. */
  #write(key: string, entry: Entry): void {
    let stored = this.#read(key);
    if (stored === undefined || Buffer.compare(encodeEntry(stored), encodeEntry(entry)) !== 0) {
      // A row that is deleted and written in one transaction is only written.
      const createRevision = this.#facts.entries.get(key)?.createRevision ?? unwritten;
      stored = { ...entry, createRevision, modRevision: unwritten };
      this.keys.set(key, stored);
    }
    this.results.push({ key, entry: { ...stored, value: none } });
  }
}

/** Whether the stored row of a key no longer counts. */
export function isChanged({ deletedPrefixes, keys }: Changes, key: string): boolean {
  return keys.has(key) || deletedPrefixes.some((prefix) => key.startsWith(prefix));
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
