/** The programs go on from what those of 413b7def wrote. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test, type TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { loadReaders } from "@quorate/operations";
import { CatalogKeys } from "@quorate/registry";
import { decodeQueued } from "../../../packages/aggregator/src/model/queued-request.ts";
import { WriteUrls } from "../../../packages/aggregator/src/remote-write/write-urls.ts";
import { rulesOf } from "../../../packages/aggregator/test/aggregate/rules-of.ts";
import { createBed } from "../../../packages/aggregator/test/pipeline-bed.ts";
import { concealedOf } from "../../../packages/registry/src/secrets/concealed-probe.ts";
import { CheckKeys } from "../../../packages/registry/src/secrets/check-keys.ts";
import { until } from "../../support/deadline.ts";
import { SimFileSystem } from "../../support/sim/index.ts";
import { unpackFixture } from "./fixture.ts";
import { LaterPrograms, receiverOf, urlOf, waitMillis } from "./later-programs.ts";
import { copy } from "./resume-aggregator.ts";
import { steps, write } from "./scrapes.ts";
import { assertResponses, open } from "./store.ts";
import { lastSecond, rules, scrapeOf } from "./thinned-scrapes.ts";

/** The scrapes of the fixture lie 1 to 15.5 seconds after this time. */
const beginMillis = 1_799_571_960_000;
const programs = new LaterPrograms(beginMillis + 1_000, beginMillis + 1_000 * lastSecond);

/** Unpacks the fixture, and starts its member. */
async function openFixture(context: TestContext) {
  const folder = unpackFixture("413b7def.tgz");
  return { folder, client: (await open(context, join(folder, "member")))() };
}

test("an agent serves instances that registered themselves, and counts a token's lifetime on", async (context) => {
  const { folder, client } = await openFixture(context);
  // By this clock, the token that lasts an hour has expired.
  const laterMillis = beginMillis + 2 * 3_600_000;
  await using agent = new LaterPrograms(laterMillis, laterMillis).startAgent(
    folder,
    client.endpoints,
  );
  const url = await urlOf(agent);
  const { management } = JSON.parse(readFileSync(join(folder, "secrets.json"), "utf8"));
  const headers = { "x-consul-token": management };
  await assertResponses(url, folder, headers);

  const [lifetime] = (await client.getAll({ prefix: "/quorate/acl/lifetimes/" })).kvs;
  assert.ok(lifetime !== undefined);
  // Each change deletes the tokens whose time is over.
  const outlastsChange = async (Name: string) => {
    const options = { method: "PUT", headers, body: JSON.stringify({ Name }) };
    const response = await fetch(`${url}/v1/acl/policy`, options);
    assert.equal(response.status, 200, await response.text());
    return (await client.get(lifetime.keyText().replace("lifetimes", "tokens"))) !== undefined;
  };
  assert.equal(await outlastsChange("first"), true);
  await client.lease.revoke(lifetime.lease);
  assert.equal(await outlastsChange("second"), false);
});

test("the store has a check's secrets, the timing of readers, and the URL that Prometheus wrote to", async (context) => {
  const { client } = await openFixture(context);
  // No agent runs this check, since its port is not the test's.
  const row = await client.get("/quorate/catalog/services/web/web-host/web");
  const [{ id, probe }] = JSON.parse(row?.text() ?? "").checks;
  const { sealed = "" } = concealedOf(probe) ?? {};
  const opened = await new CheckKeys(client, new CatalogKeys()).open("web-host", id, sealed);
  assert.equal(opened?.url, "http://127.0.0.1:40635/health?key=secret-in-url");
  assert.deepEqual({ ...opened.headers }, { Authorization: ["Bearer secret-in-header"] });

  assert.deepEqual((await loadReaders(client)).timing, {
    scrapeIntervalMillis: 30_000,
    queryOffsetMillis: 45_000,
  });

  const urls = new WriteUrls(client, "journal/", context.signal);
  urls.follow(() => undefined);
  const written = new URL("http://metrics.invalid/api/v1/write");
  await until(waitMillis, `${written} to be known`, async () => urls.has(written) || undefined);
});

suite("an aggregator", { concurrency: true }, () => {
  for (const directory of ["journal", "checkpoint"]) {
    test(`from its ${directory}, knows who sent the queued samples`, async () => {
      const files = new SimFileSystem();
      await copy(join(unpackFixture("413b7def.tgz"), directory), files, "/data");
      const bed = createBed({ rules: rulesOf(rules), wallMillis: programs.nowMillis });
      const senders = new Set<string>();
      for await (const { windowMillis, requests } of (await bed.open(files)).queue.all())
        for (const { scraper, prometheusUrl } of windowMillis > 0 ? [] : requests.map(decodeQueued))
          senders.add(`${scraper} ${prometheusUrl}`);
      assert.deepEqual([...senders].toSorted(), [
        "prometheus_replica=a metrics.invalid/api/v1/write",
        "prometheus_replica=b metrics.invalid/api/v1/write",
      ]);
    });

    test(`from its ${directory}, keeps its types, standbys, markers, thinning and savings`, async (context) => {
      const { folder, client } = await openFixture(context);
      // Otherwise it waits until the lease of the one that was killed has expired.
      await client.delete({ prefix: `${directory}/shard-sets/0/leader/` });
      const progress = async () =>
        (await client.getAll({ prefix: `${directory}/shard-sets/0/sent/` })).kvs;
      const progressKeys = (await progress()).map((kv) => kv.keyText());
      await using receiver = receiverOf(folder);
      // A receiver's progress is kept under its URL. As a proxy, the receiver keeps that on any port.
      await using aggregator = programs.start("quorate-aggregator", [
        ...["--id=a", `--data-dir=${join(folder, directory)}`, `--prefix=${directory}/`],
        ...[`--endpoints=${client.endpoints.join()}`, "--listen-url=http://127.0.0.1:0"],
        ...["--lateness=3s", "--leader-ttl=1m", "--originals=send"],
        "--remote-write-url=http://receiver.invalid/api/v1/write?tenant=secret-in-query",
        `--remote-write-proxy-url=${new URL(await receiver.listen()).origin}`,
      ]);
      const url = await urlOf(aggregator);
      // A new label ends the saving of the rule for `orders_total`.
      const ordersOf = (second: number) =>
        steps(1, 20, 1).map((pod) => ({
          labels: { __name__: "orders_total", pod: `${pod}`, pod_ip: `10.0.0.${pod}` },
          atMillis: beginMillis + 1_000 * second,
          value: second,
        }));
      // No request has metadata.
      const send = async (seconds: readonly number[]) => {
        const samples = seconds.flatMap((second) => [
          ...scrapeOf("a", second, beginMillis),
          ...scrapeOf("b", second, beginMillis),
          ...ordersOf(second),
        ]);
        assert.deepEqual(await write(url, samples, {}), { status: 204, text: "" });
      };
      const endSecond = 20;
      const pointsOf = (name: string) =>
        (receiver.series.get(name) ?? [])
          .map(([atMillis, value]) => [(atMillis - beginMillis) / 1_000, value] as const)
          .filter(([second]) => second >= 4 && second <= endSecond);
      const ends = steps(4, endSecond, 2);
      const expected = {
        // The total counts from the scrape before the first whole window.
        jobs_done: ends.map((end) => [end, 10 * (end - 2)]),
        // The scraper `a` leads until its standby takes over.
        queue_length: ends.map((end) => [end, end <= 18 ? 1 : 100]),
        "load,east": [...steps(4, 10, 2).map((end) => [end, 7]), [20, "stale"]],
        "load,1": [[20, 7]],
        // The last sample was left out, and is sent after all.
        "temperature,hall": [4, 8, 12, lastSecond].map((second) => [second, second]),
        "temperature,attic": steps(16, endSecond, 4).map((second) => [second, second]),
        "up,a": steps(4, endSecond, 1).map((second) => [second, 1]),
        "up,b": steps(4.5, endSecond, 1).map((second) => [second, 1]),
      };
      const isLost = () => /no longer saves.*"orders_total".*"pod_ip"/.test(aggregator.stderr);
      const isDone = () =>
        isLost() &&
        Object.entries(expected).every(([name, { length }]) => pointsOf(name).length >= length);
      const nowSecond = (programs.nowMillis - beginMillis) / 1_000;
      await send(steps(lastSecond + 1, nowSecond, 1));
      // Windows wait for a sender that has fallen silent.
      for (const second of steps(nowSecond + 1, nowSecond + waitMillis / 1_000, 1)) {
        if (isDone()) break;
        await pause(1_000);
        await send([second]);
      }

      const actual = Object.keys(expected).map((name) => [name, pointsOf(name)]);
      assert.deepEqual(Object.fromEntries(actual), expected);
      assert.deepEqual(receiver.rejected, []);
      assert.ok(isLost(), aggregator.stderr);
      // The receiver goes on under the same hash of its query.
      const kvs = await until(waitMillis, "the receiver's progress", async () => {
        const all = await progress();
        return all.some((kv) => Number(kv.text()) > beginMillis + 1_000 * lastSecond)
          ? all
          : undefined;
      });
      assert.deepEqual(
        kvs.map((kv) => kv.keyText()),
        progressKeys,
      );
    });
  }
});
