/** Formats drops as the relabeling of a remote write. */
import { literalPattern } from "../verify/query-parts.ts";
import type { Counted } from "./drops.ts";
import { spellDrops, type Spelling } from "./spellings.ts";

const namesPerEntry = 200;
const shownMetrics = 3;

/** @param head - The lines of the comment at the start of the output. */
export function formatDrops(
  metrics: readonly Counted[],
  spelling: Spelling,
  head: readonly string[],
): string {
  const entries = entriesOf(metrics).map((entry) => ({
    remark: savingText(entry),
    pattern: patternOf(entry.map(({ name }) => name.split(/(?<=[_.:])/))),
  }));
  return spellDrops(entries, spelling, head);
}

/** Adds up the series of some metrics. */
export function seriesOf(metrics: readonly Counted[]): number {
  return metrics.reduce((sum, { series }) => sum + series, 0);
}

/**
 * Groups metrics by their first word, the greatest saving first. Words with less than 1 % share a
 * group.
 */
function entriesOf(metrics: readonly Counted[]): readonly (readonly Counted[])[] {
  const least = seriesOf(metrics) / 100;
  const byWord = [...Map.groupBy(metrics, ({ name }) => name.split(/[_.:]/)[0]).values()];
  const groups = [
    ...byWord.filter((group) => seriesOf(group) >= least),
    byWord.filter((group) => seriesOf(group) < least).flat(),
  ];
  const entries: (readonly Counted[])[] = [];
  for (const group of groups)
    for (let at = 0; at < group.length; at += namesPerEntry)
      entries.push(group.slice(at, at + namesPerEntry));
  return entries.sort((one, other) => seriesOf(other) - seriesOf(one));
}

function savingText(entry: readonly Counted[]): string {
  const largest = entry
    .toSorted((one, other) => other.series - one.series)
    .slice(0, shownMetrics)
    .map(({ name, series }) => `${name} (${series})`);
  const more = entry.length > shownMetrics ? ` and ${entry.length - shownMetrics} more` : "";
  return `Saves ${seriesOf(entry)} series: ${largest.join(", ")}${more}.`;
}

/**
 * Builds a pattern for exactly these names, each given as its words. A shared start is written
 * once.
 */
function patternOf(names: readonly (readonly string[])[]): string {
  const branches = Array.from(
    Map.groupBy(names, ([first]) => first),
    ([first, group]) =>
      first === undefined ? "" : escaped(first) + patternOf(group.map((words) => words.slice(1))),
  );
  return branches.length === 1 ? branches.join("") : `(?:${branches.join("|")})`;
}

/** Escapes a text for RE2, so that it also needs no escapes between the single quotes of YAML. */
function escaped(text: string): string {
  return literalPattern(text).replace(
    /[^ -~]|'/gu,
    (character) => `\\x{${character.codePointAt(0)?.toString(16)}}`,
  );
}
