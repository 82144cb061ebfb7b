/** Draws a beginner's rule file, and the senders that it meets. */
import { SeededRandom } from "../../../support/sim/index.ts";
import { type Metric, metrics, targetLabels } from "./fleet.ts";

export interface Rule {
  readonly match: string;
  readonly by?: readonly string[];
  readonly without?: readonly string[];
  readonly interval?: string;
}

export interface Case {
  readonly seed: number;
  readonly rules: readonly Rule[];
  readonly hasMetadata: boolean;
  readonly scrapers: 1 | 2;
  /** The external label that names the scraper. Prometheus Operator gives it to a lone one too. */
  readonly replicaLabel: string | undefined;
  /** The second at which the first scraper first sends metadata, if it sends any. */
  readonly metadataSecond: number;
}

const patterns = ["http_.*", "app_.*", "old_.*", "http_latency_seconds_.*", ".*_count", ".+"];
const groupings = [
  { by: ["job"] },
  { by: ["job", "code"] },
  { by: ["instance"] },
  { by: [] },
  { without: ["instance"] },
  { without: ["instance", "code"] },
];

export function drawCase(seed: number): Case {
  const random = new SeededRandom(BigInt(seed));
  const drawRule = (): Rule => ({
    match: random.chance(0.4) ? random.pick(metrics).name : selectorOf(random.pick(patterns)),
    ...random.pick(groupings),
    ...(random.chance(0.9) && { interval: random.pick(["15s", "30s", "60s"]) }),
  });
  const scrapers = random.pick([1, 2] as const);
  const isNamed = scrapers === 2 || random.chance(0.3);
  return {
    seed,
    rules: Array.from({ length: random.pick([1, 2]) }, drawRule),
    hasMetadata: random.chance(0.7),
    scrapers,
    replicaLabel: isNamed ? random.pick(["__replica__", "prometheus_replica"]) : undefined,
    metadataSecond: 5 * random.between(1, 20),
  };
}

function selectorOf(pattern: string): string {
  return `{__name__=~"${pattern}"}`;
}

/** The rule that counts a metric: the one that names it wins over a pattern, then the earlier. */
export function ruleFor({ name }: Metric, { rules }: Case): Rule | undefined {
  const fitting = patterns.filter((each) => new RegExp(`^${each}$`).test(name)).map(selectorOf);
  return (
    rules.find(({ match }) => match === name) ?? rules.find(({ match }) => fitting.includes(match))
  );
}

/** The labels by which a user can still ask, beside `le` and `quantile`. */
export function keptLabels(rule: Rule | undefined): readonly string[] {
  return rule?.by ?? [...targetLabels, "code"].filter((each) => !rule?.without?.includes(each));
}
