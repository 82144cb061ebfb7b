import assert from "node:assert/strict";
import { test } from "node:test";
import { storedName } from "../src/replication/progress.ts";
import { Replicas } from "./replicas.ts";

const prefix = "quorate-aggregator/shard-sets/0/sent/";
const receiverName = "http://SECRET@store/write?token=SECRET";

test("stored names tell receivers apart, and have no user and no query", () => {
  const given = ["http://a@s/w", "http://b@s/w", "http://s/w?a", "http://s/w?b", "http://s/w?b#n"];
  const stored = given.map(storedName);
  assert.equal(new Set(stored).size, given.length);
  for (const name of stored) assert.match(name, /^http:\/\/s\/w\?sha256=[\da-f]{32}(#n)?$/);
  assert.deepEqual(stored.map(storedName), stored);
  for (const name of ["http://s/w", "nobody"]) assert.equal(storedName(name), name);
});

test("progress under a key with a token is kept, and the key is replaced", async () => {
  const replicas = new Replicas();
  const { client } = replicas;
  await replicas.setRules("rules: [{ match: load, by: [], interval: 10s, type: gauge }]");
  const endMillis = 10_000 * Math.floor(client.runtime.clock.wallMillis() / 10_000);
  for (const name of [receiverName, "http://gone/write?token=SECRET"])
    await replicas.settle(client.put(`${prefix}10000/${name}`, String(endMillis)));
  // The second instance has an empty disk too, and finds only the new key.
  for (const id of ["a", "b"]) {
    const { replica } = await replicas.start(id, { receiverName });
    for (let seconds = 0; seconds < 120 && !replica.isReady; seconds++) await replicas.wait(1);
    await replicas.wait(3);
    assert.ok((replica.log?.state.sent.get(`10000/${receiverName}`) ?? 0) >= endMillis, id);
    const { kvs } = await replicas.settle(client.range({ prefix }));
    assert.doesNotMatch(kvs.map((kv) => kv.keyText()).join(), /SECRET/);
    assert.ok(kvs.some((kv) => kv.keyText() === `${prefix}10000/${storedName(receiverName)}`));
    await replicas.settle(replica.close());
  }
});
