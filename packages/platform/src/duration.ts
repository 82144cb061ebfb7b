const dayMillis = 86_400_000;

/**
 * The units of Go, and the longer ones of rule files. A month is 30 days and a year 365, as in M3.
 */
const unitMillis: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1_000,
  min: 60_000,
  mon: 30 * dayMillis,
  m: 60_000,
  h: 3_600_000,
  d: dayMillis,
  w: 7 * dayMillis,
  y: 365 * dayMillis,
};
const part = new RegExp(`(\\d+(?:\\.\\d*)?|\\.\\d+)(${Object.keys(unitMillis).join("|")})`, "y");

/**
 * Parses a duration: `100ms`, `1m30s`, `1.5h`, `1d`, `0`.
 *
 * @returns Milliseconds; undefined when the text is not a duration.
 */
export function parseDuration(text: string): number | undefined {
  if (text === "0") return 0;
  const bare = text.replace(/^[+-]/, "");
  part.lastIndex = 0;
  let millis = 0;
  do {
    const [, amount, unit = ""] = part.exec(bare) ?? [];
    millis += Number(amount) * (unitMillis[unit] ?? Number.NaN);
    if (!Number.isFinite(millis)) return undefined;
  } while (part.lastIndex < bare.length);
  return text.startsWith("-") ? -millis : millis;
}
