import { choice, count, duration, parsed, type Settings, texts } from "@quorate/program";
import { RuleTextError } from "@quorate/rules";
import { metricSelector } from "./explosion-rule.ts";

/** How series are counted, and what is done about explosions. */
export interface CountOptions {
  /** The label by whose values series are counted, besides their metric. */
  readonly countBy: string;
  /** How long a series stays active after its last sample; 0 if series are not counted. */
  readonly countWindowMillis: number;
  readonly explosions: "propose" | "apply" | "ignore";
  /** The fewest additional series that make an explosion. */
  readonly explosionSeries: number;
  readonly protectLabel: readonly string[];
  /** Regular expressions for the names of protected metrics. */
  readonly protectMetric: readonly string[];
}

/** The flags for {@link CountOptions}. */
export const countSettings: Settings<CountOptions> = {
  countBy: parsed(
    (name) => /^[\w.-]{1,100}$/.exec(name)?.[0],
    "the name of one label, such as team",
    {
      placeholder: "LABEL",
      default: "job",
      help: "label by whose values active series are counted, besides their metric",
    },
  ),
  countWindowMillis: duration({
    flag: "count-window",
    default: "10m",
    range: ["0", "24h"],
    help: "how long a series counts as active after its last sample; 0: do not count",
  }),
  explosions: choice(["propose", "apply", "ignore"], {
    default: "propose",
    help: "what to do if a label explodes: propose a rule that removes it, apply that rule, or ignore it",
  }),
  explosionSeries: count({
    default: "10000",
    help: "fewest additional series of one metric and job that make an explosion",
  }),
  protectLabel: texts({
    placeholder: "LABEL",
    help: "label that is never removed if it explodes, like job and le; can be repeated",
  }),
  protectMetric: texts({
    placeholder: "REGEX",
    help: "metrics that never lose an exploding label, like up; can be repeated",
  }),
};

/** What is wrong with the values of {@link countSettings}. */
export function countProblems(options: CountOptions): readonly string[] {
  const { countWindowMillis, explosions, protectLabel, protectMetric } = options;
  const problems = [];
  if (countWindowMillis > 0 && countWindowMillis < 5_000)
    problems.push("--count-window is too short: expected at least 5s, or 0");
  if (countWindowMillis === 0 && explosions === "apply")
    problems.push("--explosions apply has no effect with --count-window 0: expected a window");
  for (const label of protectLabel.filter((each) => /^$|[,\s]/.test(each)))
    problems.push(`--protect-label is "${label}": expected one label; repeat the flag for more`);
  for (const pattern of protectMetric) {
    try {
      metricSelector(pattern);
      if (pattern.includes(",") && !pattern.includes("{"))
        problems.push(`--protect-metric is "${pattern}": expected "|" between names`);
    } catch (error) {
      if (!(error instanceof RuleTextError)) throw error;
      problems.push(
        `--protect-metric is "${pattern}": expected a regular expression, such as billing_.*`,
      );
    }
  }
  return problems;
}
