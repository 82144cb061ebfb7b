import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { Registry } from "@quorate/recipes";
import {
  Catalog,
  CatalogWriter,
  foreignFormats,
  hostPortOf,
  LocalNode,
  readService,
  serviceTopic,
  type CatalogOptions,
  type CheckDefinition,
  type Instance,
  type Status,
} from "@quorate/registry";
import { SimulatedStore } from "../../rule-store/test/simulated-store.ts";
import { checkOf, serviceOf } from "./definitions.ts";

/** An agent of the node `host`, on virtual time. */
class Host {
  readonly world = new SimulatedStore();
  readonly client = this.world.connect();
  readonly catalog: Catalog;
  readonly node: LocalNode;

  constructor(options: CatalogOptions) {
    this.catalog = new Catalog(this.client, options);
    this.node = new LocalNode(this.catalog, {
      ...{ name: "host", address: "10.0.0.1" },
      removeDeadAfterMillis: 60_000,
    });
  }

  wait(millis: number): Promise<void> {
    return new Promise((resolve) => this.world.scheduler.schedule(millis, resolve));
  }

  /** Registers instances with a passing check of the same id. */
  async add(ids: readonly string[], check: Partial<CheckDefinition> = {}): Promise<void> {
    for (const id of ids) {
      const options = { by: "test", statuses: new Map([[id, "passing" as const]]) };
      await this.node.register(serviceOf(id, { checks: [checkOf(id, check)] }), options);
    }
  }

  async report(ids: readonly string[], status: Status, output = ""): Promise<void> {
    for (const id of ids) await this.node.report(id, { status, output, by: "test" });
  }
}

function testHost(title: string, run: (host: Host) => Promise<void>, options: CatalogOptions = {}) {
  test(title, async () => {
    const host = new Host(options);
    await host.world.settle(host.catalog.start().then(() => host.node.start()));
    await host.world.settle(run(host));
  });
}

function idsOf(instances: Iterable<Instance>): string {
  return Array.from(instances, ({ definition }) => definition.id).join("");
}

testHost("a heartbeat or registration that changes nothing writes nothing", async (host) => {
  await host.add(["a"]);
  await host.add(["b"], { probe: { kind: "tcp", address: "b:80" } });
  await host.wait(1_000);
  let writes = 0;
  host.world.store.onRevision = () => (writes += 1);
  for (let beat = 0; beat < 10; beat += 1) {
    await host.report(["a", "b"], "passing", `beat ${beat}`);
    await host.wait(9_000);
  }
  await host.add(["a"]);
  assert.equal(writes, 0);
  const { available } = host.catalog.service("web");
  assert.deepEqual(
    available.flatMap(({ checks }) => checks.map((check) => host.node.outputOf(check))),
    ["", "beat 9"],
  );
});

testHost("new outputs of failing checks are written together, once a minute", async (host) => {
  await host.add(["a", "b"]);
  await host.report(["a"], "critical", "refused");
  await host.report(["b"], "warning", "refused");
  const checks = () => host.catalog.service("web").instances.flatMap((each) => each.checks);
  const states = () => checks().map((it) => [it.status, it.sinceMillis, it.lease]);
  const before = states();
  let writes = 0;
  for (let beat = 0; beat < 9; beat += 1) {
    await host.report(["a"], "critical", `slow ${beat}`);
    await host.report(["b"], "warning", `slow ${beat}`);
    await host.wait(9_000);
    host.world.store.onRevision = () => (writes += 1);
  }
  assert.deepEqual(
    [checks().map(({ output }) => output), states(), writes],
    [["slow 6", "slow 6"], before, 1],
  );
});

testHost("registrations share a transaction, and only those at fault fail", async (host) => {
  const register = (id: string, checkId: string, port = 80): Promise<string> =>
    host.node.register(serviceOf(id, { port, checks: [checkOf(checkId)] }), { by: "test" }).then(
      () => id,
      () => "-",
    );
  const all = (): readonly Instance[] => host.catalog.service("web").instances;
  await Promise.all([register("a", "a"), register("b", "b"), register("c", "c")]);
  assert.equal(idsOf(all()), "abc");
  assert.equal(new Set(all().map(({ modRevision }) => modRevision)).size, 1);
  const mixed = [
    register("d", "d"),
    register("e", "a"),
    register("f", "f"),
    register("d", "d", 81),
  ];
  assert.deepEqual(await Promise.all(mixed), ["d", "-", "f", "d"]);
  assert.equal(idsOf(all()), "abcdf");
  await Promise.all(Array.from({ length: 300 }, (_, at) => register(`n${at}`, `n${at}`)));
  assert.equal(all().length, 305);
});

testHost("an IPv6 address may be registered in brackets", async ({ node, catalog }) => {
  await node.register(serviceOf("a", { address: "[2001:db8::1]" }), { by: "test" });
  assert.deepEqual(catalog.service("web").available.map(hostPortOf), ["[2001:db8::1]:80"]);
});

test("the log names each prefix that cannot be read", async () => {
  const world = new SimulatedStore();
  const client = world.connect();
  const prefixes = new Set<unknown>();
  const logged = new Promise<void>((resolve) => {
    const warn = (_: string, { prefix }: { prefix?: string }) => {
      if (prefix !== undefined && prefixes.add(prefix).size === 3) resolve();
    };
    Object.assign(client.runtime, { logger: { warn, info() {}, debug() {} } });
  });
  world.store.stop();
  using catalog = new Catalog(client, { sources: [{ format: "go-zero", prefix: "rpc/" }] });
  void catalog.start();
  await world.settle(logged);
  assert.deepEqual(prefixes, new Set(["/quorate/catalog/", "/quorate/registry/", "rpc/"]));
});

testHost("a probed check that becomes a TTL check expires", async (host) => {
  await host.add(["a", "b"], { probe: { kind: "tcp", address: "a:80" }, intervalMillis: 6_000 });
  await host.add(["a"], { intervalMillis: 10_000 });
  await host.wait(11_000);
  assert.equal(idsOf(host.catalog.service("web").available), "b");
});

testHost(
  "instances that fail together stay available, marked, until enough are healthy",
  async (host) => {
    const state = (): string[] => {
      const service = host.catalog.service("web");
      return [idsOf(service.available), idsOf(service.protected)];
    };
    await host.add(["a", "b", "c", "d", "e", "f"], { intervalMillis: 3_600_000 });
    await host.report(["a"], "critical");
    await host.wait(61_000);
    await host.report(["b", "c"], "critical");
    assert.deepEqual(state(), ["def", ""], "three of five are healthy");
    await host.report(["d"], "critical");
    assert.deepEqual(state(), ["bcdef", "bcd"], "the old failure is not part of it");
    await host.wait(61_000);
    await host.report(["e"], "critical");
    assert.deepEqual(state(), ["bcdef", "bcde"], "a later failure joins");
    await host.node.writer.setMaintenance("host", "b", { reason: "", sinceMillis: 0, by: "ann" });
    assert.deepEqual(state(), ["cdef", "cde"], "maintenance is meant");
    await host.report(["c"], "passing");
    assert.deepEqual(state(), ["cf", ""]);
  },
  { protectionThreshold: 0.5 },
);

testHost("maintenance and changes of state say why, by whom and when", async (host) => {
  const { catalog, node } = host;
  const checks = (): unknown =>
    catalog
      .service("web")
      .instances[0]?.checks.map((it) => [it.status, it.output || it.notes, it.by, it.sinceMillis]);
  await host.add(["a"]);
  const nowMillis = host.client.runtime.clock.wallMillis();
  await node.report("a", { status: "warning", output: "slow", by: "bob" });
  await node.writer.setMaintenance("host", "a", { reason: "new disk", sinceMillis: 7, by: "ann" });
  await node.register(serviceOf("a", { port: 81 }), { by: "a" });
  assert.deepEqual(checks(), [
    ["warning", "slow", "bob", nowMillis],
    ["critical", "new disk", "ann", 7],
  ]);
  assert.equal(idsOf(catalog.service("web").available), "");
  await node.writer.setMaintenance("host", "a", undefined);
  assert.equal(idsOf(catalog.service("web").available), "a");
  await node.writer.setMaintenance("host", "", { reason: "reboot", sinceMillis: 8, by: "ann" });
  assert.equal(idsOf(catalog.service("web").available), "");
});

testHost(
  "a later catalog knows when a TTL expired or a node died, and recording that wakes no query",
  async (host) => {
    const other = new LocalNode(new Catalog(host.client), { name: "other", address: "10.0.0.2" });
    await other.catalog.start().then(() => other.start());
    const options = { by: "test", statuses: new Map([["b", "passing" as const]]) };
    await other.register(serviceOf("b", { service: "mail", checks: [checkOf("b")] }), options);
    await other.close();
    await host.add(["a"]);
    let wakes = 0;
    host.catalog.subscribe(serviceTopic("web"), () => (wakes += 1));
    const dueMillis = host.client.runtime.clock.wallMillis() + 10_000;
    await host.wait(60_000);
    using later = new Catalog(host.client);
    await later.start();
    for (const name of ["web", "mail"]) {
      const { output, sinceMillis } = later.service(name).instances[0]?.checks[0] ?? assert.fail();
      assert.deepEqual([output, Math.abs(sinceMillis - dueMillis) < 2_000], ["TTL expired", true]);
    }
    assert.equal(wakes, 1);
    const diedMillis = (catalog: Catalog) => catalog.node("other")?.checks[0]?.sinceMillis;
    assert.equal(diedMillis(later), diedMillis(host.catalog));
    assert.deepEqual(await readService(host.client, "mail"), later.service("mail"));
    const back = new LocalNode(new Catalog(host.client), { name: "other", address: "10.0.0.2" });
    await back.catalog.start().then(() => back.start());
    await host.wait(5_000);
    assert.equal(await host.client.get(later.keys.state("other", "serfHealth")), undefined);
  },
);

testHost(
  "an instance is removed when it has been critical without a break for deregisterAfterMillis",
  async (host) => {
    await host.add(["a"], { deregisterAfterMillis: 30_000 });
    await host.add(["b"]);
    await host.wait(35_000);
    await host.report(["a"], "passing");
    await host.wait(39_000);
    assert.equal(idsOf(host.catalog.service("web").instances), "ab");
    await host.wait(4_000);
    assert.equal(idsOf(host.catalog.service("web").instances), "b");
    assert.throws(() => host.node.report("a", { status: "passing", output: "", by: "a" }), {
      code: "not-found",
    });
  },
);

testHost("a node that stays dead is removed, and an external one never", async (host) => {
  const writer = new CatalogWriter(host.catalog);
  for (const isExternal of [false, true]) {
    const name = isExternal ? "external" : "dead";
    await writer.registerNode(name, { address: name, meta: {}, taggedAddresses: {}, isExternal });
    await writer.register(name, serviceOf(name));
  }
  const names = (): string[] => host.catalog.nodes().map(({ name }) => name);
  await host.wait(58_000);
  assert.deepEqual(names(), ["dead", "external", "host"]);
  await host.wait(4_000);
  assert.deepEqual(names(), ["external", "host"]);
  assert.equal(idsOf(host.catalog.service("web").instances), "external");
});

testHost(
  "an invalid registration is rejected, and an invalid row in the store is skipped",
  async (host) => {
    const register = (...given: Parameters<typeof serviceOf>): Promise<void> =>
      host.node.register(serviceOf(...given), { by: "test" });
    await host.add(["a"]);
    await assert.rejects(register("b", { port: 65_536 }), /Cannot register "b": port/);
    await assert.rejects(register("b", { checks: [checkOf("a")] }), /another service/);
    const checks = Array.from({ length: 51 }, (_, place) => checkOf(`${place}`));
    await assert.rejects(register("b", { checks }), /more than 50 checks/);
    const key = host.catalog.keys.instance("host", serviceOf("a"));
    await host.catalog.waitFor((await host.client.put(key, "{")).revision, 1_000);
    assert.deepEqual([...host.catalog.invalid], [[key, "the value is not JSON"]]);
    assert.equal(idsOf(host.catalog.service("web").instances), "");
  },
);

testHost("the index of a service changes with that service only", async (host) => {
  await host.add(["a"]);
  const late = new Catalog(host.world.connect());
  await host.node.register(serviceOf("b", { service: "api" }), { by: "test" });
  await late.start();
  const topic = serviceTopic("WEB");
  const indexes = [] as number[];
  const before = late.indexOf(topic);
  late.subscribe(topic, () => indexes.push(late.indexOf(topic)));
  const absent = late.indexOf(serviceTopic("absent"));
  await host.node.deregister("b");
  assert.equal(late.indexOf(topic), before);
  assert.equal(late.indexOf(serviceTopic("absent")), absent);
  await host.node.deregister("a");
  assert.deepEqual(
    indexes.map((index) => index > before),
    [true],
  );
});

testHost(
  "the catalog shows Registry's instances, and Registry finds the catalog's healthy ones",
  async (host) => {
    const registry = new Registry(host.world.connect());
    const own = { service: "web", id: "r", address: "10.0.0.9:90", tags: ["blue"] };
    const registration = await registry.register(own);
    await host.add(["a", "b", "c"]);
    await host.report(["b"], "warning");
    await host.report(["c"], "critical");
    await host.wait(200);
    const { instances } = await registry.resolve("web");
    assert.deepEqual(instances.map(({ id, address }) => `${id} ${address}`).sort(), [
      "host:a 10.0.0.1:80",
      "host:b 10.0.0.1:80",
      "r 10.0.0.9:90",
    ]);
    const [first, ...others] = host.catalog.service("web").instances;
    assert.deepEqual([first && hostPortOf(first), first?.definition.tags], [own.address, own.tags]);
    assert.equal(idsOf(others), "abc", "copies are not shown");
    await registration.close();
    assert.equal(idsOf(host.catalog.service("web").instances), "abc");
  },
);

testHost("readService returns the same instances as a new Catalog", async (host) => {
  const { client, node, catalog } = host;
  await new Registry(client).register({ service: "Web", id: "r", address: "10.0.0.9:90" });
  await host.add(["a", "b", "c"]);
  await host.report(["b"], "warning", "slow");
  await node.register(serviceOf("d", { service: "WEB" }), { by: "test" });
  await node.register(serviceOf("e", { service: "mail" }), { by: "test" });
  await client.put(catalog.keys.instance("host", serviceOf("e")), JSON.stringify(serviceOf("e")));
  const far = { ...catalog.node("host")?.definition, isExternal: true, checks: [checkOf("disk")] };
  const state = { status: "warning", output: "full", sinceMillis: 1, by: "test", ttlSeconds: 0 };
  await client.put(catalog.keys.node("far"), JSON.stringify(far));
  await client.put(catalog.keys.state("far", "disk"), JSON.stringify(state));
  await client.put(catalog.keys.instance("far", serviceOf("f")), JSON.stringify(serviceOf("f")));
  await host.wait(200);
  using fresh = new Catalog(client);
  await fresh.start();
  const alone = await readService(client, "web");
  // Each reader has its own time at which it first saw an agent alive.
  const shown = (service: unknown): string =>
    inspect(service, { depth: null, sorted: true }).replace(/sinceMillis: \d{4,}/g, "");
  assert.equal(idsOf(alone?.instances ?? []), "rfabcd");
  assert.equal(shown(alone), shown(fresh.service("web")));
  assert.equal(await readService(client, "web", { maxInstances: 5 }), undefined);
});

testHost("checkOwners follows checks as they change, move and go", async (host) => {
  const { client, node, catalog } = host;
  const owners = (...statuses: Status[]): string => {
    const found = catalog.checkOwners(statuses);
    return found
      .map((each) => ("node" in each ? each.definition.id : each.name))
      .sort()
      .join();
  };
  const registry = new Registry(client);
  const guest = await registry.register({ service: "web", id: "guest", address: "10.0.0.1:90" });
  await registry.register({ service: "web", id: "stray", address: "10.0.0.9:90" });
  await host.add(["a", "b", "c"]);
  await host.report(["b"], "warning");
  await host.report(["c"], "critical");
  await host.wait(200);
  assert.deepEqual(
    [owners("passing"), owners("warning"), owners("critical")],
    ["a,guest,host,stray", "b", "c"],
  );

  await host.report(["b"], "passing");
  await node.register(serviceOf("c", { service: "mail", checks: [checkOf("c")] }), { by: "test" });
  await node.setMaintenance("a", { reason: "repair", sinceMillis: 1, by: "test" });
  await guest[Symbol.asyncDispose]();
  await host.wait(200);
  assert.deepEqual([owners("warning"), owners("critical")], ["", "a,c"]);
  assert.equal(owners("passing", "critical"), "a,b,c,host,stray");

  await node.close();
  await new CatalogWriter(catalog).deregisterNode("host");
  assert.equal(owners("passing", "warning", "critical"), "stray");
});

const foreignRows = [
  ["grpc", "g/web/h:1", '{"Op":0,"Addr":"h:1","Metadata":null}', "h:1 h:1 {}"],
  ["go-zero", "z/web/7587", "[::1]:2", "7587 [::1]:2 {}"],
  [
    "kratos",
    "/microservices/web/k",
    '{"id":"k","name":"web","version":"v1","metadata":null,"endpoints":["grpc://h:3?isSecure=false","http://h:4"]}',
    'k h:3 {"version":"v1"}',
  ],
  [
    "go-micro",
    "/micro/registry/web/m",
    '{"name":"web","version":"","endpoints":[{}],"nodes":[{"id":"m","address":"h:5","metadata":{"a":"b"}}]}',
    'm h:5 {"a":"b"}',
  ],
  ["skydns", "/skydns/local/web/x1", '{"host":"10.0.0.6","port":6,"ttl":60}', "x1 10.0.0.6:6 {}"],
] as const;

for (const [format, key, value, expected] of foreignRows) {
  const prefix = foreignFormats[format] || key.slice(0, 2);
  testHost(
    `a registration of ${format} is shown as long as it exists`,
    async ({ client, catalog }) => {
      await client.put(key, value);
      await client.put(`${key}-bad`, "not an address");
      const shown = catalog
        .service("web")
        .available.map(
          (it) => `${it.definition.id} ${hostPortOf(it)} ${JSON.stringify(it.definition.meta)}`,
        );
      await client.delete(key);
      await catalog.sync(1_000);
      assert.deepEqual(shown, [expected]);
      assert.deepEqual([catalog.services(), [...catalog.invalid.keys()]], [[], [`${key}-bad`]]);
    },
    { sources: [{ format, prefix }] },
  );
  testHost(
    `a key of ${format} below one service's prefix adds nothing to another service`,
    async ({ client, catalog }) => {
      await client.put(key.replace("/web/", "/shop/web/"), value);
      await catalog.sync(1_000);
      assert.deepEqual(
        catalog.services().map(({ instances }) => instances[0]?.definition.service),
        [format === "skydns" ? "web.shop" : "shop/web"],
      );
    },
    { sources: [{ format, prefix }] },
  );
}

testHost(
  "a row of another service with the same id does not displace an instance",
  async (host) => {
    await host.add(["a"]);
    const rival = serviceOf("a", { service: "db" });
    const key = host.catalog.keys.instance("host", rival);
    for (const write of [
      () => host.client.put(key, JSON.stringify(rival)),
      () => host.client.delete(key),
    ]) {
      await host.catalog.waitFor((await write()).revision, 5_000);
      assert.deepEqual(
        ["web", "db"].map((name) => idsOf(host.catalog.service(name).available)),
        ["a", ""],
      );
    }
  },
);
