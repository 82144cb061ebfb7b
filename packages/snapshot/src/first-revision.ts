/**
 * The revision at which restored data go on. A lost cluster may have reached a revision that nobody
 * reports, so a recovery takes the microseconds since 2026, which outrun any write rate. That works
 * only if no revision is ever ahead of them.
 */
import { bumpMin, clockRevisionMin } from "@quorate/member";
import { RestoreError } from "./restore-directory.ts";

/**
 * The first revision of a recovered cluster. It jumps from the highest known one only if the clock
 * is behind.
 */
export function firstRevision(known: number, wallMillis: number): number {
  return clockAbove(known, wallMillis) ?? known + 1e9;
}

/**
 * What a restore adds to the revision unless it is told a number. It depends only on the snapshot,
 * so it is the same on all hosts.
 *
 * The fixed part passes the writes that the snapshot lacks. The other part puts a later snapshot of
 * the same cluster ahead of what has been written since an earlier one was restored. It follows the
 * log index, which a restore resets, since a multiple of the revision would grow with each restore.
 */
export function defaultBump(logIndex: number): number {
  return bumpMin + 100 * logIndex;
}

/**
 * The first revision after a restore by hand. All hosts must get the same, so none may lower the
 * bump by its own clock.
 *
 * @throws {@link RestoreError}
 */
export function bumpedRevision(saved: number, bump: number, wallMillis: number): number {
  const bumpMax = (clockAbove(saved, wallMillis) ?? Infinity) - saved;
  if (bump <= bumpMax) return saved + bump;
  throw new RestoreError(
    `Cannot add ${bump} to revision ${saved}: a later recovery, which takes its revision from the clock, could make ` +
      `fencing tokens fall; give --bump-revision ${bumpMax} instead, which passes all revisions so far. ` +
      "Use this same number on every member, although they suggest others: with different numbers, their data differ",
  );
}

function clockAbove(revision: number, wallMillis: number): number | undefined {
  const micros = Math.floor(wallMillis - Date.UTC(2026, 0)) * 1_000;
  return micros > Math.max(revision, clockRevisionMin) ? micros : undefined;
}
