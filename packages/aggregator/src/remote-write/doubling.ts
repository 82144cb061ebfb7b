/** Decides what a Prometheus must not get if it is both a sender and a receiver. */
import { nameOfKey } from "@quorate/planner";
import { parseSelector, resultName, type RuleSet, sameName } from "@quorate/rules";
import { decodeLabels } from "@quorate/samples";
import { convertedPolicy } from "../model/destination.ts";
import { type Flush, passThroughWindow } from "../model/flush.ts";
import { decodeQueued, samplesOf } from "../model/queued-request.ts";
import { filterFlush } from "../storage/filter-flush.ts";
import { arrivesAs } from "./write-urls.ts";

/** What a Prometheus' configuration says about the requests that it sends. */
export interface PrometheusConfig {
  readonly remoteWriteUrls: readonly URL[];
  readonly externalLabels: ReadonlyMap<string, string>;
}

/**
 * Leaves out the series that may have come from the receiver, and their results that keep the name.
 *
 * @returns The same object if nothing is left out.
 */
export function withoutDoubles(
  flush: Flush,
  config: PrometheusConfig,
  isNewName: (name: string) => boolean,
): Flush {
  const parts = flush.requests.map((bytes) => {
    const request = decodeQueued(bytes);
    const whole = { ...flush, requests: [bytes], samples: samplesOf(request) };
    if (isOtherSender(request.prometheusUrl, config)) return whole;
    return withoutOwnSeries(whole, config.externalLabels, isNewName);
  });
  if (parts.every(({ requests }, at) => requests[0] === flush.requests[at])) return flush;
  const samples = parts.reduce((sum, part) => sum + part.samples, 0);
  return { ...flush, requests: parts.flatMap(({ requests }) => requests), samples };
}

/**
 * Whether a request's sender is known not to be the receiver. Between two Prometheus servers,
 * external labels decide if there are any, since they outlast a change of the URL.
 */
function isOtherSender(
  prometheusUrl: string | undefined,
  { remoteWriteUrls, externalLabels }: PrometheusConfig,
): boolean {
  if (prometheusUrl === undefined) return false;
  if (prometheusUrl === "") return true;
  return externalLabels.size === 0 && !remoteWriteUrls.some((url) => arrivesAs(url, prometheusUrl));
}

/**
 * The receiver adds its external labels to all that it sends. Without any, every series may be its
 * own.
 */
function withoutOwnSeries(
  flush: Flush,
  externalLabels: ReadonlyMap<string, string>,
  isNewName: (name: string) => boolean,
): Flush {
  return filterFlush(flush, (key, { storagePolicies }) => {
    // These stand for StatsD lines and OTLP deltas, which no Prometheus sends.
    if (storagePolicies.includes(convertedPolicy)) return true;
    const external = decodeLabels(key).filter(({ name }) => externalLabels.has(name));
    if (external.some(({ name, value }) => externalLabels.get(name) !== value)) return true;
    // A rule may have removed the external labels from a result.
    if (flush.windowMillis !== passThroughWindow) return isNewName(nameOfKey(key));
    return externalLabels.size > 0 && external.length === 0;
  });
}

/**
 * Returns a test of whether a result's name is one that a rule has given it. Earlier versions of
 * the rules count too, since their results may still be queued.
 */
export function newNameTest(ruleSets: readonly RuleSet[]): (name: string) => boolean {
  const templates = new Set(ruleSets.flatMap(rollupTemplates));
  /** Names that fit a template by chance, such as `x_sum` and `${name}_sum`. */
  const kept = new Set<string>();
  const rules = ruleSets.flatMap(({ aggregationRules = [] }) => aggregationRules);
  for (const { aggregate, filter, tombstoned } of rules.flatMap(({ snapshots }) => snapshots)) {
    if (tombstoned) continue;
    const inputs = parseSelector(filter)
      .alternatives.flat()
      .flatMap((matcher) => (matcher.label === "__name__" && matcher.literals()?.values) || []);
    for (const output of aggregate.outputs) {
      templates.add(resultName(aggregate, sameName, output));
      for (const input of inputs)
        if (resultName(aggregate, input, output) === input) kept.add(input);
    }
  }
  templates.delete(sameName);
  const patterns = [...templates].map((template) =>
    template.split(sameName).map(RegExp.escape).join(".+"),
  );
  const pattern = new RegExp(`^(?:${patterns.join("|")})$`, "s");
  return (name) => !kept.has(name) && pattern.test(name);
}

function rollupTemplates({ rollupRules }: RuleSet): readonly string[] {
  return rollupRules
    .flatMap(({ snapshots }) => snapshots)
    .flatMap(({ targets }) => targets)
    .flatMap(({ pipeline }) => pipeline)
    .flatMap((op) =>
      op.type === "rollup" ? op.newName.replace("{{ .MetricName }}", sameName) : [],
    );
}
