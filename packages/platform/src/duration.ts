import { splitDuration } from "@quorate/encoding";

/**
 * Parses a duration: `100ms`, `1m30s`, `1.5h`, `1d`, `0`.
 *
 * @returns Milliseconds; undefined when the text is not a duration.
 */
export function parseDuration(text: string): number | undefined {
  if (text === "0") return 0;
  const parts = splitDuration(text.replace(/^[+-]/, ""));
  if (typeof parts === "string") return undefined;
  let millis = 0;
  for (const { amount, unitNanos } of parts) millis += Number(amount) * (Number(unitNanos) / 1e6);
  if (!Number.isFinite(millis)) return undefined;
  return text.startsWith("-") ? -millis : millis;
}
