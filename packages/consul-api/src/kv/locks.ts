/** The locks and semaphores of Consul's sessions, for a reader that is no agent. */
import { type Client, type KeyRange, type KeyValue, Mirror, toText } from "@quorate/client";
import { z } from "zod";
import { decodeEntry, defaultKvRoot } from "./kv-rows.ts";
import { parseSession, type Session } from "./sessions.ts";

/** A key that a living session has acquired. */
export interface Contender {
  readonly session: Pick<Session, "name" | "node"> & { readonly id: string };
  /** The lease of the session; 0n if the session has no TTL. */
  readonly lease: bigint;
  readonly value: Uint8Array;
  readonly modRevision: number;
  readonly isHolding: boolean;
}

/** A lock has one contender, who holds it. */
export interface Lock {
  /** The lock's key, or the prefix of a semaphore, as Consul's clients name it. */
  readonly name: string;
  /** How many may hold a semaphore; undefined for a plain lock. */
  readonly limit: number | undefined;
  /** Holders first. */
  readonly contenders: readonly Contender[];
}

/**
 * By Consul's recipe, `<prefix>/.lock` has this, and each contender acquires `<prefix>/<session>`.
 */
const semaphore = z.object({
  Limit: z.int(),
  Holders: z.array(z.string()).or(z.record(z.string(), z.unknown()).transform(Object.keys)),
});
const sessionsPrefix = `${defaultKvRoot}sessions/`;
const kvPrefix = `${defaultKvRoot}kv/`;
const semaphoreEnd = "/.lock";

/** A key that was acquired, or the state of a semaphore. */
interface LockRow extends Pick<Contender, "value" | "modRevision"> {
  readonly key: string;
  /** The id of a session, which may have ended. */
  readonly holder: string | undefined;
}

/** The mirrors of all ranges, and the rows of locks that they have found. */
interface Following {
  readonly mirrors: readonly Mirror<LockRow | undefined>[];
  readonly rows: ReadonlyMap<string, LockRow>;
  readonly ended: AbortController;
}

/**
 * Finds the locks. No row lists every key that a session holds, so the first read that finds a
 * session takes all values. From then on, watches bring the changes.
 */
export class Locks implements Disposable {
  readonly #client: Client;
  readonly #ranges: readonly KeyRange[];
  #following: Following | undefined;

  /** @param ranges - The parts of `<root>kv/` to look at. */
  constructor(client: Client, ranges: readonly KeyRange[]) {
    this.#client = client;
    this.#ranges = ranges;
  }

  /**
   * The locks, with all changes that were made before this call.
   *
   * @param reader - Reads the sessions.
   * @throws Errors of the store.
   */
  async read(reader: Client): Promise<Lock[]> {
    const { kvs } = await reader.range({ prefix: sessionsPrefix });
    if (kvs.length === 0) return [];
    if (this.#following?.ended.signal.aborted !== false) this.#following = this.#follow();
    const { mirrors, rows, ended } = this.#following;
    const areCurrent = await Promise.all(mirrors.map((mirror) => mirror.sync()));
    ended.signal.throwIfAborted();
    if (areCurrent.includes(false)) throw new Error("Cannot read the locks: the client is closed");
    const sessions = new Map(kvs.map((kv) => [kv.keyText().slice(sessionsPrefix.length), kv]));
    const sorted = [...rows.values()].sort((one, other) => (one.key < other.key ? -1 : 1));
    return locksOf(sorted, sessions);
  }

  [Symbol.dispose](): void {
    this.#following?.ended.abort();
  }

  #follow(): Following {
    const ended = new AbortController();
    const rows = new Map<string, LockRow>();
    const options = { parse: parseLockRow, pageSize: 200, signal: ended.signal };
    const mirrors = this.#ranges.map((range) => new Mirror(this.#client, range, options));
    for (const mirror of mirrors)
      mirror.start({
        onUpdate: ({ changes }) => {
          for (const { key, row } of changes) {
            if (row !== undefined) rows.set(key, row);
            else rows.delete(key);
          }
        },
        // A read that waits gets the error, and the next one begins again.
        onError: (error) => ended.abort(error),
      });
    return { mirrors, rows, ended };
  }
}

/** @returns Undefined for an ordinary key, so that its value is not kept. */
function parseLockRow(kv: KeyValue): LockRow | undefined {
  const key = kv.keyText().slice(kvPrefix.length);
  const { holder, value, modRevision } = decodeEntry(kv);
  if (holder === undefined && !key.endsWith(semaphoreEnd)) return undefined;
  return { key, holder: holder?.id, value: Uint8Array.from(value), modRevision };
}

function locksOf(rows: readonly LockRow[], sessions: ReadonlyMap<string, KeyValue>): Lock[] {
  const acquired = new Map<string, Contender>();
  const semaphores = new Map<string, z.infer<typeof semaphore>>();
  for (const { key, holder, value, modRevision } of rows) {
    const row = holder === undefined ? undefined : sessions.get(holder);
    if (holder !== undefined && row !== undefined) {
      const { name = "", node = "" } = parseSession(row.text()) ?? {};
      const session = { id: holder, name, node };
      acquired.set(key, { session, lease: row.lease, modRevision, value, isHolding: true });
    } else if (key.endsWith(semaphoreEnd)) {
      const state = parseSemaphore(value);
      if (state !== undefined) semaphores.set(key.slice(0, -semaphoreEnd.length), state);
    }
  }

  const locks = new Map<string, Lock & { readonly contenders: Contender[] }>();
  for (const [key, contender] of acquired) {
    const { id } = contender.session;
    const prefix = key.slice(0, -id.length - 1);
    const state = key === `${prefix}/${id}` ? semaphores.get(prefix) : undefined;
    const name = state === undefined ? key : `${prefix}/`;
    const lock = locks.get(name) ?? { name, limit: state?.Limit, contenders: [] };
    locks.set(name, lock);
    if (state?.Holders.includes(id) === false)
      lock.contenders.push({ ...contender, isHolding: false });
    else lock.contenders.unshift(contender);
  }
  return [...locks.values()];
}

function parseSemaphore(value: Uint8Array): z.infer<typeof semaphore> | undefined {
  try {
    return semaphore.parse(JSON.parse(toText(value)));
  } catch {
    return undefined;
  }
}
