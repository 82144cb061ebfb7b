import {
  type AggregationVersion,
  type CompiledRules,
  defaultNamespace,
  type MatchResult,
  type Metric,
  namespaceOf,
} from "@quorate/rules";

/** The rules that match one input series. */
export interface Matched {
  /** The matching M3 mapping and rollup rules, from the series' own namespace. */
  readonly result: MatchResult;
  /**
   * The matching aggregation rules, from the namespace `default` and from the series' own
   * namespace.
   */
  readonly aggregations: readonly AggregationVersion[];
}

const noMatch: MatchResult = {
  existing: [],
  newMetrics: [],
  keepOriginal: false,
  expiresMillis: undefined,
};

/** Finds the rules that match an input series and are in force at `atMillis`. */
export function matchSeries(
  namespaces: ReadonlyMap<string, CompiledRules>,
  metric: Metric,
  atMillis: number,
  namespace: string = namespaceOf(metric, (name) => namespaces.has(name)),
): Matched {
  const rules = namespaces.get(namespace);
  const result = rules?.matchOnce(metric, atMillis) ?? noMatch;
  const own = rules?.aggregations.match(metric, atMillis) ?? [];
  if (namespace === defaultNamespace) return { result, aggregations: own };
  const common = namespaces.get(defaultNamespace)?.aggregations.match(metric, atMillis) ?? [];
  return { result, aggregations: [...common, ...own] };
}
