import { type MetadataWriter, metricTypes } from "../metadata-writer.ts";
import { Text } from "../text.ts";
import type { Attribute } from "./attributes.ts";
import type { Resource } from "./resource.ts";
import { SeriesNames, type SeriesWriter } from "./series-writer.ts";

/**
 * The interval between `target_info` samples: half of PromQL's lookback, so that a join always
 * finds one.
 */
const intervalMillis = 150_000;
/**
 * The longest period that `target_info` covers, so that a wrong timestamp cannot cause millions of
 * samples.
 */
const spanMaxMillis = 3_600_000;

/**
 * Generates the series `target_info`, whose labels are the attributes of an OTLP resource. Its
 * samples span the time from the resource's first data point in the request to its last.
 */
export class TargetInfo {
  /**
   * The resources by digest, because a collector's request can contain the same resource many
   * times.
   */
  readonly #targets = new Map<string, { labels: Attribute[]; first: number; last: number }>();

  add({ digest, info }: Resource, firstMillis: number, lastMillis: number): void {
    if (info === undefined) return;
    const known = this.#targets.get(digest);
    const first = Math.min(firstMillis, known?.first ?? Infinity);
    const last = Math.max(lastMillis, known?.last ?? 0);
    this.#targets.set(digest, { labels: info, first, last });
  }

  write(series: SeriesWriter, metadata: MetadataWriter): void {
    if (this.#targets.size === 0) return;
    const names = new SeriesNames("target_info");
    metadata.describe(names.family, metricTypes.gauge, Text.of("Target metadata"), undefined);
    for (const [digest, { labels, first, last }] of this.#targets) {
      const times: number[] = [];
      for (let at = Math.max(first, last - spanMaxMillis); at < last; at += intervalMillis)
        times.push(at);
      series.info(names, labels, Buffer.from(digest, "hex"), [...times, last]);
    }
  }
}
