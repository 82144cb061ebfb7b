import { compareUtf8 } from "@quorate/encoding";
import { overflowLabel, parseMetric, type Tag } from "@quorate/rules";
import { decodeLabels, encodeLabels, type SeriesKey, withType } from "@quorate/samples";
import { partLabels } from "./histogram-family.ts";
import { type CapFeed, type OutputSpec, shareOf } from "./output-spec.ts";

/**
 * The properties of a sample that decide which receivers get it. Destinations are compared by
 * value.
 */
export interface Destination {
  /** The tenant, from the header `X-Scope-OrgID`; empty if there is none. */
  readonly tenant: string;
  /** M3 storage policies such as `1m:40d`, in the form that `formatStoragePolicy` prints. */
  readonly storagePolicies: readonly string[];
  /** Whether this is the shortest of the window lengths that the rule asks for. */
  readonly isFinest: boolean;
}

/**
 * A pseudo storage policy. It marks output series that are sent in place of pass-through samples,
 * such as the running total of a StatsD counter.
 */
export const convertedPolicy = "originals";

/**
 * A plan says how one output is computed. Input series with equal plans go into the same output.
 */
export interface Plan extends OutputSpec, Destination {
  /**
   * Separates the outputs of input series that have equal labels, such as those of two OTLP
   * resources. Empty if such series may share the output.
   */
  readonly stream: string;
  readonly windowMillis: number;
  /**
   * How long the windows stay open beyond the default lateness. Always a multiple of
   * `windowMillis`.
   */
  readonly delayMillis: number;
  /**
   * Set only after a rule's lateness was shortened: delays the first new windows until the older
   * windows, which stay open longer, have been sent.
   */
  readonly hold: Hold | undefined;
}

/**
 * A period in which flushes are held back after a rule's lateness was shortened. Otherwise new
 * windows would be sent before older ones that are still open, and receivers reject samples that
 * are out of order. Windows from `fromMillis` on wait until flushing has reached `untilMillis`.
 */
export type Hold = readonly [fromMillis: number, untilMillis: number];

/** The fields of a plan that say when its windows close and which receivers get the results. */
export type Timing = Pick<
  Plan,
  "windowMillis" | "delayMillis" | "hold" | "storagePolicies" | "isFinest"
>;

/**
 * Builds a plan from an output spec and a timing. The fields are listed instead of spread, so that
 * all plans have the same hidden class in V8, which keeps property access fast.
 */
export function planOf(
  key: SeriesKey,
  stream: string,
  tenant: string,
  {
    kind,
    aggregations,
    typeLabel,
    steps,
    feeds,
    isShardedByName,
    keepsTotal,
  }: Omit<OutputSpec, "key">,
  { windowMillis, delayMillis, hold, storagePolicies, isFinest }: Timing,
): Plan {
  return {
    key: typeLabel === "none" || feeds !== undefined ? key : withExported(typeLabel, key),
    stream,
    tenant,
    windowMillis,
    delayMillis,
    hold,
    kind,
    aggregations,
    typeLabel,
    steps,
    feeds,
    isShardedByName,
    keepsTotal,
    storagePolicies,
    isFinest,
  };
}

/**
 * Whether two plans compute the same results and send them at the same time. `key`, `stream` and
 * `tenant` are not compared: the caller must check that those are equal.
 */
export function isSamePlan(one: Plan, other: Plan): boolean {
  if (one === other) return true;
  return one.windowMillis === other.windowMillis && isSameTiming(one, other) && isAlike(one, other);
}

/**
 * Whether two plans postpone their results equally (`delayMillis` and `hold`), so that their
 * windows close together if they have the same length.
 */
export function isSameTiming(one: Pick<Plan, "delayMillis" | "hold">, other: typeof one): boolean {
  return one.delayMillis === other.delayMillis && one.hold?.join() === other.hold?.join();
}

/**
 * Whether two plans compute the same, even if their windows differ in length or close at different
 * times. A total of one can then go on in the other. `key`, `stream` and `tenant` are not compared:
 * the caller must check that those are equal.
 */
export function isAlike(one: Plan, other: Plan): boolean {
  return shapeOf(one) === shapeOf(other);
}

/**
 * Returns the series keys of the output series that a plan sends, one for each aggregation. Returns
 * none for an intermediate stage, whose results only feed another output.
 */
export function resultKeysOf({
  key,
  aggregations,
  typeLabel,
  steps,
  feeds,
}: Plan): readonly SeriesKey[] {
  if (feeds !== undefined || steps.some(({ type }) => type === "rollup")) return [];
  if (typeLabel === "none") return [key];
  return aggregations.map((type) =>
    typeLabel === "agg" ? withType(key, type) : withLabel(key, typeLabel, String(shareOf(type))),
  );
}

/**
 * Returns the series key that decides which shard computes a plan: the key of the final output
 * series, so that all stages of a pipeline run on one shard. With `isShardedByName`, it is the
 * metric name alone.
 */
export function lastKeyOf({ key, steps, isShardedByName }: Plan): SeriesKey {
  if (isShardedByName) return encodeLabels([{ name: "__name__", value: nameOfKey(key) }]);
  const last = steps.findLast((step) => step.type === "rollup");
  return last === undefined ? key : keyOfId(last.id);
}

/**
 * Returns the plan of the stage that ingests the results of `plan`; undefined if `plan.feeds` lists
 * no such stage.
 *
 * @param key - The series key of the returned plan. The default is `plan.key`.
 */
export function fedPlanOf(plan: Plan, key: SeriesKey = plan.key): Plan | undefined {
  const [feed, ...rest] = plan.feeds ?? [];
  if (feed === undefined) return undefined;
  const { kind, aggregations } = feed;
  const spec = { ...plan, kind, aggregations, feeds: rest.length > 0 ? rest : undefined };
  return planOf(key, "", plan.tenant, spec, plan);
}

/**
 * Returns the key of the overflow series, which collects the results that exceed a rule's
 * `maxSeries`.
 */
export function overflowKeyOf(key: SeriesKey, { labels }: CapFeed): SeriesKey {
  const kept = decodeLabels(key).filter(
    ({ name }) => name === "__name__" || partLabels.includes(name) || labels.includes(name),
  );
  return withLabel(encodeLabels(kept), overflowLabel, "true");
}

/** Adds a label to a series key. An existing label of that name is renamed to `exported_<name>`. */
export function withLabel(key: SeriesKey, name: string, value: string): SeriesKey {
  return sortedKey([...decodeLabels(withExported(name, key)), { name, value }]);
}

/**
 * Returns the plan of the next rollup stage in an M3 pipeline; undefined if no rollup step is left.
 */
export function nextPlanOf(plan: Plan): Plan | undefined {
  const index = plan.steps.findIndex(({ type }) => type === "rollup");
  const step = plan.steps[index];
  if (step?.type !== "rollup") return undefined;
  const aggregations = step.aggregations.length > 0 ? step.aggregations : (["Sum"] as const);
  const typeLabel = aggregations.length > 1 ? "agg" : "none";
  const steps = plan.steps.slice(index + 1);
  const made = { kind: "sample-statistics", aggregations, typeLabel, steps } as const;
  return planOf(keyOfId(step.id), "", plan.tenant, made, plan);
}

/** Converts an M3 metric id into a series key, without M3's internal label that marks rollups. */
export function keyOfId(id: string): SeriesKey {
  const { labels, scheme } = parseMetric(id);
  return encodeLabels(labels.filter(({ name }) => name !== scheme.rollupTag));
}

/** Returns the metric name (`__name__`) in a series key; empty if there is none. */
export function nameOfKey(key: SeriesKey): string {
  // Fast path: `__name__` is usually the first label and under 128 bytes, so only that label is
  // decoded.
  const isFirst = key.charCodeAt(1) < 0x80 && key.startsWith("\n\b__name__", 2);
  const labels = decodeLabels(isFirst ? key.slice(0, 2 + key.charCodeAt(1)) : key);
  return labels.find(({ name }) => name === "__name__")?.value ?? "";
}

function shapeOf(plan: Plan): string {
  const { kind, aggregations, typeLabel } = plan;
  const steps = plan.steps.map((step) =>
    step.type === "rollup" ? [step.id, step.aggregations] : step.transformation,
  );
  // Sort each feed's fields by name before comparing them as JSON, because a plan restored from a
  // checkpoint lists them in another order than a newly built plan.
  const feeds = plan.feeds?.map((feed) =>
    Object.entries(feed).sort(([a], [b]) => (a < b ? -1 : 1)),
  );
  const destination = [plan.isFinest, plan.storagePolicies];
  return JSON.stringify([
    kind,
    aggregations,
    typeLabel,
    steps,
    destination,
    feeds,
    plan.isShardedByName,
    plan.keepsTotal,
  ]);
}

/**
 * Frees a label name by renaming an existing label to `exported_<name>`, as Prometheus does in a
 * scrape.
 */
function withExported(label: string, key: SeriesKey): SeriesKey {
  if (!key.includes(label)) return key;
  const labels = decodeLabels(key);
  let free = `exported_${label}`;
  while (labels.some(({ name }) => name === free)) free = `exported_${free}`;
  return sortedKey(
    labels.map(({ name, value }) => ({ name: name === label ? free : name, value })),
  );
}

function sortedKey(labels: readonly Tag[]): SeriesKey {
  return encodeLabels(labels.toSorted((a, b) => compareUtf8(a.name, b.name)));
}
