// What members compare to find out whether they have the same state.
//
// A false difference stops all writes, so a digest covers only what every release stores alike
// after the same entries. It leaves out the awaited voters, which the first release does not
// record, and history, which the store hashes by itself. Members of different releases compare
// digests: a change to what is hashed, or how, needs a new feature name in `member`.
import { crc32c } from "@quorate/encoding";
import { decodeStored, type MvccStore, type RangeCursor } from "@quorate/mvcc";
import { encodeConfiguration, type MemberConfiguration } from "./configuration.ts";
import type { LeaseRecord } from "./lease-table.ts";
import { RowHash } from "./row-hash.ts";
import { addBuckets } from "./state-hash.ts";

/** The parts of the state that are hashed separately, so that a report can say which differ. */
export const digestParts = ["keys", "leases", "users", "membership"] as const;

/** The state after one log entry, in brief. Hashes are hexadecimal. */
export interface StateDigest extends Readonly<Record<(typeof digestParts)[number], string>> {
  readonly index: number;
  readonly revision: number;
  readonly authRevision: number;
  readonly keyCount: number;
  /** The live keys that were created first, oldest first. */
  readonly oldestKeys: readonly KeyOrigin[];
}

/** When a key was created, and a hash of its name. */
export type KeyOrigin = readonly [createRevision: number, nameHash: number];

/**
 * Computes a digest one step at a time.
 *
 * `next` throws CompactedError if a compaction has passed the revision meanwhile.
 */
export type DigestSteps = Iterator<undefined, StateDigest>;

interface DigestSource {
  readonly appliedIndex: number;
  readonly store: MvccStore;
  readonly leases: { records(): Iterable<LeaseRecord> };
  readonly auth: { readonly revision: number };
  readonly members: { readonly configuration: MemberConfiguration };
}

const stepKeys = 1_000;
const stepBytes = 1024 * 1024;
const stepLeases = 10_000;
const oldestKeysMax = 32;

/** Captures the state now; the steps read the keys at this revision. */
export function digestSteps(state: DigestSource): DigestSteps {
  const { appliedIndex, store } = state;
  const cursor = store.openRange({ key: "\0", rangeEnd: "\0" });
  const membership = addBuckets(new RowHash(), store.backend, ["members"]);
  membership.add(encodeConfiguration(state.members.configuration));
  const known = {
    index: appliedIndex,
    revision: store.currentRevision,
    authRevision: state.auth.revision,
    keyCount: cursor.count,
    users: addBuckets(new RowHash(), store.backend, ["auth", "authUsers", "authRoles"]).digest(),
    membership: membership.digest(),
  };
  return hashTheRest(known, cursor, [...state.leases.records()]);
}

function* hashTheRest(
  known: Omit<StateDigest, "keys" | "leases" | "oldestKeys">,
  cursor: RangeCursor,
  leases: readonly LeaseRecord[],
): DigestSteps {
  const keys = new RowHash();
  keys.add(Buffer.from(String(known.revision)));
  const oldestKeys: KeyOrigin[] = [];
  while (!cursor.isDone) {
    for (const stored of cursor.next(stepKeys, stepBytes)) {
      keys.add(stored);
      keepIfOld(oldestKeys, stored);
    }
    yield;
  }
  // Leases come in no particular order, so their hashes are summed.
  let sum = 0n;
  for (const [at, { id, ttlSeconds }] of leases.entries()) {
    sum += mix(mix(id) + BigInt(ttlSeconds));
    if (at % stepLeases === stepLeases - 1) yield;
  }
  return {
    ...known,
    oldestKeys,
    keys: keys.digest(),
    leases: BigInt.asUintN(64, sum).toString(16),
  };
}

function keepIfOld(oldest: KeyOrigin[], stored: Uint8Array): void {
  const { key, createRevision } = decodeStored(stored);
  const at = oldest.findLastIndex(([other]) => other <= createRevision) + 1;
  if (at === oldestKeysMax) return;
  oldest.splice(at, 0, [createRevision, crc32c(key)]);
  if (oldest.length > oldestKeysMax) oldest.pop();
}

/** The finalizer of SplitMix64. */
function mix(value: bigint): bigint {
  let bits = BigInt.asUintN(64, value);
  bits = BigInt.asUintN(64, (bits ^ (bits >> 30n)) * 0xbf58476d1ce4e5b9n);
  bits = BigInt.asUintN(64, (bits ^ (bits >> 27n)) * 0x94d049bb133111ebn);
  return bits ^ (bits >> 31n);
}
