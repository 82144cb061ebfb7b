/** The programs go on from what those of bdfbae34 wrote. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import type { Client } from "@quorate/client";
import { SimFileSystem } from "../../support/sim/index.ts";
import { readBatch } from "@quorate/samples";
import { decodeQueued, plainBody } from "../../../packages/aggregator/src/model/queued-request.ts";
import { rulesOf } from "../../../packages/aggregator/test/aggregate/rules-of.ts";
import { createBed } from "../../../packages/aggregator/test/pipeline-bed.ts";
import { ChildProgram } from "../../support/child-program.ts";
import { decodeSamples, encodeSamples, type Sample } from "../../support/traffic/write-request.ts";
import * as scrapes from "./companion-scrapes.ts";
import { unpackFixture } from "./fixture.ts";
import { copy } from "./resume-aggregator.ts";
import { steps } from "./scrapes.ts";
import { open } from "./store.ts";

const firstScrapeMillis = 1_799_072_512_000;
/** The last window that is judged ends at this second. Its last scrape is one second older. */
const endSecond = 60;

function quoratectl({ endpoints }: Client, ...words: readonly string[]) {
  const main = join(import.meta.dirname, "../../../node_modules/.bin/quoratectl");
  const store = [`--endpoints=${endpoints.join()}`, "--command-timeout=2m"];
  return ChildProgram.run(process.execPath, [main, ...words, ...store]);
}

test("the doctor reports a large deletion until it is restored, but not one that was meant", async (context) => {
  const client = (await open(context, join(unpackFixture("bdfbae34.tgz"), "member")))();
  const findDeletions = async () => {
    const { stdout, stderr } = await quoratectl(client, "doctor");
    assert.match(stdout, /^Checked: 1 member/m, stderr);
    return stdout.match(/One request deleted .*/g) ?? [];
  };
  assert.deepEqual(await findDeletions(), [
    'One request deleted 120 keys with the prefix "config/" at 2027-01-04 14:21:15Z, in revision 222.',
  ]);

  const { code, stderr } = await quoratectl(client, "restore", "config/", "--rev=221", "--yes");
  assert.equal(code, 0, stderr);
  assert.equal((await client.range({ prefix: "config/" })).kvs.length, 120);
  assert.equal((await client.get("config/7"))?.text(), "value 7");
  assert.deepEqual(await findDeletions(), []);
});

/** The samples of a series in the order in which they are sent, without staleness markers. */
type Points = readonly { readonly second: number; readonly value: number }[];

/**
 * Runs an aggregator on from a directory of the fixture, in virtual time. The sender of
 * `jobs_*` first delivers its backlog.
 *
 * @returns What a receiver has in the end: the samples that it had, and those that are queued.
 */
async function resumeScrapes(directory: string): Promise<readonly Sample[]> {
  const { lastSecond, lastJobsSecond, latenessMillis } = scrapes;
  const folder = unpackFixture("bdfbae34.tgz");
  const files = new SimFileSystem();
  await copy(join(folder, directory), files, "/data");
  const { scheduler, clock, settle, open, lead } = createBed({
    rules: rulesOf(scrapes.rules),
    latenessMillis,
    wallMillis: firstScrapeMillis + 1_000 * (lastSecond + 1),
  });
  const log = await open(files);
  const leader = await lead(log);
  const scrapeOf = (second: number) => scrapes.scrapeOf(second, firstScrapeMillis);
  const write = (samples: readonly Sample[]) => {
    const input = { format: "prometheus-1", source: "", bytes: encodeSamples(samples) } as const;
    return settle(leader.write(readBatch({ ...input, receivedMillis: clock.wallMillis() })));
  };
  const missed = steps(lastJobsSecond + 1, lastSecond, 1);
  await write(missed.flatMap(scrapeOf).filter(scrapes.isOfJobs));
  for (const second of steps(lastSecond + 1, endSecond + 10, 1)) {
    await write(scrapeOf(second));
    await scheduler.advanceAndDrain(1_000);
  }
  const samples: Sample[] = JSON.parse(readFileSync(join(folder, "received.json"), "utf8"));
  for await (const { requests } of log.queue.all())
    for (const bytes of requests) samples.push(...decodeSamples(plainBody(decodeQueued(bytes))));
  leader.end();
  return samples;
}

/** The series of a metric up to `endSecond`. Asserts that each is in order, and never falls. */
function seriesOf(samples: readonly Sample[], name: string): readonly Points[] {
  const series = new Map<string, Points>();
  for (const { labels, atMillis, value } of samples) {
    const second = (atMillis - firstScrapeMillis) / 1_000;
    if (labels["__name__"] !== name || typeof value !== "number" || second > endSecond) continue;
    const key = JSON.stringify(labels);
    const points = series.get(key) ?? [];
    const last = points.at(-1) ?? { second: 0, value: 0 };
    assert.ok(second > last.second, `${key} is out of order at second ${second}`);
    assert.ok(value >= last.value, `${key} falls at second ${second}`);
    series.set(key, [...points, { second, value }]);
  }
  return [...series.values()];
}

/** What the series have counted together up to a second. */
function totalAt(series: readonly Points[], end: number): number {
  const values = series.map((points) => points.findLast(({ second }) => second <= end)?.value ?? 0);
  return values.reduce((sum, value) => sum + value, 0);
}

for (const directory of ["journal", "checkpoint"])
  suite(`from its ${directory}, an aggregator`, () => {
    test("counts the increases of overlapping gaps once, and at their true times", async () => {
      const series = seriesOf(await resumeScrapes(directory), "hits_total");
      const perSecond = 1 + 100 + 10_000;
      assert.equal(totalAt(series, endSecond), perSecond * (endSecond - 1));
      for (const end of steps(2, endSecond, 2)) {
        // Within a gap, the samples of a series need not lie on the ends of windows.
        const errorSeconds = Math.abs(totalAt(series, end) / perSecond - (end - 1));
        assert.ok(errorSeconds < 1, `the total at second ${end} is off by ${errorSeconds} s`);
      }
    });

    test("counts the rest of a gap's increase in a result that was renamed", async () => {
      const series = seriesOf(await resumeScrapes(directory), "group:errors:total");
      assert.equal(series.length, 1);
      assert.equal(totalAt(series, endSecond), (1 + 100) * (endSecond - 1));
    });

    test("fills in the windows of a sender that returns with a backlog", async () => {
      const samples = await resumeScrapes(directory);
      const ends = steps(2, endSecond, 2);
      assert.deepEqual(seriesOf(samples, "jobs_total"), [
        [{ second: 0.001, value: 0 }, ...ends.map((end) => ({ second: end, value: end - 1 }))],
      ]);
      assert.deepEqual(seriesOf(samples, "jobs_queued"), [
        ends.map((end) => ({ second: end, value: end - 2 + (end - 1) })),
      ]);
    });
  });
