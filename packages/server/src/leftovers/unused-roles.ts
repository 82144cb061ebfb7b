/**
 * Deletes the roles of Consul's tokens that no user has, each with its row below `grants/`. A
 * client could not do that safely: only a member can delete a role on the condition that no user
 * has changed.
 *
 * A writer of ACLs (`acl-writer.ts` of consul-api) has a row below `pending/` while it works, and
 * writes a grant's row before it uses the role. So rows go while nothing is pending, and a role
 * goes while it has no row.
 */
import { aclKeys, aclNameOf, grantHashOfRole } from "@quorate/api";
import type { Member } from "@quorate/member";
import { type Key, keyToBytes, prefixRangeEnd } from "@quorate/mvcc";
import { encodeAuthChange } from "@quorate/state-machine";
import { deletion } from "../services/concurrency/owner-queue.ts";
import { changeAcls, keyOf, proposeAsRoot } from "./root-requests.ts";

const maxRolesPerStep = 20;

/**
 * Deletes a few. O(users + roles).
 * @param root - The prefix of the ACLs.
 * @returns Whether there were any.
 */
export async function removeUnusedRoles(member: Member, root: string): Promise<boolean> {
  const { auth, store } = member.state;
  const rowOf = (hash: string): Key => keyOf(aclKeys.grant(root, hash));
  const held = new Set([...auth.users.values()].flatMap(({ roles }) => roles));
  const unused: string[] = [];
  for (const role of auth.roles.keys()) {
    const hash = grantHashOfRole(root, role);
    if (hash !== undefined && !held.has(role)) unused.push(hash);
    if (unused.length === maxRolesPerStep) break;
  }
  if (unused.length === 0) return false;
  const pending = keyOf(aclKeys.pending(root, ""));
  if (store.range({ key: pending, rangeEnd: prefixRangeEnd(pending), countOnly: true }).count > 0)
    return true;
  const steps = unused.map((hash) => deletion(keyToBytes(rowOf(hash))));
  await changeAcls(member, keyOf(aclKeys.version(root)), steps);
  for (const hash of unused) {
    const role = aclNameOf(root, hash);
    if (member.isRestoring || !member.isLeader) break;
    const isHeld = [...auth.users.values()].some(({ roles }) => roles.includes(role));
    if (isHeld || store.versionOf(rowOf(hash)) !== undefined) continue;
    const bytes = encodeAuthChange({ method: "roleDelete", request: { role } });
    await proposeAsRoot(member, auth.revision, { kind: "auth", bytes });
  }
  return true;
}
