import { toFields } from "@quorate/platform";

/**
 * The JSON body of `GET /counts`: the active input series of the whole cluster. Small counts are
 * exact, and large ones are estimates.
 */
export interface SeriesCounts {
  /** When the series were counted, in Unix milliseconds. */
  readonly atMillis: number;
  /** How long a series stays active after its last sample, at least. */
  readonly windowSeconds: number;
  readonly series: number;
  /** The number of metric names. */
  readonly metricCount: number;
  /** The metrics with the most series, largest first. */
  readonly metrics: readonly {
    readonly name: string;
    readonly series: number;
    /**
     * A rough number of values of each label, in the job that has the most; empty for small
     * metrics.
     */
    readonly labels: Readonly<Record<string, number>>;
  }[];
  /** The label whose values are the groups. */
  readonly countBy: string;
  /**
   * The groups with the most series, largest first. Series without the label have the empty value.
   */
  readonly groups: readonly { readonly value: string; readonly series: number }[];
  /** Earlier counts and the present one, oldest first. */
  readonly history: readonly CountPoint[];
  readonly explosions: readonly Explosion[];
  /** Sentences that say why counts are incomplete. */
  readonly warnings: readonly string[];
}

/** The active series at one time, with the largest metrics and groups of that time. */
export interface CountPoint {
  readonly atMillis: number;
  readonly series: number;
  readonly metrics: Readonly<Record<string, number>>;
  readonly groups: Readonly<Record<string, number>>;
}

/** A metric of one job whose series have multiplied because of some labels. */
export interface Explosion {
  readonly metric: string;
  /** The value of the series' label `job`; empty if they have none. */
  readonly job: string;
  readonly labels: readonly string[];
  /** The estimated number of input series, now and before the explosion. */
  readonly series: number;
  readonly usualSeries: number;
  /** When the explosion was detected, in Unix milliseconds. */
  readonly sinceMillis: number;
  readonly state: "proposed" | "removed" | "rolled-back" | "protected" | "manual" | "failed";
  /** The reason for the state, as a phrase. */
  readonly detail: string;
  /** A rule file that removes the labels, if there is one to apply. */
  readonly rules?: string | undefined;
}

/** The author of the rules that aggregators write. */
export const automaticAuthor = "quorate-aggregator";

/** The author of the rules that an aggregator takes from its `--rules-file`. */
export const rulesFileAuthor = "rules-file";

/**
 * The prefix of the tickets for counts. @param prefix - The prefix of all the aggregator's keys.
 */
export function countsPrefix(prefix: string): string {
  return `${prefix}counts/`;
}

export function isSeriesCounts(value: unknown): value is SeriesCounts {
  const { atMillis, metrics, groups, history, explosions, warnings } = toFields(value);
  return (
    typeof atMillis === "number" &&
    [metrics, groups, history, explosions, warnings].every(Array.isArray)
  );
}
