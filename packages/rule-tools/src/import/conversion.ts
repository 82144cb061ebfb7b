import type {
  AggregationType,
  MappingDefinition,
  PipelineOp,
  RollupDefinition,
  RollupOp,
  RollupTarget,
  RuleDefinitions,
  StoragePolicy,
  Transformation,
} from "@quorate/rules";

/** Something that was not carried over, or means something else now. */
export interface Remark {
  /** Such as `rollup rule "latency"`. */
  readonly place: string;
  /** Lower case, without a full stop. */
  readonly problem: string;
}

/** Rules made from another program's file. */
export class Conversion implements RuleDefinitions {
  readonly mappingRules: MappingDefinition[] = [];
  readonly rollupRules: RollupDefinition[] = [];
  readonly remarks: Remark[] = [];

  remark(place: string, problem: string): void {
    this.remarks.push({ place, problem });
  }
}

/** How an aggregation of series over time and labels becomes steps of a pipeline. */
export interface AggregationSteps {
  /** On each series, before they are added up. */
  readonly before?: Transformation;
  readonly aggregation: AggregationType;
  readonly after?: Transformation;
}

/** Makes the target of a rollup rule. */
export function toTarget(
  { before, aggregation, after }: AggregationSteps,
  rollup: Pick<RollupOp, "newName" | "tags" | "by">,
  storagePolicies: readonly StoragePolicy[],
): RollupTarget {
  const transform = (step: Transformation | undefined): readonly PipelineOp[] =>
    step === undefined ? [] : [{ type: "transformation", transformation: step }];
  const tags = [...new Set(rollup.tags)].sort();
  return {
    pipeline: [
      ...transform(before),
      { type: "rollup", ...rollup, tags, aggregations: [aggregation] },
      ...transform(after),
    ],
    storagePolicies,
    resendEnabled: false,
  };
}
