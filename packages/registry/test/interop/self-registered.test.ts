/** Instances that register themselves, as operators and every kind of reader see them. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { connect } from "@quorate/client";
import { Registry } from "@quorate/recipes";
import {
  Catalog,
  catalogParts,
  HistoryRecorder,
  isInMaintenance,
  LocalNode,
  readService,
} from "@quorate/registry";
import { until } from "../../../../test/support/deadline.ts";
import { shareStore } from "../../../client/test/interop/shared-store.ts";
import { atStore } from "../../../ctl/test/at-store.ts";

const { client, member, options } = await shareStore();
const registry = new Registry(client);
const { ok, run } = atStore(() => member.endpoint);
const upgrade = { reason: "upgrade", sinceMillis: 1, by: "test" };

async function becomes(expected: unknown, read: () => unknown): Promise<void> {
  let seen: unknown;
  await until(30_000, "a change", async () => {
    seen = await read();
    return isDeepStrictEqual(seen, expected) || undefined;
  }).catch(() => assert.deepEqual(seen, expected));
}

/** A reader that holds only this service, as `app.fetch` does, beside `Registry`. */
async function readersOf(t: TestContext, service: string) {
  const catalog = new Catalog(client, { isPartial: true });
  t.after(() => catalog.close());
  catalog.keep(catalogParts.service(service));
  await catalog.start();
  const instances = () => catalog.service(service).instances;
  const show = (...lines: readonly string[]): Promise<void> => {
    const called = lines.filter((line) => line.endsWith("passing")).map((line) => line[0]);
    return becomes({ lines, called: called.toSorted(), isSame: true }, async () => ({
      lines: instances().map((each) => {
        const status = isInMaintenance(each) ? "maintenance" : each.status;
        return `${each.definition.id} on ${each.node.name} ${status}`;
      }),
      called: (await registry.resolve(service)).instances.map(({ id }) => id),
      isSame: isDeepStrictEqual(await readService(client, service), catalog.service(service)),
    }));
  };
  return { instances, show };
}

async function startNode(t: TestContext, name: string, address: string): Promise<LocalNode> {
  const catalog = new Catalog(client, { isPartial: true });
  const node = new LocalNode(catalog, { name, address });
  t.after(async () => {
    await node.close();
    catalog.close();
  });
  await catalog.start();
  await node.start();
  return node;
}

test(
  "an unhealthy instance stays listed with the reason, and has no address for old readers",
  options,
  async (t) => {
    const { instances, show } = await readersOf(t, "sick");
    let problem: string | undefined = "no database";
    const health = (): void => {
      if (problem !== undefined) throw new Error(problem);
    };
    const instance = { service: "sick", id: "a", address: "a:1" };
    await using own = await registry.register(instance, { health, healthIntervalMillis: 20 });
    await show("a on a critical");
    assert.equal(instances()[0]?.checks[0]?.output, "no database");
    const { kvs } = await client.getAll({ prefix: "/quorate/registry/sick/" });
    assert.deepEqual(
      kvs.map((kv) => "address" in Object(kv.json())),
      [false, false],
    );
    problem = undefined;
    await show("a on a passing");
    const { revision } = await client.range(own.key);
    await own.check();
    assert.equal((await client.range(own.key)).revision, revision, "a heartbeat writes nothing");
  },
);

test("a crash shows only while no instance is left, and leaves one row", options, async (t) => {
  const { show } = await readersOf(t, "dies");
  const rows = async () => (await client.range({ prefix: "/quorate/registry/dies/" })).count;
  const register = (id: string, own = registry) =>
    own.register({ service: "dies", id, address: "h:1" });
  const crash = async (id: string): Promise<void> => {
    const own = connect({ endpoints: [member.endpoint] });
    const { leaseId } = await register(id, new Registry(own));
    own.close();
    await client.lease.revoke(leaseId);
  };
  for (const id of ["a", "b", "c"]) await crash(id);
  await show("c on h critical");
  assert.equal(await rows(), 1);
  const { stdout: findings } = await run("doctor");
  assert.match(findings, /"dies": instance "c" .*without deregistering/);
  assert.match(findings, /quoratectl services deregister c --node h$/m);
  await ok("services deregister c --node h");
  await show();

  const survivor = await register("d");
  await crash("e");
  await show("d on h passing");
  assert.match((await run("services deregister d")).stderr, /keeps it registered/);
  await (await register("f")).close();
  await survivor.abandon("It has failed", {});
  await show("d on h critical");

  const [serving, resting] = [await register("o"), await register("p")];
  await ok("services maintenance on p --reason upgrade");
  const witness = async () => (await client.get("/quorate/registry/dies/"))?.text().slice(0, 9);
  await becomes('{"id":"o"', witness);
  await show("o on h passing", "p on h maintenance");
  await serving.abandon("It has failed", {});
  await show("o on h critical", "p on h maintenance");
  await resting.close();

  const all = await Promise.all([..."ghijklmn"].map((id) => register(id)));
  await Promise.all(all.map((each) => each.close()));
  assert.equal(await rows(), 0);
  await show();
});

test(
  "maintenance and weight survive the instance's own writes and a lost lease",
  options,
  async (t) => {
    const { instances, show } = await readersOf(t, "steered");
    const weight = () => instances()[0]?.definition.weights.passing;
    await using own = await registry.register(
      { service: "steered", id: "s", address: "h:1", weight: 2 },
      { ttlSeconds: 2 },
    );
    await becomes(2, weight);
    await ok("services weight s 5");
    const service = instances()[0]?.definition.service;
    assert.match((await run(`services show ${service}`)).stdout, /WEIGHT.*\ns .* 5 /);
    await ok("services maintenance on s --reason upgrade");
    await becomes("withdrawn", () => own.state);
    await own.update({ tags: ["new"], weight: 3 });
    const { leaseId } = own;
    await client.lease.revoke(leaseId);
    await becomes(true, () => ![leaseId, undefined, 0n].includes(instances()[0]?.checks[0]?.lease));
    await show("s on h maintenance");
    await ok("services maintenance off s");
    await show("s on h passing");
    assert.equal(weight(), 5);
    assert.equal((await registry.resolve("steered")).instances[0]?.weight, 5);
    assert.equal((await run("services weight s 0")).code, 128);
  },
);

test(
  "an instance stands on the node of its host, and shares only its maintenance",
  options,
  async (t) => {
    const { show } = await readersOf(t, "guest");
    const register = (id: string, address: string) =>
      registry.register({ service: "guest", id, address });
    await using _a = await register("a", "10.0.0.1:80");
    await using _b = await register("b", "10.0.0.2:80");
    await show("a on 10.0.0.1 passing", "b on 10.0.0.2 passing");
    const node = await startNode(t, "one", "10.0.0.1");
    await show("b on 10.0.0.2 passing", "a on one passing");

    await node.setMaintenance("", upgrade);
    await using _c = await register("c", "http://10.0.0.1:81");
    await client.put("/quorate/registry/guest/d", '{"address":"one","port":82}');
    const all = (status: string) =>
      show("b on 10.0.0.2 passing", ...[..."acd"].map((id) => `${id} on one ${status}`));
    await all("maintenance");
    await node.setMaintenance("", undefined);
    await all("passing");
    assert.deepEqual((await client.get("/quorate/registry/guest/d"))?.json(), {
      address: "one",
      port: 82,
    });

    await node.close();
    await client.delete("/quorate/catalog/alive/one");
    await all("passing");
    await ok("services maintenance on --node one --reason reboot");
    await all("maintenance");
    await ok("services deregister --node one");
    await show(
      "a on 10.0.0.1 passing",
      "c on 10.0.0.1 passing",
      "b on 10.0.0.2 passing",
      "d on one passing",
    );
  },
);

test("the history names the host's node also for an instance that is gone", options, async (t) => {
  const { instances, show } = await readersOf(t, "past");
  await startNode(t, "two", "10.0.0.9");
  const own = await registry.register({ service: "past", id: "a", address: "10.0.0.9:80" });
  await show("a on two passing");
  const recorder = new HistoryRecorder(client);
  recorder.recordInstance(instances()[0], undefined);
  await own.close();
  await recorder.close();
  assert.match((await run("services show past --history")).stdout, /Z +a +two +removed/);
});
