import { type AggregationType, type MetricType } from "../model.ts";

/** What an installation asks of its rules, with the names of M3's configuration. */
export interface ValidationSettings {
  /** Namespaces that may have rules. @default any */
  readonly namespaces?: readonly string[];
  /** Tags that every rollup must keep. @default none */
  readonly requiredRollupTags?: readonly string[];
  /** Most steps `PerSecond` or `Increase` before each rollup and after the last. @default 1 */
  readonly maxTransformationDerivativeOrder?: number;
  /** Most rollups in a pipeline. @default 1 */
  readonly maxRollupLevels?: number;
  /** Types of metrics, if a tag says them. @default not checked */
  readonly metricTypes?: MetricTypeSettings;
  /** What may be computed and how long it may be kept. @default anything */
  readonly policies?: PolicySettings;
  /** Characters that names of tags must not hold. @default none */
  readonly tagNameInvalidChars?: string;
  /** Characters that names of new metrics must not hold. @default none */
  readonly metricNameInvalidChars?: string;
  /** Tags that filters must not use, in any case. @default none */
  readonly filterInvalidTagNames?: readonly string[];
}

/** How the type of a metric is known. */
export interface MetricTypeSettings {
  /** The tag that holds it. */
  readonly typeTag: string;
  /** @default all */
  readonly allowed?: readonly MetricType[];
  /** The metric types that may have several aggregation types. @default timer */
  readonly multiAggregationTypesEnabledFor?: readonly MetricType[];
}

/** What rules may ask for, by type of metric. */
export interface PolicySettings {
  readonly defaultAllowed?: AllowedPolicies;
  readonly overrides?: readonly { readonly type: MetricType; readonly allowed: AllowedPolicies }[];
}

/** What rules may ask for. Whatever is left out is not limited. */
export interface AllowedPolicies {
  /** The allowed storage policies, such as `1m:40d`. */
  readonly storagePolicies?: readonly string[];
  /** The aggregation types allowed for input samples. */
  readonly firstLevelAggregationTypes?: readonly AggregationType[];
  /** The aggregation types allowed for values that have been aggregated before. */
  readonly nonFirstLevelAggregationTypes?: readonly AggregationType[];
}
