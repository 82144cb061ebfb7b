/** `npm run metric-days`: plays generated days, and counts where alerts on the results disagree with the raw data. */
import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { Prometheus } from "../support/prometheus.ts";
import { type Finding, judge, kinds } from "./judge.ts";
import { drawJobs } from "./plan.ts";
import { play } from "./play.ts";

const { values: flags } = parseArgs({
  options: {
    seed: { type: "string", default: String(randomInt(1, 1_000_000)) },
    days: { type: "string", default: "10" },
    gaps: { type: "string" },
    verbose: { type: "boolean" },
  },
});
if (![flags.seed, flags.days].every((text) => /^[1-9]\d*$/.test(text)))
  throw new Error("Cannot use --seed or --days: expected a whole number from 1");

await using prometheus = await Prometheus.start(
  {},
  {
    flags: [
      "--storage.tsdb.min-block-duration=2h",
      "--storage.tsdb.max-block-duration=2h",
      "--storage.tsdb.retention.time=12h",
    ],
  },
);
const all: Finding[] = [];
for (let at = 0; at < Number(flags.days); at++) {
  const seed = Number(flags.seed) + at;
  const day = { seed, jobs: drawJobs(seed), begin: 1_600_002_000 + at * 10_800, gaps: flags.gaps };
  const rejected = await play(day, prometheus.url);
  if (rejected > 0) console.log(`${seed}: ${rejected} results were out of order`);
  if (rejected > 0) process.exitCode = 1;
  for (const finding of await judge(day, prometheus)) {
    all.push(finding);
    const { kind, job, slot, text } = finding;
    if (kind !== "missed" && kind !== "results only" && flags.verbose !== true) continue;
    const { name, path, scrapeSeconds, ruleSeconds } = job;
    const trouble =
      slot && `${slot.trouble.kind} from ${slot.trouble.from} to ${slot.trouble.to} s`;
    console.log(
      `${seed} ${kind}: ${text}; ${name}, ${path}, ${scrapeSeconds} s, rule ${ruleSeconds} s; ${trouble}`,
    );
  }
}

const count = (some: readonly Finding[]) =>
  Object.fromEntries(kinds.map((kind) => [kind, some.filter((each) => each.kind === kind).length]));
for (const nameOf of [
  ({ job }: Finding) => job.path,
  ({ slot }: Finding) => slot?.trouble.kind ?? "none",
]) {
  const names = [...new Set(all.map(nameOf))].sort();
  console.table(
    Object.fromEntries(
      names.map((name) => [name, count(all.filter((each) => nameOf(each) === name))]),
    ),
  );
}
const { incident = 0, missed = 0, both = 0, "results only": alone = 0 } = count(all);
console.log(
  `From seed ${flags.seed}: ${missed} of ${incident} incidents were missed, and ${alone} of ${both + alone} alerts fired on the results alone.`,
);
if (missed > 0 || alone > 0.01 * (both + alone)) process.exitCode = 1;
