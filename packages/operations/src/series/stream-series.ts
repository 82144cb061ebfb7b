import type { Cadence, FamilyTypes } from "@quorate/rule-tools";
import { OperationError } from "../io/operation-error.ts";
import { readArrivals } from "./aggregator.ts";
import { readPrometheus } from "./prometheus.ts";
import { readSeries, type TextSource } from "./read-series.ts";
import type { RemoteSource } from "./remote-source.ts";
import { type CollectorOptions, SeriesCollector, type SeriesVisitor } from "./series-collector.ts";

/** Where series come from. The sources are read one after the other. */
export interface SeriesSources extends Omit<CollectorOptions, "limit"> {
  /** Texts with one series per line, such as a copy of `/metrics`. */
  readonly texts?: readonly TextSource[];
  readonly prometheus?: RemoteSource | undefined;
  readonly aggregator?: RemoteSource | undefined;
  /** A local URL on which to receive remote write. The signal stops listening early. */
  readonly remoteWrite?: { readonly url: string; readonly signal: AbortSignal } | undefined;
  /** How long to wait for series at the aggregator, and on the remote-write URL. @default 70000 */
  readonly listenMillis?: number | undefined;
  /** The largest number of series to read. @default 2000000 */
  readonly limit?: number | undefined;
  /** Whether it is no error if there are no series. @default false */
  readonly mayBeEmpty?: boolean;
  readonly onProgress?: (progress: Progress) => void;
}

/** How far a long operation on series has come. */
export type Progress =
  | { readonly kind: "series-read"; readonly series: number }
  | { readonly kind: "series-missing"; readonly message: string }
  | { readonly kind: "listing-arrivals"; readonly listenMillis: number }
  | { readonly kind: "receiving"; readonly url: string }
  | { readonly kind: "scrapes-measured" | "labels-compared"; readonly metrics: number };

/** What {@link streamSeries} has found, beside the series. */
export interface SeriesSummary {
  readonly count: number;
  /** All metadata, including any that arrived after the series that it describes. */
  readonly types: FamilyTypes;
  /** The names of the external labels of a Prometheus source. */
  readonly externalLabels: readonly string[];
  /** Sentences that say why series are missing. Empty if the list is complete. */
  readonly gaps: readonly string[];
  /**
   * Measures the scrape intervals of some metrics. The result is empty without a Prometheus source.
   */
  cadencesOf(names: Iterable<string>): Promise<ReadonlyMap<string, readonly Cadence[]>>;
}

/** Prometheus scrapes at least once a minute by default, and sends its metadata as often. */
const defaultListenMillis = 70_000;

/** The interval between reports of progress. */
const progressMillis = 2_000;

/**
 * Returns a function that reports how many metrics are compared, for work in which no timer runs.
 */
export function comparisonReporter({ onProgress }: SeriesSources): (metrics: number) => void {
  let reportedMillis = performance.now();
  return (metrics) => {
    if (performance.now() - reportedMillis < progressMillis) return;
    onProgress?.({ kind: "labels-compared", metrics });
    reportedMillis = performance.now();
  };
}

/**
 * Hands each distinct series of the sources to a visitor, without keeping the series in memory.
 *
 * @throws {@link OperationError} if a source cannot be read, or there are no series.
 */
export async function streamSeries(
  sources: SeriesSources,
  visit: SeriesVisitor,
): Promise<SeriesSummary> {
  const { limit = 2_000_000, onProgress } = sources;
  const series = new SeriesCollector({ ...sources, limit }, visit);
  let reported = 0;
  const progress = setInterval(() => {
    if (series.count > reported) onProgress?.({ kind: "series-read", series: series.count });
    reported = series.count;
  }, progressMillis);
  try {
    await readSources(sources, series);
  } finally {
    clearInterval(progress);
  }
  const gaps = [...series.gaps];
  for (const message of gaps) onProgress?.({ kind: "series-missing", message });
  if (series.count === 0 && sources.mayBeEmpty !== true)
    throw new OperationError("invalid-input", "There are no series: none came");
  const cadencesOf: SeriesSummary["cadencesOf"] = async (names) => {
    let metrics = 0;
    const timer = setInterval(
      () => onProgress?.({ kind: "scrapes-measured", metrics }),
      progressMillis,
    );
    try {
      return (await series.cadences?.of(names, () => (metrics += 1))) ?? new Map();
    } finally {
      clearInterval(timer);
    }
  };
  const { count, types, externalLabels } = series;
  return { count, types, externalLabels, gaps, cadencesOf };
}

async function readSources(sources: SeriesSources, series: SeriesCollector): Promise<void> {
  const { texts = [], prometheus, aggregator, remoteWrite, onProgress } = sources;
  const { listenMillis = defaultListenMillis } = sources;
  for (const text of texts) await readSeries(text, series);
  const isOnlySource = texts.length === 0 && (aggregator ?? remoteWrite) === undefined;
  if (prometheus !== undefined) await readPrometheus(prometheus, series, isOnlySource);
  if (aggregator !== undefined) {
    onProgress?.({ kind: "listing-arrivals", listenMillis });
    await readArrivals(aggregator, listenMillis, series);
  }
  if (remoteWrite !== undefined) {
    const { receiveRemoteWrite } = await import("./remote-write.ts");
    const onListening = (url: string): void => onProgress?.({ kind: "receiving", url });
    await receiveRemoteWrite({ ...remoteWrite, listenMillis, onListening }, series);
  }
}
