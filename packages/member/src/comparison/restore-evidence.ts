/**
 * Recognises the one case in which a majority of members agree and are wrong.
 *
 * Say A was restored from a backup by a release whose log did not show that, and B and C were added
 * later. They got the log alone, so they agree with each other and lack everything in the backup.
 * Replacing A would destroy the data.
 *
 * That A has a higher revision is no evidence of this: a member that has lost a key gets ahead too,
 * as soon as a client creates that key "if absent". But the two cases differ in the oldest keys:
 *
 * ```
 *              A                                  B and C
 *   restored   a: 2  b: 40  x: 101    at 101      x: 2            at 2     a and b precede the log
 *   damaged    a: 2  b: 40  x: 101    at 101      a: 2  b: 40  x: 70    at 100   the same beginning
 * ```
 *
 * If A was restored, its lead in revisions is the length of the backup's history, and B lacks the
 * keys that A created within that many revisions. Damage leaves those keys alike on both.
 */
import { computeClusterId, type StateDigest } from "@quorate/state-machine";

/** Whether `own` has data from before the first entry of the log, and `other` does not. */
export function hasRestoredData(own: StateDigest, other: StateDigest): boolean {
  // Damage cannot give users to a cluster that has never had any.
  if (own.authRevision > 1 && other.authRevision === 1) return true;
  const lead = own.revision - other.revision;
  if (lead <= 0) return false;
  const early = own.oldestKeys.filter(([createRevision]) => createRevision <= lead + 1);
  const theirs = new Set(other.oldestKeys.map(String));
  const lacking = early.filter((origin) => !theirs.has(String(origin)));
  // Some may be alike by chance: a program writes the same first key after the restore as before.
  return lacking.length > 0 && 2 * lacking.length >= early.length;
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
