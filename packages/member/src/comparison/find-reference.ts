/**
 * Decides which members are wrong when their digests differ.
 *
 * The majority is usually right, but not always. Say A was restored from a backup by a release
 * whose log did not show that, and B and C were added later: they got the log alone, so they agree
 * with each other and lack everything in the backup. Replacing A would destroy the data. So a
 * member that is ahead of the largest group is overruled only if that group has a founder, one of
 * the members that the cluster was created with.
 *
 * Between groups of the same size, only that same pattern decides: the one that is ahead has a
 * founder, and the others have none. Being ahead is not enough, as a restore can raise the
 * revision. Where nothing decides, no member is trusted.
 */
import { computeClusterId, digestParts, type StateDigest } from "@quorate/state-machine";

/** A member and its digest. */
export interface MemberDigest {
  readonly id: bigint;
  readonly digest: StateDigest;
}

/** The members whose digests are taken to be right; empty if that cannot be decided. */
export function findReference(
  digests: readonly MemberDigest[],
  findFounders: () => readonly bigint[],
): readonly MemberDigest[] {
  const groups: MemberDigest[][] = [];
  for (const each of digests) {
    const group = groups.find(
      ([first]) => first && differences(first.digest, each.digest).length === 0,
    );
    if (group === undefined) groups.push([each]);
    else group.push(each);
  }
  const largest = greatest(groups, (a, b) => a.length - b.length);
  const ahead = only(greatest(groups, compareProgress));
  const majority = only(largest);
  if (majority.length > 0 && groups.every((group) => compareProgress(majority, group) >= 0))
    return majority;
  const founders = findFounders();
  const hasFounder = (group: Group): boolean => group.some(({ id }) => founders.includes(id));
  const isContested = largest.some((group) => group !== ahead && hasFounder(group));
  if (isContested) return majority;
  return hasFounder(ahead) ? ahead : [];
}

/** The parts in which two digests differ. */
export function differences(a: StateDigest, b: StateDigest): readonly string[] {
  return digestParts.filter((part) => a[part] !== b[part]);
}

/** Beyond this many members of all times, trying their subsets would take too long. */
const candidatesMax = 14;

/**
 * The members that a cluster was created with, found by its id, which is a hash of theirs.
 *
 * @param candidates - All members, present and removed.
 * @returns Empty if there are too many candidates.
 */
export function foundersOf(clusterId: bigint, candidates: readonly bigint[]): readonly bigint[] {
  if (candidates.length > candidatesMax) return [];
  for (let subset = 1; subset < 2 ** candidates.length; subset++) {
    const ids = candidates.filter((_, at) => (subset >> at) % 2 === 1);
    if (computeClusterId(ids) === clusterId) return ids;
  }
  return [];
}

type Group = readonly MemberDigest[];

function compareProgress([a]: Group, [b]: Group): number {
  if (a === undefined || b === undefined) return 0;
  return a.digest.revision - b.digest.revision || a.digest.authRevision - b.digest.authRevision;
}

function greatest(groups: readonly Group[], compare: (a: Group, b: Group) => number): Group[] {
  return groups.filter((group) => groups.every((other) => compare(group, other) >= 0));
}

function only([first = [], second]: readonly Group[]): Group {
  return second === undefined ? first : [];
}
