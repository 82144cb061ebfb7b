import assert from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "./harness.ts";

test("beyond the limit of series, a second scraper's copy passes only if no twin counts", () => {
  const rules = "rules: [{ name: r, match: g, without: [pod], interval: 60s }]";
  const it = new Harness(rules, { maxSeries: 1, passesOriginals: true });
  const scrape = (seconds: number) =>
    it.add([
      ['g{pod="1",prometheus_replica="b"}', seconds, 7],
      ['g{pod="2",prometheus_replica="b"}', seconds, 8],
    ]);
  it.add([['g{pod="1",prometheus_replica="a"}', 601, 7]]);
  scrape(604);
  it.add([['g{pod="1",prometheus_replica="a"}', 611, "stale"]]);
  scrape(614);
  assert.deepEqual(it.passed, {
    "g{pod=2,prometheus_replica=b} @604": 8,
    "g{pod=1,prometheus_replica=b} @614": 7,
    "g{pod=2,prometheus_replica=b} @614": 8,
  });
});
