import type { CountPoint, SeriesCounts } from "@quorate/placement";
import type { Timers } from "@quorate/platform";
import { inTurns } from "../model/in-turns.ts";
import { type Cell, cellsOf } from "./cells.ts";
import { Census, splitKey } from "./census.ts";
import type { CountOptions } from "./count-settings.ts";
import { type Baselines, detectExplosions, noBaselines } from "./explosion-detector.ts";
import { type Findings, type ResponderDependencies, respond } from "./explosion-responder.ts";
import { scrapeMillisOf } from "./scrape-times.ts";

export type CollectorDependencies = ResponderDependencies &
  Pick<Findings, "typeOf" | "objectionTo">;

const metricsMax = 200;
const groupsMax = 200;
const pointKeysMax = 10;

/** Merges the sketches of all processes into the counts of the cluster, and answers explosions. */
export class Collector {
  /** The usual sizes. An instance that does not collect gets them from the one that does. */
  baselines: Baselines = noBaselines;
  readonly #options: CountOptions;
  readonly #dependencies: CollectorDependencies;
  readonly #timers: Timers;
  /** The sketches that have arrived in this round and in the one before. */
  #arrived = new Census();
  #earlier = new Census();

  constructor(options: CountOptions, dependencies: CollectorDependencies, timers: Timers) {
    this.#timers = timers;
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** Adds the encoded census of another process. @throws RangeError if it is cut off. */
  async add(encoded: Uint8Array): Promise<void> {
    await inTurns(this.#timers, this.#arrived.merge([encoded]));
  }

  /**
   * Begins a round. Sketches stay for two rounds, so that a process whose turn comes late is not
   * missed.
   */
  rotate(): void {
    this.#earlier = this.#arrived;
    this.#arrived = new Census();
  }

  /**
   * Counts the series in `own` and in the sketches that have arrived. The history is the present
   * point.
   */
  async collect(own: Uint8Array, atMillis: number, signal: AbortSignal): Promise<SeriesCounts> {
    const options = this.#options;
    const census = new Census();
    for (const pieces of [[own], this.#arrived.pieces(), this.#earlier.pieces()])
      await inTurns(this.#timers, census.merge(pieces));
    const cells = await inTurns(this.#timers, cellsOf(census));
    const metrics = new Set(census.tables.metrics.keys());
    const found = detectExplosions(this.baselines, { ...census.tables, atMillis, cells }, options);
    this.baselines = found.baselines;
    const { typeOf, objectionTo } = this.#dependencies;
    const intervalOf = scrapeMillisOf.bind(undefined, census);
    const explosions = await respond(
      options.explosions === "ignore" ? [] : found.growths,
      { ...options, cells: [...cells.values()], metrics, typeOf, objectionTo, intervalOf },
      { applies: options.explosions === "apply", signal },
      this.#dependencies,
    );
    const counts = countsOf(census, [...cells.values()], options.countBy);
    const point: CountPoint = {
      atMillis,
      series: counts.series,
      metrics: Object.fromEntries(
        counts.metrics.slice(0, pointKeysMax).map((each) => [each.name, each.series]),
      ),
      groups: Object.fromEntries(
        counts.groups.slice(0, pointKeysMax).map((each) => [each.value, each.series]),
      ),
    };
    const windowSeconds = options.countWindowMillis / 1_000;
    return { atMillis, windowSeconds, ...counts, explosions, history: [point] };
  }
}

/**
 * The label of a metric that explodes, or else the one with the most values; empty if the counts
 * have none.
 */
export function leadingLabelOf(
  counts: Pick<SeriesCounts, "explosions" | "metrics"> | undefined,
  metric: string,
): string {
  const { labels = {} } = counts?.metrics.find(({ name }) => name === metric) ?? {};
  const [largest = ""] =
    Object.entries(labels).find(([label, values]) => label !== "le" && values > 1) ?? [];
  return counts?.explosions.find((each) => each.metric === metric)?.labels[0] ?? largest;
}

function countsOf(
  census: Census,
  cells: readonly Cell[],
  countBy: string,
): Omit<SeriesCounts, "atMillis" | "windowSeconds" | "explosions" | "history"> {
  const { tables } = census;
  const total = tables.total.get("")?.count ?? 0;
  const largest = (table: "metrics" | "groups"): readonly (readonly [string, number])[] =>
    [...tables[table]]
      .map(([key, { count }]) => [key, Math.min(count, total)] as const)
      .sort(([one, series], [other, others]) => others - series || (one < other ? -1 : 1));
  const labels = new Map<string, Map<string, number>>();
  for (const cell of cells) {
    const known = labels.get(cell.metric) ?? new Map<string, number>();
    for (const [label, values] of cell.labels)
      known.set(label, Math.max(values, known.get(label) ?? 0));
    labels.set(cell.metric, known);
  }
  const groups = largest("groups").map(([key, series]) => [...splitKey(key), series] as const);
  const [otherLabel] = groups.find(([label]) => label !== countBy) ?? [];
  const warnings = [
    otherLabel !== undefined &&
      `Some processes count by ${otherLabel}, and are missing from the counts by ${countBy}: expected the same --count-by on all instances and routers`,
    census.isFull("metrics") && "There are too many metric names: some count only in the total",
    census.isFull("groups") &&
      `The label ${countBy} has too many values: some count only in the total`,
    (census.isFull("cells") || census.isFull("labels") || census.isFull("jobs")) &&
      "There are too many metrics and jobs to watch the labels of all: an explosion may go unseen",
  ];
  return {
    series: total,
    metricCount: tables.metrics.size,
    countBy,
    metrics: largest("metrics")
      .slice(0, metricsMax)
      .map(([name, series]) => ({
        name,
        series,
        labels: Object.fromEntries(
          [...(labels.get(name) ?? [])]
            .map(([label, values]) => [label, Math.min(values, series)] as const)
            .sort(([, one], [, other]) => other - one),
        ),
      })),
    groups: groups
      .filter(([label]) => label === countBy)
      .slice(0, groupsMax)
      .map(([, value, series]) => ({ value, series })),
    warnings: warnings.filter((each) => each !== false),
  };
}
