import assert from "node:assert/strict";
import { test } from "node:test";
import { SimFileSystem } from "../../../test/support/sim/index.ts";
import {
  Catalog,
  CatalogWriter,
  type CheckDefinition,
  concealedOf,
  LocalNode,
  openNodeDirectory,
  type Probe,
} from "@quorate/registry";
import { SimulatedStore } from "../../rule-store/test/simulated-store.ts";
import { checkOf, serviceOf } from "./definitions.ts";

const plain = {
  kind: "http",
  url: "http://web/health",
  method: "GET",
  headers: { Host: ["web"] },
  body: "",
  followsRedirects: true,
  tls: { serverName: "", skipVerify: false },
} as const;
const secretProbes: Readonly<Record<string, Probe>> = {
  header: { ...plain, headers: { "X-Anything": ["hunter2"] } },
  body: { ...plain, body: "hunter2" },
  password: { ...plain, url: "http://ann:hunter2@web/health" },
  user: { ...plain, url: "http://hunter2@web/health" },
  query: { ...plain, url: "http://web/health?key=hunter2" },
};
const secretChecks = Object.entries(secretProbes).map(([id, probe]) => checkOf(id, { probe }));
const service = serviceOf("x", { checks: secretChecks });
const maintenance = { reason: "disk", sinceMillis: 1, by: "ann" };

/** Agents of the node `a` on virtual time. */
class Site {
  readonly world = new SimulatedStore();
  readonly client = this.world.connect();
  readonly catalog = new Catalog(this.client);

  async start(files?: SimFileSystem, name = "a"): Promise<LocalNode> {
    const catalog = new Catalog(this.world.connect());
    const { random } = catalog.client.runtime;
    const findPlace = () => Promise.resolve("a");
    const directory = files && (await openNodeDirectory("/agent", { files, random, findPlace }));
    const node = new LocalNode(catalog, { name, address: "a", directory });
    await catalog.start();
    await node.start();
    return node;
  }

  async restart(node: LocalNode, files?: SimFileSystem, name?: string): Promise<LocalNode> {
    await node.close();
    node.catalog.close();
    return await this.start(files, name);
  }

  wait(millis: number): Promise<void> {
    return new Promise((resolve) => this.world.scheduler.schedule(millis, resolve));
  }

  /** The keys whose values show the secret. */
  async leaks(): Promise<readonly string[]> {
    const { kvs } = await this.client.getAll({ prefix: "/" });
    return kvs.filter((kv) => kv.text().includes("hunter2")).map((kv) => kv.keyText());
  }

  /** Writes a row as 0.6.0 did. */
  async putInstance(node: string, checks: readonly CheckDefinition[]): Promise<void> {
    const row = { ...service, checks };
    await this.client.put(this.catalog.keys.instance(node, row), JSON.stringify(row));
  }
}

/** Asserts that an agent has all that it needs to run the checks. */
async function assertRunnable({ own, writer, name }: LocalNode): Promise<void> {
  for (const [id, expected] of Object.entries(secretProbes)) {
    const { probe = plain } = own.check(id)?.check.definition ?? {};
    const concealed = concealedOf(probe);
    const found = concealed ? await writer.checkKeys.open(name, id, concealed.sealed) : probe;
    assert.deepEqual(found, expected, id);
  }
}

function testSite(title: string, run: (site: Site) => Promise<void>): void {
  test(title, async () => {
    const site = new Site();
    await site.world.settle(site.catalog.start().then(() => run(site)));
  });
}

for (const hasDirectory of [false, true]) {
  const how = `${hasDirectory ? "with" : "without"} a directory`;

  testSite(`no row ever shows the secrets of a check, ${how}`, async (site) => {
    const files = hasDirectory ? new SimFileSystem() : undefined;
    const seen: string[] = [];
    site.catalog.listen({
      onRows: ({ changes }) => {
        for (const { row } of changes)
          if (row && "definition" in row) seen.push(JSON.stringify(row.definition));
      },
    });
    const node = await site.start(files);
    await node.register(service, { by: "test" });
    await node.addCheck("", checkOf("own", { probe: { ...plain, body: "hunter2" } }), { by: "" });
    const count = seen.length;
    await node.register(service, { by: "test" });
    assert.equal(seen.length, count, "an unchanged registration writes nothing");
    await new CatalogWriter(site.catalog).setMaintenance("a", "x", maintenance);
    await site.wait(3_000);
    await assertRunnable(await site.restart(node, files));
    assert.doesNotMatch(seen.join(), /hunter2/);
    const { count: keyCount } = await site.client.range({ prefix: "/quorate/check-keys/" });
    assert.equal(keyCount, hasDirectory ? 0 : 1);
  });

  testSite(`the rows of 0.6.0 lose their secrets, and their checks go on, ${how}`, async (site) => {
    const old = await site.start();
    await old.close();
    await site.putInstance("a", secretChecks);
    const state = { status: "passing", sinceMillis: 7, by: "a", ttlSeconds: 14 };
    const { id: lease } = await site.client.lease.grant(14);
    const value = JSON.stringify({ ...state, output: "HTTP GET: 200 OK Output: hunter2" });
    await site.client.put(site.catalog.keys.state("a", "body"), value, { lease });
    const node = await site.restart(old, hasDirectory ? new SimFileSystem() : undefined);
    await site.wait(2_000);
    await node.report("body", { status: "passing", output: "HTTP GET: 200 OK", by: "a" });
    await site.wait(30_000);
    assert.deepEqual(await site.leaks(), []);
    await assertRunnable(node);
    const { status, sinceMillis } = site.catalog.check("a", "body")?.check ?? {};
    assert.deepEqual([status, sinceMillis], ["passing", 7]);
  });
}

testSite("a deputy mends external nodes, and leaves those of other agents alone", async (site) => {
  const writer = new CatalogWriter(site.catalog);
  const details = { HTTP: "http://db/?key=hunter2", Header: { A: ["hunter2"] }, Interval: "1s" };
  for (const [name, isExternal] of Object.entries({ far: true, old: false }))
    await writer.registerNode(name, { address: name, taggedAddresses: {}, meta: {}, isExternal });
  await site.putInstance("far", [checkOf("c", { probe: { kind: "external", details } })]);
  await site.putInstance("old", secretChecks);
  await site.start();
  await site.wait(3_000);
  assert.deepEqual(await site.leaks(), ["/quorate/catalog/services/web/old/x"]);
  assert.deepEqual(site.catalog.check("far", "c")?.check.definition?.probe, {
    kind: "external",
    details: { HTTP: "http://db/?key=xxxxx", Interval: "1s" },
  });
});

testSite("a sealed probe opens only for its own node and check", async (site) => {
  const { checkKeys } = new CatalogWriter(site.catalog);
  const [check] = await checkKeys.seal("a", secretChecks);
  const { sealed = "" } = concealedOf(check?.probe ?? plain) ?? {};
  assert.deepEqual(await checkKeys.open("a", "header", sealed), secretProbes["header"]);
  assert.equal(await checkKeys.open("b", "header", sealed), undefined);
  assert.equal(await checkKeys.open("a", "body", sealed), undefined);
  assert.equal(await checkKeys.open("a", "header", sealed.slice(0, -2)), undefined);
});

testSite("an agent puts back the key that a restore has lost", async (site) => {
  const node = await site.start();
  const backup = site.world.store.copy();
  await node.register(service, { by: "test" });
  site.world.store.restart(backup);
  await site.wait(10_000);
  await assertRunnable(await site.restart(node));
});

testSite(
  "a directory takes over an operator's secrets, and keeps them if renamed",
  async (site) => {
    const files = new SimFileSystem();
    const node = await site.start(files);
    await new CatalogWriter(site.catalog).register("a", service);
    assert.deepEqual(await site.leaks(), []);
    await site.wait(3_000);
    await assertRunnable(await site.restart(node, files, "b"));
  },
);

testSite("a check without secrets is stored as it is", async (site) => {
  const checks = [checkOf("c", { probe: plain })];
  await (await site.start()).register(serviceOf("x", { checks }), { by: "test" });
  assert.deepEqual(site.catalog.check("a", "c")?.check.definition?.probe, plain);
});
