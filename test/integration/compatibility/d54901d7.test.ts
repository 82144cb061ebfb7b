/** The programs go on from what those of d54901d7 wrote. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { until } from "../../support/deadline.ts";
import { unpackFixture } from "./fixture.ts";
import { LaterPrograms, urlOf, waitMillis } from "./later-programs.ts";
import { Receiver, steps, write } from "./scrapes.ts";
import { assertResponses, open } from "./store.ts";

/** The scrapes of the fixture lie 1 to 15 seconds after this time. */
const beginMillis = 1_799_500_160_000;
const lastSecond = 15;
const programs = new LaterPrograms(beginMillis + 1_000, beginMillis + 1_000 * lastSecond);

function scrapeOf(second: number) {
  const atMillis = beginMillis + 1_000 * second;
  return Object.entries({ a: 1, b: 100 }).flatMap(([pod, rate]) => [
    { labels: { __name__: "hits_total", pod }, atMillis, value: rate * second },
    { labels: { __name__: "queue_length", pod }, atMillis, value: rate },
    { labels: { __name__: "up", pod }, atMillis, value: 1 },
  ]);
}

test("an agent serves its instance and Consul's keys, and hides the check's secrets", async (context) => {
  const folder = unpackFixture("d54901d7.tgz");
  const client = (await open(context, join(folder, "member")))();
  // Otherwise the agent waits to see whether the one that was killed renews its lease.
  await client.lease.revoke((await client.get("/quorate/catalog/alive/host"))?.lease ?? 0n);
  const showsSecrets = async () => {
    const { kvs } = await client.getAll({ prefix: "/quorate/catalog/" });
    return kvs.some((kv) => kv.text().includes("secret-in-"));
  };
  assert.ok(await showsSecrets());
  await using agent = programs.startAgent(folder, client.endpoints);
  const url = await urlOf(agent);
  await until(waitMillis, "the secrets to go", async () => !(await showsSecrets()) || undefined);
  // The instance's row has been written again, without them.
  const path = join(folder, "responses.json");
  const responses = JSON.parse(readFileSync(path, "utf8"));
  delete responses["catalog/service/web"][0].ModifyIndex;
  writeFileSync(path, JSON.stringify(responses));
  await assertResponses(url, folder);
});

suite("an aggregator with one file", { concurrency: true }, () => {
  for (const directory of ["journal", "checkpoint"])
    test(`from its ${directory}, keeps its rules, totals and queue`, async () => {
      const folder = unpackFixture("d54901d7.tgz");
      await using receiver = new Receiver();
      await using aggregator = programs.start("quorate-aggregator", [
        ...["--id=a", `--data-dir=${join(folder, directory)}`, `--rules-file=${folder}/rules.yaml`],
        ...["--listen-url=http://127.0.0.1:0", `--remote-write-url=${await receiver.listen()}`],
        "--lateness=3s",
      ]);
      const url = await urlOf(aggregator);
      const endSecond = 40;
      const pointsOf = (name: string) =>
        (receiver.series.get(name) ?? [])
          .map(([atMillis, value]) => [(atMillis - beginMillis) / 1_000, value] as const)
          .filter(([second]) => second >= 6 && second <= endSecond);
      const nowSecond = (programs.nowMillis - beginMillis) / 1_000;
      const backlog = steps(lastSecond + 1, nowSecond, 1).flatMap(scrapeOf);
      assert.deepEqual(await write(url, backlog, { queue_length: "gauge" }), {
        status: 204,
        text: "",
      });
      const names = ["hits_total", "queue_length", "up,a"];
      const isDone = () => names.every((name) => pointsOf(name).at(-1)?.[0] === endSecond);
      // Windows wait for a sender that has fallen silent.
      for (const second of steps(nowSecond + 1, nowSecond + waitMillis / 1_000, 1)) {
        if (isDone()) break;
        await pause(1_000);
        await write(url, scrapeOf(second));
      }

      const ends = steps(6, endSecond, 2);
      // The total counts from the first scrape to the last one before each window's end.
      assert.deepEqual(
        pointsOf("hits_total"),
        ends.map((end) => [end, 101 * (end - 2)]),
      );
      assert.deepEqual(
        pointsOf("queue_length"),
        ends.map((end) => [end, 101]),
      );
      assert.deepEqual(
        pointsOf("up,a"),
        steps(6, endSecond, 1).map((second) => [second, 1]),
      );
      assert.deepEqual(receiver.rejected, []);
      await aggregator.errorOutput(/the last rules stay.*\\"interval\\" is missing.*interval: /);
    });
});
