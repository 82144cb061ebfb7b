const second = 1_000_000_000n;
const day = 86_400n * second;

/** Nanoseconds of each unit, largest first. A month is 30 days and a year 365, as in M3. */
export const durationUnits: ReadonlyMap<string, bigint> = new Map([
  ["y", 365n * day],
  ["mon", 30n * day],
  ["w", 7n * day],
  ["d", day],
  ["h", 3_600n * second],
  ["m", 60n * second],
  ["s", second],
  ["ms", 1_000_000n],
  ["us", 1_000n],
  ["ns", 1n],
]);

const otherNames: ReadonlyMap<string, string> = new Map([
  ["min", "m"],
  ["µs", "us"],
  ["μs", "us"],
]);

/** One number of a duration, with its unit: `1.5h` has the amount `1.5`. */
interface DurationPart {
  readonly amount: string;
  readonly unitNanos: bigint;
}

/**
 * Splits a duration without a sign, such as `90s`, `1h30m` or `.5d`, into its parts.
 *
 * @returns The parts, or the reason why the text is no duration.
 */
export function splitDuration(text: string): readonly DurationPart[] | string {
  const pattern = /(\d+(?:\.\d*)?|\.\d+)([a-zµμ]*)/y;
  const parts: DurationPart[] = [];
  do {
    const [, amount, name = ""] = pattern.exec(text) ?? [];
    if (amount === undefined) return "expected a number and a unit, such as 90s or 1h30m";
    const unitNanos = durationUnits.get(otherNames.get(name) ?? name);
    if (unitNanos === undefined) {
      const problem = name === "" ? "it has no unit" : `"${name}" is not a unit`;
      return `${problem}; units are ${[...durationUnits.keys()].reverse().join(", ")}`;
    }
    parts.push({ amount, unitNanos });
  } while (pattern.lastIndex < text.length);
  return parts;
}
