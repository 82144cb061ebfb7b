import assert from "node:assert/strict";
import { test } from "node:test";
import { CallError, type ChannelFactory, services } from "@quorate/client";
import { SimFileSystem } from "../../../test/support/sim/index.ts";
import {
  Catalog,
  CatalogWriter,
  hostPortOf,
  LocalNode,
  openNodeDirectory,
  type ServiceDefinition,
  type Status,
} from "@quorate/registry";
import { SimulatedStore } from "../../rule-store/test/simulated-store.ts";
import { checkOf, serviceOf } from "./definitions.ts";

interface Host {
  readonly name?: string;
  readonly address?: string;
  readonly files?: SimFileSystem | undefined;
}

const maintenance = { reason: "disk", sinceMillis: 1, by: "ann" };
const hour = { intervalMillis: 3_600_000 };

/** Agents on virtual time, and a reader of their catalog. */
class Site {
  readonly world = new SimulatedStore();
  readonly client = this.world.connect();
  readonly catalog = new Catalog(this.client);
  readonly files = new SimFileSystem();
  isFull = false;
  /** How many calls for renewals the agents have made. */
  renewals = 0;
  /** How late the agents get the changes of the store. */
  lagMillis = 0;

  /** Like a store over its quota, it refuses grants, and transactions with a put. */
  readonly #channel: ChannelFactory = (...given) => {
    const channel = this.world.store.factory(...given);
    const needsSpace = (path: string, request: Uint8Array): boolean =>
      path === services.lease.leaseGrant.path ||
      (path === services.kv.txn.path &&
        services.kv.txn
          .decodeRequest(request)
          .success.some((step) => step.request?.case === "requestPut"));
    return {
      ...channel,
      bidiStream: (path, settings, listener) => {
        if (path === services.lease.leaseKeepAlive.path) this.renewals += 1;
        if (path !== services.watch.watch.path) return channel.bidiStream(path, settings, listener);
        const onMessage = (bytes: Uint8Array): void =>
          void this.world.scheduler.schedule(this.lagMillis, () => listener.onMessage(bytes));
        return channel.bidiStream(path, settings, { ...listener, onMessage });
      },
      unary: (path, request, settings, onOutcome) => {
        if (!this.isFull || !needsSpace(path, request))
          return channel.unary(path, request, settings, onOutcome);
        const full = new CallError(8, "etcdserver: mvcc: database space exceeded");
        queueMicrotask(() => onOutcome(full));
        return { cancel: () => undefined };
      },
    };
  };

  /** The address also stands for the machine. */
  async start(host: Host = {}): Promise<LocalNode> {
    const { name, address, files } = { name: "a", address: "a", files: this.files, ...host };
    const catalog = new Catalog(this.world.connect(this.#channel));
    const { random } = catalog.client.runtime;
    const findPlace = () => Promise.resolve(address);
    const directory = files && (await openNodeDirectory("/agent", { files, random, findPlace }));
    const node = new LocalNode(catalog, { name, address, directory });
    await catalog.start();
    await node.start();
    return node;
  }

  async stop(node: LocalNode): Promise<void> {
    await node.close();
    node.catalog.close();
  }

  wait(millis: number): Promise<void> {
    return new Promise((resolve) => this.world.scheduler.schedule(millis, resolve));
  }

  /** The available instances, after the agents have had two turns. */
  async found(): Promise<string> {
    await this.wait(2_500);
    const { available } = this.catalog.service("web");
    return available
      .map((each) => `${each.node.name}/${each.definition.id}@${hostPortOf(each)}`)
      .join();
  }
}

function add(node: LocalNode, id: string, fields: Partial<ServiceDefinition> = {}): Promise<void> {
  const definition = serviceOf(id, { checks: [checkOf(id, hour)], ...fields });
  return node.register(definition, { by: "test", statuses: new Map([[id, "passing"]]) });
}

function testSite(title: string, run: (site: Site) => Promise<void>): void {
  test(title, async () => {
    const site = new Site();
    await site.world.settle(site.catalog.start().then(() => run(site)));
  });
}

testSite("a clone is refused while its original lives", async (site) => {
  await add(await site.start(), "x");
  const copy = (): SimFileSystem => {
    const files = new SimFileSystem();
    files.restore(site.files.image());
    return files;
  };
  for (const [host, message] of [
    [{ files: new SimFileSystem() }, /a living host at a has that name; give this host another/],
    [{ files: new SimFileSystem(), name: "A" }, /a living host at a has that name/],
    [{ files: undefined }, /a living host at a has that name/],
    [{ files: copy() }, /has that name.*delete "\/agent\/node-id"/],
    [{ files: copy(), name: "b" }, /the living node "a" at a has the same id/],
  ] as const)
    await assert.rejects(site.start({ address: "clone", ...host }), message);
  assert.equal(await site.found(), "a/x@a:80");
});

testSite(
  "an idle agent renews its leases every three seconds, and short ones sooner",
  async (site) => {
    const node = await site.start();
    for (const [id, intervalMillis, renewals] of [
      ["x", 10_000, 20],
      ["y", 1_000, 60],
    ] as const) {
      const probe = { kind: "tcp", address: "a:80" } as const;
      await add(node, id, { checks: [checkOf(id, { probe, intervalMillis })] });
      await site.wait(2_000);
      const [before, { lease } = {}] = [site.renewals, site.catalog.check("a", id)?.check];
      await site.wait(60_000);
      assert.ok(
        Math.abs(site.renewals - before - renewals) <= 1,
        `${site.renewals - before} calls`,
      );
      assert.ok(lease !== 0n && site.catalog.check("a", id)?.check.lease === lease);
    }
  },
);

testSite(
  "an agent renews new leases although their rows reach it only after their TTL",
  async (site) => {
    site.lagMillis = 20_000;
    let expiries = 0;
    site.catalog.listen({
      onRows: ({ changes }) => (expiries += changes.filter(({ row }) => row === undefined).length),
    });
    const node = await site.start();
    const probe = { kind: "tcp", address: "a:80" } as const;
    await add(node, "x", { checks: [checkOf("x", { probe, intervalMillis: 1_000 })] });
    for (let second = 0; second < 60; second += 1) {
      void node.report("x", { status: "passing", output: "", by: "" });
      await site.wait(1_000);
    }
    assert.deepEqual([await site.found(), expiries], ["a/x@a:80", 0]);
  },
);

testSite("a host keeps its services under a new name, and at a new address", async (site) => {
  const first = await site.start();
  await Promise.all([add(first, "x"), add(first, "y")]);
  await site.stop(first);
  await new CatalogWriter(site.catalog).setMaintenance("a", "y", maintenance);
  const renamed = await site.start({ name: "b" });
  assert.equal(await site.found(), "b/x@a:80");
  assert.equal(site.catalog.node("a"), undefined);
  await site.stop(renamed);
  await site.start({ name: "b", address: "moved" });
  assert.equal(await site.found(), "b/x@moved:80");
});

testSite("a new directory adopts the services of its own host only", async (site) => {
  const diskless = await site.start({ files: undefined });
  await add(diskless, "x");
  await site.stop(diskless);
  const owner = await site.start();
  assert.equal(await site.found(), "a/x@a:80");
  await site.stop(owner);
  await site.start({ address: "other", files: new SimFileSystem() });
  assert.equal(await site.found(), "");
});

testSite(
  "an agent whose node another host has taken reports that, and gets the node back later",
  async (site) => {
    const node = await site.start();
    await add(node, "x");
    const { id: lease } = await site.client.lease.grant(30);
    await site.client.put(site.catalog.keys.alive("a"), "rival", { lease });
    await new CatalogWriter(site.catalog).deregisterNode("a");
    assert.equal(await site.found(), "");
    await assert.rejects(add(node, "y"), /a living host has that name/);
    await site.wait(30_000);
    assert.equal(await site.found(), "a/x@a:80");
  },
);

testSite(
  "an operator's change is adopted, even by an agent that was stopped; other changes are undone",
  async (site) => {
    const node = await site.start();
    await Promise.all([
      add(node, "x"),
      add(node, "y"),
      add(node, "z", { enableTagOverride: true }),
    ]);
    const operator = new CatalogWriter(site.catalog);
    await operator.setMaintenance("a", "x", maintenance);
    await node.writer.register("a", serviceOf("z", { port: 81, tags: ["set"] }));
    await node.writer.register("a", serviceOf("stray"));
    assert.equal(await site.found(), "a/y@a:80,a/z@a:80");
    await site.stop(node);
    await operator.deregister("a", "y");
    const next = await site.start();
    assert.equal(await site.found(), "a/z@a:80");
    await next.writer.deregister("a", "z");
    assert.equal(await site.found(), "a/z@a:80");
    assert.deepEqual(next.own.instance("z")?.definition.tags, ["set"]);
    assert.equal(
      (await site.client.range({ prefix: site.catalog.keys.request("a", "") })).count,
      0,
    );
  },
);

testSite("only its own agent removes a critical instance", async (site) => {
  const node = await site.start();
  await site.start({ name: "other", files: undefined });
  await add(node, "x", { checks: [checkOf("x", { deregisterAfterMillis: 60_000 })] });
  await site.stop(node);
  await site.wait(600_000);
  assert.equal(site.catalog.service("web").instances.length, 1);
  const next = await site.start();
  await site.wait(65_000);
  assert.deepEqual([site.catalog.service("web").instances, next.own.instances()], [[], []]);
});

testSite("a host that has left is gone until its agent starts again", async (site) => {
  const node = await site.start();
  await add(node, "x");
  await node.leave();
  await site.stop(node);
  await site.wait(2_000);
  assert.deepEqual([site.catalog.nodes(), site.catalog.services()], [[], []]);
  await (await site.start()).report("x", { status: "passing", output: "", by: "test" });
  assert.equal(await site.found(), "a/x@a:80");
});

testSite("a full disk fails the request, but takes no service down", async (site) => {
  const node = await site.start();
  await add(node, "x");
  site.files.setFaultPolicy(() => ({ kind: "error", errno: "ENOSPC" }));
  await assert.rejects(add(node, "y"), { errno: "ENOSPC" });
  await node.report("x", { status: "warning", output: "", by: "test" });
  assert.equal(await site.found(), "a/x@a:80,a/y@a:80");
  site.files.setFaultPolicy(undefined);
  await site.wait(2_000);
  node.catalog.client.close();
  site.files.crash();
  assert.equal((await site.start()).own.instances().length, 2);
});

testSite("a damaged directory gets what it lacks from the catalog", async (site) => {
  const node = await site.start();
  await add(node, "x");
  await site.stop(node);
  const at = Buffer.from(site.files.contents("/agent/registrations")).indexOf('["instance/x"');
  site.files.flipBit("/agent/registrations", at);
  await site.start();
  assert.equal(await site.found(), "a/x@a:80");
});

for (const files of [undefined, new SimFileSystem()])
  testSite(
    `dead services are removed from a store that is over its quota, ${files ? "with" : "without"} a directory`,
    async (site) => {
      const node = await site.start({ files });
      await Promise.all(["x", "y", "z"].map((id) => add(node, id)));
      await site.wait(1_000);
      site.isFull = true;
      await node.report("x", { status: "critical", output: "", by: "test" });
      await node.deregister("y");
      assert.equal(await site.found(), "a/z@a:80");
      assert.equal((await site.client.range({ prefix: site.catalog.registryRoot })).count, 1);
      await assert.rejects(node.setMaintenance("z", maintenance), { code: "no-space" });
      await site.stop(node);
      await site.wait(20_000);
      await site.start({ files });
    },
  );

testSite("a TTL that ends while the store is away does not begin anew", async (site) => {
  await add(await site.start(), "x", { checks: [checkOf("x", { intervalMillis: 60_000 })] });
  site.world.store.stop();
  await site.wait(70_000);
  site.world.store.start();
  await site.wait(8_000);
  assert.equal(await site.found(), "");
});

testSite("readers see no change while a restore is repaired", async (site) => {
  const node = await site.start();
  await add(node, "x");
  const backup = site.world.store.copy();
  await add(node, "y");
  await node.setMaintenance("x", maintenance);
  const seen = new Set<string>();
  site.catalog.subscribe("service:web", () => {
    seen.add(
      site.catalog
        .service("web")
        .available.map(({ definition }) => definition.id)
        .join(),
    );
  });
  site.world.store.restart(backup);
  await site.wait(20_000);
  assert.deepEqual([...seen], ["y"]);
});

testSite("readers see no former address while a restore is repaired", async (site) => {
  const node = await site.start();
  await add(node, "x", { address: "10.0.0.1" });
  const backup = site.world.store.copy();
  await add(node, "x", { address: "10.0.0.2" });
  await site.wait(1_000);
  const found = (): string => site.catalog.service("web").available.map(hostPortOf).join();
  const seen = new Set([found()]);
  site.catalog.subscribe("service:web", () => seen.add(found()));
  site.world.store.restart(backup);
  await site.wait(5_000);
  await add(node, "x", { address: "10.0.0.3" });
  await site.wait(1_000);
  assert.deepEqual([...seen], ["10.0.0.2:80", "10.0.0.3:80"]);
});

testSite(
  "a restore does not make the agent yield to an earlier boot of its own host",
  async (site) => {
    const first = await site.start();
    await add(first, "x");
    const backup = site.world.store.copy();
    await site.stop(first);
    await site.start({ address: "rebooted" });
    site.world.store.restart(backup);
    for (let look = 0; look < 10; look += 1) assert.match(await site.found(), /^a\/x@/);
  },
);

testSite("an id that is registered again during an outage inherits no state", async (site) => {
  const node = await site.start();
  await add(node, "x");
  await add(node, "y", { checks: [checkOf("y", { deregisterAfterMillis: 60_000 })] });
  await site.wait(15_000);
  site.world.store.stop();
  await site.wait(70_000);
  for (const id of ["x", "y"]) await node.deregister(id);
  await node.register(serviceOf("x", { checks: [checkOf("x", hour)] }), { by: "test" });
  await node.register(serviceOf("y"), { by: "test" });
  site.world.store.start();
  await site.wait(10_000);
  assert.equal(await site.found(), "a/y@a:80");
});

testSite("metadata in another order do not count as a change", async (site) => {
  const node = await site.start();
  await add(node, "x", { meta: { a: "1", b: "2" } });
  await add(node, "x", { meta: { b: "2", a: "1" } });
  assert.equal(node.unsyncedCount, 0);
});

testSite("a check that fails or is removed leaves no lease behind", async (site) => {
  const node = await site.start();
  await Promise.all([add(node, "x"), add(node, "y")]);
  const leases = site.catalog.service("web").instances.map(({ checks }) => checks[0]?.lease ?? 0n);
  await node.report("x", { status: "critical", output: "", by: "test" });
  await node.deregister("y");
  await site.wait(5_000);
  assert.equal(new Set([0n, ...leases]).size, 3);
  for (const lease of leases)
    assert.equal((await site.client.lease.timeToLive(lease)).ttlSeconds, -1);
});

testSite("an agent without a directory acknowledges only what the store has", async (site) => {
  const node = await site.start({ files: undefined });
  await Promise.all([add(node, "x"), add(node, "y")]);
  const beat = async (id: string, status: Status) =>
    await node.report(id, { status, output: "", by: "" });
  site.world.store.stop();
  // The first round begins before the agent has noticed the outage.
  for (const round of ["early", "late"]) {
    const changes = [
      add(node, "z"),
      node.deregister("x"),
      node.addCheck("x", checkOf("more"), { by: "test" }),
      node.removeCheck("x"),
      node.setMaintenance("x", maintenance),
      beat("y", "critical"),
    ];
    await beat("x", "passing");
    const outcomes = await Promise.allSettled(changes);
    assert.deepEqual(new Set(outcomes.map(({ status }) => status)), new Set(["rejected"]), round);
  }
  site.world.store.start();
  await site.wait(10_000);
  assert.equal(await site.found(), "a/x@a:80");
});

testSite("a short outage only delays a change at an agent without a directory", async (site) => {
  const node = await site.start({ files: undefined });
  site.world.store.stop();
  await site.wait(1_000);
  const added = add(node, "x");
  await site.wait(2_000);
  site.world.store.start();
  await added;
  assert.equal(await site.found(), "a/x@a:80");
});
