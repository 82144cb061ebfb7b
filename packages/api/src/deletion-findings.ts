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
