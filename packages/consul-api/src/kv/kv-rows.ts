/**
 * Consul's keys and sessions as rows of the store, in memory.
 *
 * ```text
 * <root>kv/<key>          the value; behind a header if the key has flags or was ever locked
 * <root>sessions/<id>     JSON, under a lease of twice the session's TTL
 * <root>delays/<key>      a lock delay, under a lease of its length
 * ```
 *
 * So a plain value reads and writes the same through etcd's API.
 */
import { Mirror, type Client, type KeyValue, type MirrorUpdate } from "@quorate/client";
import { Deadline } from "@quorate/platform";
import { HttpError } from "@quorate/http";
import { z } from "zod";

/** The session that has locked a key, with what must happen at its end, when its row is gone. */
export interface Holder {
  readonly id: string;
  readonly behavior: "release" | "delete";
  readonly lockDelayMillis: number;
}

/** A key's content. */
export interface Entry {
  readonly value: Uint8Array;
  /** 64 bits, in decimal. */
  readonly flags: string;
  readonly lockIndex: number;
  readonly holder?: Holder | undefined;
}

/** With the revisions of its row. */
export interface StoredEntry extends Entry {
  readonly createRevision: number;
  readonly modRevision: number;
}

/** The default prefix of the rows. */
export const defaultKvRoot = "/quorate/consul/";

const magic = Buffer.from("\0quorate-kv");
const header = z.object({
  flags: z.string().regex(/^\d{1,20}$/),
  lockIndex: z.int(),
  holder: z
    .object({
      id: z.string(),
      behavior: z.enum(["release", "delete"]),
      lockDelayMillis: z.number(),
    })
    .optional(),
});
/** Deleted keys whose revisions are remembered, for the indexes of prefixes. */
const maxTombstones = 10_000;

/** The value of an entry's row. */
export function encodeEntry({ value, flags, lockIndex, holder }: Entry): Uint8Array {
  if (flags === "0" && lockIndex === 0 && !hasMagic(value)) return value;
  return Buffer.concat([
    magic,
    Buffer.from(`${JSON.stringify({ flags, lockIndex, holder })}\n`),
    value,
  ]);
}

/** Reads a row. One whose header cannot be read is a plain value. */
export function decodeEntry({ value, createRevision, modRevision }: KeyValue): StoredEntry {
  const plain = { value, flags: "0", lockIndex: 0, createRevision, modRevision };
  if (!hasMagic(value)) return plain;
  const end = value.indexOf(0x0a);
  try {
    const fields = header.parse(
      JSON.parse(Buffer.from(value.subarray(magic.length, end)).toString()),
    );
    return { ...plain, ...fields, value: value.subarray(end + 1) };
  } catch {
    return plain;
  }
}

function hasMagic(value: Uint8Array): boolean {
  return magic.equals(value.subarray(0, magic.length));
}

/** See the head of the file. */
export class KvRows {
  readonly client: Client;
  readonly root: string;
  readonly mirror: Mirror<KeyValue>;
  /** The keys that each session has locked. */
  readonly held: Map<string, Set<string>> = new Map();
  /** The keys of all rows, and of deleted ones, in order. */
  #sorted: string[] = [];
  readonly #tombstones = new Map<string, number>();
  /** No deletion that is forgotten came later. */
  #floor = 1;
  readonly #listeners = new Set<(update: MirrorUpdate<KeyValue>) => void>();

  constructor(client: Client, root: string) {
    this.client = client;
    this.root = root;
    this.mirror = new Mirror(client, { prefix: root }, { parse: (kv) => kv, pageSize: 200 });
  }

  /** Resolves when all rows have been read once, or the mirror is closed. */
  async start(): Promise<void> {
    const { logger } = this.client.runtime;
    this.mirror.start({
      onUpdate: (update) => this.#apply(update),
      onError: (error) => logger?.warn("cannot read keys and sessions", { error: String(error) }),
    });
    await this.mirror.waitForChange(0);
  }

  keyOf(kind: "kv" | "sessions" | "delays", name: string): string {
    return `${this.root}${kind}/${name}`;
  }

  entry(key: string): StoredEntry | undefined {
    const row = this.mirror.rows.get(this.keyOf("kv", key));
    return row && decodeEntry(row);
  }

  /** The names below a prefix, in order. O(log n + names). */
  names(kind: "kv" | "sessions", prefix: string): readonly string[] {
    const { length } = this.keyOf(kind, "");
    return this.#below(this.keyOf(kind, prefix)).flatMap((key) =>
      this.mirror.rows.has(key) ? [key.slice(length)] : [],
    );
  }

  /** The revision of the last change of a row, or of all rows below a prefix. */
  indexOf(key: string, isPrefix: boolean): number {
    const revisionOf = (each: string): number =>
      this.mirror.rows.get(each)?.modRevision ?? this.#tombstones.get(each) ?? this.#floor;
    return isPrefix
      ? this.#below(key).reduce((most, each) => Math.max(most, revisionOf(each)), this.#floor)
      : revisionOf(key);
  }

  /** Calls back after each update. @returns A function that ends this. */
  subscribe(listener: (update: MirrorUpdate<KeyValue>) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Waits until the rows hold everything written so far, or up to a revision. */
  async sync(revision?: number): Promise<void> {
    const { runtime, responseMillis } = this.client;
    using deadline = new Deadline(runtime.timers, 5_000 + 2 * responseMillis);
    const { signal } = deadline;
    if (revision !== undefined) await this.mirror.waitFor(revision, signal);
    else if (!(await this.mirror.sync({ signal }))) throw new HttpError(503, "No cluster leader");
  }

  #apply(update: MirrorUpdate<KeyValue>): void {
    const { length } = this.keyOf("kv", "");
    for (const { key, row, previous, revision } of update.changes) {
      if (!update.isReload && previous === undefined && !this.#tombstones.delete(key))
        this.#sorted.splice(this.#find(key), 0, key);
      if (row === undefined) this.#tombstones.set(key, revision);
      if (!key.startsWith(this.keyOf("kv", ""))) continue;
      const [before, after] = [previous, row].map((each) => each && decodeEntry(each).holder?.id);
      if (
        before !== undefined &&
        this.held.get(before)?.delete(key.slice(length)) &&
        this.held.get(before)?.size === 0
      )
        this.held.delete(before);
      if (after !== undefined)
        this.held.set(after, (this.held.get(after) ?? new Set()).add(key.slice(length)));
    }
    if (update.isReload || this.#tombstones.size > maxTombstones) {
      this.#sorted = [...this.mirror.rows.keys()].sort();
      this.#tombstones.clear();
      this.#floor = update.revision;
    }
    for (const listener of this.#listeners) listener(update);
  }

  #below(prefix: string): readonly string[] {
    const begin = this.#find(prefix);
    let end = begin;
    while (this.#sorted[end]?.startsWith(prefix) === true) end += 1;
    return this.#sorted.slice(begin, end);
  }

  /** The position of the first key that is not below this one. */
  #find(key: string): number {
    let [low, high] = [0, this.#sorted.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#sorted[middle] ?? "") < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
