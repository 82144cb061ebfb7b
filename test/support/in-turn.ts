/**
 * The cases to play of a test that repeats one behaviour in many combinations. The runner derives
 * `QUORATE_CASES` from the commit, so that each case has its turn. The nightly workflow sets it to
 * `all`.
 *
 * @param count - How many cases a commit plays.
 */
export function inTurn<Case>(
  cases: readonly Case[],
  count = 1,
  choice: string = process.env["QUORATE_CASES"] ?? "all",
): readonly Case[] {
  if (choice === "all" || count >= cases.length) return cases;
  if (!/^\d{1,9}$/.test(choice))
    throw new Error(`Cannot use QUORATE_CASES="${choice}": expected "all" or a whole number`);
  const first = (Number(choice) * count) % cases.length;
  return [...cases.slice(first), ...cases.slice(0, first)].slice(0, count);
}
