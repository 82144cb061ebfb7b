import type { BatchWriter } from "../batch-writer.ts";
import { MetadataWriter, metricTypes } from "../metadata-writer.ts";
import type { SeriesKind } from "../sample-sink.ts";
import type { Text } from "../text.ts";
import type { TextSymbol } from "./symbols.ts";

/** The metadata that remote write 2.0 attaches to each series. */
export interface SeriesMetadata {
  /** The metric type: one of {@link metricTypes}. */
  type: number;
  help: Text | undefined;
  unit: Text | undefined;
  /**
   * Whether the series is named exactly like its metric family, so that no suffix such as `_count`
   * may be stripped. True for native histograms and for a summary's quantile series.
   */
  hasFamilyName: boolean;
}

/**
 * Derives each series' kind from its remote write 2.0 metadata, and writes that metadata once per
 * family.
 */
export class Families {
  readonly #metadata: MetadataWriter;
  /** Caches the result of `describe` by metric name. */
  readonly #known = new Map<TextSymbol, Known>();

  constructor(writer: BatchWriter) {
    this.#metadata = new MetadataWriter(writer);
  }

  /**
   * Writes the metadata of a series' metric family, and returns whether the series is a counter or
   * a gauge; undefined if no type is declared. Do not call it between the batch writer's
   * `beginSeries` and `endSeries`.
   */
  describe(name: TextSymbol, metadata: Readonly<SeriesMetadata>): SeriesKind | undefined {
    const { type, help, unit, hasFamilyName } = metadata;
    if (type === metricTypes.unknown && !help?.length && !unit?.length) return undefined;
    const known = this.#known.get(name);
    if (known?.type === type && known.hasFamilyName === hasFamilyName) return known.kind;
    const text = name.text.toString();
    const suffix = hasFamilyName ? "" : (suffixes[type]?.exec(text)?.[0] ?? "");
    const kind = kindOf(type, suffix);
    this.#known.set(name, { type, hasFamilyName, kind });
    this.#metadata.describe(text.slice(0, text.length - suffix.length), type, help, unit);
    return kind;
  }
}

interface Known extends Pick<SeriesMetadata, "type" | "hasFamilyName"> {
  readonly kind: SeriesKind | undefined;
}

/** The suffixes that a series adds to its family's name, for each metric type. */
const suffixes: Readonly<Record<number, RegExp>> = {
  [metricTypes.histogram]: /(?<=.)_(bucket|sum|count|created)$/,
  [metricTypes.gaugeHistogram]: /(?<=.)_(bucket|g?sum|g?count)$/,
  [metricTypes.summary]: /(?<=.)_(sum|count|created)$/,
};

function kindOf(type: number, suffix: string): SeriesKind | undefined {
  switch (type) {
    case metricTypes.counter:
      return "counter";
    case metricTypes.histogram:
      return suffix === "_created" ? "gauge" : "counter";
    case metricTypes.summary:
      return suffix === "_sum" || suffix === "_count" ? "counter" : "gauge";
    case metricTypes.gauge:
    case metricTypes.gaugeHistogram:
    case metricTypes.info:
    case metricTypes.stateSet:
      return "gauge";
    default:
      return undefined;
  }
}
