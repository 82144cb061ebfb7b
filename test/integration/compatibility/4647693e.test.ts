/** The programs go on from what those of 4647693e wrote. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { join as joinAsApp } from "@quorate/app";
import { type Client, readHistory } from "@quorate/client";
import { foundOf, loadReaders, reinstateReader } from "@quorate/operations";
import { NodeFileSystem } from "@quorate/platform";
import { SimFileSystem } from "../../support/sim/index.ts";
import { readBatch } from "@quorate/samples";
import { decodeQueued, plainBody } from "../../../packages/aggregator/src/model/queued-request.ts";
import { rulesOf } from "../../../packages/aggregator/test/aggregate/rules-of.ts";
import { createBed } from "../../../packages/aggregator/test/pipeline-bed.ts";
import { TermHistory } from "../../../packages/member/src/consensus/term-history.ts";
import { readGeneration } from "../../../packages/member/src/recovery/generation-file.ts";
import { readLast } from "../../../packages/snapshot/src/backup-files.ts";
import { ChildProgram } from "../../support/child-program.ts";
import { decodeSamples, encodeSamples, type Sample } from "../../support/traffic/write-request.ts";
import { unpackFixture } from "./fixture.ts";
import { waitMillis } from "./later-programs.ts";
import { copy } from "./resume-aggregator.ts";
import { steps } from "./scrapes.ts";
import * as scrapes from "./spread-scrapes.ts";
import { open, verdictOfAgent } from "./store.ts";

const root = { user: "root", password: "secret" };
const recoveredMillis = 1_798_866_572_596;
const firstScrapeMillis = 1_798_866_614_000;

/** Unpacks the fixture, and starts its member. */
async function openFixture(context: TestContext) {
  const folder = unpackFixture("4647693e.tgz");
  return { folder, client: (await open(context, join(folder, "member")))(root) };
}

function tryQuoratectl({ endpoints }: Client, ...words: readonly string[]) {
  const main = join(import.meta.dirname, "../../../node_modules/.bin/quoratectl");
  const store = [`--endpoints=${endpoints.join()}`, "--user=root:secret", "--command-timeout=2m"];
  return ChildProgram.run(process.execPath, [main, ...words, ...store]);
}

async function quoratectl(client: Client, ...words: readonly string[]) {
  const end = await tryQuoratectl(client, ...words);
  assert.equal(end.code, 0, end.stderr);
  return end;
}

test("an agent follows a store that has gone back, since an operator has accepted it", async (context) => {
  const { folder, client } = await openFixture(context);
  assert.equal((await readHistory(client))?.generation, recoveredMillis);
  assert.doesNotMatch(await verdictOfAgent(folder, client, root), /The store /);
});

test("an agent knows that the store's recovery does not vouch for its going back", async (context) => {
  const { folder, client } = await openFixture(context);
  assert.equal((await client.delete("/quorate/accepted-store")).deleted, 1);
  assert.equal((await readHistory(client))?.vouchedMillis, recoveredMillis);
  assert.match(
    await verdictOfAgent(folder, client, root),
    /gone back from revision 31640972888210/,
  );
});

test("an agent follows a store that was accepted without its users", async (context) => {
  const folder = unpackFixture("4647693e.tgz");
  const client = (await open(context, join(folder, "open")))();
  assert.doesNotMatch(await verdictOfAgent(folder, client), /The store /);
});

test("a member knows what it was recovered from, and what its last backup holds", async () => {
  const folder = unpackFixture("4647693e.tgz");
  const files = new NodeFileSystem();
  assert.equal((await readGeneration(files, join(folder, "member"))).origin?.revision, 2);
  const last = await readLast(files, join(folder, "backups"), "old");
  assert.deepEqual(
    [last?.clusterId, last?.revision, last?.appliedIndex, last?.memberId],
    ["d9334d1d46019570", 31_640_972_888_213, 238, "71d0d6fa3a473db8"],
  );
  assert.deepEqual(last?.urls, [["http://127.0.0.1:19236", "http://127.0.0.1:19235"]]);
  assert.equal(TermHistory.decode(last?.history ?? "")?.lastOf(3), 238);
});

test("a source in parts is whole, and the readers that were set aside prevent no rule", async (context) => {
  const { folder, client } = await openFixture(context);
  const stored = await loadReaders(client);
  const { expressions, problems } = foundOf(stored);
  assert.deepEqual([expressions.length, problems], [50_004, []]);
  assert.deepEqual(
    expressions.filter(({ text }) => text !== "up").map((each) => [each.text, !!each.setAside]),
    [
      ['load{pod="a"} > 9', true],
      ['load{pod="b"} < 1', false],
      ["last_of_all", false],
      ["sum by (pod) (load)", true],
    ],
  );
  assert.deepEqual(
    stored.setAside.map(({ name, reason, author, atMillis }) => [name, reason, author, atMillis]),
    [
      ["PodBusy", "retired", "ada", 1_798_866_580_495],
      ["readers/old.json", "unused", "ada", 1_798_866_581_642],
    ],
  );
  const { sources } = await loadReaders(client, { onlyRules: true });
  assert.deepEqual(
    sources.flatMap((source) => source.expressions.map(({ rule }) => rule?.name)),
    ["PodBusy", "PodIdle"],
  );

  const file = join(folder, "rules.yaml");
  writeFileSync(file, "rules: [{ match: load, by: [group], interval: 2s, type: gauge }]");
  const { code, stderr } = await tryQuoratectl(client, "rules", "apply", "-f", file, "--dry-run");
  assert.equal(code, 1);
  assert.match(stderr, /would break 1 stored reader:\n.*breaks the alert "PodIdle"/);
  assert.equal(await reinstateReader(client, "PodBusy"), true);
});

test("an application joins with its profile, and its role is the one that app add would make", async (context) => {
  const { folder, client } = await openFixture(context);
  const call = { deadlineMillis: waitMillis };
  await using app = await joinAsApp({
    ...{ profile: join(folder, "cart"), endpoints: client.endpoints, ttlSeconds: 120, ...call },
    ...{ service: "cart", address: "127.0.0.1", port: 1, calls: ["cart"] },
  });
  await app.withLock("invoices", () => app.client.put("carts/1", "", call));
  assert.equal((await app.client.get("config/colour", call))?.text(), "green");
  await assert.rejects(app.client.put("config/colour", "red", call), { code: "permission-denied" });

  const access = async () => [
    (await client.auth.userGet({ name: "cart" })).roles,
    (await client.auth.roleGet({ role: "app-cart" })).perm,
  ];
  const before = await access();
  await quoratectl(
    client,
    ...["app", "add", "cart", "--register=cart", "--discover", "--rules", `--out=${folder}/cart`],
    ...["--lock=invoices", "--lead=reporter", "--read=config/", "--write=carts/"],
  );
  assert.deepEqual(await access(), before);
});

/**
 * Runs an aggregator on from a directory in virtual time, until `endSecond`. Its sender first
 * repeats all pass-through samples.
 *
 * @returns A function that gives the queued samples of a series, as pairs of a second and a value.
 */
async function resumeScrapes(directory: string, endSecond: number) {
  const { lastSecond, lastSlowSecond, latenessMillis, maxSeries } = scrapes;
  const files = new SimFileSystem();
  await copy(directory, files, "/data");
  const { scheduler, clock, settle, open, lead } = createBed({
    ...{ rules: rulesOf(scrapes.rules), latenessMillis, maxSeries, passesOriginals: true },
    wallMillis: firstScrapeMillis + 1_000 * (lastSecond + 1),
  });
  const log = await open(files);
  const leader = await lead(log);
  const between = (first: number, last: number): readonly Sample[] =>
    steps(first, last, 1).flatMap((second) => scrapes.scrapeOf(second, firstScrapeMillis));
  const write = (samples: readonly Sample[]) => {
    const input = { format: "prometheus-1", source: "", bytes: encodeSamples(samples) } as const;
    return settle(leader.write(readBatch({ ...input, receivedMillis: clock.wallMillis() })));
  };
  await write([
    ...between(0, lastSecond).filter(({ labels }) => labels["__name__"] === "passed"),
    ...between(lastSlowSecond + 1, lastSecond).filter(scrapes.isSlow),
  ]);
  for (const second of steps(lastSecond + 1, endSecond + 10, 1)) {
    await write(between(second, second));
    await scheduler.advanceAndDrain(1_000);
  }
  const queued: Sample[] = [];
  for await (const { requests } of log.queue.all())
    for (const bytes of requests) queued.push(...decodeSamples(plainBody(decodeQueued(bytes))));
  leader.end();
  return (name: string, group: string) =>
    queued
      .filter(({ labels }) => labels["__name__"] === name && labels["group"] === group)
      // The inputs that a rule replaces get a staleness marker.
      .filter(({ labels, value }) => !("pod" in labels && value === "stale"))
      .map(({ atMillis, value }) => [(atMillis - firstScrapeMillis) / 1_000, value] as const)
      .filter(([second]) => second <= endSecond);
}

for (const directory of ["checkpoint", "journal"])
  test(`from its ${directory}, an aggregator counts the rest of a gap at once, waits for a slow sender, and repeats nothing`, async () => {
    const samplesOf = await resumeScrapes(join(unpackFixture("4647693e.tgz"), directory), 60);
    const ends = steps(2, 60, 2);
    // Pod b stood at 700 during its gap. 0.4.0 has spread its increase up to second 32.
    const sentOfB = (end: number) => Math.min(100 * (end - 1), Math.max(700, 200 * end - 5_000));
    const totalOfB = (end: number) => (end <= 32 ? sentOfB(end) : 100 * (end - 1));
    assert.deepEqual(samplesOf("hits_total", "all"), [
      [0.001, 0],
      ...ends.map((end) => [end, end - 1 + totalOfB(end)]),
    ]);
    const sums = ends.map((end) => [end, end - 2 + (end - 1)]);
    assert.deepEqual(samplesOf("size", "slow"), sums);
    assert.deepEqual(samplesOf("size", "ended"), [...sums.slice(0, 3), [8, "stale"]]);
    assert.deepEqual(samplesOf("size", "new"), sums.slice(8));
    assert.deepEqual(
      samplesOf("passed", "all"),
      steps(0, 60, 1).map((second) => [second, second]),
    );
  });
