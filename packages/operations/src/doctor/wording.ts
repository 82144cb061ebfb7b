import type { MemberFacts } from "../members/member-facts.ts";
import { formatInstant } from "../text/instant.ts";

const maxListed = 10;

/** A member's name in findings: `"one" (8e9e05c52164694d)`, or the ID alone. */
export function nameOf({ name, id }: Pick<MemberFacts, "name" | "id">): string {
  return name === "" ? id : `${JSON.stringify(name)} (${id})`;
}

/** Formats the absolute value of a duration, rounded: `1.5s`, `12m`, `3h`, `9d`. */
export function roughDuration(millis: number): string {
  const seconds = Math.abs(millis) / 1_000;
  if (seconds < 120) return `${Number(seconds.toFixed(seconds < 10 ? 1 : 0))}s`;
  if (seconds < 7_200) return `${Math.round(seconds / 60)}m`;
  return seconds < 172_800 ? `${Math.round(seconds / 3_600)}h` : `${Math.round(seconds / 86_400)}d`;
}

/** Formats a timestamp to the second. */
export function timeOf(millis: number): string {
  return formatInstant(Math.floor(millis / 1_000) * 1_000);
}

/** The first ten lines, and how many more there are. */
export function firstOf(lines: readonly string[]): readonly string[] {
  const rest = lines.length - maxListed;
  return rest > 0 ? [...lines.slice(0, maxListed), `and ${rest} more`] : lines;
}
