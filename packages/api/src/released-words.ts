/**
 * The words by which released programs tell each other something that has no code on the wire.
 * Earlier releases write them and look for them, so they never change, and only this file turns a
 * sentence of ours into a code. Anything new gets a field instead.
 */
export const releasedWords = {
  /** Words in the error of a member with `--require-users`. */
  "users-missing": "until it has users",
  /** Words in `windowsWaitFor` of an aggregator's status. */
  overloaded: "more slowly",
  /** Words in an aggregator's response to a path that its release lacks. */
  "unknown-path": "There is nothing here",
  /**
   * The problem that release 0.3.0 shows for stored readers in parts, of which it sees no
   * expression.
   */
  "readers-in-parts": "the stored readers are too many for this release; upgrade it",
  /**
   * Words in the first line of a list of arriving series, before the URLs that have the other
   * parts.
   */
  "other-entrances": ", also at ",
} as const;

/** Whether a sentence from a program of any release stands for a code. */
export function standsFor(sentence: string, code: keyof typeof releasedWords): boolean {
  return sentence.includes(releasedWords[code]);
}
