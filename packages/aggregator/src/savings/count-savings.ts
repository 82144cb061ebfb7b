/**
 * Counts the input and output series of each rule. It reads the state that aggregation keeps anyway,
 * outside the path of samples, and changes nothing.
 */
import { convertedPolicy } from "@quorate/planner";
import { type AggregationSnapshot, prometheusMetric, resultLabels } from "@quorate/rules";
import { decodeLabels, encodeLabels } from "@quorate/samples";
import type { Aggregation } from "../aggregate/aggregation.ts";
import { lookbackMillis } from "../aggregate/counter.ts";
import type { Binding } from "../aggregate/matching/binding.ts";
import type { Output } from "../aggregate/output.ts";

/** The series that had not stopped when their last window ended. */
export class Tally {
  inputs = 0;
  /** The inputs that do not pass through. */
  removed = 0;
  outputs = 0;
  /** The outputs that the inputs go into, and how many go into each. */
  readonly reached: Output[] = [];
  readonly reachedInputs: number[] = [];
}

/** The series of all rules, and of each. A series that two rules take counts in both. */
export interface Tallies {
  readonly total: Tally;
  /** The key is undefined for M3's rules and for converted inputs. */
  readonly byRule: ReadonlyMap<AggregationSnapshot | undefined, Tally>;
}

/** The rules behind a binding. */
interface Origin {
  /** The rule of each of its outputs. */
  readonly ofOutputs: readonly (AggregationSnapshot | undefined)[];
  /**
   * The rules whose first output is among those. Other outputs may be in other shard sets, and an
   * input must count in only one.
   */
  readonly ofInputs: readonly (AggregationSnapshot | undefined)[];
}

/** The live series of each binding, and the row of one of them, by the binding's id. */
interface LiveRows {
  readonly counts: Int32Array;
  readonly examples: Int32Array;
}

const rowsPerSlice = 100_000;
/** The amount of work after which the event loop gets a turn. Looking at one binding counts 1. */
const workPerSlice = 10_000;

/** A change of rules creates new bindings, so no entry goes stale. */
const knownOrigins = new WeakMap<Binding, Origin>();

/** Costs one pass over the rows, and one over the bindings. */
export function* countSavings(aggregation: Aggregation): Generator<undefined, Tallies> {
  const bindings = aggregation.bindings.all;
  const { counts, examples } = yield* findLiveRows(aggregation, bindings);
  const total = new Tally();
  const byRule = new Map<AggregationSnapshot | undefined, Tally>();
  const tallyOf = (rule: AggregationSnapshot | undefined): Tally =>
    byRule.getOrInsertComputed(rule, newTally);
  const simpleOrigins = new Map<string, Origin>();
  /** The place in `reached` of each output that several bindings lead to. */
  const shared = new Map<Output, readonly [Tally, number]>();
  const reach = (output: Output, rule: AggregationSnapshot | undefined, series: number): void => {
    const known = shared.get(output);
    if (known !== undefined) {
      const [{ reachedInputs }, place] = known;
      reachedInputs[place] = (reachedInputs[place] ?? 0) + series;
      return;
    }
    const tally = tallyOf(rule);
    if (output.bindings > 1) shared.set(output, [tally, tally.reached.length]);
    tally.outputs += output.keys.length;
    tally.reached.push(output);
    tally.reachedInputs.push(series);
  };
  /** @returns The amount of work. */
  const count = (binding: Binding, series: number, row: number): number => {
    const { outputs, signature } = binding;
    let work = 0;
    // Where one rule with one output is in force, the first binding speaks for all others.
    const isSimple = binding.scope.isSimple && outputs.length < 2 && !isConverted(outputs[0]);
    let origin = isSimple ? simpleOrigins.get(signature) : undefined;
    if (origin === undefined) {
      origin = knownOrigins.get(binding);
      if (origin === undefined) {
        origin = originOf(aggregation, binding, row);
        if (origin === undefined) return work;
        knownOrigins.set(binding, origin);
        work = 50;
      }
      if (isSimple && origin.ofOutputs[0]?.aggregate.outputs.length === 1)
        simpleOrigins.set(signature, origin);
    }
    if (origin.ofInputs.length > 0) addInputs(total, binding, series);
    for (const rule of origin.ofInputs) addInputs(tallyOf(rule), binding, series);
    let at = 0;
    for (const output of outputs) reach(output, origin.ofOutputs[at++], series);
    return work;
  };
  // The work is done in plain functions, since V8 optimizes a generator's own loop poorly.
  for (let id = 0, work = 0; id < bindings.length; id++) {
    if (++work > workPerSlice) work = (yield) ?? 0;
    const binding = bindings[id];
    const series = counts[id] ?? 0;
    if (binding !== undefined && series > 0) work += count(binding, series, examples[id] ?? 0);
  }
  yield* countLaterStages(aggregation, [...byRule.values()]);
  for (const { outputs } of byRule.values()) total.outputs += outputs;
  return { total, byRule };
}

function newTally(): Tally {
  return new Tally();
}

function addInputs(tally: Tally, { isPassedThrough }: Binding, series: number): void {
  tally.inputs += series;
  if (!isPassedThrough) tally.removed += series;
}

function isConverted(output: Output | undefined): boolean {
  return output?.plan.storagePolicies.includes(convertedPolicy) === true;
}

/** A series that has missed a scrape has stopped, even without a staleness marker. */
function* findLiveRows(
  { table: { index, states }, bindings: present }: Aggregation,
  bindings: readonly (Binding | undefined)[],
): Generator<undefined, LiveRows> {
  const counts = new Int32Array(bindings.length);
  const examples = new Int32Array(bindings.length);
  const countFrom = (first: number): void => {
    for (let row = first; row < Math.min(index.end, first + rowsPerSlice); row++) {
      const id = states.ownerAt(row);
      const binding = present.get(id);
      const group = binding?.outputs[0]?.group;
      // Between two slices, an id can go to another binding.
      if (group === undefined || binding !== bindings[id]) continue;
      if (states.hasEndedAt(row) || index.twins.standsBy(row)) continue;
      const { closedMillis, windowMillis } = group;
      const ageMillis = closedMillis - states.lastMillisAt(row);
      if (ageMillis > Math.max(lookbackMillis, windowMillis)) continue;
      if (ageMillis > windowMillis && !states.isOnTimeAt(row, closedMillis)) continue;
      counts[id] = (counts[id] ?? 0) + 1;
      examples[id] = row;
    }
  };
  const hasOutputs = bindings.some((binding) => binding?.outputs[0] !== undefined);
  for (let first = 0; hasOutputs && first < index.end; first += rowsPerSlice) {
    if (first > 0) yield;
    countFrom(first);
  }
  return { counts, examples };
}

/** Matches the rules for one series of a binding; undefined if the row has left it meanwhile. */
function originOf(
  { table: { index, states }, binder, bindings }: Aggregation,
  binding: Binding,
  row: number,
): Origin | undefined {
  if (!index.has(row) || bindings.get(states.ownerAt(row)) !== binding) return undefined;
  const metric = prometheusMetric(decodeLabels(index.read(row).key()));
  // At a cut-over, a series gets its new binding before its next sample.
  const atMillis = Math.max(
    states.lastMillisAt(row),
    Number.isFinite(binding.fromMillis) ? binding.fromMillis : -Infinity,
  );
  const rules = binder.aggregationsOf(metric, atMillis).map(({ snapshot }) => ({
    snapshot,
    keys: snapshot.aggregate.outputs.map((each) =>
      encodeLabels(resultLabels(snapshot, metric, each)),
    ),
  }));
  const own = binding.outputs.map(({ plan }) => plan.key);
  const ofOutputs = own.map((key) => rules.find(({ keys }) => keys.includes(key))?.snapshot);
  const ofInputs = [...new Set(ofOutputs)].filter((rule) => {
    const [first] = rules.find(({ snapshot }) => snapshot === rule)?.keys ?? [];
    return first === undefined || own.includes(first);
  });
  return { ofOutputs, ofInputs };
}

/**
 * Adds the series that are computed from other outputs, as with `over` or `max_series`. No binding
 * leads to them. Those that no output points to, such as buckets, go by their name.
 */
function* countLaterStages(
  { outputs: { groups } }: Aggregation,
  tallies: readonly Tally[],
): Generator<undefined> {
  if (groups.every(({ levels }) => levels.length < 2)) return;
  const feeding = new Map<Output | string, Tally>();
  const noteFeeder = (output: Output, tally: Tally): void => {
    if (output.keys.length > 0) return;
    feeding.set(output.name, tally);
    if (output.next !== undefined) feeding.set(output.next, tally);
  };
  let work = 0;
  for (const tally of tallies)
    for (const output of tally.reached) {
      if (++work > workPerSlice) work = (yield) ?? 0;
      noteFeeder(output, tally);
    }
  for (const outputs of groups.flatMap(({ levels }) => levels.slice(1)))
    for (const output of outputs) {
      if (++work > workPerSlice) work = (yield) ?? 0;
      const tally = feeding.get(output) ?? feeding.get(output.name);
      if (tally === undefined) continue;
      noteFeeder(output, tally);
      tally.outputs += output.keys.filter((key) => output.shows(key)).length;
    }
}
