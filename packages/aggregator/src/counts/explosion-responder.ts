import type { CallOptions } from "@quorate/client";
import { compareUtf8 } from "@quorate/encoding";
import { alertConflictFinder, layoutWarnings, listed } from "@quorate/operations";
import { automaticAuthor, type Explosion, type LayoutStatus } from "@quorate/placement";
import { codeOf, type Logger, messageOf } from "@quorate/platform";
import type { RuleStore } from "@quorate/rule-store";
import {
  type AggregationDefinition,
  defaultNamespace,
  formatMillis,
  formatRules,
  parseStoragePolicy,
  type RuleSet,
} from "@quorate/rules";
import type { Growth } from "./explosion-detector.ts";
import {
  familyOf,
  type Plan,
  type PlanContext,
  planRemoval,
  selectorOf,
} from "./explosion-rule.ts";

/** What a round of counting knows besides the rules. */
export type Findings = Omit<PlanContext, "ruleSet" | "otherRuleSets">;

export interface ResponderDependencies {
  readonly store: RuleStore;
  readonly logger: Logger;
  /** The rules of all namespaces, as this instance has last seen them. */
  ruleSets(): readonly RuleSet[];
}

type Finder = Awaited<ReturnType<typeof alertConflictFinder>>;

/** Only the largest explosions are reported and answered. */
const explosionsMax = 20;

/**
 * Proposes a rule for each explosion, or writes it if `applies`. The plan is made again from the
 * stored rules within the transaction that writes it, so the rule is written only once, however
 * many instances try. A rule that would break a known alert is only proposed.
 */
export async function respond(
  growths: readonly Growth[],
  findings: Findings,
  { applies, ...call }: CallOptions & { readonly applies: boolean },
  dependencies: ResponderDependencies,
): Promise<readonly Explosion[]> {
  const live = dependencies.ruleSets().filter(({ tombstoned }) => !tombstoned);
  const ruleSet = live.find(({ namespace }) => namespace === defaultNamespace);
  const context = { ...findings, ruleSet, otherRuleSets: live.filter((each) => each !== ruleSet) };
  const explosions: Explosion[] = [];
  let finder: Promise<Finder> | undefined;
  for (const growth of oneOfEachFamily(growths, findings.metrics).slice(0, explosionsMax)) {
    let plan = planRemoval(growth, context);
    if (plan.state === "proposed") {
      try {
        const find = await (finder ??= alertConflictFinder(dependencies.store, call));
        const isHarmless = brokenAlerts(plan, context, find).length === 0;
        plan =
          applies && isHarmless
            ? await write(growth, context, find, call, dependencies)
            : withAlerts(plan, context, find);
      } catch (error) {
        call.signal?.throwIfAborted();
        if (applies) plan = { ...plan, state: "failed", detail: failureOf(error) };
      }
    }
    const { state, detail, changes } = plan;
    const rules = formatRules({ namespace: defaultNamespace, aggregationRules: rulesOf(plan) });
    explosions.push({ ...growth, state, detail, ...(changes.length > 0 && { rules }) });
  }
  return explosions;
}

/**
 * Describes the problem if a receiver would get both the inputs and the results of a replacing
 * rule, or neither.
 */
export function harmToReceivers(
  rule: AggregationDefinition,
  layout: LayoutStatus,
  receivers: readonly {
    readonly originals?: boolean | undefined;
    readonly storagePolicies?: readonly string[] | undefined;
  }[],
): string | undefined {
  const { intervalMillis } = rule.aggregate;
  const fits = (policy: string): boolean =>
    parseStoragePolicy(policy).windowNanos === BigInt(intervalMillis) * 1_000_000n;
  if (
    receivers.some(
      ({ originals = false, storagePolicies }) =>
        originals && storagePolicies?.some(fits) === false,
    )
  )
    return `a receiver of its series has no storage policy for their interval of ${formatMillis(intervalMillis)}`;
  const known = layoutWarnings(layout, []);
  return layoutWarnings(layout, [rule]).find((each) => !known.includes(each));
}

/**
 * Keeps the part of a histogram that exploded first, so that an alert keeps its labels while sizes
 * change.
 */
function oneOfEachFamily(
  growths: readonly Growth[],
  metrics: ReadonlySet<string>,
): readonly Growth[] {
  const families = new Map<string, Growth>();
  for (const growth of growths) {
    const family = JSON.stringify([growth.job, familyOf(growth.metric, metrics)]);
    const other = families.get(family) ?? growth;
    const order =
      growth.sinceMillis - other.sinceMillis || compareUtf8(growth.metric, other.metric);
    if (order <= 0) families.set(family, growth);
  }
  return [...families.values()];
}

/**
 * Writes the rule, unless the stored rules speak against it.
 * @returns The plan for the rules afterwards.
 */
async function write(
  growth: Growth,
  context: PlanContext,
  find: Finder,
  call: CallOptions,
  { store, logger }: ResponderDependencies,
): Promise<Plan> {
  const { labels, series, usualSeries } = growth;
  const reason = `${selectorOf(growth)} grew from about ${usualSeries} to ${series} series because of ${labels.join(", ")}`;
  const options = { ...call, author: automaticAuthor, reason };
  if (context.ruleSet === undefined)
    await store.createNamespace(defaultNamespace, { ...options, reason: "namespace created" });
  let isWritten = false;
  const edit = (ruleSet: RuleSet): Plan["changes"] | RuleSet => {
    const present = { ...context, ruleSet };
    const plan = planRemoval(growth, present);
    isWritten = plan.state === "proposed" && brokenAlerts(plan, present, find).length === 0;
    return isWritten ? plan.changes : ruleSet;
  };
  const { ruleSet, version } = await store.change(defaultNamespace, edit, options);
  if (isWritten) logger.warn("Wrote a rule that removes an exploding label", { reason, version });
  return withAlerts(planRemoval(growth, { ...context, ruleSet }), { ...context, ruleSet }, find);
}

function rulesOf({ changes }: Plan): readonly AggregationDefinition[] {
  return changes.flatMap((change) =>
    change.kind === "aggregation" && change.op !== "delete" ? [change.rule] : [],
  );
}

/** The names of the known alerts that need a label which the plan removes. */
function brokenAlerts(plan: Plan, context: PlanContext, find: Finder): readonly string[] {
  const differences = rulesOf(plan).map(
    (after) => ({ kind: "aggregation", after, fields: [] }) as const,
  );
  const ruleSets = [context.ruleSet ?? [], context.otherRuleSets].flat();
  const conflicts =
    find?.(ruleSets, [{ namespace: defaultNamespace, differences }]).conflicts ?? [];
  return [...new Set(conflicts.flatMap(({ alerts }) => alerts))];
}

function withAlerts(plan: Plan, context: PlanContext, find: Finder): Plan {
  const names = brokenAlerts(plan, context, find).map((name) => JSON.stringify(name));
  if (names.length === 0) return plan;
  const alerts = `${names.length > 1 ? "alerts" : "alert"} ${listed(names)}`;
  return { ...plan, detail: `${plan.detail}, but it would break the ${alerts}` };
}

function failureOf(error: unknown): string {
  return codeOf(error) === "permission-denied"
    ? "the aggregator's user may not write rules: grant its role readwrite on the prefix _kv/, or apply the rule yourself"
    : `cannot write its rule: ${messageOf(error)}`;
}
