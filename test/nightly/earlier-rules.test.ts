/**
 * A program that knows only M3's rules shares a store with aggregation rules. The `quoratectl` of
 * the first release stands in for M3's tools: it talks to the store alone, and is nobody's peer.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { buildRelease } from "../support/earlier-release.ts";

const m3Rules = `
mappingRules: [{ name: drop, filter: "__name__:a", dropPolicy: drop_must }]
rollupRules:
  - name: sum
    filter: __name__:a
    targets: [{ pipeline: [{ rollup: { newName: all, groupBy: [] } }], storagePolicies: [1m:2d] }]
`;
const aggregationRules =
  "rules: [{ match: a, without: [pod], interval: 1m }, { match: b, without: [pod], interval: 1m }]\n";

test("bcf8506 drops nothing that only aggregation rules aggregate, and its changes keep them", async () => {
  const earlier = await buildRelease("bcf8506");
  await using cluster = await ClusterProcesses.start(1);
  const flags = [`--endpoints=${cluster.endpoints.join()}`, "--command-timeout=2m", "rules"];
  const ctlOf =
    (programs: string) =>
    (words: string, input = "") =>
      execFileSync(`${programs}/quoratectl`, [...flags, ...words.split(" ")], {
        input,
        encoding: "utf8",
        stdio: "pipe",
        timeout: 120_000,
      });
  const old = ctlOf(earlier);
  const present = ctlOf(`${import.meta.dirname}/../../node_modules/.bin`);
  const fates = () =>
    ["a", "b"].map((name) => {
      const text = old(`explain --in 1h ${name}{pod="1"}`);
      return text.match(/\b(dropped|becomes)\b/g)?.join(" and ") ?? "kept";
    });
  const aggregating = () => present("list default").match(/(?<=^aggregation +)\w+/gm) ?? [];

  present("apply -f -", m3Rules + aggregationRules);
  assert.deepEqual(fates(), ["dropped and becomes", "kept"]);
  assert.throws(() => present("delete default sum"), /earlier aggregators would drop/);
  present("apply -f - --prune", `mappingRules: []\nrollupRules: []\n${aggregationRules}`);
  assert.deepEqual(fates(), ["kept", "kept"]);

  old("apply -f - --prune", m3Rules);
  assert.deepEqual(aggregating(), ["a", "b"]);
  assert.match(present("get"), /name: sum[^]*match: a[^]*match: b/);
  old("delete default --all");
  old("create default");
  assert.deepEqual(aggregating(), []);
});
