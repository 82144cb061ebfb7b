import {
  type Aggregate,
  type AggregationVersion,
  type CompiledRules,
  defaultNamespace,
  type MatchResult,
  type Metric,
  namespaceOf,
  sameName,
} from "@quorate/rules";

/** The rules that match one input series. */
export interface Matched {
  /** The matching M3 mapping and rollup rules, from the series' own namespace. */
  readonly result: MatchResult;
  /**
   * The matching aggregation rules, from the namespace `default` and from the series' own
   * namespace. At most one of them keeps the series' name.
   */
  readonly aggregations: readonly AggregationVersion[];
  /** The matching rules that would keep the name too, and so do not apply. */
  readonly outranked?: readonly Outranked[];
}

/** A rule that does not apply to a series, because another one counts it under the same name. */
export interface Outranked {
  readonly version: AggregationVersion;
  readonly by: AggregationVersion;
  /** Whether the winner names the metric while this rule has a pattern, or is just earlier. */
  readonly reason: "named" | "earlier";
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
  const commonRules = namespace === defaultNamespace ? undefined : namespaces.get(defaultNamespace);
  const common = commonRules?.aggregations.match(metric, atMillis);
  const aggregations = common === undefined ? own : [...common, ...own];
  if (aggregations.length < 2) return { result, aggregations };
  const rivals = aggregations.filter(({ snapshot }) => keepsNameOf(snapshot.aggregate, metric));
  if (rivals.length < 2) return { result, aggregations };
  const stored = [commonRules, rules].flatMap((each) => each?.aggregations.versions ?? []);
  const outranked = outrankedOf(rivals, stored, metric);
  return {
    result,
    aggregations: aggregations.filter((each) => !outranked.some(({ version }) => version === each)),
    outranked,
  };
}

/** Whether a rule has results for a series that bear the series' own name. */
export function keepsNameOf({ record, outputs }: Aggregate, { name }: Metric): boolean {
  return outputs.length > 0 && (record === sameName || record === name);
}

/** A sum over the metric would count a series once for each rival, so all but one must give way. */
function outrankedOf(
  rivals: readonly AggregationVersion[],
  stored: readonly AggregationVersion[],
  metric: Metric,
): readonly Outranked[] {
  const naming = rivals.filter(({ selector }) => selector.matchesByName(metric));
  const best = naming.length > 0 ? naming : rivals;
  const by = best.reduce((a, b) => (stored.indexOf(a) < stored.indexOf(b) ? a : b));
  return rivals
    .filter((version) => version !== by)
    .map((version) => ({ version, by, reason: best.includes(version) ? "earlier" : "named" }));
}
