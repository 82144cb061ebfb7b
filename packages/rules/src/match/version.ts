import { compareUtf8 } from "@quorate/encoding";
import type { AggregationVersion } from "../aggregation/aggregation-index.ts";
import { parseSelector, SeriesSelector } from "../aggregation/series-selector.ts";
import { versionsInForce } from "../change/in-force.ts";
import { FilterError } from "../filter/filter-error.ts";
import { parseFilter, type TagFilter } from "../filter/tag-filter.ts";
import type {
  BudgetSnapshot,
  MappingSnapshot,
  PipelineOp,
  RollupOp,
  RollupSnapshot,
  RollupTarget,
  RuleSet,
  RuleSnapshot,
  Tag,
  ThinningSnapshot,
} from "../model.ts";
import { sortAggregationTypes } from "../text/aggregation-type.ts";
import { defaultPipeline, type AppliedPipeline } from "./match-result.ts";

/** One version of a rule, ready to be matched. It holds until the next one of its rule does. */
export type Version = MappingVersion | RollupVersion;

/** A version of a mapping rule. */
export interface MappingVersion extends VersionOf<MappingSnapshot> {
  readonly kind: "mapping";
  readonly pipeline: AppliedPipeline;
}

/** A version of a rollup rule. */
export interface RollupVersion extends VersionOf<RollupSnapshot> {
  readonly kind: "rollup";
  readonly targets: readonly Target[];
}

interface VersionOf<Snapshot extends RuleSnapshot> {
  readonly uuid: string;
  readonly snapshot: Snapshot;
  readonly filter: TagFilter;
  readonly fromMillis: number;
  /** Infinity: for good. */
  readonly untilMillis: number;
}

/** A pipeline of a rollup rule, its first step apart. */
export interface Target {
  /** Makes the new metric; undefined: the pipeline is for the metric as it is. */
  readonly first: Rollup | undefined;
  /** The pipeline without its {@link AppliedPipeline.ops}. */
  readonly pipeline: AppliedPipeline;
  readonly rest: readonly (Rollup | Exclude<PipelineOp, RollupOp>)[];
}

/** A step that makes an id, which also depends on the tags of the rule. */
export interface Rollup {
  readonly type: "rollup";
  readonly op: RollupOp;
  readonly newName: NewName;
  /** The tags of {@link op}, sorted. */
  readonly tags: readonly string[];
  readonly ruleTags: readonly Tag[];
}

/** The name of a new metric, cut where the name of the original goes. */
export interface NewName {
  readonly start: string;
  /** The text after the original's name; undefined if that name is not part of the new one. */
  readonly end: string | undefined;
}

/**
 * All versions of M3's rules that ever hold: mapping rules, then rollup rules, as they are stored.
 *
 * @throws {@link FilterError} that names the rule.
 */
export function compileVersions({ mappingRules, rollupRules }: RuleSet): readonly Version[] {
  return [
    ...mappingRules.flatMap(({ uuid, snapshots }) =>
      versionsOf(uuid, snapshots).map((version): MappingVersion => {
        const { aggregations, storagePolicies, dropPolicy, tags, options } = version.snapshot;
        const pipeline = {
          ...defaultPipeline,
          ...options,
          aggregations: sortAggregationTypes(aggregations),
          storagePolicies,
          dropPolicy,
          tags,
        };
        return { ...version, kind: "mapping", pipeline };
      }),
    ),
    ...rollupRules.flatMap(({ uuid, snapshots }) =>
      versionsOf(uuid, snapshots).map((version): RollupVersion => {
        const { snapshot } = version;
        const compiled = snapshot.targets.flatMap(
          (target) => compileTarget(target, snapshot) ?? [],
        );
        return { ...version, kind: "rollup", targets: compiled };
      }),
    ),
  ];
}

/** The same for aggregation rules. @throws {@link RuleTextError} if a selector cannot be read. */
export function compileAggregations({
  aggregationRules = [],
}: RuleSet): readonly AggregationVersion[] {
  return aggregationRules.flatMap(({ uuid, snapshots }) =>
    spansOf(uuid, snapshots)
      .filter(({ snapshot }) => !snapshot.tombstoned)
      .map((span) => ({
        ...span,
        kind: "aggregation",
        selector: parseSelector(span.snapshot.filter),
      })),
  );
}

/** One version of a thinning rule, with the time in which it is in force. */
export interface ThinningVersion {
  readonly uuid: string;
  readonly snapshot: ThinningSnapshot;
  readonly selector: SeriesSelector;
  /** The exceptions, as one selector. */
  readonly exceptions: SeriesSelector;
  readonly fromMillis: number;
  readonly untilMillis: number;
}

/**
 * Lists the versions of thinning rules that are ever in force.
 * @throws {@link RuleTextError} for a bad selector.
 */
export function compileThinning({ thinningRules = [] }: RuleSet): readonly ThinningVersion[] {
  return thinningRules.flatMap(({ uuid, snapshots }) =>
    spansOf(uuid, snapshots)
      .filter(({ snapshot }) => !snapshot.tombstoned)
      .map((span) => {
        const { filter, thinning } = span.snapshot;
        const excepted = thinning.except.flatMap((text) => parseSelector(text).alternatives);
        return {
          ...span,
          selector: parseSelector(filter),
          exceptions: new SeriesSelector(excepted),
        };
      }),
  );
}

/** One version of a budget, with the time in which it is in force. */
export interface BudgetVersion {
  readonly snapshot: BudgetSnapshot;
  readonly selector: SeriesSelector;
  readonly fromMillis: number;
  readonly untilMillis: number;
}

/**
 * Lists the versions of budgets that are ever in force.
 * @throws {@link RuleTextError} for a bad selector.
 */
export function compileBudgets({ budgets = [] }: RuleSet): readonly BudgetVersion[] {
  return budgets.flatMap(({ uuid, snapshots }) =>
    spansOf(uuid, snapshots)
      .filter(({ snapshot }) => !snapshot.tombstoned)
      .map((span) => ({ ...span, selector: parseSelector(span.snapshot.filter) })),
  );
}

function versionsOf<Snapshot extends RuleSnapshot>(
  uuid: string,
  snapshots: readonly Snapshot[],
): readonly VersionOf<Snapshot>[] {
  return spansOf(uuid, snapshots).map((span) => ({ ...span, filter: filterOf(span.snapshot) }));
}

function spansOf<Snapshot extends RuleSnapshot>(
  uuid: string,
  snapshots: readonly Snapshot[],
): readonly Omit<VersionOf<Snapshot>, "filter">[] {
  const inForce = versionsInForce(snapshots, 0n);
  return inForce.map((snapshot, index) => {
    const next = inForce[index + 1];
    return {
      uuid,
      snapshot,
      fromMillis: toMillis(snapshot.cutoverNanos),
      untilMillis: next === undefined ? Infinity : toMillis(next.cutoverNanos),
    };
  });
}

function filterOf({ name, filter }: RuleSnapshot): TagFilter {
  try {
    return parseFilter(filter);
  } catch (error) {
    throw error instanceof FilterError ? error.ofRule(name) : error;
  }
}

/** The first whole millisecond at which a cut-over has passed. */
function toMillis(nanos: bigint): number {
  return Number((nanos + 999_999n) / 1_000_000n);
}

function compileTarget(
  { pipeline, storagePolicies, resendEnabled }: RollupTarget,
  { tags: ruleTags, options }: RuleSnapshot,
): Target | undefined {
  const [first, ...rest] = pipeline.map((op) =>
    op.type === "rollup"
      ? {
          type: op.type,
          op,
          newName: cutName(op.newName),
          tags: op.tags.toSorted(compareUtf8),
          ruleTags,
        }
      : op,
  );
  if (first === undefined) return undefined;
  const common = { ...defaultPipeline, ...options, storagePolicies, resendEnabled };
  switch (first.type) {
    case "aggregation":
      return {
        first: undefined,
        pipeline: { ...common, aggregations: [first.aggregation] },
        rest,
      };
    case "transformation":
      return { first: undefined, pipeline: common, rest: [first, ...rest] };
    case "rollup": {
      const aggregations = sortAggregationTypes(first.op.aggregations);
      return { first, pipeline: { ...common, aggregations, tags: ruleTags }, rest };
    }
  }
}

/** Stands for the name of the original in the name of a new metric. */
const nameTemplate = /\{\{ *\.MetricName *\}\}/;

function cutName(name: string): NewName {
  const found = nameTemplate.exec(name);
  if (found === null) return { start: name, end: undefined };
  return { start: name.slice(0, found.index), end: name.slice(found.index + found[0].length) };
}
