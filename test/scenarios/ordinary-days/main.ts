/**
 * `npm run scenario -- ordinary-days`: plays days on the subject and, where that is not perfect, on its peers.
 */
import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { buildEtcd } from "../../../.scripts/etcd.ts";
import { buildRelease } from "../../support/earlier-release.ts";
import {
  buildGo,
  cache,
  currentRelease,
  prepareMachine,
  unshareArguments,
} from "../bad-day/prepare.ts";
import type { Store } from "./cluster.ts";
import { compare, isPerfect, type Outcome } from "./compare.ts";
import { describePlan, drawPlan } from "./plan.ts";
import type { PlayOptions } from "./play.ts";
import { tableOf } from "./table.ts";
import { troubles } from "./troubles.ts";

const lastRelease = "d54901d7";
const usage = `Usage: npm run scenario -- ordinary-days [flags]

  --seed FIRST           the seed of the first day (default: a new seed)
  --days N               plays so many seeds (default: 1)
  --jobs N               runs so many plays side by side (default: 1)
  --subject COMMIT       what is judged (default: this checkout)
  --last-release COMMIT  what it is compared with, besides etcd (default: ${lastRelease})
  --only LIST            in place of drawn troubles: ${Object.keys(troubles).join(", ")}
  --plan                 prints the plans and ends
  --keep                 keeps records and logs of days that pass`;

type Flags = ReturnType<typeof readFlags>;
type Stores = Readonly<Record<"subject" | "etcd" | "last release", Store>>;
type Verdict = "perfect" | "no worse" | "undecided" | "failed";

/** The plays that wait for one of `--jobs`, and how many of those are free. */
const turns = { waiting: [] as (() => void)[], free: 0 };

try {
  const flags = readFlags();
  const seeds = Array.from({ length: flags.days }, (_, at) => flags.seed + at);
  const plans = seeds.map((seed) => `Day ${seed}\n${describePlan(drawPlan(seed, flags.only))}`);
  if (flags.help || flags.plan) console.log(flags.help ? usage : plans.join("\n\n"));
  else await playDays(seeds, flags, await prepareStores(flags));
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exit(2);
}

function readFlags() {
  const { values } = parseArgs({
    options: {
      seed: { type: "string", default: String(randomInt(1, 1_000_000)) },
      days: { type: "string", default: "1" },
      jobs: { type: "string", default: "1" },
      subject: { type: "string" },
      "last-release": { type: "string", default: lastRelease },
      only: { type: "string" },
      plan: { type: "boolean" },
      keep: { type: "boolean" },
      help: { type: "boolean" },
    },
  });
  const count = (name: "seed" | "days" | "jobs"): number => {
    if (/^[1-9]\d*$/.test(values[name])) return Number(values[name]);
    throw new Error(`Cannot use --${name} "${values[name]}": expected a whole number from 1`);
  };
  const counts = { seed: count("seed"), days: count("days"), jobs: count("jobs") };
  return { ...values, ...counts, only: values.only?.split(",") };
}

async function prepareStores(flags: Flags): Promise<Stores> {
  prepareMachine(["strace"]);
  await buildGo(["."]);
  const etcd = await buildEtcd();
  if (etcd === undefined) throw new Error("Cannot compare with etcd: it could not be built");
  const release = await buildRelease(flags["last-release"]);
  const subject = flags.subject === undefined ? currentRelease : await buildRelease(flags.subject);
  return { subject: { release: subject }, etcd: { release, etcd }, "last release": { release } };
}

async function playDays(seeds: readonly number[], flags: Flags, stores: Stores): Promise<void> {
  const days: Record<Verdict, number[]> = {
    perfect: [],
    "no worse": [],
    undecided: [],
    failed: [],
  };
  const left = seeds.values();
  turns.free = flags.jobs;
  await Promise.all(
    Array.from({ length: flags.jobs }, async () => {
      for (const seed of left) days[await playDay(seed, flags, stores)].push(seed);
    }),
  );
  const counts = Object.entries(days).map(([verdict, { length }]) => `${length} ${verdict}`);
  const failed = days.failed.length > 0 ? `: ${days.failed.join(", ")}` : "";
  console.log(`\nDays: ${counts.join(", ")}${failed}`);
  // A run in which no day got going has shown nothing.
  if (days.failed.length > 0 || days.undecided.length === seeds.length) process.exitCode = 1;
}

async function playDay(seed: number, flags: Flags, stores: Stores): Promise<Verdict> {
  const { only } = flags;
  const folder = mkdtempSync(`${cache}/seed-${seed}-ordinary-`);
  // Whoever has started the run with sudo may read the logs.
  chmodSync(folder, 0o755);
  const playOn = (name: keyof Stores): Promise<Outcome> => {
    return play({
      seed,
      only,
      store: stores[name],
      logFolder: join(folder, name.replace(" ", "-")),
    });
  };
  const subject = await playOn("subject");
  const peers: Record<string, Outcome> = {};
  if (!isPerfect(subject))
    [peers["etcd"], peers["last release"]] = await Promise.all([
      playOn("etcd"),
      playOn("last release"),
    ]);
  const reasons = compare(subject, peers);
  const isUndecided = Object.values(peers).every((each) => "stuck" in each);
  const passed = isPerfect(subject) ? "perfect" : isUndecided ? "undecided" : "no worse";
  const verdict = reasons.length > 0 ? "failed" : passed;
  const given = (["subject", "last-release", "only"] as const).flatMap((name) => {
    return flags[name] === undefined ? [] : `--${name} ${String(flags[name])}`;
  });
  const keeps = flags.keep === true || reasons.length > 0;
  const lines = [
    ...[`\nDay ${seed}: ${verdict}`, describePlan(drawPlan(seed, only)), ""],
    ...[tableOf({ subject, ...peers }), "", ...reasons.map((reason) => `  FAILED: ${reason}`)],
    `  To repeat it: npm run scenario -- ordinary-days --seed ${seed} ${given.join(" ")}`,
    ...(keeps ? [`  Records and logs: ${folder}`] : []),
  ];
  console.log(lines.join("\n"));
  if (!keeps) rmSync(folder, { recursive: true });
  return verdict;
}

/** Runs a play in namespaces of its own, as soon as a job is free. */
async function play(options: PlayOptions): Promise<Outcome> {
  if (turns.free-- <= 0) await new Promise<void>((resolve) => turns.waiting.push(resolve));
  mkdirSync(options.logFolder);
  const script = [join(import.meta.dirname, "play.ts"), JSON.stringify(options)];
  // The play ends when its input closes, however this process ends.
  const child = spawn("unshare", [...unshareArguments, process.execPath, ...script], {
    stdio: ["pipe", "inherit", "inherit"],
    detached: true,
  });
  await once(child, "exit");
  turns.free++;
  turns.waiting.shift()?.();
  const file = `${options.logFolder}/outcome.json`;
  if (existsSync(file)) return JSON.parse(readFileSync(file, "utf8")) as Outcome;
  const blind = ["the rig has crashed"];
  return { shares: {}, hosts: {}, gone: {}, lost: [], blamed: [], blind };
}
