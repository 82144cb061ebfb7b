import assert from "node:assert/strict";
import { test } from "node:test";

import { instances, start } from "./api.ts";

const init = { instances: instances("a", "b"), num_shards: 2, replication_factor: 2 };

test("a placement is created, read, changed and deleted through M3's API", async () => {
  const ask = start();
  assert.equal((await ask("GET ")).status, 404);
  const made = await ask("POST /init", init);
  assert.equal(made.status, 200, made.body.error);
  const shard = {
    ...{ state: "AVAILABLE", sourceId: "", cutoverNanos: "0", cutoffNanos: "0" },
    redirectToShardId: null,
  };
  const shape = {
    ...{ replicaFactor: 2, numShards: 2, isSharded: true, cutoverTime: "0", isMirrored: true },
    ...{ maxShardSetId: 1, isSubclustered: false, instancesPerSubcluster: 0 },
  };
  const { instances: placed, ...rest } = made.body.placement ?? { instances: {} };
  assert.deepEqual([rest, Object.keys(placed)], [shape, ["a", "b"]]);
  assert.deepEqual(placed["a"], {
    ...{ id: "a", isolationGroup: "a", zone: "embedded", weight: 100, endpoint: "http://a:6000" },
    shards: [
      { id: 0, ...shard },
      { id: 1, ...shard },
    ],
    ...{ shardSetId: 1, hostname: "a", port: 6000, metadata: { debugPort: 0 }, subclusterId: 0 },
  });
  assert.deepEqual((await ask("GET /api/v1/services/m3aggregator/placement/")).body, made.body);

  const more = { instances: instances("c", "d") };
  const planned = await ask("POST ", more, { "dry-run": "true" });
  const added = await ask("POST ", more);
  assert.deepEqual([added.status, added.body], [200, planned.body]);
  assert.match(
    JSON.stringify(added.body.placement?.instances["c"]),
    /"id":1,"state":"INITIALIZING","sourceId":"a","cutoverNanos":"\d+0000000000","cutoffNanos":"0"/,
  );
  // A placement that was read can be set again, but is stored only with `confirm`.
  const { placement } = added.body;
  const tried = await ask("POST /set", { placement, version: 2 });
  assert.deepEqual(tried.body, { placement, version: 3, dryRun: true });
  const written = await ask("POST /set", { placement, version: 2, confirm: true });
  assert.deepEqual(written.body, { placement, version: 3, dryRun: false });
  const replace = { leavingInstanceIDs: ["d"], candidates: instances("e"), force: true };
  const replaced = await ask("POST /replace", replace);
  assert.deepEqual(Object.keys(replaced.body.placement?.instances ?? {}), ["a", "b", "c", "e"]);
  const removed = await ask("POST /remove", { instance_ids: ["c", "e"] });
  assert.deepEqual(removed.body, {
    placement: made.body.placement && { ...made.body.placement, maxShardSetId: 2 },
    version: 5,
  });
  assert.deepEqual((await ask("DELETE ")).body, { deleted: true });
});

test("every invalid request gets the right status and an error message", async () => {
  const ask = start();
  await ask("POST /init", init);
  const cases: readonly (readonly [number, string, unknown?])[] = [
    [409, "POST /init", init],
    [400, "POST ", "{"],
    [400, "POST ", "[]"],
    [400, "POST ", { instances: instances("c") }],
    [400, "POST ", { instances: [{ id: "c" }, { id: "d" }] }],
    [413, "POST ", "x".repeat(200_000)],
    [404, "POST /remove", { instance_ids: ["c"] }],
    [400, "POST /remove", {}],
    [400, "POST /replace", { leavingInstanceIDs: ["a"] }],
    [400, "POST /set", { confirm: true }],
    [409, "POST /set", { confirm: true, version: 7 }],
    [400, "DELETE /a"],
    [404, "DELETE /c"],
    [400, "DELETE /%zz"],
    [405, "GET /init"],
    [405, "PATCH "],
    [404, "GET /a/b"],
    [400, "GET ?version=x"],
    [404, "GET ?version=7"],
    [404, "GET /api/v1/services/m3db/placement"],
    [404, "GET http://["],
  ];
  for (const [status, line, body] of cases) {
    const answer = await ask(line, body);
    assert.equal(answer.status, status, `${line} ${JSON.stringify(body)}: ${answer.body.error}`);
    assert.deepEqual([answer.body.status, typeof answer.body.error], ["error", "string"], line);
  }
  const other = await ask("GET ", undefined, { "cluster-environment-name": "production" });
  assert.equal(other.body.error, 'There is no environment "production": expected "default_env"');
});
