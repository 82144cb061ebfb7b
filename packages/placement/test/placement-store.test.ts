import assert from "node:assert/strict";
import { test } from "node:test";

import {
  addInstances,
  createPlacement,
  encodeCandidate,
  type NewInstance,
  PlacementStore,
  removeInstances,
} from "@quorate/placement";

import { lossy, SimulatedStore } from "../../rule-store/test/simulated-store.ts";

const instance = (id: string): NewInstance => {
  return { id, url: `http://${id}:7203`, isolationGroup: id };
};
const a = instance("a");
const b = instance("b");
const c = instance("c");
const d = instance("d");
const options = { shards: 16, replicas: 1 };

async function start() {
  const world = new SimulatedStore();
  const store = new PlacementStore(world.connect());
  const created = await world.settle(store.create([a], options));
  return { world, store, created };
}

test("concurrent changes all take effect", async () => {
  const { world, store, created } = await start();
  assert.deepEqual(created.placement, createPlacement([a], options));
  const other = new PlacementStore(world.connect());
  const changes = [b, c, d].map((each, at) =>
    (at % 2 === 0 ? store : other).change((present, times) => addInstances(present, [each], times)),
  );
  const made = await world.settle(Promise.all(changes));
  assert.deepEqual(made.map(({ version }) => version).sort(), [2, 3, 4]);
  const last = await world.settle(store.get());
  assert.deepEqual(
    last,
    made.find(({ version }) => version === 4),
  );
  assert.equal(last?.placement.instances.length, 4);
  const late = store.change((present) => present, { version: 2 });
  await assert.rejects(world.settle(late), { code: "conflict", version: 4 });
  await assert.rejects(world.settle(store.create([a])), { code: "placement-exists" });
});

test("a first placement is refused while a running shard set has no replica that is in sync", async () => {
  const world = new SimulatedStore();
  const store = new PlacementStore(world.connect());
  const put = (key: string, value: string) =>
    world.settle(store.client.put(`${store.prefix}shard-sets/0/${key}`, value));
  for (const { id, url } of [a, b]) await put(`leader/${id}`, encodeCandidate(id, url, `${id}/1`));
  await put("sent/60000/r", "1800000000000");
  await put("in-sync", '{"members":["a/1"]}');
  await assert.rejects(
    world.settle(store.create([a, b, c], options)),
    /: "b" is not in sync[^;]*$/,
  );
  await put("in-sync", '{"members":["a/1","b/1"]}');
  assert.equal((await world.settle(store.create([a, b, c], options))).version, 1);
});

for (const loss of ["request", "response"] as const) {
  test(`a change is made once if its ${loss} is lost`, async () => {
    const { world } = await start();
    const losses = [loss, loss];
    const client = world.connect(lossy(world.store.factory, () => losses.pop() ?? "none"));
    const store = new PlacementStore(client);
    const add = store.change((present, times) => addInstances(present, [b], times));
    const changed = await world.settle(add);
    assert.equal(changed.version, 2);
    assert.deepEqual(await world.settle(store.get()), changed);
  });
}

test("a shard set's keys are deleted with the set, and all keys with the placement", async () => {
  const { world, store } = await start();
  const { client, prefix } = store;
  await world.settle(store.change((present, times) => addInstances(present, [b, c], times)));
  const keys = [1, 2, 3].map((set) => `${prefix}shard-sets/${set}/leader`);
  for (const key of keys) await world.settle(client.put(key, "x"));
  const left = (): string[] => [...world.store.copy().pairs.keys()];
  await world.settle(store.change((present, times) => removeInstances(present, ["b"], times)));
  assert.deepEqual(left(), [`${prefix}placement`, keys[0], keys[2]]);
  await world.settle(store.delete());
  assert.deepEqual(left(), []);
  await assert.rejects(world.settle(store.delete()), { code: "placement-not-found" });
  assert.equal(await world.settle(store.get()), undefined);
});

test("a watch yields each placement across outages and a restore of the store", async () => {
  const { world, store } = await start();
  const watch = new PlacementStore(world.connect()).watch();
  const next = async (): Promise<number | undefined> => {
    const { value } = await world.settle(watch.next());
    return value?.placement.instances.length;
  };
  const add = (each: NewInstance) =>
    world.settle(store.change((present, times) => addInstances(present, [each], times)));
  assert.equal(await next(), 1);
  const copy = world.store.copy();
  await add(b);
  assert.equal(await next(), 2);

  world.store.stop();
  const waiting = next();
  world.store.start();
  await add(c);
  assert.equal(await waiting, 3);

  world.store.restart(copy);
  assert.equal(await next(), 1);
  await world.settle(store.client.put(`${store.prefix}placement`, "{}"));
  await world.settle(store.delete());
  assert.equal(await next(), undefined);
  await watch.return();
});

test("an invalid stored placement causes an error that says why", async () => {
  const { world, store } = await start();
  for (const [value, message] of [
    ["{", /^Cannot read the placement in "quorate-aggregator\/placement": .*JSON/],
    ["{}", /the number of shards is missing, expected a whole number from 1 to .*no instances/],
    ['{"instances":[{"id":"a","shards":[{"ids":"3-1"}]}]}', /"a" has shard NaN/],
  ] as const) {
    await world.settle(store.client.put(`${store.prefix}placement`, value));
    await assert.rejects(world.settle(store.get()), { code: "unreadable", message });
  }
});
