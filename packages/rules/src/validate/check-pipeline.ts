import { type PipelineOp, type RollupOp } from "../model.ts";
import { checkAggregations } from "./check-policies.ts";
import { type MatchedMetrics, type RuleCheck } from "./rule-check.ts";

/** Checks the steps of one target of a rollup rule. */
export function checkPipeline(
  pipeline: readonly PipelineOp[],
  metrics: MatchedMetrics,
  path: string,
  check: RuleCheck,
): void {
  const { maxRollupLevels = 1, maxTransformationDerivativeOrder = 1 } = check.settings;
  const rollups = pipeline.filter((op) => op.type === "rollup");
  if (rollups.length === 0) {
    check.error(path, "it makes no new metric; add a step rollup with newName and groupBy");
  }
  if (rollups.length > maxRollupLevels) {
    check.error(path, `it has ${rollups.length} rollups, at most ${maxRollupLevels} allowed`);
  }
  let derivatives = 0;
  let previous: RollupOp | undefined;
  for (const [index, op] of pipeline.entries()) {
    const at = `${path}[${index}]`;
    if (op.type === "rollup") {
      checkRollup(op, { metrics, index, previous }, `${at}.rollup`, check);
      previous = op;
      derivatives = 0;
    } else if (op.type === "aggregation") {
      if (index > 0) check.error(at, "an aggregation can only be the first step; move it there");
      checkAggregations([op.aggregation], { types: metrics.types, isFirst: true }, at, check);
    } else if (op.transformation === "Unknown") {
      check.error(at, "the transformation Unknown does nothing; remove it");
    } else if (op.transformation === "PerSecond" || op.transformation === "Increase") {
      derivatives += 1;
      if (derivatives === maxTransformationDerivativeOrder + 1) {
        const most = `at most ${maxTransformationDerivativeOrder} allowed`;
        check.error(at, `too many steps PerSecond or Increase without a rollup between, ${most}`);
      }
      if (metrics.areGauges && previous === undefined) {
        check.warn(at, `${op.transformation} gives nothing when a gauge falls; it is for counters`);
      }
    }
  }
}

interface RollupContext {
  readonly metrics: MatchedMetrics;
  readonly index: number;
  readonly previous: RollupOp | undefined;
}

function checkRollup(
  op: RollupOp,
  { metrics, index, previous }: RollupContext,
  path: string,
  check: RuleCheck,
): void {
  checkNewName(op.newName, `${path}.newName`, check);
  checkAggregations(op.aggregations, { types: metrics.types, isFirst: index === 0 }, path, check);
  const tagsPath = `${path}.${op.by === "group" ? "groupBy" : "excludeBy"}`;
  const { tagNameInvalidChars = "", requiredRollupTags = [] } = check.settings;
  const seen = new Set<string>();
  for (const tag of op.tags) {
    const wrong = [...tagNameInvalidChars].find((character) => tag.includes(character));
    if (tag === "") check.error(tagsPath, "a tag has no name; remove it");
    if (wrong !== undefined) check.error(tagsPath, `tag "${tag}" must not hold "${wrong}"`);
    if (seen.has(tag)) check.error(tagsPath, `tag "${tag}" is there twice; remove one`);
    seen.add(tag);
  }
  const lost = requiredRollupTags.filter((tag) => op.tags.includes(tag) !== (op.by === "group"));
  if (lost.length > 0) check.error(tagsPath, `every rollup must keep ${lost.join(", ")}`);
  if (previous !== undefined) checkLevel(op, previous, tagsPath, check);
  else if (op.by === "group") warnOfMissingTags(op, metrics, tagsPath, check);
  if (metrics.areGauges && op.aggregations.length === 0 && index === 0) {
    const remedy = "name an aggregation such as Sum";
    check.warn(path, `of several gauges it keeps the last value that came in; ${remedy}`);
  }
}

/** A later rollup can only leave out more tags. */
function checkLevel(op: RollupOp, previous: RollupOp, path: string, check: RuleCheck): void {
  if (op.by !== "group" || previous.by !== "group") return;
  const isSmaller = op.tags.length < previous.tags.length;
  const kept = new Set(previous.tags);
  if (isSmaller && op.tags.every((tag) => kept.has(tag))) return;
  const wanted = `fewer tags, all of them from ${previous.tags.join(", ") || "none"}`;
  check.error(path, `expected ${wanted}, as the rollup before has them`);
}

function warnOfMissingTags(
  op: RollupOp,
  { tags }: MatchedMetrics,
  path: string,
  check: RuleCheck,
): void {
  const missing = tags === undefined ? [] : op.tags.filter((tag) => !tags.has(tag));
  if (missing.length === 0) return;
  const added = missing.map((tag) => `${tag}:*`).join(" ");
  check.warn(
    path,
    `metrics without ${missing.join(" or ")} may be left out; add "${added}" to the filter ` +
      "if that is meant",
  );
}

function checkNewName(name: string, path: string, check: RuleCheck): void {
  const literal = name.replace(/\{\{\s*\.MetricName\s*\}\}/, "");
  if (name === "") check.error(path, "the new metric has no name; give it one");
  if (literal.includes("{{") || literal.includes("}}")) {
    check.error(path, "expected {{ .MetricName }} at most once, and no other template");
  }
  const { metricNameInvalidChars = "" } = check.settings;
  const wrong = [...metricNameInvalidChars].find((character) => literal.includes(character));
  if (wrong !== undefined) check.error(path, `"${name}" must not hold "${wrong}"`);
}
