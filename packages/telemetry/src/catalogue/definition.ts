/** The type of a metric. */
export type MetricType = "counter" | "gauge" | "histogram";

/**
 * Upper bounds of a histogram: a list, or `count` bounds from `start`, each `factor` times the one
 * before.
 */
export type Buckets =
  | readonly number[]
  | { readonly start: number; readonly factor: number; readonly count: number };

/**
 * The possible values of a label; `text` if they are only known at run time, such as member ids.
 */
export type LabelValues = readonly string[] | "text";

/** One metric of a catalogue. */
export interface MetricDefinition {
  readonly type: MetricType;
  readonly help: string;
  /** Written in alphabetical order. A metric without labels is exposed from the start. */
  readonly labels?: Readonly<Record<string, LabelValues>>;
  /** Histograms only. */
  readonly buckets?: Buckets;
  /**
   * Whether this server never writes the metric. It is exposed with 0 because dashboards and checks
   * for etcd expect it.
   *
   * @default false
   */
  readonly isAlwaysZero?: boolean;
  /** The most label combinations to expose. Further ones are only counted. @default 2000 */
  readonly maxSeries?: number;
}

/** Definitions by name. */
export type Catalogue = Readonly<Record<string, MetricDefinition>>;

/** The labels that a definition requires. */
export type LabelsOf<D> = D extends { readonly labels: infer L }
  ? { readonly [K in keyof L]: L[K] extends readonly (infer V)[] ? V : string }
  : never;

/** Computes the upper bounds of a histogram, without `+Inf`. */
export function bucketBounds(buckets: Buckets): readonly number[] {
  if (!("start" in buckets)) return buckets;
  const bounds: number[] = [];
  for (let bound = buckets.start; bounds.length < buckets.count; bound *= buckets.factor) {
    bounds.push(bound);
  }
  return bounds;
}
