import { op, StoreGuard } from "@quorate/client";
import { SimFileSystem } from "../../support/sim/index.ts";
import { Registry } from "@quorate/recipes";
import { Catalog, catalogParts, type Instance, type Node } from "@quorate/registry";
import { hashOfSecret, managementId } from "../../../packages/consul-api/src/acl/records.ts";
import { checkOf, serviceOf } from "../../../packages/registry/test/definitions.ts";
import { plainPlan } from "../plan/plan.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import type { Machine } from "../world/machine.ts";
import { startConsulAgent } from "./consul-agent.ts";
import type { Schedule } from "./schedule.ts";
import type { Stage } from "./stage.ts";

const short = { snapshotCount: 20, catchupEntries: 5 };
const timing = { ...plainPlan.timing, tickMillis: 200, electionTicks: 5, ...short };
const plan = { workloads: [], probeMillis: 0, timing };

const nodes = ["a", "A", "b/ü", "c.example", "d"];
const services = ["web", "Web", "db", "v1.db", "50%"];
const ids = ["1", "2", "3"];

/** An agent that holds parts of the catalog shows what one with all of it does. */
export const partSchedules: readonly Schedule[] = [
  {
    name: "parts come and go while rows change at random, and members and connections fail",
    rows: ["H7"],
    plan,
    script: async (stage) => {
      const { random, world } = stage;
      const whole = new Catalog(stage.client().client);
      const machines = [stage.client(), stage.client()];
      const partials = machines.map(({ client }) => new Catalog(client, { isPartial: true }));
      const parts = [
        ...[catalogParts.whole, catalogParts.nodes, catalogParts.deputies],
        ...[...services.map(catalogParts.service), ...nodes.map(catalogParts.node)],
      ];
      const releases: (() => void)[] = [];
      for (const each of partials) each.keep(catalogParts.deputies);
      await Promise.all([whole, ...partials].map((each) => each.start()));
      for (let round = 0; round < 30; round += 1) {
        const victim = random.pick(world.present);
        const cut = random.pick(machines);
        const only = { clientName: cut.name };
        const ends = random.chance(0.3)
          ? world.present.map(({ address }) => world.clients.cut(address, only))
          : [];
        if (random.chance(0.3)) stage.kill(victim);
        else if (random.chance(0.3)) stage.isolate(victim);
        for (let step = random.between(1, 25); step > 0; step -= 1) {
          if (random.chance(0.3)) releases.push(random.pick(partials).keep(random.pick(parts)));
          if (releases.length > 4) releases.splice(random.nextInt(releases.length), 1)[0]?.();
          await change(stage, whole);
        }
        for (const end of ends) end();
        stage.up(victim);
        stage.healLinks();
        for (const each of [whole, ...partials])
          await stage.insist("a current catalog", () => each.sync(5_000));
        for (const each of partials) compare(stage, each, whole);
      }
    },
  },
  {
    name: "an agent is asked about a service and about everything, and then for long about neither",
    rows: ["H4", "H7"],
    withinMillis: 30 * 60_000,
    plan,
    script: async (stage) => {
      const catalog = new Catalog(stage.client().client, { isPartial: true });
      catalog.keep(catalogParts.deputies);
      for (const service of ["web", "db"]) {
        const definition = serviceOf(service, { service });
        const key = catalog.keys.instance("a", definition);
        await stage.insist("a row", () => stage.anyone.put(key, JSON.stringify(definition)));
      }
      await catalog.start();
      const held = (): string =>
        catalog.loaded
          .services()
          .flatMap(({ instances }) => instances.map(({ definition }) => definition.service))
          .join();
      stage.expect(held() === "", `H7: it holds ${held()} without a question`);
      await catalog.acquire(catalogParts.service("web"));
      stage.expect(held() === "web", `H7: it holds ${held()} after a question about web`);
      await catalog.acquire(catalogParts.whole);
      for (const machine of stage.world.present) stage.kill(machine);
      await stage.wait(12 * 60_000);
      stage.expect(held() === "web,db", `H4: it holds ${held()} after an outage`);
      stage.up(...stage.world.present);
      await stage.wait(12 * 60_000);
      stage.expect(held() === "web", `H7: it holds ${held()} long after the last list`);
    },
  },
  {
    name: "an agent is asked about more names that do not exist than it can follow",
    rows: ["H7"],
    plan,
    script: async (stage) => {
      const catalog = new Catalog(stage.client().client, { isPartial: true });
      catalog.keep(catalogParts.deputies);
      await catalog.start();
      const partOf = (number: number) => catalogParts.service(`${"unknown".repeat(20)}-${number}`);
      for (let at = 0; at < 21_000; at += 500)
        await catalog.acquire(...Array.from({ length: 500 }, (_, step) => partOf(at + step)));
      const held = Array.from({ length: 21_000 }, (_, at) => partOf(at)).filter((part) =>
        catalog.has(part),
      );
      stage.expect(held.length <= 2_000, `H7: it holds ${held.length} empty parts`);
      for (const { address } of stage.world.present) stage.world.clients.reset(address);
      await stage.insist("a current catalog", () => catalog.sync(5_000));
    },
  },
  ...(["allow", "deny"] as const).map((defaultPolicy): Schedule => ({
    name: `one member is left, and serves the catalog to agents whose default policy is ${defaultPolicy}`,
    rows: ["H10"],
    plan,
    script: async (stage) => {
      await putToken(stage, "secret");
      const start = (name: string) =>
        startConsulAgent(
          stage,
          { name, defaultPolicy, defaultToken: "secret" },
          stage.world.present,
        );
      const first = await start("a");
      // It is no deputy, so it holds no service.
      const [, ordinary] = await Promise.all([start("b"), start("c")]);
      await first.call("PUT", "agent/service/register", { Name: "standby" });
      await stage.settled();
      const { leader, helper } = await stage.cast();
      for (const machine of [leader, helper]) stage.kill(machine);
      await stage.wait(7_500);
      const { text: named } = await ordinary.call("GET", "status/leader");
      stage.expect(named.trim() === '""', `H4: ${named} is named as the leader`);
      await stage.wait(12_500);
      const askedMillis = stage.nowMillis;
      const { status } = await ordinary.call("GET", "catalog/services?token=unknown");
      const waitedMillis = stage.nowMillis - askedMillis;
      stage.expect(
        status === 500 && waitedMillis < 3_000,
        `H10: an unknown token gets ${status} after ${waitedMillis} ms`,
      );
      first.machine.kill();
      for (const { call } of [ordinary, await start("a")])
        for (const path of ["health/service/standby?stale", "catalog/services?stale"]) {
          const { text } = await call("GET", path);
          stage.expect(text.includes('"standby"'), `H10: ${path} gets ${text}`);
        }
      stage.up(leader, helper);
    },
  })),
  {
    name: "the only member that is left is behind an agent",
    rows: ["H10"],
    plan,
    script: async (stage) => {
      const { leader, helper, away } = await stage.cast();
      const catalog = new Catalog(stage.client().client, { isPartial: true });
      catalog.keep(catalogParts.service("web"));
      await catalog.start();
      stage.isolate(away);
      const definition = serviceOf("x");
      const put = () =>
        stage.anyone.put(catalog.keys.instance("a", definition), JSON.stringify(definition));
      await stage.insist("a row", put);
      await stage.insist("a current catalog", () => catalog.sync(5_000));
      for (const machine of [leader, helper]) stage.kill(machine);
      await stage.wait(30_000);
      stage.expect(catalog.service("web").instances.length === 1, "H10: the agent has gone back");
      stage.expect(catalog.ageMillis >= 29_000, `H4: its rows seem ${catalog.ageMillis} ms old`);
      stage.up(leader, helper);
      stage.healLinks();
    },
  },
  {
    name: "an agent restarts without a leader, and one member has missed a deregistration",
    rows: ["H10"],
    plan,
    script: async (stage) => {
      const { leader, helper, away } = await stage.cast();
      const kept = { files: new SimFileSystem(), directory: "/agent" };
      const start = (...members: readonly Machine[]) => {
        const { client } = stage.client(...members);
        const guard = new StoreGuard(client, { kept });
        const catalog = new Catalog(client, { isPartial: true });
        catalog.keep(catalogParts.service("web"));
        return { guard, catalog, started: catalog.start() };
      };
      const { guard, catalog, started } = start(leader);
      await started;
      const definition = serviceOf("x");
      const key = catalog.keys.instance("a", definition);
      await stage.insist("a row", () => stage.anyone.put(key, JSON.stringify(definition)));
      await stage.settled();
      stage.isolate(away);
      await stage.insist("its removal", () => catalog.client.delete(key));
      await stage.insist("a current catalog", () => catalog.sync(5_000));
      await stage.wait(500);
      await guard.close();
      stage.kill(leader);
      const [behind, ...others] = [start(away), start(away, helper), start(helper, away)];
      let served = 0;
      for (const each of [behind, ...others]) void each.started.then(() => (served += 1));
      await stage.wait(30_000);
      stage.expect(
        served === 2,
        `H10: ${served} agents serve, but two reach a member with all rows`,
      );
      for (const each of others)
        stage.expect(each.catalog.service("web").instances.length === 0, "H10: it has gone back");
      stage.up(leader);
      stage.healLinks();
    },
  },
  {
    name: "one of two instances that register themselves outlasts an outage, and may not serve",
    rows: ["H11"],
    plan,
    script: async (stage) => {
      const provider = stage.client(...stage.world.present);
      await new Registry(stage.anyone).register({ service: "web", id: "first", address: "a:80" });
      const late = { service: "web", id: "late", address: "b:80" };
      await new Registry(provider.client).register(late, { ttlSeconds: 5 });
      const caller = await startCaller(stage);
      cutOff(stage, provider);
      const reconnect = cutOff(stage, caller.machine);
      await stage.wait(10_000);
      reconnect();
      await stage.insist("a current catalog", () => caller.catalog.sync(5_000));
      stage.expect(caller.offered() === "first,late", `H11: the caller offers ${caller.offered()}`);
      await stage.wait(11_000);
      stage.expect(caller.offered() === "first", `H11: it still offers ${caller.offered()}`);
    },
  },
  {
    name: "all instances that register themselves expire in an outage, and the last one is dead",
    rows: ["H11"],
    plan,
    script: async (stage) => {
      const provider = stage.client(...stage.world.present);
      const registry = new Registry(provider.client);
      await registry.register({ service: "web", id: "alive", address: "a:80" }, { ttlSeconds: 5 });
      await registry.register({ service: "web", id: "dead", address: "b:80" }, { ttlSeconds: 10 });
      const caller = await startCaller(stage);
      cutOff(stage, provider);
      const reconnect = cutOff(stage, caller.machine);
      await stage.wait(16_000);
      reconnect();
      await stage.insist("a current catalog", () => caller.catalog.sync(5_000));
      stage.expect(caller.offered() === "alive,dead", `H11: the caller offers ${caller.offered()}`);
      await stage.wait(11_000);
      stage.expect(caller.offered() === "", `H11: the caller still offers ${caller.offered()}`);
    },
  },
  ...Object.entries({ before: 5_000, after: 15_000 }).map(([when, millis]): Schedule => ({
    name: `a caller returns from an outage ${when} the lease of a living instance expires`,
    rows: ["H11"],
    plan,
    script: async (stage) => {
      const provider = stage.client(...stage.world.present);
      const instance = { service: "web", id: "x", address: "a:80" };
      await new Registry(provider.client).register(instance, { ttlSeconds: 10 });
      const caller = await startCaller(stage);
      const reconnectProvider = cutOff(stage, provider);
      const reconnectCaller = cutOff(stage, caller.machine);
      const outages = stage.wait(millis).then(async () => {
        reconnectCaller();
        await stage.wait(7_000);
        reconnectProvider();
      });
      for (const end = stage.nowMillis + 40_000; stage.nowMillis < end; await stage.wait(100))
        stage.expect(caller.offered() === "x", "H11: the caller has no instance");
      await outages;
    },
  })),
  {
    name: "a question about everything fails soon if the store has just gone away",
    rows: ["H7"],
    plan,
    script: async (stage) => {
      const machine = stage.client();
      const catalog = new Catalog(machine.client, { isPartial: true });
      catalog.keep(catalogParts.deputies);
      await catalog.start();
      for (const each of stage.world.present) stage.kill(each);
      const askedMillis = machine.monotonicMillis();
      const outcome = await catalog.acquire(catalogParts.whole)?.catch(String);
      const waitedMillis = machine.monotonicMillis() - askedMillis;
      const isRight = /No cluster leader/.test(String(outcome)) && waitedMillis < 15_000;
      stage.expect(isRight, `H7: a question got "${String(outcome)}" after ${waitedMillis} ms`);
      stage.up(...stage.world.present);
    },
  },
  {
    name: "a restore that changes none of an agent's parts is still reported as a reload",
    rows: ["H7"],
    plan,
    script: async (stage) => {
      const { world } = stage;
      await stage.settled();
      const images = world.machines.map(({ files }) => files.image());
      for (let count = 0; count < 3; count += 1)
        await stage.insist("a write", () => stage.anyone.put("lost", ""));
      const catalog = new Catalog(stage.client().client, { isPartial: true });
      catalog.keep(catalogParts.deputies);
      await catalog.start();
      let isReported = false;
      catalog.listen({ onRows: ({ isReload }) => void (isReported ||= isReload) });
      world.replaceStore(images);
      for (const machine of world.machines) machine.start();
      await stage.wait(15_000);
      stage.expect(isReported, "H7: the caches of an agent outlive a restore");
    },
  },
];

/**
 * Writes or deletes a few rows in one transaction. Instances share ids and checks, as they should
 * not.
 */
async function change(stage: Stage, { keys, registryRoot }: Catalog): Promise<void> {
  const { random } = stage;
  const rows = Array.from({ length: random.between(1, 4) }, (): [string, unknown] => {
    const node = random.pick(nodes);
    const service = random.pick(services);
    const id = random.pick(ids);
    const address = `10.0.0.${random.nextInt(3)}`;
    const status = random.pick(["passing", "warning"]);
    const checksOf = (owner: string) => (random.chance(0.7) ? [checkOf(`${owner}/c`)] : []);
    const instance = serviceOf(id, { service, address, checks: checksOf(id) });
    const host = { address, taggedAddresses: {}, meta: {}, isExternal: random.chance(0.3) };
    const state = { status, output: "", sinceMillis: 1, by: "test", ttlSeconds: 0 };
    return random.pick<[string, unknown]>([
      [keys.instance(node, instance), instance],
      [keys.instance(node, instance), instance],
      [keys.node(node), { ...host, checks: checksOf("node") }],
      [keys.alive(node), ""],
      [keys.state(node, `${random.pick([id, "node"])}/c`), state],
      [`${registryRoot}${random.pick(["web", "db"])}/${id}`, { address: `${address}:80` }],
    ]);
  });
  const steps = [...new Map(rows)].map(([key, value]) =>
    random.chance(0.3) ? op.delete(key) : op.put(key, JSON.stringify(value)),
  );
  const transaction = () => stage.anyone.txn().then(...steps);
  await stage.insist("a change", () => transaction().commit());
}

function compare(stage: Stage, partial: Catalog, whole: Catalog): void {
  const ofNode = (node: Node | undefined) => [node?.definition, node?.checks.map((c) => c.status)];
  const ofInstances = (instances: Iterable<Instance>) =>
    [...instances]
      .map((each) => [each.key, each.definition, each.status, each.address, ofNode(each.node)])
      .map((each) => JSON.stringify(each))
      .sort();
  const views: (readonly [string, (catalog: Catalog) => unknown])[] = [
    [
      catalogParts.nodes,
      ({ loaded }) => nodes.map((name) => ofNode(registered(loaded.node(name)))),
    ],
    ...services.map((name) => {
      const isNamed = ({ definition }: Instance) =>
        definition.service.toLowerCase() === name.toLowerCase();
      const view = ({ loaded }: Catalog) =>
        ofInstances(loaded.services().flatMap(({ instances }) => instances.filter(isNamed)));
      return [catalogParts.service(name), view] as const;
    }),
    ...nodes.map((name) => {
      const view = (catalog: Catalog) => ofInstances(catalog.instancesOf(name).values());
      return [catalogParts.node(name), view] as const;
    }),
    [catalogParts.deputies, (catalog) => livingOf(catalog).slice(0, 2)],
  ];
  for (const [part, view] of views.filter(([each]) => partial.has(each))) {
    const [found, truth] = [partial, whole].map((each) => JSON.stringify(view(each)));
    stage.expect(found === truth, `H7: ${part} is ${found}, expected ${truth}`);
  }
}

function registered(node: Node | undefined): Node | undefined {
  return node?.createRevision === 0 ? undefined : node;
}

function livingOf(catalog: Catalog): readonly string[] {
  return nodes.filter((name) => catalog.revisionOf(catalog.keys.alive(name)) > 0).sort();
}

/** Stores a token with all rights. The API would draw its id from the real world. */
async function putToken(stage: Stage, secret: string): Promise<void> {
  const links = { policies: [managementId], roles: [], services: [], nodes: [] };
  const secretHash = hashOfSecret(secret);
  const token = {
    ...links,
    id: "t",
    description: "",
    isLocal: false,
    createdMillis: 1,
    secretHash,
    salt: "s",
  };
  const rows = {
    "tokens/t": JSON.stringify(token),
    [`secrets/${secretHash}`]: "t",
    version: "indexed",
  };
  for (const [name, value] of Object.entries(rows))
    await stage.insist("a row", () => stage.anyone.put(`/quorate/acl/${name}`, value));
}

/** A program that follows the service "web". */
async function startCaller(stage: Stage) {
  const machine = stage.client(...stage.world.present);
  const catalog = new Catalog(machine.client, { isPartial: true });
  catalog.keep(catalogParts.service("web"));
  await catalog.start();
  const offered = (): string =>
    catalog
      .service("web")
      .available.map(({ definition }) => definition.id)
      .join();
  return { machine, catalog, offered };
}

/** Cuts a program off from all members. @returns Ends that. */
function cutOff({ world }: Stage, { name }: ClientMachine): () => void {
  const ends = world.present.map(({ address }) => world.clients.cut(address, { clientName: name }));
  return () => ends.forEach((end) => end());
}
