/**
 * What a thinning rule does to the series that pass through: of each interval, it keeps the first
 * sample, with its own timestamp.
 */
export interface Thinning {
  readonly intervalMillis: number;
  /** The selectors of the series that keep all their samples. */
  readonly except: readonly string[];
}
