/** Compares counted work with the counts on file. */
import type { Work } from "./counted-programs.ts";

const tolerance = 0.03;
/** A function is on file if it does at least this share of an operation's work. */
const keptShare = 0.002;

/** What is kept of a count. */
export function summaryOf({ total, functions }: Work): Work {
  const large = Object.entries(functions).filter(([, tokens]) => tokens >= keptShare * total);
  const rounded = large.map(([name, tokens]) => [name, Math.round(tokens)] as const);
  return { total: Math.round(total), functions: Object.fromEntries(rounded) };
}

/** Describes a rise beyond the tolerance, with the ten functions that grew most. */
export function riseOf(kept: Work, counted: Work): string | undefined {
  if (counted.total <= (1 + tolerance) * kept.total) return undefined;
  const least = Math.ceil(keptShare * kept.total);
  const grown = Object.entries(counted.functions)
    .map(([name, tokens]) => ({
      growth: tokens - (kept.functions[name] ?? least),
      line: `  ${name}: from ${kept.functions[name] ?? `under ${least}`} to ${Math.round(tokens)}`,
    }))
    .filter(({ growth }) => growth >= 1)
    .sort((a, b) => b.growth - a.growth);
  return [changeOf(kept, counted), ...grown.slice(0, 10).map(({ line }) => line)].join("\n");
}

export function changeOf(kept: Work, { total }: Work): string {
  const percent = (100 * (Math.round(total) / kept.total - 1)).toFixed(2);
  return `from ${kept.total} to ${Math.round(total)} tokens (${percent} %)`;
}
