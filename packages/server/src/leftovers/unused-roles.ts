/**
 * Deletes the roles of Consul's tokens that no user has, each with its row below `grants/`. A client could not do
 * that safely: only a member can delete a role on the condition that no user has changed.
 *
 * A writer of ACLs (`acl-writer.ts` of consul-api) has a row below `pending/` while it works, and writes a grant's
 * row before it uses the role. So rows go while nothing is pending, and a role goes while it has no row.
 */
import type { Member } from "@quorate/member";
import { type Key, keyFromBytes, keyToBytes, prefixRangeEnd } from "@quorate/mvcc";
import { encodeAuthChange } from "@quorate/state-machine";
import { deletion } from "../services/concurrency/owner-queue.ts";
import { changeAcls, proposeAsRoot } from "./root-requests.ts";

const maxRolesPerStep = 20;

/** Deletes a few. O(users + roles). @param root - The prefix of the ACLs. @returns Whether there were any. */
export async function removeUnusedRoles(member: Member, root: string): Promise<boolean> {
  const { auth, store } = member.state;
  const start = `token:${root}`;
  const keyOf = (name: string): Key => keyFromBytes(Buffer.from(root + name));
  const rowOf = (role: string): Key => keyOf(`grants/${role.slice(start.length)}`);
  const held = new Set([...auth.users.values()].flatMap(({ roles }) => roles));
  const unused: string[] = [];
  for (const role of auth.roles.keys()) {
    const isOfGrant = role.startsWith(start) && /^[\da-f]{36}$/.test(role.slice(start.length));
    if (isOfGrant && !held.has(role) && unused.push(role) === maxRolesPerStep) break;
  }
  if (unused.length === 0) return false;
  const [pending, version] = [keyOf("pending/"), keyOf("version")];
  if (store.range({ key: pending, rangeEnd: prefixRangeEnd(pending), countOnly: true }).count > 0)
    return true;
  const steps = unused.map((role) => deletion(keyToBytes(rowOf(role))));
  await changeAcls(member, version, steps);
  for (const role of unused) {
    if (member.isRestoring || !member.isLeader) break;
    const isHeld = [...auth.users.values()].some(({ roles }) => roles.includes(role));
    if (isHeld || store.versionOf(rowOf(role)) !== undefined) continue;
    const bytes = encodeAuthChange({ method: "roleDelete", request: { role } });
    await proposeAsRoot(member, auth.revision, { kind: "auth", bytes });
  }
  return true;
}
