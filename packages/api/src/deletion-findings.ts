/** How long the doctor reports a mass deletion. Members need that too: they wait for its end. */

/** The key that lists the last mass deletions that were meant, or have been restored. */
export const settledDeletionsKey = "/quorate/settled-deletions";

/** How long the doctor reports an event by default, also a deletion that has left the history. */
export const recentEventMillis = 3_600_000;

/** Reads the revisions in the value of {@link settledDeletionsKey}, oldest first. */
export function parseSettledDeletions(text: string | undefined): readonly number[] {
  return text === undefined ? [] : text.split(",").map(Number);
}

/** Makes the value of {@link settledDeletionsKey}. */
export function formatSettledDeletions(revisions: readonly number[]): string {
  return revisions.join(",");
}

/** Whether one request has deleted at least 100 keys, or at least 10 that are a tenth of all. */
export function isMassDeletion(deletedKeys: number, allKeys: number): boolean {
  return deletedKeys >= Math.max(10, Math.min(100, allKeys / 10));
}
