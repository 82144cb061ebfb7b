/**
 * Gives each route of a label a part of its own, whose rule folds the paths into the route.
 * The last part has all other values, also those that appear later, and keeps them.
 */
import { compareUtf8 } from "@quorate/encoding";
import { LabelMatcher, patternOfRoutes, routeOf } from "@quorate/rules";
import { negationOf } from "../expressions/uses.ts";
import type { SuggestOptions } from "./advice.ts";
import type { Advised } from "./blockers.ts";
import { valuesOf } from "./families.ts";
import { isWorthSaving, type Known, seriesLeft } from "./family-rule.ts";
import { findIds } from "./ids.ts";
import { advise, splitByNarrowReaders } from "./narrow-readers.ts";
import { partOf } from "./parts.ts";

/** Splits a metric by the routes in one of its labels, if that saves much more. */
export function splitByRoutes(
  whole: Advised,
  input: Known,
  options: SuggestOptions,
): readonly Advised[] {
  const { family, readers, verdict } = whole;
  // Requests are counted. The paths of a gauge are rather things, such as the disks /data/1 and
  // /data/2, and their sum would hide a full one.
  if ("isDropped" in verdict || family.role === "gauge") return [whole];
  const removed = "replacement" in verdict ? verdict.replacement.removedLabels : [];
  const label = findIds(family, readers, removed, options.leastSaving)?.label;
  if (label === undefined || valuesOf(family, "job").some((job) => input.ownJobs.has(job)))
    return [whole];
  const folded = routesAmong(valuesOf(family, label)).flatMap((route) => {
    const matcher = new LabelMatcher(label, "=~", patternOfRoutes([route]));
    const part = advise({ ...partOf(family, matcher), fold: { label, route } }, input, options);
    const isFolded =
      "replacement" in part.verdict && part.verdict.replacement.removedLabels.includes(label);
    return isFolded ? { matcher, part } : [];
  });
  if (folded.length === 0) return [whole];
  const rest = folded.reduce((others, { matcher }) => partOf(others, negationOf(matcher)), family);
  const parts = folded.map(({ part }) => part);
  if (rest.count > 0) parts.push(advise(rest, input, options));
  const left = seriesIn(splitByNarrowReaders(whole, input, options));
  return isWorthSaving(left, left - seriesIn(parts), options.leastSaving) ? parts : [whole];
}

/** The routes that have several paths, those with the most first. */
function routesAmong(paths: readonly string[]): readonly string[] {
  const counts = new Map<string, number>();
  for (const route of paths.flatMap((path) => routeOf(path) ?? []))
    counts.set(route, (counts.get(route) ?? 0) + 1);
  return [...counts]
    .filter(([, count]) => count > 1)
    .sort(([one, count], [other, otherCount]) => otherCount - count || compareUtf8(one, other))
    .map(([route]) => route);
}

function seriesIn(parts: readonly Advised[]): number {
  return parts.reduce((sum, { family, verdict }) => sum + seriesLeft(family, verdict), 0);
}
