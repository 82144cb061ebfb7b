/** A thinning rule as a subject. It changes no series, so the samples show that it is in force. */
import {
  admitsName,
  type Allowance,
  namesOf,
  type Use,
  whyThinningBreaks,
} from "@quorate/rule-tools";
import { type LabelMatcher, parseSelector, type ThinningDefinition } from "@quorate/rules";
import { type Census, isChanged, sumOf } from "./census.ts";
import type { SampleRates } from "./samples.ts";
import type { Subject } from "./subject.ts";

/** The input of {@link subjectOfThinning}. */
interface ThinningRequest {
  readonly census: Census;
  readonly samples: SampleRates | undefined;
  readonly range: Allowance;
  /** The metrics that other rules match, and those of which they let no series through. */
  readonly matched: ReadonlySet<string>;
  readonly taken: ReadonlySet<string>;
}

export function subjectOfThinning(rule: ThinningDefinition, request: ThinningRequest): Subject {
  const { census, samples, range, matched, taken } = request;
  const { intervalMillis } = rule.thinning;
  const filter = parseSelector(rule.filter);
  const except = rule.thinning.except.map((each) => parseSelector(each));
  /** Whether it can thin out a series of a metric that meets these conditions. */
  const mayThin = (name: string, matchers: readonly LabelMatcher[] = []): boolean => {
    const holds = (needed: LabelMatcher): boolean =>
      needed.label === "__name__" ? needed.matches(name) : matchers.some(implies(needed));
    const isExcepted = except.some(({ alternatives }) =>
      alternatives.some((all) => all.every(holds)),
    );
    return filter.admitsName(name) && !taken.has(name) && !isExcepted;
  };
  const metrics = [...census].flatMap(([name, { raw }]) => (raw > 0 && mayThin(name) ? name : []));
  const selects = (use: Use): boolean => {
    // What only the receiver has does not come through the aggregator.
    const names = namesOf(use)?.filter((name) => census.get(name)?.raw !== 0);
    const read = names ?? metrics.filter((name) => admitsName(use, name));
    return read.some((name) => mayThin(name, use.matchers));
  };
  const whyBroken = (use: Use): string | undefined => {
    const why = whyThinningBreaks(use, intervalMillis, range.stepMillis);
    return why && `${use.text} ${why}`;
  };
  const unmatched = metrics.filter((name) => !matched.has(name));
  const own = unmatched.filter((name) => !isChanged(census.get(name)));
  const counted = own.filter((name) => !census.get(name)?.isSpared);
  const whole = counted.filter(
    (name) => filter.matches({ name, labels: [] }) && !except.some((each) => each.admitsName(name)),
  );
  const isHidden = own.length === 0 && unmatched.length > 0;
  const { raw: series } = sumOf(census, isHidden ? unmatched : own);
  const rates = isHidden ? undefined : samples && sumOf(samples, own);
  return {
    name: rule.name,
    metrics: new Set(metrics),
    before: series,
    after: series,
    ...(rates && { samples: rates }),
    keepsSeries: true,
    whyNotInForce: isHidden
      ? "the servers differ in the series of all its metrics, so nothing shows its effect"
      : whyNotInForce(whole.length > 0 ? whole : counted, whole.length > 0, rule, request),
    selects,
    scope: [[]],
    whyBroken: ({ uses = [] }) => uses.filter(selects).map(whyBroken).find(Boolean),
    isAnalyzed: ({ uses }) => uses !== undefined,
  };
}

/** A test for the conditions that no series meets without meeting the needed one. */
function implies(needed: LabelMatcher): (given: LabelMatcher) => boolean {
  return (given) =>
    given.label === needed.label &&
    (given.text === needed.text ||
      (given.literals()?.values.every((value) => needed.matches(value)) ?? false));
}

/** @param isWhole - Whether the rule takes all series of these metrics. */
function whyNotInForce(
  metrics: readonly string[],
  isWhole: boolean,
  { thinning }: ThinningDefinition,
  { census, samples }: ThinningRequest,
): string | undefined {
  if (samples === undefined) return "the samples could not be counted, so nothing shows its effect";
  let expected = 0;
  for (const name of metrics) {
    const kept = (sumOf(census, [name]).raw * 60_000) / thinning.intervalMillis;
    expected += Math.min(sumOf(samples, [name]).raw, kept);
  }
  const { raw, aggregated } = sumOf(samples, metrics);
  // A few minutes hold one kept sample more or less, depending on where they begin.
  const most = isWhole ? Math.min(1.5 * expected, (expected + raw) / 2) : 0.99 * raw;
  const hasTooMany = raw > 1.2 * expected && aggregated > most;
  if (!hasTooMany && aggregated >= expected / 2) return undefined;
  return (
    `its metrics get ${Math.round(aggregated)} samples a minute where it would leave about ${Math.round(expected)}; ` +
    "apply it as it is in the file, and let the range begin after that"
  );
}
