/** What `suggestRules` takes and returns. */
import type { AggregationDefinition, SeriesSelector } from "@quorate/rules";
import type { ExpressionDelay } from "../delay/delay-check.ts";
import type { Stream } from "../delay/result-age.ts";
import type { Cadence } from "../expressions/replacement.ts";
import type { FamilyTypes } from "../family-types.ts";
import type { Readers } from "./readers.ts";
import type { SeriesTable } from "./series-table.ts";

/** The series, metadata and expressions on which suggestions are based. */
export interface SuggestInput {
  readonly table: SeriesTable;
  readonly types: FamilyTypes;
  readonly readers: Readers;
  /** Maps a metric name to a stored rule that already replaces or drops some of its series. */
  readonly covered: ReadonlyMap<string, string>;
  /** The names of the stored rules, which a suggested rule must not take. @default none */
  readonly ruleNames?: ReadonlySet<string>;
  /** The names of the labels that a Prometheus adds to all that it sends. @default none is known */
  readonly externalLabels?: readonly string[];
  /** The timing of samples, keyed by metric name. @default none is known */
  readonly cadences?: ReadonlyMap<string, readonly Cadence[]>;
  /**
   * The timing of the stored rules' output series, keyed by metric name. @default there are none
   */
  readonly streams?: ReadonlyMap<string, readonly Stream[]>;
  /** Called before each metric in the longer steps, with the number that the step has finished. */
  readonly onCompared?: (metrics: number) => void;
}

export interface SuggestOptions {
  /** The longest interval that a suggested rule may have. */
  readonly intervalMillis: number;
  /**
   * The scrape interval: the shortest interval that a rule may have, and the basis of
   * `$__rate_interval`.
   */
  readonly scrapeIntervalMillis: number;
  /** The interval of the thinning rule. @default a minute */
  readonly thinningMillis?: number | undefined;
  /** The aggregator's default lateness. */
  readonly latenessMillis: number;
  /** Prometheus' `rule_query_offset`. @default 0 */
  readonly queryOffsetMillis?: number | undefined;
  /** Labels that must never be removed, in addition to `le` and those that tell senders apart. */
  readonly keptLabels: readonly string[];
  /** The fewest series that a rule must save to be suggested. */
  readonly leastSaving: number;
  /**
   * Whether to suggest removing labels such as `pod` and `instance` from counters and histograms
   * that no expression reads.
   */
  readonly aggregatesUnread: boolean;
  /** Whether to suggest dropping the metrics that no expression reads. @default false */
  readonly dropsUnread?: boolean | undefined;
  /**
   * The selector by which the table was filled. Suggested rules are restricted to it.
   * @default all series
   */
  readonly scope?: SeriesSelector | undefined;
}

/** A suggested rule, with the number of observed series before and after it. */
export interface Suggestion {
  readonly metric: string;
  readonly series: number;
  readonly seriesAfter: number;
  /** The metric names that the rule matches. A histogram has several. */
  readonly names: readonly string[];
  /** The locations of the expressions that read the metric. */
  readonly readBy: readonly string[];
  /**
   * The expressions that the rule changes, but that may not prevent it, each as `place: why not`.
   */
  readonly changes?: readonly string[];
  /** The reason why the rule's interval is shorter than the longest allowed. */
  readonly intervalReason?: string;
  /** What the rule assumes or changes although the expressions keep their values, as sentences. */
  readonly caveats?: readonly string[];
  readonly rule: AggregationDefinition;
}

/** A metric for which no rule is suggested, with the reason. */
export interface LeftAlone {
  readonly metric: string;
  readonly series: number;
  readonly cause: "read" | "delay" | "unread" | "type" | "stored" | "small";
  readonly reason: string;
  /** The metric names that a rule would match. */
  readonly names?: readonly string[];
}

/**
 * The suggested rules, greatest saving first, and the metrics without a rule, most series first.
 */
export interface Advice {
  readonly suggestions: readonly Suggestion[];
  readonly leftAlone: readonly LeftAlone[];
  /** The expressions that each prevent a large saving, the largest first. */
  readonly blockers?: readonly Blocker[];
  /** The dashboards, rules and logged queries that cost the most saving, the costliest first. */
  readonly costlyReaders?: readonly CostlyReader[];
  /** The labels whose values have costly ids, the costliest first. */
  readonly ids?: readonly IdLabel[];
  /** The verdicts on the alerts and recording rules that would read results. */
  readonly delays?: readonly ExpressionDelay[];
  /** What a larger `rule_query_offset` would gain; absent if nothing. */
  readonly withOffset?: OffsetGain;
}

/** A dashboard, rule or logged query that needs series which could otherwise be saved. */
export interface CostlyReader {
  /** The name by which it is set aside. */
  readonly name: string;
  /** The location of one of its costly expressions. */
  readonly place: string;
  /** The series that it needs. They are saved only if no other reader needs them too. */
  readonly series: number;
  readonly metrics: readonly string[];
}

/** A label whose values have ids that no suggested rule folds. */
export interface IdLabel {
  readonly metric: string;
  readonly label: string;
  /** One of the values, such as `/users/4711`. */
  readonly example: string;
  /** That value without its ids, such as `/users/:id`. */
  readonly pattern: string;
  /** The series that the ids cost, beyond those that a suggested rule saves. */
  readonly savedSeries: number;
  /** The locations of the expressions that need the label, and so would change. */
  readonly neededBy: readonly string[];
}

/** The further rules that keep all alerts true once Prometheus has a larger `rule_query_offset`. */
export interface OffsetGain {
  readonly queryOffsetSeconds: number;
  readonly rules: number;
  readonly savedSeries: number;
  /** The metrics of those rules. */
  readonly metrics: readonly string[];
}

/** The one expression that stands in the way of a large saving, and a way around it. */
export interface Blocker {
  readonly metric: string;
  readonly series: number;
  /** The series that the rewrite would save, beyond those of a rule that is suggested already. */
  readonly savedSeries: number;
  /** The title, file and line of the expression. */
  readonly place: string;
  readonly expression: string;
  /** Why the expression prevents the saving. */
  readonly reason: string;
  /**
   * The way around the expression. If none is known, `savedSeries` holds once the expression is
   * deleted.
   */
  readonly rewrite?: Rewrite;
}

/** An expression that allows a saving in place of a {@link Blocker}. */
export interface Rewrite {
  readonly expression: string;
  /** How the new expression differs from the old one, and what it needs, as sentences. */
  readonly effect: string;
  /** A rule that records the series which the new expression reads. It must be in force first. */
  readonly rule?: AggregationDefinition;
}
