/** What a restore must know of Consul's keys and sessions: the past of a lock never comes back. */
import { kvRootOf, kvRowKey } from "@quorate/api";
import type { Client, KeyValue } from "@quorate/client";
import { decodeEntry, encodeEntry } from "./kv-rows.ts";

const anyRoot = kvRootOf("");

/**
 * Whether a key is a session's row, or the hint at a key that it holds, below any prefix of agents.
 */
export function isSessionRow(key: string): boolean {
  return (["sessions", "held"] as const).some((kind) =>
    key
      .split(kvRowKey(anyRoot, kind, ""))
      .slice(1)
      .some((rest) => /^[\da-f-]{36}/.test(rest)),
  );
}

/**
 * The root of the row of one of Consul's keys, below any prefix of agents; undefined for other
 * rows.
 */
export function rootOfKeyRow(key: string): string | undefined {
  const at = key.indexOf(kvRowKey(anyRoot, "kv", ""));
  return at < 0 ? undefined : kvRootOf(key.slice(0, at));
}

/**
 * Whether the row of a key is part of a lock, so that a restore must leave it alone.
 *
 * @param key - The row's key in Latin-1.
 * @param past - The row's value in the source of the restore.
 */
export async function isPartOfLock(
  client: Client,
  key: string,
  past: Uint8Array | undefined,
  present: KeyValue | undefined,
): Promise<boolean> {
  const holder = present && decodeEntry(present).holder;
  if (holder !== undefined) {
    const session = kvRowKey(rootOfKeyRow(key) ?? "", "sessions", holder.id);
    if ((await client.get(Buffer.from(session, "latin1"))) !== undefined) return true;
  }
  if (past !== undefined && entryOf(past).holder?.behavior === "delete") return true;
  // Consul's clients list the holders of a semaphore in this key.
  const listsHolders = (value: Uint8Array | undefined): boolean =>
    value !== undefined && Buffer.from(value).includes('"Holders"');
  return key.endsWith("/.lock") && (listsHolders(past) || listsHolders(present?.value));
}

/** The past value of a key's row without its holder, and with a `LockIndex` that does not fall. */
export function unlockedRow(past: Uint8Array, present: KeyValue | undefined): Uint8Array {
  const entry = entryOf(past);
  const lockIndex = Math.max(entry.lockIndex, present ? decodeEntry(present).lockIndex : 0);
  return lockIndex === 0 ? past : encodeEntry({ ...entry, lockIndex, holder: undefined });
}

function entryOf(value: Uint8Array) {
  return decodeEntry({ value, createRevision: 0, modRevision: 0 });
}
