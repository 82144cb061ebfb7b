/**
 * Picks the suggested drops that a sender can make by itself: those of whole metrics.
 *
 * Nobody reviews hundreds of names, so the waivers of `policy.ts` do not apply here. A selector
 * without a metric's name and a query that was logged once keep what they can select.
 */
import { compareUtf8 } from "@quorate/encoding";
import { mentions, wordsOf } from "../expressions/words.ts";
import { nameLabel } from "../labels.ts";
import type { Advice } from "../suggest/advice.ts";
import type { MetricSeries } from "../suggest/metric-series.ts";
import type { Reader, Readers } from "../suggest/readers.ts";
import type { SeriesTable } from "../suggest/series-table.ts";

/** A metric or a reader, with a number of series. */
export interface Counted {
  readonly name: string;
  readonly series: number;
}

/** The metrics that no reader can need. */
export interface Drops {
  /** The metrics, ordered by name. */
  readonly metrics: readonly Counted[];
  /** The readers that keep metrics which no other reader names, the costliest first. */
  readonly keptFor: readonly Counted[];
}

/** The series and readers on which some advice was based. */
export interface DropInput {
  readonly table: SeriesTable;
  readonly readers: Readers;
  /**
   * Whether the table shows a label's values as the receiver gets them. An external label is not
   * shown.
   */
  readonly knowsLabel: (label: string) => boolean;
}

/** Lists the metrics that the advice drops, unless any reader can need one of their series. */
export function findDrops({ suggestions }: Advice, input: DropInput): Drops {
  const { table, readers } = input;
  const unread = suggestions
    .filter(({ seriesAfter }) => seriesAfter === 0)
    .filter(({ names }) => names.every((name) => readers.of(name).length === 0))
    .flatMap(({ names }) => names);
  const unparsed = readers.unreadable.map(({ place, text }) => ({ place, words: wordsOf(text) }));
  const metrics: Counted[] = [];
  const kept = new Map<string, number>();
  for (const name of [...new Set(unread)].sort(compareUtf8)) {
    const series = table.metrics.get(name);
    if (series === undefined) continue;
    const reader =
      readers.waivedOf(name).find((each) => canNeed(each, series, input)) ??
      unparsed.find(({ words }) => mentions(words, name));
    if (reader === undefined) metrics.push({ name, series: series.count });
    else kept.set(reader.place, (kept.get(reader.place) ?? 0) + series.count);
  }
  const keptFor = Array.from(kept, ([name, series]) => ({ name, series }));
  return { metrics, keptFor: keptFor.sort((one, other) => other.series - one.series) };
}

/**
 * Whether a selector that accepts a metric's name could give another result without that metric.
 */
function canNeed({ use, waiver }: Reader, metric: MetricSeries, input: DropInput): boolean {
  if (waiver !== "nameless") return true;
  const { table, knowsLabel } = input;
  const select = (all: MetricSeries): MetricSeries =>
    use.matchers
      .filter(({ label }) => label !== nameLabel && knowsLabel(label) && table.hasLabel(label))
      .reduce((rest, matcher) => rest.where(matcher), all);
  const selected = select(metric);
  if (selected.count === 0) return false;
  if (use.merge !== "presence" || use.labels.kind !== "only") return true;

  // A variable such as `label_values(job)` only lists values, and `up` may have them all.
  const labels = [...use.labels.names];
  if (labels.includes(nameLabel) || !labels.every(knowsLabel)) return true;
  const up = table.metrics.get("up");
  const readsUp = use.matchers.every((each) => each.label !== nameLabel || each.matches("up"));
  if (up === undefined || !readsUp) return true;
  const listed = new Set(combinationsOf(select(up), labels));
  return combinationsOf(selected, labels).some((each) => !listed.has(each));
}

/** The values of some labels, as one text for each series. */
function combinationsOf(series: MetricSeries, labels: readonly string[]): readonly string[] {
  const columns = labels.map((label) => series.column(label));
  return Array.from({ length: series.count }, (_, row) => columns.map((each) => each[row]).join());
}
