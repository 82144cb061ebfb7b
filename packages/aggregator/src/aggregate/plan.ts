import {
  applyDropPolicies,
  defaultAggregationTypes,
  parseMetric,
  type AggregationType,
  type AppliedOp,
  type AppliedPipeline,
  type MatchResult,
  type Stage,
  type StoragePolicy,
} from "@quorate/rules";
import { type SeriesKind, encodeLabels, type SeriesKey } from "@quorate/samples";

/**
 * What the samples of a series count as, before they are aggregated:
 *
 * - `increases`: a series counts once in a window, with what it has grown by.
 * - `counter`: the same for `Sum`, whose result is a running total. Otherwise every sample counts.
 * - `gauge`: a series counts once for `Sum`, with its last value. Otherwise every sample counts.
 * - `samples`: every sample counts.
 */
export type InputMode = "increases" | "counter" | "gauge" | "samples";

/** How one metric is made: equal plans have equal ids and share one output. */
export interface Plan {
  readonly id: string;
  readonly key: SeriesKey;
  /** The metric at the end of all steps. Whoever makes that one makes everything on the way to it. */
  readonly lastKey: SeriesKey;
  readonly windowMillis: number;
  readonly mode: InputMode;
  readonly aggregations: readonly AggregationType[];
  /** What happens to the results of a window, in this order. */
  readonly steps: readonly AppliedOp[];
}

/** Which metrics are made. */
export interface PlanOptions {
  /** The windows that a metric with these policies is aggregated in, in milliseconds. */
  windowsOf(policies: readonly StoragePolicy[]): readonly number[];
  /** Whether series are kept under their own id, too. */
  readonly keepsOriginals: boolean;
}

/** Works out plans. Series with equal results of the rules mostly share them. */
export class Planner {
  readonly #options: PlanOptions;
  readonly #known = new WeakMap<MatchResult, Map<SeriesKind, readonly Plan[]>>();

  constructor(options: PlanOptions) {
    this.#options = options;
  }

  /** What the rules make of a series at one instant. */
  plansOf(result: MatchResult, kind: SeriesKind, key: SeriesKey): readonly Plan[] {
    let byKind = this.#known.get(result);
    const known = byKind?.get(kind);
    if (known !== undefined) return known;
    const plans = makePlans(result, kind, key, this.#options);
    if (plans.some((plan) => plan.key === key)) return plans;
    if (byKind === undefined) this.#known.set(result, (byKind = new Map()));
    byKind.set(kind, plans);
    return plans;
  }
}

function makePlans(
  { existing, newMetrics }: MatchResult,
  kind: SeriesKind,
  key: SeriesKey,
  options: PlanOptions,
): readonly Plan[] {
  const plans: Plan[] = [];
  const add = (
    pipeline: AppliedPipeline,
    plan: Pick<Plan, "key" | "mode" | "aggregations" | "steps">,
  ): void => {
    for (const windowMillis of options.windowsOf(pipeline.storagePolicies))
      plans.push(identified({ ...plan, windowMillis }));
  };
  for (const pipeline of pipelinesOf(existing)) {
    const { ops } = pipeline;
    const [first, second] = ops;
    const isIncrease = first?.type === "transformation" && first.transformation === "Increase";
    if (isIncrease && second?.type === "rollup") {
      const aggregations = typesOf(second.aggregations, "counter");
      const steps = ops.slice(2);
      add(pipeline, { key: keyOf(second.id), mode: "increases", aggregations, steps });
    } else if (ops.some(({ type }) => type === "rollup")) {
      // Each series goes through the first steps by itself, with one value a window.
      const isTotal = kind === "counter" || kind === "gauge";
      const aggregations = typesOf(pipeline.aggregations, isTotal ? "gauge" : "counter");
      add(pipeline, { key, mode: "samples", aggregations, steps: ops });
    } else if (options.keepsOriginals && pipeline.storagePolicies.length > 0) {
      const isLast = pipeline.aggregations.length === 0 && kind === "counter";
      const aggregations = isLast ? (["Last"] as const) : typesOf(pipeline.aggregations, kind);
      add(pipeline, { key, mode: "samples", aggregations, steps: ops });
    }
  }
  for (const { id, stages } of newMetrics) {
    for (const pipeline of pipelinesOf(stages)) {
      const aggregations = typesOf(pipeline.aggregations, kind);
      const mode = kind === "counter" || kind === "gauge" ? kind : "samples";
      add(pipeline, { key: keyOf(id), mode, aggregations, steps: pipeline.ops });
    }
  }
  return plans;
}

/**
 * Whether the samples of a series go on as they came: unless a mapping rule drops them, or says how
 * to keep them.
 */
export function keepsSamples({ existing, keepOriginal }: MatchResult): boolean {
  const stage = existing.at(-1);
  if (stage === undefined || stage.tombstoned) return true;
  const { result, pipelines } = applyDropPolicies(stage.pipelines);
  if (result === "dropped") return keepOriginal;
  return !pipelines.some(
    ({ ops, storagePolicies }) =>
      storagePolicies.length > 0 && !ops.some(({ type }) => type === "rollup"),
  );
}

/** The plan for what a rollup within the steps of another plan makes. */
export function nextPlan(
  { windowMillis, steps }: Plan,
  index: number,
  { id, aggregations }: Extract<AppliedOp, { type: "rollup" }>,
): Plan {
  return identified({
    key: keyOf(id),
    windowMillis,
    mode: "samples",
    aggregations: typesOf(aggregations, "counter"),
    steps: steps.slice(index + 1),
  });
}

function pipelinesOf(stages: readonly Stage[]): readonly AppliedPipeline[] {
  const stage = stages.at(-1);
  return stage === undefined || stage.tombstoned
    ? []
    : applyDropPolicies(stage.pipelines).pipelines;
}

function typesOf(types: readonly AggregationType[], kind: SeriesKind): readonly AggregationType[] {
  return types.length > 0 ? types : defaultAggregationTypes[kind === "delta" ? "counter" : kind];
}

function identified(plan: Omit<Plan, "id" | "lastKey">): Plan {
  const { key, windowMillis, mode, aggregations, steps } = plan;
  const last = steps.findLast((step) => step.type === "rollup");
  const lastKey = last === undefined ? key : keyOf(last.id);
  // Ids are stored with the state, so they must not depend on how the fields of a step are named.
  const stored = steps.map((step) =>
    step.type === "rollup"
      ? { type: "rollup", id: step.id, aggregations: step.aggregations }
      : { type: "transformation", transformation: step.transformation },
  );
  return {
    ...plan,
    lastKey,
    id: `${key}${JSON.stringify([windowMillis, mode, aggregations, stored])}`,
  };
}

/** The label by which M3 marks its rollups is left out: Prometheus' users would see it. */
function keyOf(id: string): SeriesKey {
  const { labels, scheme } = parseMetric(id);
  return encodeLabels(labels.filter(({ name }) => name !== scheme.rollupTag));
}
