/** Counting and explosions from batches to findings, with a minute for each round. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { cellsOf } from "../../src/counts/cells.ts";
import { leadingLabelOf } from "../../src/counts/collector.ts";
import { detectExplosions, noBaselines } from "../../src/counts/explosion-detector.ts";
import { scrapeMillisOf } from "../../src/counts/scrape-times.ts";
import { SeriesCounter } from "../../src/counts/series-counter.ts";
import { batchOf } from "../aggregate/harness.ts";
import { atOnce, unionOf } from "./steps.ts";

const range = (count: number, first = 0) => Array.from({ length: count }, (_, at) => first + at);
const batch = (series: readonly string[]) => batchOf(series.map((each) => [each, 1, 1]));
const countsOf = (counter: SeriesCounter, table: "total" | "metrics" | "groups") =>
  Object.fromEntries([...unionOf(counter).tables[table]].map(([key, { count }]) => [key, count]));

test("SeriesCounter counts each series once by metric and by label, until the window has passed", () => {
  const counter = new SeriesCounter("team");
  const series = batch([
    'a{team="x",n="1"}',
    'a{team="x",n="2"}',
    'a{Z="1",team="ü"}',
    `b{n="${"n".repeat(300)}",teams="x"}`,
  ]);
  for (const _ of range(3)) counter.add("", series);
  counter.add("tenant", batch(['a{team="x",n="1"}']));
  assert.deepEqual(countsOf(counter, "metrics"), { a: 4, b: 1 });
  assert.deepEqual(countsOf(counter, "groups"), { "team\nx": 3, "team\nü": 1, "team\n": 1 });
  for (const _ of range(5)) {
    atOnce(counter.rotate());
    counter.add("", batch(['a{team="x",n="1"}']));
  }
  assert.deepEqual(countsOf(counter, "total"), { "": 5 });
  atOnce(counter.rotate());
  assert.deepEqual(countsOf(counter, "metrics"), { a: 1 });
});

test("metric names beyond the bound count only in the total", () => {
  const counter = new SeriesCounter("job");
  counter.add("", batch(range(25_000).map((number) => `m${number}`)));
  assert.equal(Object.keys(countsOf(counter, "metrics")).length, 20_000);
  assert.ok(Math.abs((countsOf(counter, "total")[""] ?? 0) - 25_000) < 600);
});

test("a label has routes only if the paths that they leave out are few", () => {
  const routesWith = (names: number) => {
    const counter = new SeriesCounter("job");
    const paths = [
      ...range(8_000).map((id) => `/users/${id}`),
      ...range(names).map((id) => `/profile/name${id}`),
    ];
    counter.add("", batchOf(paths.map((path) => [`x{path="${path}"}`, 1, 1])));
    return [...atOnce(cellsOf(unionOf(counter))).values()][0]?.routes?.get("path");
  };
  assert.deepEqual([routesWith(10), routesWith(1_000)], [["/users/:id"], undefined]);
});

/** The series of some pods of a job, each with some routes. */
const fleet = (pods: readonly number[], routes: number, job = "api") =>
  pods.flatMap((pod) =>
    range(routes).map(
      (route) => `requests_total{job="${job}",pod="p${pod}",ip="10.${pod}",route="/${route}"}`,
    ),
  );
const users = (count: number, first: number, more: (user: number) => string = (): string => "") =>
  range(count, first).map(
    (user) =>
      `requests_total{job="api",pod="p${user % 4}",route="/${user % 60}",user_id="${user}"${more(user)}}`,
  );

const cases: readonly (readonly [string, (minute: number) => readonly string[], string])[] = [
  ["a large metric that stays as it is", () => fleet(range(30), 100), ""],
  [
    "a job that starts beside another",
    (at) => [...fleet([0], 5), ...(at < 5 ? [] : fleet(range(at < 6 ? 1 : 4), 900, "new"))],
    "",
  ],
  ["a rollout every minute", (at) => fleet(range(20, at < 5 ? 0 : 20 * at), 60), ""],
  ["many more replicas of a small job", (at) => fleet(range(at < 5 ? 2 : 600), 5), ""],
  ["a new label at once", (at) => (at < 5 ? fleet(range(4), 5) : users(3_000, 0)), "user_id"],
  [
    "a new label that grows, with a rollout",
    (at) => (at < 5 ? fleet(range(4, 9), 60) : users(700, 700 * at)),
    "user_id",
  ],
  ["a known label that grows", (at) => fleet(range(4), at < 5 ? 100 : 1_500), "route"],
  [
    "two new labels",
    (at) => (at < 5 ? fleet(range(4), 5) : users(3_000, 0, (user) => `,trace="t${user}"`)),
    "trace user_id",
  ],
];

for (const [name, seriesAt, expected] of cases) {
  test(`${name} is ${expected === "" ? "no explosion" : `an explosion of ${expected}`}`, () => {
    const counter = new SeriesCounter("job");
    let baselines = noBaselines;
    const found = range(11).map((minute) => {
      if (minute % 2 === 0) atOnce(counter.rotate());
      counter.add("", batch(seriesAt(minute)));
      const census = unionOf(counter);
      const now = {
        ...census.tables,
        atMillis: 60_000 * (minute + 1),
        cells: atOnce(cellsOf(census)),
      };
      const result = detectExplosions(baselines, now, {
        countWindowMillis: 600_000,
        explosionSeries: 2_000,
      });
      baselines = JSON.parse(JSON.stringify(result.baselines)) as typeof baselines;
      return result.growths
        .flatMap(({ labels }) => labels)
        .sort()
        .join(" ");
    });
    assert.deepEqual(found.slice(0, 5), ["", "", "", "", ""]);
    assert.equal(found.at(-1), expected);
    assert.deepEqual(new Set(found), new Set(["", expected]));
  });
}

test("jobs of a few series explode from their real size, whatever is sampled and counted by", () => {
  const counter = new SeriesCounter("team");
  const options = { countWindowMillis: 600_000, explosionSeries: 1_000 };
  const jobs = range(8).map((number) => `j${number}`);
  let baselines = noBaselines;
  const found = [0, 0, 0, 500].map((values, round) => {
    const series = jobs.flatMap((job) =>
      range(3).flatMap((pod) =>
        range(1 + values).map((uid) => `m{job="${job}",pod="${pod}",uid="${uid}"}`),
      ),
    );
    counter.add("", batch(series));
    const census = unionOf(counter);
    const now = { ...census.tables, atMillis: 60_000 * round, cells: atOnce(cellsOf(census)) };
    const result = detectExplosions(baselines, now, options);
    baselines = result.baselines;
    return result.growths
      .map((each) => `${each.job} ${each.usualSeries} ${each.labels.join()}`)
      .sort();
  });
  assert.deepEqual(found, [[], [], [], jobs.map((job) => `${job} 3 uid`)]);
});

test("leadingLabelOf prefers a label that explodes to the one with the most values", () => {
  const metrics = ["a", "b"].map((name) => ({
    name,
    series: 9,
    labels: { le: 9, route: 8, user: 7 },
  }));
  const growth = {
    metric: "a",
    job: "",
    labels: ["user"],
    series: 9,
    usualSeries: 1,
    sinceMillis: 0,
  };
  const explosions = [{ ...growth, state: "proposed" as const, detail: "" }];
  const labels = ["a", "b", "c"].map((name) => leadingLabelOf({ metrics, explosions }, name));
  assert.deepEqual(labels, ["user", "route", ""]);
});

test("scrapeMillisOf knows a metric's interval, or its job's, although routers take turns", () => {
  const routers = range(3).map(() => new SeriesCounter("job"));
  const scrape = (series: readonly string[], seconds: number, turns: readonly number[]) => {
    for (const turn of turns) {
      const at = 1_800_000_000 + turn * seconds + (turn % 2) / 8;
      routers[turn % 3]?.add("", batchOf(series.map((each) => [each, at, 1])));
    }
  };
  scrape(fleet(range(4), 200), 30, [0, 1, 3, 4]);
  scrape(
    range(800).map((n) => `quick{job="api",n="${n}"}`),
    2,
    range(4),
  );
  scrape(['up{job="web"}'], 10, range(9));
  scrape(fleet(range(4), 200, "web"), 10, [9]);
  const census = unionOf(...routers);
  const found = ["api", "web", "none"].map((job) => scrapeMillisOf(census, "requests_total", job));
  assert.deepEqual(found, [30_000, 10_000, 15_000]);
  assert.equal(scrapeMillisOf(census, "quick", "api"), 2_000);
});

test("usual sizes outlast a pause of the rounds, although the first one after it has no sketches", () => {
  const options = { countWindowMillis: 600_000, explosionSeries: 2_000 };
  let baselines = noBaselines;
  const round = (minute: number, series: readonly string[]) => {
    const counter = new SeriesCounter("job");
    counter.add("", batch(series));
    const census = unionOf(counter);
    const now = { ...census.tables, atMillis: 60_000 * minute, cells: atOnce(cellsOf(census)) };
    const result = detectExplosions(baselines, now, options);
    baselines = result.baselines;
    return result.growths.map(({ job }) => job);
  };
  const large = fleet(range(4), 900, "large");
  for (const minute of range(4)) round(minute, [...large, ...fleet(range(4), 5)]);
  round(14, []);
  assert.deepEqual(round(15, [...large, ...users(3_000, 0)]), ["api"]);
});

test("series that are seen again while the table of fingerprints grows count once", () => {
  const series = batch(range(20_000).map((number) => `m{n="${number}"}`));
  const [once, often] = [new SeriesCounter("job"), new SeriesCounter("job")];
  once.add("", series);
  for (const _ of range(3)) often.add("", series);
  const { m = 0 } = countsOf(once, "metrics");
  assert.ok(Math.abs(m - 20_000) < 2_000, `counted ${m}`);
  assert.deepEqual(countsOf(often, "metrics"), { m });
});
