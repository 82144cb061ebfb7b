/**
 * Finds collisions: output series with the same labels that come from different rules or groups.
 * Their inputs are merged, or a receiver keeps only one of the series, so the operator gets a
 * warning.
 *
 * The search runs outside the path of samples and changes nothing. It matches rules only for
 * bindings whose outputs may collide, and only once for each binding.
 */
import { fedPlanOf, type Plan, resultKeysOf } from "@quorate/planner";
import { keepsLabel, prometheusMetric, resultLabels } from "@quorate/rules";
import { decodeLabels, encodeLabels, type SeriesKey } from "@quorate/samples";
import type { Binding } from "./matching/binding.ts";
import type { Aggregation } from "./aggregation.ts";
import type { Output } from "./output.ts";

/** The rules that put an input series into one of its outputs. */
interface Source {
  /** The ids of the aggregation rules, joined by commas; empty for M3's rules. */
  readonly ids: string;
  readonly names: readonly string[];
  /**
   * The input's labels that the rules group by and then overwrite with `labels`, encoded with their
   * values.
   */
  readonly overwritten: string;
}

/** An output that writes a series, with the rules that it comes from. */
interface Sender {
  readonly output: Output;
  readonly source: Source;
}

const maxWarnings = 10;
/**
 * An input series is searched if its last sample is this recent, or within one window if that is
 * longer.
 */
const recentMillis = 60_000;
/** The amount of work after which the event loop gets a turn. Looking at one row counts 1. */
const workPerSlice = 200_000;

/**
 * Caches the source of each output of a binding. A change of rules creates new bindings, so no
 * entry goes stale.
 */
const knownSources = new WeakMap<Binding, readonly Source[]>();

/**
 * Returns up to ten warnings about collisions among the input series that are active at `atMillis`.
 */
export function* findCollisions(
  aggregation: Aggregation,
  atMillis: number,
): Generator<undefined, readonly string[]> {
  const contested = yield* aggregation.outputs.contested();
  for (const output of yield* findShared(aggregation)) contested.add(output);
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

/**
 * Finds the outputs that several bindings lead to, unless all those are of one simple rule. That is
 * the usual case: after a restart or any change of rules, a new pod gets a binding of its own.
 */
function* findShared({ bindings }: Aggregation): Generator<undefined, ReadonlySet<Output>> {
  const signatures = new Map<Output, string>();
  const found = new Set<Output>();
  let visited = 0;
  for (const binding of bindings.all) {
    if (++visited % 10_000 === 0) yield;
    if (binding === undefined) continue;
    const { outputs, scope, signature } = binding;
    for (const output of outputs) {
      if (output.bindings < 2) continue;
      if (!scope.isSimple || (signatures.get(output) ?? signature) !== signature) found.add(output);
      signatures.set(output, signature);
    }
  }
  return found;
}

/** The source of each output of a binding. */
export function sourcesOf(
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

/**
 * A key for each pair of an output series of the plan and a storage policy. Equal keys collide at a
 * receiver.
 */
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
