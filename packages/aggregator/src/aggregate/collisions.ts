/**
 * Finds results that have the same labels but not the same source. Their inputs are merged, or receivers
 * keep only one of them.
 *
 * The search works apart from the path of samples, and changes nothing. It matches rules only for routes
 * whose results share their labels with those of another route or output, and only once for each.
 */
import { fedPlanOf, type Plan, resultKeysOf } from "@quorate/planner";
import { keepsLabel, prometheusMetric, resultLabels } from "@quorate/rules";
import { decodeLabels, encodeLabels, type SeriesKey } from "@quorate/samples";
import type { Binding } from "./matching/binding.ts";
import type { Aggregation } from "./aggregation.ts";
import type { Output } from "./output.ts";

/** Why a series goes into a result. */
interface Source {
  /** The aggregation rules, by their ids. */
  readonly ids: string;
  readonly names: readonly string[];
  /** The labels that those rules group by and then overwrite, with their values. */
  readonly overwritten: string;
}

/** Who sends a result. */
interface Sender {
  readonly output: Output;
  readonly source: Source;
}

const maxWarnings = 10;
/** A series counts for so long after its last sample, or for one window if that is longer. */
const recentMillis = 60_000;
/** Others get a turn after so much work, of which looking at a row is 1. */
const workPerSlice = 200_000;

/** By the outputs of each route. A route does not outlast its rules. */
const knownSources = new WeakMap<Binding, readonly Source[]>();

/** Gives a warning for each collision among the series that are live at an instant, up to ten. */
export function* findCollisions(
  aggregation: Aggregation,
  atMillis: number,
): Generator<undefined, readonly string[]> {
  const contested = yield* aggregation.outputs.contested();
  if (contested.size === 0) return [];
  const { table, bindings, binder } = aggregation;
  const seen = new Set<Binding>();
  const senders = new Map<string, Sender>();
  const warnings = new Set<string>();
  for (let row = 0, work = 0; row < table.index.end && warnings.size < maxWarnings; row++) {
    if (++work > workPerSlice) work = (yield) ?? 0;
    const binding = table.index.has(row) ? bindings.get(table.states.ownerAt(row)) : undefined;
    if (binding === undefined || seen.has(binding)) continue;
    const idleMillis = atMillis - table.states.lastMillisAt(row);
    const isLive = (output: Output): boolean =>
      contested.has(output) &&
      idleMillis <= Math.max(recentMillis, output.plan.windowMillis) + output.plan.delayMillis;
    work += 5;
    if (!binding.outputs.some(isLive)) continue;
    seen.add(binding);
    work += 500;
    if (!binder.isCurrent(binding, atMillis)) continue;
    const sources = knownSources.get(binding) ?? sourcesOf(aggregation, binding, row, atMillis);
    knownSources.set(binding, sources);
    for (const [index, source] of sources.entries()) {
      const output = binding.outputs[index];
      if (output === undefined || !contested.has(output)) continue;
      for (const place of placesOf(output.plan)) {
        const first = senders.get(place);
        if (first === undefined) senders.set(place, { output, source });
        const warning = first && warningOf(first, { output, source });
        if (warning !== undefined) warnings.add(warning);
      }
    }
  }
  return [...warnings].slice(0, maxWarnings);
}

function sourcesOf(
  { table, binder }: Aggregation,
  { outputs }: Binding,
  row: number,
  atMillis: number,
): readonly Source[] {
  const metric = prometheusMetric(decodeLabels(table.index.read(row).key()));
  const versions = binder.aggregationsOf(metric, atMillis);
  const isMaking = (key: SeriesKey, { snapshot }: (typeof versions)[number]): boolean =>
    snapshot.aggregate.outputs.some(
      (output) => encodeLabels(resultLabels(snapshot, metric, output)) === key,
    );
  return outputs.map(({ plan }) => {
    const making = versions.filter((version) => isMaking(plan.key, version));
    const overwritten = metric.labels.filter(({ name }) =>
      making.some(
        ({ snapshot: { aggregate, tags } }) =>
          keepsLabel(aggregate, name) && tags.some((tag) => tag.name === name),
      ),
    );
    return {
      ids: making.map(({ uuid }) => uuid).join(),
      names: making.map(({ snapshot }) => snapshot.name),
      overwritten: encodeLabels(overwritten),
    };
  });
}

/** One text for each series that a plan leads to, and each kind of receiver that gets it. */
function placesOf(plan: Plan): readonly string[] {
  let last = plan;
  for (let fed; (fed = fedPlanOf(last)) !== undefined;) last = fed;
  const hasBuckets = plan.feeds?.at(-1)?.type === "buckets";
  const policies = [...(plan.isFinest ? [""] : []), ...plan.storagePolicies];
  return resultKeysOf(last).flatMap((key) =>
    policies.map((policy) => JSON.stringify([plan.tenant, policy, hasBuckets, key])),
  );
}

function warningOf(one: Sender, other: Sender): string | undefined {
  const names = [...new Set([...one.source.names, ...other.source.names])].sort();
  const rules = names.map((name) => `rule ${JSON.stringify(name)}`);
  if (names.length === 0 || one.source.ids === "" || other.source.ids === "")
    rules.push("mapping rules, rollup rules or converted inputs");
  const start = `Results named ${JSON.stringify(one.output.name)} of ${rules.join(" and ")} have the same labels`;
  const remedy = "give them different names or labels";
  if (one.source.ids !== other.source.ids || (one.output !== other.output && rules.length > 1))
    return `${start}, so they are merged or one is lost: ${remedy}`;
  if (one.output !== other.output)
    return `${start} but different types or windows, so one is lost: set "type", or ${remedy}`;
  if (one.source.overwritten === other.source.overwritten) return undefined;
  return `${start} once "labels" is applied, so groups are merged: set another label, or remove this one with "by" or "without"`;
}
