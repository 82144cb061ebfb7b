/** The command `npm run bench`: see README.md beside this file. */
import { execFile } from "node:child_process";
import { mkdir, writeFile } from "node:fs/promises";
import { cpus, loadavg } from "node:os";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { etcdBinary } from "../support/etcd-process.ts";
import {
  measureAggregator,
  measureLargeMetric,
  measureThinning,
} from "./aggregator/aggregator-bench.ts";
import { vmagent, vmagentVersion } from "./aggregator/contenders.ts";
import { measureLargePair } from "./aggregator/large-pair-bench.ts";
import { measureMix } from "./aggregator/mix-bench.ts";
import { measureReplicas } from "./aggregator/replicas-bench.ts";
import { measureConsole } from "./console/console-bench.ts";
import { measureDiscovery } from "./discovery/discovery-bench.ts";
import { measureFleet, measureGrowth } from "./fleet/fleet-bench.ts";
import { measureLibrary } from "./library/library-bench.ts";
import { runBench } from "./bench.ts";
import { questions } from "./catalogue.ts";
import { helpText, parseOptions, type BenchOptions } from "./options.ts";
import { reportTable, verdictTable } from "./report.ts";
import { measureRules } from "./rules/rules-bench.ts";
import { measureLargeAdvice, measureSuggest } from "./rules/suggest-bench.ts";
import { summarize } from "./summary.ts";
import { judge } from "./targets.ts";
import { measureWide, stages } from "./wide/wide-bench.ts";

const cacheFolder = fileURLToPath(new URL("../../.cache/bench", import.meta.url));

// Ending in this way lets members be killed with the process (test/support/etcd-process.ts).
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(130));

const parsed = parseOptions(process.argv.slice(2));
switch (parsed.kind) {
  case "help":
    process.stdout.write(helpText);
    break;
  case "list":
    for (const { name, group, title } of questions) {
      process.stdout.write(`${name.padEnd(20)}${group.padEnd(12)}${title}\n`);
    }
    process.stdout.write(
      `${"".padEnd(20)}rules       metrics matched against rules, in this process\n` +
        `${"".padEnd(20)}aggregator  metrics aggregated, beside the vmagent that VMAGENT_BINARY names\n` +
        `${"".padEnd(20)}replicas    one aggregator and a pair, beside release 0.2.0\n` +
        `${"".padEnd(20)}discovery   an agent and its member, beside Consul\n` +
        `${"".padEnd(20)}fleet       discovery for many hosts\n` +
        `${"".padEnd(20)}library     quorate-client's import and fetch, beside etcd3 and a plain fetch\n` +
        `${"".padEnd(20)}console     its pages on a large store, in Chromium\n`,
    );
    for (const { name, beside } of stages.flatMap(({ rows }) => rows))
      process.stdout.write(`${name.padEnd(32)}wide  beside ${beside}\n`);
    break;
  case "invalid":
    process.stderr.write(`${parsed.problem}\n`);
    process.exitCode = 2;
    break;
  case "run":
    try {
      await run(parsed.options);
    } catch (error) {
      process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n`);
      process.exitCode = 1;
    }
}

async function run(options: BenchOptions): Promise<void> {
  const { rows: parts, groups } = options;
  const chosen = questions.filter(
    ({ name, group }) =>
      (parts.length === 0 || parts.some((part) => name.includes(part))) &&
      (groups.length === 0 || groups.includes(group)),
  );
  const hasRules = parts.length === 0 && (groups.length === 0 || groups.includes("rules"));
  if (hasRules)
    for (const line of measureRules(options.scale, options.repeat))
      process.stdout.write(`${line}\n`);
  if (hasRules)
    for await (const line of measureSuggest(options.scale.series * 10))
      process.stdout.write(`${line}\n`);
  const hasLargeAdvice = groups.includes("rules") && parts.includes("advice");
  if (hasLargeAdvice)
    for await (const line of measureLargeAdvice(options.scale.series * 100))
      process.stdout.write(`${line}\n`);
  const hasAggregator = groups.includes("aggregator");
  if (hasAggregator && vmagent !== undefined)
    process.stdout.write(`compared with ${await vmagentVersion(vmagent)}\n`);
  const largeCount = options.scale.series * 100;
  const mixParts = parts.filter(
    (part) => !["large-pair", "large-metric", "thinning"].includes(part),
  );
  if (hasAggregator && (parts.length === 0 || mixParts.length > 0))
    for await (const line of measureMix(options.scale.series, mixParts))
      process.stdout.write(`${line}\n`);
  if (hasAggregator && parts.includes("large-metric"))
    process.stdout.write(`${await measureLargeMetric(largeCount)}\n`);
  if (hasAggregator && parts.includes("thinning"))
    process.stdout.write(`${await measureThinning(options.scale.series * 10)}\n`);
  if (hasAggregator && parts.includes("large-pair"))
    for await (const line of measureLargePair(largeCount)) process.stdout.write(`${line}\n`);
  if (hasAggregator && parts.length === 0)
    for await (const line of measureAggregator([options.scale.series, options.scale.series * 10]))
      process.stdout.write(`${line}\n`);
  const hasReplicas = groups.includes("replicas");
  if (hasReplicas)
    for await (const line of measureReplicas(options.scale.series))
      process.stdout.write(`${line}\n`);
  const hasDiscovery = groups.includes("discovery");
  if (hasDiscovery)
    for await (const line of measureDiscovery(options.versus !== "none"))
      process.stdout.write(`${line}\n`);
  const hasFleet = groups.includes("fleet");
  const profileFolder = options.isProfiled ? `${cacheFolder}/profiles` : undefined;
  const measureHosts = parts.includes("growth") ? measureGrowth : measureFleet;
  if (hasFleet)
    for await (const line of measureHosts({ ...options, restMillis: 20_000, profileFolder }))
      process.stdout.write(`${line}\n`);
  const hasConsole = groups.includes("console");
  if (hasConsole) for await (const line of measureConsole()) process.stdout.write(`${line}\n`);
  const hasLibrary = groups.includes("library");
  if (hasLibrary) for await (const line of measureLibrary()) process.stdout.write(`${line}\n`);
  const hasWide = groups.includes("wide");
  if (hasWide && !(await measureWide(options, options.jsonPath ?? `${cacheFolder}/wide.json`)))
    process.exitCode = 1;
  const others = [
    hasWide,
    hasRules,
    hasLargeAdvice,
    hasAggregator,
    hasReplicas,
    hasDiscovery,
    hasFleet,
    hasConsole,
    hasLibrary,
  ];
  if (chosen.length === 0 && others.includes(true)) return;
  if (chosen.length === 0) {
    process.stderr.write("Cannot measure: no question has that name and group, see --list\n");
    process.exitCode = 2;
    return;
  }
  const peer = options.versus === "etcd" ? await etcdVersion() : undefined;
  if (peer !== undefined) process.stdout.write(`compared with etcd ${peer}\n\n`);
  const begun = new Date().toISOString();
  const loadBefore = loadavg();
  const { samples, failures } = await runBench(chosen, options, {
    profileFolder: `${cacheFolder}/profiles`,
    progress: (line) => process.stderr.write(`${line}\n`),
  });
  const rows = summarize(samples);
  const verdicts = judge(rows);
  process.stdout.write(`${reportTable(rows)}\n`);
  if (verdicts.length > 0) process.stdout.write(`\n${verdictTable(verdicts)}\n`);
  const path = options.jsonPath ?? `${cacheFolder}/latest.json`;
  await mkdir(dirname(path), { recursive: true });
  const machine = {
    node: process.version,
    cores: cpus().length,
    model: cpus()[0]?.model,
    loadBefore,
    loadAfter: loadavg(),
  };
  await writeFile(
    path,
    `${JSON.stringify({ begun, peer, machine, options, verdicts, rows, samples, failures }, null, 1)}\n`,
  );
  process.stderr.write(`written: ${path}\n`);
  for (const failure of failures) process.stderr.write(`Cannot measure ${failure}\n`);
  if (failures.length > 0) process.exitCode = 1;
}

/** @throws Error if it cannot be started. */
async function etcdVersion(): Promise<string> {
  const { stdout } = await promisify(execFile)(etcdBinary, ["--version"]);
  return /Version: (\S+)/.exec(stdout)?.[1] ?? "of an unknown version";
}
