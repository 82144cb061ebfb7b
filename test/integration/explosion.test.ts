/**
 * Counts and explosions on real processes: a router, two shard sets, and the operator's commands.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { diagnose, findInstances } from "@quorate/operations";
import { isSeriesCounts, PlacementStore, type SeriesCounts } from "@quorate/placement";
import { RuleStore } from "@quorate/rule-store";
import { batchOf } from "../../packages/aggregator/test/aggregate/harness.ts";
import { atStore } from "../../packages/ctl/test/at-store.ts";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { startMemberInProcess } from "../support/member-in-process.ts";

const program = join(import.meta.dirname, "../../node_modules/.bin/quorate-aggregator");
const waitMillis = 120_000;
const seriesOf = (count: number, labels: (number: number) => string) =>
  Array.from({ length: count }, (_, number) => labels(number));

test("an explosion behind a router gets one rule, although the collector is killed", async (t) => {
  await using cluster = await startMemberInProcess();
  await using client = connect({ endpoints: cluster.endpoints });
  const { ok } = atStore(() => cluster.endpoints.join());
  const [url = "", ...urls] = (await freePorts(5)).map((port) => `http://127.0.0.1:${port}`);
  const placed = urls.map((own, at) => ({ id: `a${at}`, url: own, isolationGroup: `${at % 2}` }));
  await new PlacementStore(client).create(placed);
  const run = (...flags: string[]) => {
    const counting = ["--count-window=30s", "--count-by=team", "--explosion-series=1000"];
    const words = [program, `--endpoints=${cluster.endpoints.join()}`, ...counting, ...flags];
    const child = new ChildProgram(process.execPath, words, { timeoutMillis: 4 * waitMillis });
    t.after(() => child[Symbol.asyncDispose]());
    return child;
  };
  const instances = placed.map(({ id, url: own }) =>
    run(
      ...[`--id=${id}`, `--listen-url=${own}`, `--data-dir=${cluster.directory}/${id}`],
      ...[
        "--remote-write-url=none",
        "--originals=drop",
        "--lateness=1s",
        "--leader-ttl=5s",
        "--explosions=apply",
      ],
    ),
  );
  await run("--role=router", `--listen-url=${url}`).errorOutput(/"serving"/);

  let series = seriesOf(40, (n) => `requests_total{job="api",route="${n}",team="shop"}`);
  const direct = seriesOf(7, (n) => `up{job="db",n="${n}",team="data"}`);
  const write = (to: string, all: readonly string[]) =>
    fetch(`${to}/api/v1/write`, {
      method: "POST",
      headers: { "content-encoding": "identity", "content-type": "application/x-protobuf" },
      body: batchOf(all.map((each) => [each, Math.floor(Date.now() / 1_000), 1])).bytes,
    }).then((response) => response.text(), String);
  let writtenMillis = 0;
  /**
   * Keeps the series active, and waits until the counts that the router serves meet a condition.
   */
  const when = (what: string, condition: (counts: SeriesCounts) => boolean) =>
    until(waitMillis, what, async () => {
      if (Date.now() - writtenMillis > 2_000) {
        await Promise.all([write(url, series), ...urls.map((each) => write(each, direct))]);
        writtenMillis = Date.now();
      }
      const counts: unknown = await (await fetch(`${url}/counts`)).json();
      return isSeriesCounts(counts) && condition(counts) ? counts : undefined;
    });
  const { atMillis } = await when("all series", (counts) => counts.series === 47);
  await when("the usual sizes", (counts) => counts.atMillis > atMillis + 11_000);
  assert.match(await ok("rules top"), /^47 series of 2 metrics[^]*requests_total +40 [^]*data +7 /);

  const [collector] = (await findInstances(client)).instances;
  instances[urls.indexOf(collector?.url ?? "")]?.signal("SIGKILL");
  series = seriesOf(
    3_000,
    (n) => `requests_total{job="api",route="${n % 40}",team="shop",user="${n}"}`,
  );
  const { history } = await when(
    "the rule",
    ({ explosions }) => explosions[0]?.state === "removed",
  );
  assert.ok(
    history.some((point) => point.atMillis === atMillis),
    "the history is kept",
  );
  const store = new RuleStore(client);
  const [change] = await store.history("default");
  assert.deepEqual([change?.version, change?.author], [2, "quorate-aggregator"]);
  assert.match(change?.reason ?? "", /^requests_total\{job="api"\} grew .* because of user$/);

  await ok("rules rollback");
  const { atMillis: undoneMillis } = await when(
    "the rollback",
    ({ explosions }) => explosions[0]?.state === "rolled-back",
  );
  await when("further rounds", (counts) => counts.atMillis > undoneMillis + 3_000);
  assert.equal((await store.get("default")).version, 3);
  const survivor = urls.find((each) => each !== collector?.url);
  const line = 'series{label="user",metric="requests_total",sender_job="api",state="rolled-back"}';
  await until(waitMillis, "the metric", async () => {
    await when("any counts", () => true);
    return (await (await fetch(`${survivor}/metrics`)).text()).includes(line) || undefined;
  });
  assert.ok((await diagnose(client)).findings.some(({ code }) => code === "label-explodes"));
  await ok("rules apply -f -", { input: await ok("rules explosions requests_total") });
  await when("the operator's rule", ({ explosions }) => explosions[0]?.state === "removed");
});
