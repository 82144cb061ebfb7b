/**
 * Matches metrics for one span of time.
 *
 * What a metric gets depends on two things: which versions of rules match it, and the ids of what
 * it is rolled up to. The first is worked out once, with numbers in place of ids. The ids of a
 * metric are then filled in, and equal results are one object:
 *
 * ```text
 * http_requests{pod="a",service="web"}    versions 3, 7    0 is by_service{service="web"}
 * http_requests{pod="b",service="web"}    versions 3, 7    the same result
 * http_requests{pod="c",service="api"}    versions 3, 7    0 is by_service{service="api"}
 * ```
 */
import { compareUtf8 } from "@quorate/encoding";
import type { Metric } from "../metric/metric.ts";
import { FilterIndex } from "./filter-index.ts";
import type { MatchResult, Stage } from "./match-result.ts";
import { matchVersions } from "./match-versions.ts";
import { rolledUpId } from "./rolled-up-id.ts";
import type { Rollup, Version } from "./version.ts";

/** The versions of rules that hold in a span of time, with what they made of metrics so far. */
export class MatchWindow {
  readonly #versions: readonly Version[];
  readonly #index: FilterIndex;
  readonly #instants: readonly number[];
  readonly #expiresMillis: number | undefined;
  #families = new FamilyNode();
  #resultCount = 0;

  /**
   * @param versions - Of all times.
   * @param instants - At which to look; all but the first are cut-overs.
   * @param expiresMillis - The next cut-over.
   */
  constructor(
    versions: readonly Version[],
    instants: readonly number[],
    expiresMillis: number | undefined,
  ) {
    this.#versions = versions.filter(({ fromMillis, untilMillis }) =>
      instants.some((instant) => fromMillis <= instant && instant < untilMillis),
    );
    this.#index = new FilterIndex(this.#versions.map(({ filter }) => filter));
    this.#instants = instants;
    this.#expiresMillis = expiresMillis;
  }

  match(metric: Metric): MatchResult {
    const family = this.#family(this.#index.find(metric.tags));
    const ids = family.rollups.map((rollup) => rolledUpId(rollup, metric));
    const key = ids.length < 2 ? (ids[0] ?? "") : JSON.stringify(ids);
    let result = family.results.get(key);
    if (result === undefined) {
      result = fillIn(this.#template(family, ids), ids);
      this.#keep(family, key, result);
    }
    return result;
  }

  /** The same, but the result is not kept to be shared. */
  matchOnce(metric: Metric): MatchResult {
    const family = this.#family(this.#index.find(metric.tags));
    const ids = family.rollups.map((rollup) => rolledUpId(rollup, metric));
    return fillIn(this.#template(family, ids), ids);
  }

  /** The versions of rules that match a metric. Equal lists are one object. */
  versionsFor(metric: Metric): readonly Version[] {
    return this.#family(this.#index.find(metric.tags)).versions;
  }

  #family(matching: readonly number[]): Family {
    let node = this.#families;
    for (const position of matching) node = node.after(position);
    return (node.family ??= familyOf(
      matching.flatMap((position) => this.#versions[position] ?? []),
    ));
  }

  /** The result with the position of each id in `ids` in its place. */
  #template({ versions, rollups, templates }: Family, ids: readonly Id[]): MatchResult {
    const places = ids.map((id) => (id === undefined ? undefined : String(ids.indexOf(id))));
    const key = places.join();
    let template = templates.get(key);
    if (template !== undefined) return template;
    const placeOf = new Map(rollups.map((rollup, index) => [rollup, places[index]]));
    template = {
      ...matchVersions(versions, this.#instants, (rollup) => placeOf.get(rollup)),
      expiresMillis: this.#expiresMillis,
    };
    templates.set(key, template);
    return template;
  }

  #keep({ results }: Family, key: string, result: MatchResult): void {
    if (this.#resultCount >= resultsMax) {
      this.#resultCount = 0;
      this.#families = new FamilyNode();
    }
    this.#resultCount++;
    results.set(key, result);
  }
}

/** The id that a rollup makes; undefined if the metric lacks a tag. */
type Id = string | undefined;

/** Metrics that the same versions match. */
interface Family {
  readonly versions: readonly Version[];
  /** All steps that make ids. */
  readonly rollups: readonly Rollup[];
  /** Templates of results, keyed by which of the ids exist and which are equal. */
  readonly templates: Map<string, MatchResult>;
  /** Results, keyed by the ids that {@link rollups} give. */
  readonly results: Map<string, MatchResult>;
}

/** Families by the positions of their versions, one after the other. */
class FamilyNode {
  family: Family | undefined;
  readonly #next = new Map<number, FamilyNode>();

  after(position: number): FamilyNode {
    let node = this.#next.get(position);
    if (node === undefined) this.#next.set(position, (node = new FamilyNode()));
    return node;
  }
}

function familyOf(versions: readonly Version[]): Family {
  const rollups = versions.flatMap((version) =>
    version.kind === "rollup"
      ? version.targets.flatMap(({ first, rest }) => [
          ...(first === undefined ? [] : [first]),
          ...rest.filter((step) => step.type === "rollup"),
        ])
      : [],
  );
  return { versions, rollups, templates: new Map(), results: new Map() };
}

/** Most results that are kept to be shared; then all are forgotten. */
const resultsMax = 100_000;

function fillIn(template: MatchResult, ids: readonly Id[]): MatchResult {
  const idAt = (place: string): string => ids[Number(place)] ?? "";
  if (ids.length === 0) return template;
  const newMetrics = template.newMetrics.map(({ id, stages }) => ({
    id: idAt(id),
    stages: fillStages(stages, idAt),
  }));
  return {
    ...template,
    existing: fillStages(template.existing, idAt),
    newMetrics: newMetrics.sort((a, b) => compareUtf8(a.id, b.id)),
  };
}

/** Most stages have no ids in them and stay the same object. */
function fillStages(stages: readonly Stage[], idAt: (place: string) => string): readonly Stage[] {
  const hasIds = stages.some(({ pipelines }) =>
    pipelines.some(({ ops }) => ops.some((op) => op.type === "rollup")),
  );
  if (!hasIds) return stages;
  return stages.map((stage) => ({
    ...stage,
    pipelines: stage.pipelines.map((pipeline) => ({
      ...pipeline,
      ops: pipeline.ops.map((op) => (op.type === "rollup" ? { ...op, id: idAt(op.id) } : op)),
    })),
  }));
}
