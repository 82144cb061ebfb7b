/**
 * Mimir and Cortex read the cluster and the replica of a request from its first series. Unless that
 * replica is the elected one, they drop the whole request. So pass-through series share a request
 * only if they are from the same scraper.
 */
import { usualReplicaLabels } from "@quorate/rules";
import { decodeLabels, type SeriesBatch, type SeriesKey, seriesLayout } from "@quorate/samples";
import { viewOf } from "../../series/interner.ts";
import { textOf } from "../../series/series-ref.ts";

/** Mimir's label for the cluster, and that of Prometheus Operator. */
const names = new Set(["cluster", "prometheus", ...usualReplicaLabels]);

/** The cluster and replica labels of a series, as text; undefined if it has no replica label. */
export function scraperOf(key: SeriesKey): string | undefined {
  if (!usualReplicaLabels.some((name) => key.includes(name))) return undefined;
  return decodeLabels(key)
    .filter(({ name }) => names.has(name))
    .map(({ name, value }) => `${name}=${value}`)
    .join();
}

/** The scraper of a batch's first series. */
export function scraperOfBatch({ bytes, layout, seriesCount }: SeriesBatch): string | undefined {
  if (seriesCount === 0) return undefined;
  const { labelsBegin, labelsEnd } = seriesLayout;
  return scraperOf(textOf(viewOf(bytes), layout[labelsBegin] ?? 0, layout[labelsEnd] ?? 0));
}
