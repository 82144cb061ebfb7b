/**
 * What a change of rules does to series that exist.
 *
 * Each series is matched by the rules before and after. What is stored of it is the series itself,
 * unless it is dropped, and what rollup rules make of it:
 *
 * ```text
 *                        before          after "Sum by job as requests_by_job", "drop"
 * requests{pod="a"}      itself          requests_by_job
 * requests{pod="b"}      itself          requests_by_job
 *                        2 series        1 series: two vanish, one appears
 * ```
 */
import {
  applyDropPolicies,
  CompiledRules,
  definitionsOf,
  parseFilter,
  type AppliedPipeline,
  type Metric,
  type RuleKind,
  type RuleSet,
} from "@quorate/rules";

/** How many series a rule matches. */
export interface RuleCount {
  readonly kind: RuleKind;
  readonly name: string;
  readonly matches: number;
  /** How many new series it makes of them. */
  readonly makes: number;
}

/** What a change does. Series are given by their ids. */
export interface Effect {
  readonly before: ReadonlySet<string>;
  readonly after: ReadonlySet<string>;
  readonly vanishing: readonly string[];
  readonly appearing: readonly string[];
  /** Of the rules after the change. */
  readonly rules: readonly RuleCount[];
}

/** Compares two rule sets at one instant, on the same series. */
export function effectOf(
  rules: { readonly before: RuleSet; readonly after: RuleSet },
  metrics: readonly Metric[],
  atMillis: number,
): Effect {
  const before = storedIds(new CompiledRules(rules.before), metrics, atMillis);
  const after = storedIds(new CompiledRules(rules.after), metrics, atMillis);
  return {
    before,
    after,
    vanishing: [...before].filter((id) => !after.has(id)),
    appearing: [...after].filter((id) => !before.has(id)),
    rules: countMatches(rules.after, metrics, atMillis),
  };
}

function storedIds(
  rules: CompiledRules,
  metrics: readonly Metric[],
  atMillis: number,
): Set<string> {
  const ids = new Set<string>();
  for (const metric of metrics) {
    const { existing, newMetrics } = rules.match(metric, atMillis);
    const { result, pipelines } = applyDropPolicies(existing.at(-1)?.pipelines ?? []);
    if (result !== "dropped") ids.add(metric.id);
    for (const pipeline of pipelines) {
      const id = lastRollup(pipeline);
      if (id !== undefined) ids.add(id);
    }
    for (const { id, stages } of newMetrics) {
      const stage = stages.at(-1);
      if (stage === undefined || stage.tombstoned) continue;
      for (const pipeline of stage.pipelines) ids.add(lastRollup(pipeline) ?? id);
    }
  }
  return ids;
}

/** What is stored is the result of the last rollup; those before it only pass it on. */
function lastRollup({ ops }: AppliedPipeline): string | undefined {
  return ops.flatMap((op) => (op.type === "rollup" ? [op.id] : [])).at(-1);
}

function countMatches(
  ruleSet: RuleSet,
  metrics: readonly Metric[],
  atMillis: number,
): readonly RuleCount[] {
  const none = { ...ruleSet, mappingRules: [], rollupRules: [] };
  const count = (kind: RuleKind, alone: RuleSet): readonly RuleCount[] => {
    const { mappingRules, rollupRules } = definitionsOf(alone);
    return [...mappingRules, ...rollupRules].map(({ name, filter: text }) => {
      const filter = parseFilter(text);
      const matching = metrics.filter(({ tags }) => filter.matches(tags));
      const stored = storedIds(new CompiledRules(alone), matching, atMillis);
      for (const { id } of matching) stored.delete(id);
      return { kind, name, matches: matching.length, makes: stored.size };
    });
  };
  return [
    ...ruleSet.mappingRules.flatMap((rule) => count("mapping", { ...none, mappingRules: [rule] })),
    ...ruleSet.rollupRules.flatMap((rule) => count("rollup", { ...none, rollupRules: [rule] })),
  ];
}
