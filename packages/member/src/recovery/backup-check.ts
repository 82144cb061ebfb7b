/**
 * Compares a member's data with its newest backup, to detect a disk that was restored from an older
 * image.
 */
import { TermHistory } from "../consensus/term-history.ts";
import type { Member } from "../member.ts";
import { MismatchedDataError } from "../storage.ts";
import type { BackupReport, Generation, Report } from "./report.ts";

/** Revisions above this stem from a recovery, which takes them from the clock. */
export const clockRevisionMin = 1e12;

/** The least that `snapshot restore` adds to the revision by default. */
export const bumpMin = 1e9;

/** A member's data are older than its backup, so writes have been lost. */
class OutdatedDataError extends MismatchedDataError {}

/**
 * Checks the data of a member that has not started yet.
 *
 * @param advice - The end of the error message.
 * @throws {@link OutdatedDataError}
 */
export function checkAgainstBackup(
  member: Member,
  { generation, isUnstarted }: Generation,
  backup: BackupReport | undefined,
  advice: string,
): void {
  const { lastIndex } = member.status().log;
  if (backup === undefined || member.isRestoring) return;
  const { currentRevision: revision, compactRevision } = member.state.store;
  const isJustBumped = isUnstarted && member.term <= 1 && compactRevision === revision;
  // A restored cluster saves a backup at once, so one at this very revision means that the same
  // snapshot has served before.
  if (isJustBumped && !backup.isOfOtherName && backup.revision >= Math.max(revision, bumpMin)) {
    throw new OutdatedDataError(
      `Cannot use the restored data: fencing tokens would fall to ${revision}, which this member had reached before its backup ${backup.file}; ` +
        `run "quoratectl recover --backup FILE", or restore all members again with the same --bump-revision, such as ${backup.revision + bumpMin}. ` +
        "To let them fall, move the backups away",
    );
  }
  // A recovery or restore after the backup chose these data on purpose. A new member has no data
  // yet.
  if (generation >= backup.atMillis || member.term <= 1) return;
  const isOlder =
    backup.clusterId === member.clusterId.toString(16)
      ? backup.memberId === member.memberId.toString(16) && lastIndex < backup.appliedIndex
      : backup.revision > revision && backup.isOfOtherName !== true;
  if (!isOlder) return;
  throw new OutdatedDataError(
    `Cannot use the data: at revision ${revision} they are older than this member's backup ${backup.file}, ` +
      `at revision ${backup.revision}, as after its disk was put back to an older copy${advice}`,
  );
}

/** Whether a majority among these reports has lost writes that a backup of their cluster has. */
export function hasMajorityLost(backup: BackupReport, reports: readonly Report[]): boolean {
  const voters = reports.flatMap(({ data }) =>
    data?.isVoter === true && data.clusterId === backup.clusterId ? data : [],
  );
  const lacking = voters.filter(
    ({ lastIndex, history }) =>
      lastIndex < backup.appliedIndex || haveDiverged(history, backup.history),
  );
  return lacking.some((each) => lacking.length > each.voters / 2);
}

/** Whether two encoded histories cannot belong to the same log. */
export function haveDiverged(one: string = "", other: string = ""): boolean {
  const first = TermHistory.decode(one);
  const second = TermHistory.decode(other);
  return first !== undefined && second !== undefined && first.divergesFrom(second);
}
