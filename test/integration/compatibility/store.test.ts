/** What members of commits c800079, bcf8506 and 6e51696a wrote opens whole. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { PlacementStore } from "@quorate/aggregator";
import { RuleStore } from "@quorate/rule-store";
import { parseRules, planChanges } from "@quorate/rules";
import { startAgent } from "../../support/agent-process.ts";
import { unpackFixture } from "./fixture.ts";
import { assertResponses, open } from "./store.ts";

const first = unpackFixture("format-1.tgz");
const second = unpackFixture("bcf8506.tgz");

test("a data directory of c800079 opens whole", async (context) => {
  // Killed while the last writes were in the log alone.
  const client = (await open(context, first))();
  const { kvs, revision } = await client.range({ prefix: "" });
  assert.equal(revision, 28);
  const rows = Array.from({ length: 20 }, (_, index) => [`row/${index + 1}`, `value ${index + 1}`]);
  const expected = [
    ["greeting", "again"],
    ["gone", "1"],
    ["last", "after the last flush"],
    ["leased", "x"],
    ...rows.filter(([key]) => key !== "row/3"),
    ["txn/a", "1"],
    ["txn/b", "2"],
  ];
  assert.deepEqual(
    kvs.map((kv) => [kv.keyText(), kv.text()]),
    expected.sort(([a = ""], [b = ""]) => (a < b ? -1 : 1)),
  );
  assert.equal((await client.get("greeting", { revision: 12 }))?.text(), "hello");
  await assert.rejects(client.get("greeting", { revision: 9 }), { code: "compacted" });
  const leased = await client.get("leased");
  const { grantedTtlSeconds } = await client.lease.timeToLive(leased?.lease ?? 0n);
  assert.equal(grantedTtlSeconds, 1_000_000);
});

for (const [title, directory, backup] of [
  ["a data directory", "member", undefined],
  ["a backup", "restored", join(second, "backup.db")],
] as const) {
  test(`${title} of bcf8506 has all keys, users, rules and placements`, async (context) => {
    const as = await open(context, join(second, directory), backup);
    const root = as({ user: "root", password: "secret" });
    const { kvs } = await root.range({ prefix: "" });
    assert.deepEqual(
      kvs.map((kv) => [kv.keyText(), kv.modRevision, Buffer.from(kv.value).toString("base64")]),
      JSON.parse(readFileSync(join(second, "keys.json"), "utf8")),
    );

    const shop = as({ user: "shop", password: "pass" });
    assert.equal((await shop.get("web/last"))?.text(), "written");
    await assert.rejects(shop.get("secret"), /permission denied/);
    await assert.rejects(as().get("web/last"), /user name is empty/);

    const rules = new RuleStore(root);
    const [document = {}] = parseRules(readFileSync(join(second, "rules.yaml"), "utf8"));
    assert.deepEqual(planChanges((await rules.get("default")).ruleSet, document), []);
    const history = await rules.history("default");
    assert.deepEqual(
      history.map((change) => [
        change.author,
        change.reason,
        ...change.rules.map(({ to }) => to.name),
      ]),
      [
        ["bob", "more", "latency", "size"],
        ["ann", "first", "requests", "load"],
        ["ann", "namespace created"],
      ],
    );
    assert.equal((await rules.getAt("default", { version: 2 })).rollupRules.length, 2);

    const stored = await new PlacementStore(root).get();
    assert.deepEqual(
      stored?.placement.instances.map(({ url, shards }) => [url, ...shards.map(({ id }) => id)]),
      [
        ["http://10.0.0.7:7206", 0, 1, 2, 3],
        ["http://10.0.0.8:7206", 4, 5, 6, 7],
      ],
    );
  });
}

test("a data directory of 6e51696a has its aggregation rules", async (context) => {
  const folder = unpackFixture("6e51696a.tgz");
  const rules = new RuleStore((await open(context, join(folder, "member")))());
  const [document = {}] = parseRules(readFileSync(join(folder, "rules.yaml"), "utf8"));
  const { ruleSet } = await rules.get("default");
  assert.deepEqual(planChanges(ruleSet, document), []);
  const { aggregationRules = [] } = ruleSet;
  assert.deepEqual(
    aggregationRules.map(({ snapshots }) =>
      snapshots.map((each) => `${each.lastUpdatedBy}: ${each.tombstoned ? "deleted" : each.name}`),
    ),
    [
      ["ann: requests"],
      ["ann: load"],
      ["ann: gone", "bob: deleted"],
      ...["rate", "growth", "latency", "capped", "size"].map((name) => [`bob: ${name}`]),
    ],
  );
});

test("an agent serves the catalog, keys and sessions of 6e51696a as their writer did", async (context) => {
  const folder = unpackFixture("6e51696a.tgz");
  const { endpoints } = (await open(context, join(folder, "member")))();
  await using agent = await startAgent(endpoints);
  await assertResponses(agent.url, folder);
});
