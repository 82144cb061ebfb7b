/** What members compare: the digest of the state, and hashes of its history. */
import type { HistoryHashes } from "@quorate/mvcc";
import { toFields } from "@quorate/platform";
import { digestParts, type StateDigest } from "@quorate/state-machine";

/** What a member reports about its state after one log entry. */
export interface Digest extends StateDigest {
  /**
   * Hashes by the name of what they cover; members compare those that both have. Earlier releases
   * have none, and a member has those of compactions only since its start.
   */
  readonly history?: Readonly<Record<string, string>>;
}

/** A member and its digest. */
export interface MemberDigest {
  readonly id: bigint;
  readonly digest: Digest;
}

/** The name of the hash of all versions that can be read. */
export const readableHistory = "history";

/** Completes the digest of a state with the hashes of its history. */
export function withHistory(digest: StateDigest, hashes: HistoryHashes): Digest {
  const history: Record<string, string> = {
    [readableHistory]: `${hashes.compactRevision}:${hashes.hash}`,
  };
  for (const { compactRevision, hashRevision, hash } of hashes.compactions)
    history[`compacted revisions ${Math.max(compactRevision, 1)} to ${hashRevision}`] = `${hash}`;
  return { ...digest, history };
}

/** The parts in which two digests differ. History counts only if all else is equal. */
export function differences(a: Digest, b: Digest): readonly string[] {
  const parts = digestParts.filter((part) => a[part] !== b[part]);
  if (parts.length > 0) return parts;
  return Object.entries(a.history ?? {})
    .filter(([name, hash]) => (b.history?.[name] ?? hash) !== hash)
    .map(([name]) => name);
}

/** Whether a value from a peer has the form of a digest. Unknown fields are ignored. */
export function isDigest(value: unknown): value is Digest {
  const fields = toFields(value);
  const { oldestKeys, history = {} } = fields;
  const isOrigin = (each: unknown): boolean =>
    Array.isArray(each) && each.length === 2 && each.every(Number.isSafeInteger);
  return (
    ["index", "revision", "authRevision", "keyCount"].every((name) =>
      Number.isSafeInteger(fields[name]),
    ) &&
    digestParts.every((name) => typeof fields[name] === "string") &&
    Array.isArray(oldestKeys) &&
    oldestKeys.every(isOrigin) &&
    typeof history === "object" &&
    Object.values(toFields(history)).every((hash) => typeof hash === "string")
  );
}
