import type { Client, KeyValue } from "@quorate/client";
import { type Export, idOf, type Pair } from "./export-file.ts";

/** The flags that decide what an import changes. */
export interface PlanFlags {
  readonly keepExisting: boolean;
  readonly prune: boolean;
  readonly withoutLeases: boolean;
  /**
   * Whether keys with a lease are left alone, both in the store and in the export. @default false
   */
  readonly sparesLeases?: boolean;
  /** Decides about each key that differs, before the other flags do. @default the export's pair */
  readonly judge?: (difference: Difference) => Promise<Verdict> | Verdict;
}

/** One key in the export and in the store. */
export interface Difference {
  readonly id: string;
  readonly wanted: Pair | undefined;
  readonly present: KeyValue | undefined;
}

/**
 * What a key should become, undefined for missing; or why it is left alone, in words that follow "3
 * keys".
 */
export type Verdict = Pair | undefined | string;

/** A key that is left alone. */
export interface Spared {
  readonly key: Uint8Array;
  readonly why: string;
  /** The last revision that has the key, if it is left alone because it was deleted. */
  readonly revision?: number;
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
  /** The keys that are skipped because their lease does not exist, or because of `sparesLeases`. */
  readonly leftOut: readonly Uint8Array[];
  /** The keys that `judge` has left alone. */
  readonly spared: readonly Spared[];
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
  const kept: Uint8Array[] = [];
  const leftOut: Uint8Array[] = [];
  const spared: Spared[] = [];
  let unchanged = 0;
  const leases = new Map([[0n, true]]);
  const leaseOf = (pair: Pair): bigint => (flags.withoutLeases ? 0n : pair.lease);
  const consider = async (key: Uint8Array, present?: KeyValue): Promise<void> => {
    const isPresent = (pair: Pair | undefined): boolean =>
      pair && present
        ? Buffer.compare(pair.value, present.value) === 0 && leaseOf(pair) === present.lease
        : pair === present;
    const id = idOf(key);
    const wanted = pairs.get(id);
    const verdict =
      flags.judge && !isPresent(wanted) ? await flags.judge({ id, wanted, present }) : wanted;
    const modRevision = present?.modRevision ?? 0;
    if (typeof verdict === "string") spared.push({ key, why: verdict });
    else if (isPresent(verdict)) unchanged += 1;
    else if (flags.sparesLeases === true && present?.lease) kept.push(key);
    else if (verdict === undefined)
      changes.push({ kind: "delete", key, value: new Uint8Array(), lease: 0n, modRevision });
    else if (present && flags.keepExisting) kept.push(key);
    else {
      const lease = leaseOf(verdict);
      if (!leases.has(lease) && flags.sparesLeases !== true)
        leases.set(lease, (await client.lease.timeToLive(lease)).ttlSeconds >= 0);
      if (leases.get(lease) !== true) leftOut.push(key);
      else changes.push({ ...verdict, lease, modRevision, kind: present ? "replace" : "create" });
    }
  };
  const missing = new Map(pairs);
  let compared = 0;
  for await (const { kvs } of client.pages({ prefix })) {
    for (const present of kvs) {
      // The key is copied, so that it does not keep the whole page in memory.
      if (missing.delete(idOf(present.key)) || flags.prune)
        await consider(Uint8Array.from(present.key), present);
    }
    compared += kvs.length;
    onProgress(compared);
  }
  for (const { key } of missing.values()) await consider(key);
  changes.sort((a, b) => Buffer.compare(a.key, b.key));
  return { changes, unchanged, kept, leftOut, spared };
}
