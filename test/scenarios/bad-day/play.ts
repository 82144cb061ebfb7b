/** Plays a plan and judges it. `main.ts` runs this in namespaces that end with it. */
import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { buildRelease } from "../../support/earlier-release.ts";
import { Day } from "./day.ts";
import { History } from "./history.ts";
import { operator } from "./hosts.ts";
import { type Finding, Journal, now } from "./journal.ts";
import { Network } from "./network.ts";
import { describePlan, drawPlan, type PlanOptions, type Step } from "./plan.ts";
import { cache, currentRelease } from "./prepare.ts";
import { fullTimeline, shortTimeline } from "./timeline.ts";
import { witnesses as usualWitnesses } from "./witnesses/index.ts";

/** Times without trouble: before the first step, between two, and after the last. */
const calmMillis = { first: 10_000, between: 3_000, last: 40_000 };

const options = JSON.parse(process.argv[2] ?? "") as PlanOptions & { readonly keep: boolean };
const plan = drawPlan(options);
const logFolder = mkdtempSync(`${cache}/seed-${options.seed}-`);
// Whoever has started the run with sudo may read the logs.
chmodSync(logFolder, 0o755);
const journal = new Journal(`${logFolder}/journal.jsonl`);
writeFileSync(`${logFolder}/plan.txt`, describePlan(plan));
process.stdin.resume().once("end", () => {
  if (!options.keep) rmSync(logFolder, { recursive: true });
  process.exit(1);
});

const { hosts, beginsWithRelease, facesDisasters = false, witnesses = usualWitnesses } = plan;
const network = await Network.create(hosts.all);
// Certificates, disks and backups go where they vanish with the mount namespace.
mkdirSync((process.env["TMPDIR"] = "/run/day"));
execFileSync("mount", ["-t", "tmpfs", "tmpfs", "/dev/shm"]);
const release = beginsWithRelease ? await buildRelease(beginsWithRelease) : currentRelease;
const releases = { release, initRelease: release };
const day = new Day({ hosts, network, journal, logFolder, ...releases, facesDisasters });

const waitedBefore = waitedMillis();
const findings: Finding[] = [];
let begin: number | undefined;
try {
  plan.setting?.apply(day);
  journal.announce(operator, "the platform starts");
  await day.begin();
  for (const [name, witness] of Object.entries(witnesses)) await witness.start(day, name);
  begin = now();
  journal.announce(operator, "the witnesses are at work");
  await pause(calmMillis.first);
  for (const step of plan.steps) await play(step);
  journal.announce(operator, "the calm after the last trouble");
  await pause(calmMillis.last);
} catch (error) {
  findings.push({ at: now(), says: `the day cannot go on: ${String(error)}`, evidence: [] });
}
if (begin !== undefined) await judge(new History(hosts, journal, { begin, end: now() }));
report();

async function play(step: Step): Promise<void> {
  await Promise.all(
    Object.entries(step).map(async ([name, episode]) => {
      journal.announce(operator, `${name}: ${episode.says}`);
      journal.note(operator, "begins", { says: name });
      await episode.play(day);
      journal.note(operator, "ends", { says: name });
    }),
  );
  await pause(calmMillis.between);
}

async function judge(history: History): Promise<void> {
  console.log();
  for (const [name, witness] of Object.entries(witnesses)) {
    const found = await witness.check(history, name);
    const seen = journal.entries.filter(({ source, error }) => source === name && !error);
    if (seen.length === 0) found.push({ at: now(), says: "it saw nothing", evidence: [] });
    findings.push(...found.map((each) => ({ ...each, says: `${name}: ${each.says}` })));
    const verdict = found.length === 0 ? "ok" : `${found.length} broken`;
    console.log(`${name.padEnd(12)} ${String(seen.length).padStart(6)} records, ${verdict}`);
  }
  for (const crash of journal.of("rig", "crashed")) {
    const excuses = history.spans((state) => state(crash.host).includes("disk full"));
    if (excuses.some(({ begin, end }) => begin <= crash.at && crash.at <= end)) continue;
    findings.push({
      at: crash.at,
      says: `crash: a program on ${crash.host} ended`,
      evidence: [crash],
    });
  }
}

function report(): never {
  findings.sort((one, other) => one.at - other.at);
  writeFileSync(`${logFolder}/timeline.txt`, fullTimeline(journal.entries, findings));
  if (findings.length > 0) {
    console.log(`\n${shortTimeline(journal.entries, findings)}`);
    const waiting = Math.round((100 * (waitedMillis() - waitedBefore)) / now());
    if (waiting > 60) {
      console.log(`The machine was busy: processes waited for a core ${waiting} % of the time.`);
    }
    console.log(`Failed, with ${findings.length} findings. To repeat the plan: ${plan.command}`);
  } else console.log(`\nNo witness saw a broken promise: ${plan.command}`);
  if (findings.length > 0 || options.keep) console.log(`Timeline and logs: ${logFolder}`);
  else rmSync(logFolder, { recursive: true });
  process.exit(findings.length === 0 ? 0 : 1);
}

/**
 * How long some process of the machine has had to wait for a core; 0 if the kernel does not say.
 */
function waitedMillis(): number {
  try {
    return Number(/total=(\d+)/.exec(readFileSync("/proc/pressure/cpu", "utf8"))?.[1]) / 1_000;
  } catch {
    return 0;
  }
}
