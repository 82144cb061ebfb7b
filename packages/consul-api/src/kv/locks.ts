/** The keys that Consul's sessions have locked, for a reader that is no agent. */
import type { Client, KeyValue } from "@quorate/client";
import { decodeEntry, defaultKvRoot } from "./kv-rows.ts";

export { defaultKvRoot };

/** A key that a living session holds. */
export interface Lock {
  /** As Consul's clients name it. */
  readonly key: string;
  /** The key of its row in the store. */
  readonly row: string;
  readonly value: Uint8Array;
  /** Grows with each new holder: Consul's fencing token. */
  readonly lockIndex: number;
  /** Of the session; 0n if that has no TTL. */
  readonly lease: bigint;
}

/** In the order of their keys, at one revision. If there is a session, it reads all values. */
export async function readLocks(client: Client): Promise<readonly Lock[]> {
  const [sessionsPrefix, prefix] = [`${defaultKvRoot}sessions/`, `${defaultKvRoot}kv/`];
  const { kvs, revision } = await client.range({ prefix: sessionsPrefix });
  const sessions = new Map(kvs.map((kv) => [kv.keyText().slice(sessionsPrefix.length), kv.lease]));
  if (sessions.size === 0) return [];
  const lockOf = (kv: KeyValue): readonly Lock[] => {
    const { holder, value, lockIndex } = decodeEntry(kv);
    const lease = holder && sessions.get(holder.id);
    if (lease === undefined) return [];
    const row = kv.keyText();
    return [
      { key: row.slice(prefix.length), row, value: Uint8Array.from(value), lockIndex, lease },
    ];
  };
  const locks: Lock[] = [];
  for await (const page of client.pages({ prefix }, { revision, pageSize: 200 }))
    locks.push(...page.kvs.flatMap(lockOf));
  return locks;
}
