/**
 * `npm run scenario -- metric-days`: plays generated days, and counts where alerts on the results disagree with
 * the raw data.
 */
import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { Prometheus } from "../../support/prometheus.ts";
import { playAndJudge, takesCompanions } from "./day.ts";
import { type Finding, kinds } from "./judge.ts";
import { drawJobs, drawReceiver, type Receiver } from "./plan.ts";

/** The rates of deploy/manual/benchmarks.md, with room for the chance in 300 days. */
const sharesMax = { missed: 0.0025, false: 0.035, falseWithCompanions: 0.01 };

const { values: flags } = parseArgs({
  options: {
    seed: { type: "string", default: String(randomInt(1, 1_000_000)) },
    days: { type: "string", default: "10" },
    gaps: { type: "string" },
    "no-companions": { type: "boolean" },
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
interface Counted extends Finding {
  readonly receiver: Receiver;
  readonly hasCompanions: boolean;
}
const all: Counted[] = [];
const stored = { series: 0, companions: 0 };
let faultyDays = 0;
for (let at = 0; at < Number(flags.days); at++) {
  const seed = Number(flags.seed) + at;
  const receiver = drawReceiver(seed);
  const day = {
    seed,
    jobs: drawJobs(seed),
    begin: 1_600_002_000 + at * 10_800,
    receiver,
    hasCompanions: flags["no-companions"] !== true,
    gaps: flags.gaps,
  };
  const { findings, tenant, faults } = await playAndJudge(day, prometheus.url);
  for (const fault of faults) console.log(`${seed}: ${fault}`);
  if (faults.length > 0) faultyDays += 1;
  if (at % 25 === 24) console.log(`${at + 1} of ${flags.days} days are played`);
  stored.series += tenant.series;
  stored.companions += tenant.companions;
  for (const finding of findings) {
    all.push({ ...finding, receiver, hasCompanions: takesCompanions(day, finding) });
    const { kind, job, slot, text } = finding;
    if (!["missed", "results only", "inflated"].includes(kind) && flags.verbose !== true) continue;
    const { name, path, scrapeSeconds, ruleSeconds, prefix } = job;
    const trouble =
      slot && `${slot.trouble.kind} from ${slot.trouble.from} to ${slot.trouble.to} s`;
    console.log(
      `${seed} ${kind}: ${text}; ${receiver}, ${prefix}${name}, ${path}, ${scrapeSeconds} s, rule ${ruleSeconds} s; ${trouble}`,
    );
  }
}

const count = (some: readonly Finding[]) =>
  Object.fromEntries(kinds.map((kind) => [kind, some.filter((each) => each.kind === kind).length]));
for (const nameOf of [
  ({ job }: Finding) => job.path,
  ({ slot }: Finding) => slot?.trouble.kind ?? "none",
  ({ receiver, job }: Counted) => (job.prefix === "" ? receiver : `${receiver}, renamed`),
]) {
  const names = [...new Set(all.map(nameOf))].sort();
  console.table(
    Object.fromEntries(
      names.map((name) => [name, count(all.filter((each) => nameOf(each) === name))]),
    ),
  );
}
for (const hasCompanions of [true, false]) {
  const some = all.filter((each) => each.hasCompanions === hasCompanions);
  if (some.length === 0) continue;
  const { incident = 0, missed = 0, both = 0, "results only": alone = 0 } = count(some);
  console.log(
    `${hasCompanions ? "With" : "Without"} companions, ${missed} of ${incident} incidents were missed, and ${alone} of ${both + alone} alerts fired on the results alone.`,
  );
  if (hasCompanions && alone > sharesMax.falseWithCompanions * (both + alone)) process.exitCode = 1;
}
const { incident = 0, missed = 0, both = 0, "results only": alone = 0, inflated = 0 } = count(all);
if (missed > sharesMax.missed * incident || alone > sharesMax.false * (both + alone))
  process.exitCode = 1;
console.log(
  `From seed ${flags.seed}: ${stored.companions} of ${stored.series} series were companions, ${inflated} panels were inflated, and ${faultyDays} days stored wrong results.`,
);
if (inflated > 0 || faultyDays > 0) process.exitCode = 1;
