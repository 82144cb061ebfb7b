/**
 * `npm run scenario -- soak [MINUTES]`: a cluster from `init` under two hours of churn of all that can end. In
 * the last third, the memory, descriptors and files of its programs, and the store's keys, leases,
 * users and roles must be level.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { memoryOf } from "../../bench/process-usage.ts";
import { median } from "../../bench/statistics.ts";
import { assertAsBefore, takeCensus } from "./census.ts";
import { lives, rareLives } from "./churn.ts";
import { owners, rules, scrape } from "./owners.ts";
import { Platform } from "./platform.ts";

const minutes = Number(process.argv[2] ?? 120);
if (!(minutes >= 4)) throw new Error("Cannot soak: expected a number of minutes, at least 4");

await using platform = new Platform([
  "--expose-gc",
  `--require=${import.meta.dirname}/heap-probe.cjs`,
]);
await platform.found(3);
const { client } = platform;
const agents = [await platform.startAgent("one"), await platform.startAgent("two")];
for (const host of ["one", "two"] as const) await platform.startAggregator("aggregator", host);
await platform.startAggregator("router", "one");
// Aggregators count series more often at first, and each ticket for that leaves a lease for a
// minute.
await sleep(150_000);
const before = await takeCensus(client);

const samples: { readonly minute: number; readonly values: ReadonlyMap<string, number> }[] = [];
const beganMillis = performance.now();
const minuteNow = (): number => (performance.now() - beganMillis) / 60_000;

let peakUsedBytes = 0;
async function sample(count: number): Promise<void> {
  const values = new Map<string, number>();
  const mebibytes = (bytes: number): number => Number((bytes / 2 ** 20).toFixed(1));
  const { dbSizeInUse } = await client.maintenance.status({});
  peakUsedBytes = Math.max(peakUsedBytes, dbSizeInUse);
  for (const [name, { pid }] of platform.lasting) {
    const own = join(platform.directory, name);
    // A database's file never shrinks, and grows for hours under large values, as etcd's does. Its
    // used part counts.
    const sizes = readdirSync(own, { recursive: true, encoding: "utf8" }).map((path) => {
      const size = statSync(join(own, path), { throwIfNoEntry: false })?.size ?? 0;
      if (!path.endsWith("snap/db")) return size;
      assert.ok(size < 3 * peakUsedBytes + 2 ** 24, `${name} has a database of ${size} bytes`);
      return dbSizeInUse;
    });
    const bytes = sizes.reduce((sum, size) => sum + size);
    values.set(`${name}: resident MiB`, mebibytes((await memoryOf([pid])).residentBytes));
    values.set(`${name}: heap MiB`, mebibytes(Number(readFileSync(`${own}/heap`, "utf8"))));
    values.set(`${name}: descriptors`, readdirSync(`/proc/${pid}/fd`).length);
    values.set(`${name}: files`, sizes.length);
    values.set(`${name}: files KiB`, Math.round(bytes / 1024));
  }
  if (count % 12 === 0) {
    for (const [name, all] of Object.entries(await takeCensus(client)))
      values.set(name, all.length);
    for (const part of ["catalog", "registry", "consul", "history", "acl"]) {
      const rows = await client.range({ prefix: `/quorate/${part}/` }, { countOnly: true });
      values.set(`rows of ${part}`, rows.count);
    }
    if (count === 0) console.log([...values.keys()].join(", "));
    console.log(`minute ${Math.round(minuteNow())}: ${[...values.values()].join(" ")}`);
  }
  samples.push({ minute: minuteNow(), values });
}

let failures = 0;
/**
 * Does something at an interval until the end. Unless it `overlaps`, it first waits for the last
 * time.
 */
async function repeat(
  kind: string,
  seconds: number,
  act: (count: number) => Promise<void>,
  overlaps = false,
) {
  const living = new Set<Promise<void>>();
  for (let count = 0; minuteNow() < minutes; count += 1) {
    const life = act(count).catch((error) => {
      if ((failures += 1) <= 50) console.log(`${kind} failed: ${String(error)}`);
    });
    living.add(life);
    void life.finally(() => living.delete(life));
    await Promise.all([sleep(1_000 * seconds), overlaps || life]);
  }
  await Promise.all(living);
}

const turns = Object.entries(owners);
await Promise.all([
  ...agents.flatMap((agent, at) =>
    Object.entries({ ...lives, ...rareLives }).map(([kind, live]) =>
      repeat(
        kind,
        kind in lives ? 1 : 20,
        (count) => live(agent, `${kind}-${at}-${count}`, count),
        true,
      ),
    ),
  ),
  repeat("an owner", 60, async (count) => {
    const [kind, live] = turns[count % turns.length] ?? [];
    await live?.(platform, `${kind}-${count}`);
  }),
  repeat("rules", 30, (count) => rules(platform, `rule-${count}`)),
  repeat("a scrape", 5, () => scrape(platform, "router")),
  repeat("a sample", 5, sample),
]);

// Caches and histories fill up before. The least values leave out garbage and bursts.
console.log("\nIn each half of the last third, the least value; of resident memory, the median:");
let isLevel = true;
for (const name of samples[0]?.values.keys() ?? []) {
  const [first = 0, last = 0] = [4, 5].map((sixth) => {
    const values = samples
      .filter(({ minute }) => Math.floor((6 * minute) / minutes) === sixth)
      .flatMap((each) => each.values.get(name) ?? []);
    // The system may take pages away for a moment.
    return name.includes("resident") ? median(values) : Math.min(...values);
  });
  const isGrowing = !(last <= 1.1 * first + (name.includes("MiB") ? 3 : 20));
  isLevel &&= !isGrowing;
  console.log(`${name.padEnd(30)} ${first} ${last}${isGrowing ? "  GROWS" : ""}`);
}
console.log(`${failures} requests failed.`);
process.exitCode = isLevel && failures === 0 ? 0 : 1;
await assertAsBefore(client, before);
