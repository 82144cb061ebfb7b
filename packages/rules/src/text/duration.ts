import { durationUnits, splitDuration } from "@quorate/encoding";
import { RuleTextError } from "./rule-text-error.ts";

const millisecond = 1_000_000n;
const maxLength = 100;

/** The longest that M3 can store: 64 bits with sign, some 292 years. */
const nanosMax = 2n ** 63n - 1n;

/**
 * Reads a duration such as `90s`, `1h30m`, `40d` or `1.5h` as nanoseconds.
 *
 * @throws {@link RuleTextError}
 */
export function parseDuration(text: string): bigint {
  if (text.length > maxLength) throw failure(text, `it is longer than ${maxLength} characters`);
  const parts = splitDuration(text);
  if (typeof parts === "string") throw failure(text, parts);
  let nanos = 0n;
  for (const { amount, unitNanos } of parts) {
    const [digits = "", decimals] = amount.split(".");
    // Flags take `.5s` and `5.s`, as Go does. Rules do not.
    if (digits === "" || decimals === "")
      throw failure(text, "expected a number and a unit, such as 90s or 1.5h");
    const scaled = BigInt(digits + (decimals ?? "")) * unitNanos;
    const scale = 10n ** BigInt(decimals?.length ?? 0);
    if (scaled % scale !== 0n) throw failure(text, "it is not a whole number of nanoseconds");
    nanos += scaled / scale;
  }
  if (nanos > nanosMax) throw failure(text, "it is longer than 292 years");
  return nanos;
}

/** Prints nanoseconds in the largest unit that divides them: `90s`, `40d`, and `2w` for 14 days. */
export function formatDuration(nanos: bigint): string {
  if (nanos === 0n) return "0s";
  for (const [name, unit] of durationUnits) {
    if (nanos % unit === 0n) return `${nanos / unit}${name}`;
  }
  return `${nanos}ns`;
}

/** Reads a duration of whole milliseconds. @throws {@link RuleTextError} */
export function parseMillis(text: string): number {
  const nanos = parseDuration(text);
  if (nanos % millisecond === 0n) return Number(nanos / millisecond);
  throw failure(text, "expected whole milliseconds, such as 90s or 6m");
}

/** Prints whole milliseconds as {@link formatDuration} does. */
export function formatMillis(millis: number): string {
  return formatDuration(BigInt(millis) * millisecond);
}

function failure(text: string, problem: string): RuleTextError {
  return new RuleTextError("duration", text, problem);
}
