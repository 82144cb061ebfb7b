/**
 * Requests that a member makes as root. They are ordinary entries of the log, which every release
 * applies.
 */
import { CompareCompareTarget, encodeTxnRequest, type RequestOpInit } from "@quorate/api";
import { type Member, toProposal } from "@quorate/member";
import { type Key, keyFromBytes, keyToBytes } from "@quorate/mvcc";
import { decodeRequest, encodeUserRequest, rootName } from "@quorate/state-machine";

/** The store's key for a text, which clients send in UTF-8. */
export function keyOf(text: string): Key {
  return keyFromBytes(Buffer.from(text));
}

/**
 * Resolves when the request has ended in any way. It is refused if users or roles are newer than
 * `authRevision`.
 */
export function proposeAsRoot(
  member: Member,
  authRevision: number,
  request: { readonly kind: "txn" | "auth"; readonly bytes: Uint8Array },
): Promise<void> {
  const bytes = encodeUserRequest({ user: rootName, authRevision }, request);
  return new Promise((resolve) =>
    member.propose(toProposal(decodeRequest("as-user", bytes), bytes, () => resolve())),
  );
}

/**
 * A transaction whose steps run if each key has the given revision, which is 0 for a missing key.
 */
export function txnIf(
  revisions: readonly (readonly [Key, number])[],
  success: RequestOpInit[],
): { readonly kind: "txn"; readonly bytes: Uint8Array } {
  const target = CompareCompareTarget.MOD;
  const compare = revisions.map(([key, value]) => ({
    key: keyToBytes(key),
    target,
    targetUnion: { case: "modRevision" as const, value },
  }));
  return { kind: "txn", bytes: encodeTxnRequest({ compare, success }) };
}

/**
 * Changes rows of the ACLs and their `version`, unless that or any user has changed since this
 * call.
 */
export function changeAcls(
  member: Member,
  version: Key,
  steps: readonly RequestOpInit[],
): Promise<void> {
  const revision = member.state.store.versionOf(version)?.modRevision ?? 0;
  const value = { key: keyToBytes(version), ignoreValue: true };
  const puts = revision > 0 ? [{ request: { case: "requestPut" as const, value } }] : [];
  return proposeAsRoot(
    member,
    member.state.auth.revision,
    txnIf([[version, revision]], [...steps, ...puts]),
  );
}
