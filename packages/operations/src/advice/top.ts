import {
  costliestMetrics,
  hasLabel,
  type MetricCost,
  processLabel,
  prometheusMetric,
  type Readers,
  SeriesTable,
} from "@quorate/rule-tools";
import { formatSelector, parseSelector } from "@quorate/rules";
import { comparisonReporter, type SeriesSources, streamSeries } from "../series/stream-series.ts";

/** The metrics with the most series. */
export interface TopMetrics {
  /** How many series were read. */
  readonly series: number;
  /** How many metric names those series have. */
  readonly metricCount: number;
  /** Sentences that say why series are missing. Empty if the list is complete. */
  readonly gaps: readonly string[];
  readonly metrics: readonly MetricCost[];
}

/**
 * Finds the `count` metrics with the most series, and how many series removing labels would save.
 */
export async function topMetrics(sources: SeriesSources, count: number): Promise<TopMetrics> {
  const table = new SeriesTable();
  const { count: series, gaps } = await streamSeries(sources, (metric) => table.add(metric));
  const metrics: MetricCost[] = [];
  const report = comparisonReporter(sources);
  for (const cost of costliestMetrics(table, count)) {
    metrics.push(cost);
    report(metrics.length);
  }
  return { series, metricCount: table.metrics.size, gaps, metrics };
}

/** What someone needs to know to write a rule for one metric. */
export interface MetricDetails {
  /** The selector of the metric's series. */
  readonly match: string;
  /** The labels, those with the most values first. */
  readonly labels: readonly {
    readonly name: string;
    readonly values: number;
    readonly isRead: boolean;
  }[];
  /** The places of the expressions that read the metric. */
  readonly readers: readonly string[];
  /**
   * The fewest labels that no reader needs, and whose removal saves series; those of processes if
   * possible.
   */
  readonly removable: readonly string[];
  /**
   * Whether Prometheus makes the metric for each target or alert, so that a rule would hide
   * failures.
   */
  readonly isProtected: boolean;
}

/** Finds the labels and readers of a metric. @param names - A histogram has several. */
export async function describeMetric(
  sources: SeriesSources,
  names: readonly string[],
  known: Readers,
): Promise<MetricDetails> {
  const match = names
    .map((value) => formatSelector([{ label: "__name__", operator: "=", value }]))
    .join(" or ");
  const [cost] = (await topMetrics({ ...sources, selector: parseSelector(match) }, 1)).metrics;
  const readers = names.flatMap((name) => known.of(name));
  const isRead = (label: string): boolean => readers.some(({ use }) => hasLabel(use.labels, label));
  const isKept = (label: string): boolean => label === "job" || isRead(label);
  const free = (cost?.removals ?? []).flatMap(({ without }) =>
    without.some(isKept) ? [] : [without],
  );
  free.sort((one, other) => one.length - other.length);
  return {
    match,
    labels: Object.entries(cost?.labels ?? {}).map(([name, values]) => ({
      name,
      values,
      isRead: isRead(name),
    })),
    readers: [...new Set(readers.map(({ place }) => place))],
    removable:
      free.find((labels) => labels.some((each) => processLabel.test(each))) ?? free[0] ?? [],
    isProtected: names.some((name) => prometheusMetric.test(name)),
  };
}
