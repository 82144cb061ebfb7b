/** The locks and semaphores of Consul's sessions, for a reader that is no agent. */
import { type Client, type KeyRange, type KeyValue, toText } from "@quorate/client";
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

/**
 * Reads them at one revision. If there is a session, that takes all values.
 *
 * @param ranges - The parts of `<root>kv/` to look at.
 */
export async function readLocks(client: Client, ranges: readonly KeyRange[]): Promise<Lock[]> {
  const { kvs, revision } = await client.range({ prefix: sessionsPrefix });
  const sessions = new Map(kvs.map((kv) => [kv.keyText().slice(sessionsPrefix.length), kv]));
  const acquired = new Map<string, Contender>();
  const semaphores = new Map<string, z.infer<typeof semaphore>>();
  const take = (kv: KeyValue): void => {
    const key = kv.keyText().slice(kvPrefix.length);
    const { holder, value, modRevision } = decodeEntry(kv);
    const row = holder && sessions.get(holder.id);
    if (holder !== undefined && row !== undefined) {
      const { name = "", node = "" } = parseSession(row.text()) ?? {};
      const own = { session: { id: holder.id, name, node }, lease: row.lease, modRevision };
      acquired.set(key, { ...own, value: Uint8Array.from(value), isHolding: true });
    } else if (key.endsWith(semaphoreEnd)) {
      const state = parseSemaphore(value);
      if (state !== undefined) semaphores.set(key.slice(0, -semaphoreEnd.length), state);
    }
  };
  for (const range of sessions.size === 0 ? [] : ranges)
    for await (const page of client.pages(range, { revision, pageSize: 200 }))
      page.kvs.forEach(take);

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
