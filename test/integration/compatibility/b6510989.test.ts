/** The programs go on from what those of b6510989 wrote. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { appendFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RuleStore } from "@quorate/rule-store";
import { parseRules, planChanges } from "@quorate/rules";
import { unpackFixture } from "./fixture.ts";
import { LaterPrograms, receiverOf, urlOf } from "./later-programs.ts";
import { assertResponses, open, withFieldsOf } from "./store.ts";

const programs = new LaterPrograms(1_798_399_994_000, 1_798_400_029_000);

/** @returns The output of a program, which must succeed. */
async function run(name: string, ...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await programs.start(name, words).end();
  assert.equal(code, 0, `${name} ${words.join(" ")}\n${stdout}${stderr}`);
  return stdout;
}

const read = (...path: readonly string[]): string => readFileSync(join(...path), "utf8");

test("an aggregator sends what was left, and continues its windows, totals and admitted series", async (context) => {
  const folder = unpackFixture("b6510989.tgz");
  const client = (await open(context, join(folder, "member")))();
  await using receiver = receiverOf(folder);
  const receiverUrl = await receiver.listen();
  // The store has a receiver's progress under its URL, whose port has changed.
  for (const kv of (await client.range({ prefix: "quorate-aggregator/shard-sets/0/sent/" })).kvs)
    await client.put(kv.keyText().replace(/http:.*/, receiverUrl), kv.value);
  await using aggregator = programs.startAggregator(folder, client.endpoints, [
    "--id=a",
    `--remote-write-url=${receiverUrl}`,
  ]);
  const url = await urlOf(aggregator);
  const problems = await programs.resumeScrapes(url, receiver, (atMillis) => [
    { labels: { __name__: "adopted_total", pod: "1" }, atMillis, value: 0 },
  ]);
  assert.ok(problems.length === 0, `${problems.join("\n")}\n${await aggregator.errorOutput(/^/)}`);
  // Only the leader got the samples of this increase.
  assert.equal(receiver.series.get("adopted_total")?.at(-1)?.[1], 100);
  await programs.assertAdmitted(url);
});

test("the store has the budgets, with their history", async (context) => {
  const folder = unpackFixture("b6510989.tgz");
  const rules = new RuleStore((await open(context, join(folder, "member")))());
  const [document = {}] = parseRules(read(folder, "rules.yaml"));
  assert.deepEqual(planChanges((await rules.get("default")).ruleSet, document), []);
  assert.deepEqual(
    (await rules.history("default")).map((change) => [
      change.author,
      ...change.rules.map(({ to }) => to.name).sort(),
    ]),
    [
      ["bob", "jobs", "shop", "total"],
      ["ann", "adopted_total", "hits_total", "load", "shop", "size"],
      ["ann"],
    ],
  );
});

test("an agent has its node and its registrations from its data directory alone", async (context) => {
  const folder = unpackFixture("b6510989.tgz");
  const client = (await open(context, join(folder, "empty")))();
  const nodeId = read(folder, "agent/node-id").trim();
  await using agent = programs.startAgent(folder, client.endpoints);
  const url = await urlOf(agent);
  // The indexes are revisions of the store, which is another one.
  const withoutIndexes = (name: string, value: unknown) =>
    name.endsWith("Index") ? undefined : value;
  const get = async (path: string) =>
    JSON.parse(await (await fetch(`${url}/v1/agent/${path}`)).text(), withoutIndexes);
  const services = JSON.parse(read(folder, "responses.json"), withoutIndexes)["agent/services"];
  const actual = await get("services");
  assert.deepEqual(Object.keys(actual).sort(), ["db-1", "web-1", "web-2"]);
  assert.deepEqual(withFieldsOf(services, actual), services);
  assert.deepEqual(Object.keys(await get("checks")).sort(), [
    "_service_maintenance:db-1",
    "disk",
    "service:db-1",
    "service:web-1",
    "service:web-2",
  ]);
  assert.equal((await get("self")).Config.NodeID, nodeId);
});

test("tokens grant what they did, and the catalog has its history of checks", async (context) => {
  const folder = unpackFixture("b6510989.tgz");
  const client = (await open(context, join(folder, "member")))();
  const { endpoints } = client;
  const show = ["services", "show", "web", "--history", "--output=json"];
  const history = JSON.parse(await run("quoratectl", `--endpoints=${endpoints.join()}`, ...show));
  const expected = JSON.parse(read(folder, "history.json"));
  assert.deepEqual(withFieldsOf(expected, history), expected);

  // Otherwise the agent waits to see whether the one that was killed renews its lease.
  await client.lease.revoke((await client.get("/quorate/catalog/alive/host"))?.lease ?? 0n);
  await using agent = programs.startAgent(folder, endpoints, "--acl-default-policy=deny");
  const url = await urlOf(agent);
  const secrets = JSON.parse(read(folder, "secrets.json"));
  await assertResponses(url, folder, { "x-consul-token": secrets.management });
  for (const [token, method, path, status] of [
    ["shop", "PUT", "kv/shop/cart", 200],
    ["shop", "GET", "kv/shop/secret", 403],
    ["shop", "GET", "kv/config/colour", 200],
    ["shop", "PUT", "kv/config/colour", 403],
    ["shop", "PUT", "agent/check/pass/service:web-2", 200],
    ["shop", "PUT", "agent/check/pass/service:db-1", 403],
    ["deleted", "PUT", "kv/shop/cart", 403],
    ["management", "PUT", "acl/bootstrap", 403],
  ] as const) {
    const headers = { "x-consul-token": secrets[token] };
    const response = await fetch(`${url}/v1/${path}`, { method, headers });
    assert.equal(response.status, status, `${token}: ${method} ${path}: ${await response.text()}`);
  }
});

test("init adds a host to its folder, and keeps all certificates and secrets", async () => {
  const folder = unpackFixture("b6510989.tgz");
  const kept = readdirSync(join(folder, "cluster"), { recursive: true, encoding: "utf8" }).filter(
    (name) => /(\.crt|\.key|password|tokens?|cluster-id)$/.test(name),
  );
  const contents = () => kept.map((name) => [name, read(folder, "cluster", name)]);
  const before = contents();
  appendFileSync(join(folder, "cluster.yaml"), "  web: { address: 10.0.0.20, roles: [agent] }\n");
  await run("quoratectl", "init", join(folder, "cluster.yaml"));
  assert.deepEqual(contents(), before);
  const certificate = (name: string) => new X509Certificate(read(folder, "cluster", name));
  const { publicKey } = certificate("authority/ca.crt");
  assert.ok(certificate("hosts/web/agent/tls.crt").verify(publicKey));
});

test("the programs accept the settings that init wrote", async () => {
  const folder = unpackFixture("b6510989.tgz");
  const validate = async ([name, host, role]: readonly [string, string, string]) => {
    const installed = join(folder, "cluster/hosts", host);
    const file = join(installed, role, "settings.yaml");
    mkdirSync(join(installed, "services"), { recursive: true });
    writeFileSync(file, read(file).replace(/\/etc\/quorate|\/var\/lib/g, installed));
    await run(name, "validate", `--config-file=${file}`);
  };
  const programs = [
    ["quorate", "one", "member"],
    ["quorate-agent", "one", "agent"],
    ["quorate-aggregator", "a1", "aggregator"],
    ["quorate-aggregator", "a1", "router"],
  ] as const;
  await Promise.all(programs.map(validate));
});
