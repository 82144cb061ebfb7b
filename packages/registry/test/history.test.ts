import assert from "node:assert/strict";
import { test } from "node:test";
import {
  Catalog,
  followHistory,
  HistoryRecorder,
  type Instance,
  LocalNode,
  readHistory,
  type Status,
} from "@quorate/registry";
import { SimulatedStore } from "../../rule-store/test/simulated-store.ts";
import { programInstance } from "../src/self-registered.ts";
import { checkOf, serviceOf } from "./definitions.ts";

function start() {
  const world = new SimulatedStore();
  const client = world.connect();
  const wait = (millis: number) =>
    new Promise<void>((resolve) => world.scheduler.schedule(millis, resolve));
  const count = async () => (await client.range({ prefix: "/quorate/history/" })).count;
  /** What is stored, oldest first. */
  const read = async (service = "web") =>
    (await readHistory(client, service, { limit: 100, instances: [] }))
      ?.map(({ node, id, status, output }) => `${node}/${id} ${status} ${output}`.trim())
      .reverse();
  const agent = async (name: string) => {
    const catalog = new Catalog(world.connect());
    const node = new LocalNode(catalog, {
      name,
      address: "10.0.0.1",
      removeDeadAfterMillis: 60_000,
    });
    followHistory(catalog, new HistoryRecorder(catalog.client), {
      name,
      deputy: node.deputy,
      signal: catalog.client.closed,
    });
    await catalog.start();
    await node.start();
    const report = async (status: Status, output: string) => {
      await node.report("c", { status, output, by: "test" });
      await wait(100);
    };
    return { node, report, kill: () => catalog.client.close() };
  };
  return { world, client, wait, count, read, agent };
}

const checked = serviceOf("a", { checks: [checkOf("c", { intervalMillis: 10_000 })] });
const byTest = { by: "test", statuses: new Map() };

/** A view whose check has had this status since a revision. */
function viewOf(id: string, service: string, status: Status, revision: number): Instance {
  const state = { status, output: "x".repeat(4_000), sinceMillis: revision, by: "", ttlSeconds: 0 };
  const stamp = { createRevision: 1, modRevision: revision, lease: 0n };
  return programInstance("", { definition: serviceOf(id, { service }), state, ...stamp });
}

test("failures, expiries, maintenance and removal are recorded once, by two agents of a node", async () => {
  const { world, wait, count, read, agent } = start();
  await world.settle(
    (async () => {
      const [{ node, report }] = [await agent("host"), await agent("host")];
      await node.register(checked, byTest);
      await report("passing", "up");
      await wait(3_000);
      assert.equal(await count(), 0, "a registration and its first pass write nothing");
      await report("critical", "disk full");
      await report("passing", "well");
      await wait(15_000);
      await node.setMaintenance("a", { reason: "upgrade", sinceMillis: now(world), by: "" });
      await wait(100);
      await node.setMaintenance("a", undefined);
      await wait(3_000);
      await node.deregister("a");
      await wait(5_000);
      assert.deepEqual(await read("WEB"), [
        "host/a passing up",
        "host/a critical disk full",
        "host/a passing well",
        "host/a critical TTL expired",
        "host/a maintenance upgrade",
        "host/a passing Maintenance has ended",
        "host/a removed",
      ]);
    })(),
  );
});

test("other agents record the death of a node, and the removal of its instances", async () => {
  const { world, wait, read, agent } = start();
  await world.settle(
    (async () => {
      const [{ node, kill }] = [await agent("a"), await agent("b"), await agent("c")];
      await node.register(serviceOf("x"), byTest);
      kill();
      await wait(90_000);
      assert.deepEqual(await read(), ["a/ critical Agent not live or unreachable", "a/x removed"]);
    })(),
  );
});

test("an instance that a restore has lost is not recorded as removed by its agent", () => {
  const listeners = [] as Parameters<Catalog["listen"]>[0][];
  const removed = [] as unknown[];
  const catalog = { client: start().client, listen: listeners.push.bind(listeners) };
  const recorder = { recordInstance: ({ definition }: Instance) => removed.push(definition.id) };
  const own = { name: "", deputy: {}, signal: AbortSignal.abort() };
  followHistory(catalog as never, recorder as never, own as never);
  for (const id of ["lost", "deregistered"]) {
    listeners[0]?.onRows?.({ isReload: id === "lost", changes: [], revision: 1 });
    listeners[0]?.onInstance?.(viewOf(id, "web", "passing", 1), undefined);
  }
  assert.deepEqual(removed, ["deregistered"]);
});

test("a check that flaps for an hour has one small row, written once a minute", async () => {
  const { world, client, wait, read } = start();
  const flap = async () => {
    const recorder = new HistoryRecorder(client);
    const view = (at: number) => viewOf("a", "web", at % 2 ? "critical" : "passing", at);
    for (let second = 2; second < 3_600; second++) {
      recorder.recordInstance(view(second), view(second + 1));
      await wait(1_000);
    }
    const [row] = (await client.range({ prefix: "/quorate/history/" })).kvs;
    assert.equal(row?.version, 69);
    assert.ok(row.value.length < 6_000, `${row.value.length} bytes`);
    assert.equal((await read())?.length, 10);
  };
  await world.settle(flap());
});

test("one service's churn displaces no other's history; rows survive an outage and expire after a week", async () => {
  const { world, client, wait, count, read } = start();
  const churn = async () => {
    const recorder = new HistoryRecorder(client);
    const remove = (id: string, service: string) =>
      recorder.recordInstance({ ...viewOf(id, service, "passing", 2), checks: [] }, undefined);
    world.store.stop();
    remove("a", "db");
    await wait(60_000);
    world.store.start();
    for (let at = 0; at < 2_100; at++) remove(`i${at}`, "web");
    await wait(60_000);
    assert.ok((await count()) <= 2_001, `${await count()} rows`);
    assert.equal((await read())?.includes("/i2099 removed"), true);
    const after = async (days: number) => {
      const { clock } = client.runtime;
      const millis = clock.wallMillis() + days * 24 * 3_600_000;
      const later = world.connect();
      const shifted = { monotonicMillis: () => clock.monotonicMillis(), wallMillis: () => millis };
      Object.assign(later.runtime, { clock: shifted });
      await new HistoryRecorder(later).expire();
    };
    await after(6);
    assert.deepEqual(await read("db"), ["/a removed"]);
    await after(8);
    assert.equal(await count(), 0);
  };
  await world.settle(churn());
});

function now(world: SimulatedStore): number {
  return world.connect().runtime.clock.wallMillis();
}
