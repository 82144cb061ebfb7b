import type { Text } from "../text.ts";

/**
 * The mappings of one statsd_exporter file (see `parseStatsdMappings`). A name always maps to the
 * same result.
 */
export interface StatsdMappings {
  readonly count: number;
  /** Maps a StatsD name to a metric name and labels, in time linear in the name's length. */
  map(name: string, kind: StatsdKind): MappedName;
}

/** The types of StatsD metric. `delta` is a StatsD counter. */
export type StatsdKind = "delta" | "gauge" | "timer" | "set";

/** A label that needs no sanitising: its name is valid, and both parts are UTF-8. */
export interface ReadyLabel {
  readonly name: Text;
  readonly value: Text;
}

/**
 * The buckets of a histogram in ascending order, each with its encoded `le` label. The last bound
 * is `+Inf`.
 */
export type Layout = readonly { readonly bound: number; readonly label: Uint8Array }[];

/** The options of a mapping that say how a matching metric is processed. */
export interface MappingOptions {
  readonly isDropped: boolean;
  /** Whether a tag on the line overrides the mapping's label of the same name (`honor_labels`). */
  readonly honorsLabels: boolean;
  readonly scale: number;
  /** The histogram buckets for timers; undefined if timers become summaries. */
  readonly layout: Layout | undefined;
  readonly help: string | undefined;
}

/** The result of mapping one StatsD name. */
export interface MappedName {
  /** The label `__name__`. Its value is empty if the name's template expands to nothing. */
  readonly name: ReadyLabel;
  readonly labels: readonly ReadyLabel[];
  readonly treatment: MappingOptions;
}
