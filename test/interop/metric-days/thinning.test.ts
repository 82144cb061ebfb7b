/** An hour of scrapes goes through a thinning rule on a driven clock, and into a real Prometheus. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeLabels, isStaleMarker, readBatch } from "@quorate/samples";
import { seriesIn } from "../../../packages/aggregator/src/model/queued-series.ts";
import { rulesOf } from "../../../packages/aggregator/test/aggregate/rules-of.ts";
import { createBed } from "../../../packages/aggregator/test/pipeline-bed.ts";
import { Prometheus, remoteWrite } from "../../support/prometheus.ts";
import { SeededRandom, SimFileSystem } from "../../support/sim/index.ts";
import { encodeSamples, type Sample } from "../../support/traffic/write-request.ts";

const minute = 60_000;
const beginMillis = Date.UTC(2026, 0, 1);
const minutes = 70;
const targets = 20;
/** The most by which a counter rises between two scrapes. */
const maxStep = 150;

/** The scrapes of all targets, every 15 s and a little unpunctual, at a rate that swells and ebbs. */
function drawScrapes(): readonly (readonly Sample[])[] {
  const random = new SeededRandom(1n);
  const totals = new Map<string, number>();
  return Array.from({ length: 4 * minutes }, (_, scrape) =>
    Array.from({ length: targets }, (__, target) => {
      const instance = `pod-${target}`;
      const atMillis = beginMillis + 15_000 * scrape + 700 * target + random.nextInt(50);
      const step = Math.round(80 + 40 * Math.sin(scrape / 20 + target) + random.nextInt(30));
      const total = (totals.get(instance) ?? 0) + step;
      totals.set(instance, total);
      const eventScrape = 100 + target;
      if (scrape === eventScrape) totals.set(`${instance} reset`, total - step);
      const values: Record<string, Sample["value"]> = {
        steady_total: total,
        reset_total: total - (totals.get(`${instance} reset`) ?? 0),
        ...(scrape <= eventScrape && { ended_total: scrape < eventScrape ? total : "stale" }),
      };
      return Object.entries(values).map(([name, value]) => {
        return { labels: { __name__: name, instance }, atMillis, value };
      });
    }).flat(),
  );
}

async function thin(scrapes: readonly (readonly Sample[])[]): Promise<readonly Sample[]> {
  const { scheduler, clock, settle, open, lead } = createBed({
    rules: rulesOf("thinning: [{ interval: 1m }]"),
    wallMillis: beginMillis,
    passesOriginals: true,
  });
  const log = await open(new SimFileSystem());
  const leader = await lead(log);
  for (const samples of scrapes) {
    await scheduler.advanceAndDrain(15_000);
    const input = { source: "", receivedMillis: clock.wallMillis(), bytes: encodeSamples(samples) };
    await settle(leader.write(readBatch({ format: "prometheus-1", ...input })));
  }
  const flushes = await settle(Array.fromAsync(log.queue.all()));
  leader.end();
  return [...seriesIn(flushes.flatMap(({ requests }) => requests))].flatMap(({ key, samples }) => {
    const labels = Object.fromEntries(decodeLabels(key).map(({ name, value }) => [name, value]));
    return samples.map(([atMillis, value]) => {
      assert.ok(typeof value === "number");
      return { labels, atMillis, value: isStaleMarker(value) ? "stale" : value } as const;
    });
  });
}

test("thinned series have about a sample a minute, and keep their increase over an hour", async (context) => {
  const scrapes = drawScrapes();
  const sides = { raw: scrapes.flat(), thinned: await thin(scrapes) };
  await using prometheus = await Prometheus.start();
  const both = Object.entries(sides).flatMap(([side, samples]) =>
    samples.map((each) => ({ ...each, labels: { ...each.labels, side } })),
  );
  const request = encodeSamples(both.toSorted((one, other) => one.atMillis - other.atMillis));
  assert.equal((await remoteWrite(prometheus.url, request)).status, 204);

  /** The greatest value that a query has for any target, in the minutes after the first hour. */
  const greatest = async (query: string): Promise<number> => {
    const [firstMillis, lastMillis] = [beginMillis + 61 * minute, beginMillis + minutes * minute];
    const found = await prometheus.evaluate(query, { firstMillis, lastMillis, stepMillis: 7_000 });
    assert.equal(found.size, targets, query);
    const most = Math.max(...[...found.values()].flatMap((values) => [...values.values()]));
    context.diagnostic(`${query}: at most ${most}`);
    return most;
  };
  const compared = (query: string, operator: string): string =>
    `${query.replace("SIDE", "raw")} ${operator} ignoring (side) ${query.replace("SIDE", "thinned")}`;

  for (const name of ["steady_total", "reset_total"])
    assert.ok((await greatest(`count_over_time(${name}{side="thinned"}[1h]) / 60`)) <= 1.2);
  const steady = compared('increase(steady_total{side="SIDE"}[1h])', "/");
  assert.ok((await greatest(`abs(${steady} - 1)`)) <= 0.01);
  for (const query of [
    'increase(reset_total{side="SIDE"}[1h])',
    'increase(ended_total{side="SIDE"}[1h])',
  ])
    assert.ok((await greatest(`abs(${compared(query, "-")})`)) <= 4 * maxStep);
  const markers = (samples: readonly Sample[]) => samples.filter(({ value }) => value === "stale");
  assert.deepEqual(markers(sides.thinned), markers(sides.raw));
});
