import type { Client } from "@quorate/client";
import { type Export, idOf, type Pair } from "./export-file.ts";

/** The flags that decide what an import changes. */
export interface PlanFlags {
  readonly keepExisting: boolean;
  readonly prune: boolean;
  readonly withoutLeases: boolean;
  /** Whether keys with a lease are left alone, both in the store and in the export. @default false */
  readonly sparesLeases?: boolean;
}

/** The change that an import makes to one key. */
export interface Change extends Pair {
  readonly kind: "create" | "replace" | "delete";
  /** The key's mod revision when it was compared; 0 if it did not exist. */
  readonly modRevision: number;
}

/** The differences between the store and an export. */
export interface Plan {
  /** The changes, sorted by key. */
  readonly changes: readonly Change[];
  readonly unchanged: number;
  /** The keys that differ, but stay because of `--keep-existing`. */
  readonly kept: readonly Uint8Array[];
  /** Number of keys that are skipped because their lease does not exist, or because of `sparesLeases`. */
  readonly leftOut: number;
}

/**
 * Compares an export with the store at one revision.
 *
 * @param onProgress - Called with the number of stored keys compared so far.
 */
export async function planImport(
  client: Client,
  { prefix, pairs }: Export,
  flags: PlanFlags,
  onProgress: (keys: number) => void,
): Promise<Plan> {
  const changes: Change[] = [];
  const counts = { unchanged: 0, leftOut: 0 };
  const kept: Uint8Array[] = [];
  const leases = new Map([[0n, true]]);
  const write = async (pair: Pair, modRevision: number): Promise<void> => {
    const lease = flags.withoutLeases ? 0n : pair.lease;
    if (!leases.has(lease) && flags.sparesLeases !== true)
      leases.set(lease, (await client.lease.timeToLive(lease)).ttlSeconds >= 0);
    if (leases.get(lease) !== true) counts.leftOut += 1;
    else
      changes.push({ ...pair, lease, modRevision, kind: modRevision === 0 ? "create" : "replace" });
  };
  const missing = new Map(pairs);
  let compared = 0;
  for await (const { kvs } of client.pages({ prefix })) {
    for (const { key, value, lease, modRevision } of kvs) {
      const wanted = pairs.get(idOf(key));
      missing.delete(idOf(key));
      if (wanted === undefined) {
        if (!flags.prune || (flags.sparesLeases === true && lease !== 0n)) continue;
        // The key is copied, so that it does not keep the whole page in memory.
        changes.push({
          kind: "delete",
          key: Uint8Array.from(key),
          value: new Uint8Array(),
          lease,
          modRevision,
        });
      } else if (
        Buffer.compare(value, wanted.value) === 0 &&
        lease === (flags.withoutLeases ? 0n : wanted.lease)
      ) {
        counts.unchanged += 1;
      } else if (flags.keepExisting || (flags.sparesLeases === true && lease !== 0n))
        kept.push(wanted.key);
      else await write(wanted, modRevision);
    }
    compared += kvs.length;
    onProgress(compared);
  }
  for (const pair of missing.values()) await write(pair, 0);
  return { changes: changes.sort((a, b) => Buffer.compare(a.key, b.key)), kept, ...counts };
}
