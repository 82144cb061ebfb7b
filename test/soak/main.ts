/**
 * `npm run soak [MINUTES]`: two agents, one with a data directory, under churn for an hour. Their
 * memory, descriptors and files, and the store's leases and rows, must stay level.
 */
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@quorate/client";
import { memoryOf } from "../bench/process-usage.ts";
import { median } from "../bench/statistics.ts";
import { type AgentProcess, startAgent } from "../support/agent-process.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { lives } from "./churn.ts";

const minutes = Number(process.argv[2] ?? 60);
if (!(minutes >= 4)) throw new Error("Cannot soak: expected a number of minutes, at least 4");

const directory = mkdtempSync(join(tmpdir(), "quorate-soak-"));
process.on("exit", () => rmSync(directory, { recursive: true }));
const flags = ["--auto-compaction-mode=periodic", "--auto-compaction-retention=1m"];
await using cluster = await ClusterProcesses.start(1, { flags });
await using client = connect({ endpoints: cluster.endpoints });
await using owner = await startAgent(cluster.endpoints, `--data-dir=${directory}`);
await using diskless = await startAgent(cluster.endpoints, "--node=diskless");

async function sampleOf(name: string, { child, url }: AgentProcess): Promise<[string, number][]> {
  const metrics = await (await fetch(`${url}/metrics`)).text();
  const mebibytes = (bytes: number): number => Math.round(bytes / 2 ** 20);
  return [
    [`${name}: resident MiB`, mebibytes((await memoryOf([child.pid])).residentBytes)],
    [
      `${name}: heap MiB`,
      mebibytes(Number(/^nodejs_heap_size_used_bytes (\S+)/m.exec(metrics)?.[1])),
    ],
    [`${name}: descriptors`, readdirSync(`/proc/${child.pid}/fd`).length],
  ];
}

async function sample(): Promise<ReadonlyMap<string, number>> {
  const rows = async (prefix: string): Promise<[string, number]> => {
    const { count } = await client.range({ prefix: `/quorate/${prefix}/` }, { countOnly: true });
    return [`rows of ${prefix}`, count];
  };
  return new Map([
    ...(await sampleOf("owner", owner)),
    ...(await sampleOf("diskless", diskless)),
    ["journal KiB", Math.round(statSync(join(directory, "registrations")).size / 1024)],
    ["leases", (await client.lease.list()).length],
    ...(await Promise.all(["catalog", "registry", "consul", "history"].map(rows))),
  ]);
}

const samples: ReadonlyMap<string, number>[] = [];
const living = new Set<Promise<void>>();
let failures = 0;
for (let count = 0; count < 60 * minutes; count += 1) {
  for (const agent of [owner, diskless]) {
    for (const [kind, live] of Object.entries(lives)) {
      const life = live(agent, `${kind}-${agent.httpPort}-${count}`, count).catch((error) => {
        if ((failures += 1) <= 20) console.log(`${kind} failed: ${String(error)}`);
      });
      living.add(life);
      void life.finally(() => living.delete(life));
    }
  }
  await sleep(1_000);
  if (count % 5 === 4) samples.push(await sample());
  if (count % 60 === 59)
    console.log(`minute ${(count + 1) / 60}: ${[...(samples.at(-1)?.values() ?? [])].join(" ")}`);
}
await Promise.all(living);

// Caches and the history fill up in the first half. The least values leave out garbage and bursts.
const [third, last] = [2, 3].map((at) => {
  return samples.slice((at * samples.length) / 4, ((at + 1) * samples.length) / 4);
});
console.log(
  "\nIn the third and in the last quarter, the least value; of resident memory, the median:",
);
let isLevel = true;
for (const name of samples[0]?.keys() ?? []) {
  const [before = 0, after = 0] = [third, last].map((each = []) => {
    const values = each.map((sampled) => sampled.get(name) ?? 0);
    // The system may take pages away for a moment.
    return name.includes("resident") ? median(values) : Math.min(...values);
  });
  const isGrowing = !(after <= 1.1 * before + (name.includes("MiB") ? 3 : 20));
  isLevel &&= !isGrowing;
  console.log(`${name.padEnd(24)} ${before} ${after}${isGrowing ? "  GROWS" : ""}`);
}
console.log(`${failures} requests failed.`);
process.exitCode = isLevel && failures === 0 ? 0 : 1;
