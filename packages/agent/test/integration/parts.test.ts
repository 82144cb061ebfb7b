/** An agent that is no deputy, beside two that are. */
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { Registry } from "@quorate/recipes";
import { Catalog, catalogParts } from "@quorate/registry";
import { startAgent } from "../../../../test/support/agent-process.ts";
import { until } from "../../../../test/support/deadline.ts";
import { startMemberInProcess } from "../../../../test/support/member-in-process.ts";
import { stepsOf } from "../../../../test/support/steps.ts";

test("an agent that holds parts of the catalog", async (t) => {
  const step = stepsOf(t);
  await using cluster = await startMemberInProcess();
  await using client = connect({ endpoints: cluster.endpoints });
  const start = (node: string) => startAgent(cluster.endpoints, `--node=${node}`);
  const deputies = await Promise.all([start("a"), start("b")]);
  for (const each of deputies) t.after(() => each[Symbol.asyncDispose]());
  await using agent = await start("c");
  const get = (path: string) => fetch(agent.url + path);
  const text = async (path: string) => await (await get(path)).text();
  const put = async (path: string, body: object, { url } = agent) => {
    const response = await fetch(url + path, { method: "PUT", body: JSON.stringify(body) });
    assert.equal(response.status, 200, await response.clone().text());
    return (await response.json()) as { readonly ID?: string };
  };
  const register = (Node: string, Address: string, Service: string, at = deputies[0]) =>
    put("/v1/catalog/register", { Node, Address, Service: { Service, Tags: ["v1"] } }, at);
  const dns = new Resolver({ timeout: 60_000, tries: 1 });
  dns.setServers([`127.0.0.1:${agent.dnsPort}`]);
  await register("Rds.example", "127.0.1.1", "db");
  await register("cache", "127.0.1.2", "eu.cache");
  await register("queue", "127.0.1.3", "queue");

  await step("fetches what DNS asks for", async () => {
    assert.deepEqual(await dns.resolve4("v1.db.service.consul"), ["127.0.1.1"]);
    assert.deepEqual(await dns.resolve4("rds.example.node.consul"), ["127.0.1.1"]);
    assert.deepEqual(await dns.reverse("127.0.1.2"), ["cache.node.dc1.consul"]);
    await assert.rejects(dns.resolve4("cache.service.consul"), { code: "ENODATA" });
    await assert.rejects(dns.resolve4("none.service.consul"), { code: "ENOTFOUND" });
  });

  await step("wakes a blocking query, and finds a node in another case", async () => {
    const index = (await get("/v1/health/service/web")).headers.get("x-consul-index");
    const waiting = text(`/v1/health/service/web?index=${index}`);
    await register("front", "127.0.1.4", "web");
    assert.match(await waiting, /127\.0\.1\.4/);
    assert.match(await text("/v1/catalog/node/FRONT"), /"Node":"front"/);
  });

  await step("serves and steers an instance that has registered itself on its host", async () => {
    const instance = { service: "cart", id: "cart-1", address: "c:80" };
    await using own = await new Registry(client).register(instance);
    const shows = (path: string, pattern: RegExp) =>
      until(120_000, path, async () => pattern.test(await text(path)) || undefined);
    await shows("/v1/catalog/node/c", /"cart-1"/);
    await shows("/v1/health/node/c", /"service:cart-1"/);
    for (const path of ["/v1/agent/maintenance", "/v1/agent/service/maintenance/cart-1"])
      for (const enable of [true, false]) {
        const { status } = await fetch(`${agent.url}${path}?enable=${enable}`, { method: "PUT" });
        assert.equal(status, 200);
        await shows("/v1/health/service/cart?passing", enable ? /^\[\]$/ : /"Node":"c"/);
        const state = enable ? "withdrawn" : "registered";
        await until(120_000, state, async () => own.state === state || undefined);
      }
    await own.update({ address: "127.0.1.9:80" });
    const passing = async () => (await fetch(`${deputies[0]?.url}/v1/health/state/passing`)).text();
    const onNoNode = /"Node":"127.0.1.9","CheckID":"service:cart-1"/;
    await until(120_000, "its check", async () => onNoNode.test(await passing()) || undefined);
  });

  await step("changes another node, and one agent writes the copy", async () => {
    await register("mail", "127.0.1.5", "smtp", agent);
    const key = "/quorate/registry/smtp/mail:smtp";
    assert.equal((await until(120_000, "the copy", () => client.get(key))).version, 1);
    const { ID } = await put("/v1/session/create", { Node: "mail", Checks: [] });
    await put("/v1/catalog/deregister", { Node: "mail" });
    const isOver = async () => (await text(`/v1/session/info/${ID}`)) === "[]" || undefined;
    await until(120_000, "the end of the session", isOver);
  });

  await step("holds everything only once it is asked about everything", async () => {
    const metrics = await text("/metrics");
    assert.match(metrics, /^quorate_agent_catalog_whole 0$/m);
    assert.match(metrics, /^quorate_agent_instances{service="db",state="passing"} 1$/m);
    assert.doesNotMatch(metrics, /service="(queue|eu\.cache)"/);
    assert.match(await text("/v1/catalog/services"), /"queue":\["v1"\]/);
    assert.match(await text("/metrics"), /^quorate_agent_catalog_whole 1$/m);
  });
});

test("a member serves parts of 16 catalogs; a further one is mirrored, or takes the place of one that nobody follows", async (t) => {
  await using cluster = await startMemberInProcess();
  await using client = connect({ endpoints: cluster.endpoints });
  const open = async (prefix: string): Promise<Catalog> => {
    const root = `/${prefix}/catalog/`;
    const registryRoot = `/${prefix}/registry/`;
    const catalog = new Catalog(client, { root, registryRoot, isPartial: true });
    t.after(() => catalog.close());
    catalog.keep(catalogParts.deputies);
    await catalog.start();
    return catalog;
  };
  const served = await Promise.all(Array.from({ length: 16 }, (_, at) => open(`p${at}`)));
  assert.ok(served.every(({ isWhole }) => !isWhole));
  assert.ok((await open("mirrored")).isWhole);

  served[0]?.close();
  await until(120_000, "a free place", async () => !(await open("late")).isWhole || undefined);
});

test("a request can still read its node if the agent has stopped being a deputy meanwhile", async (t) => {
  await using cluster = await startMemberInProcess();
  await using client = connect({ endpoints: cluster.endpoints });
  const catalog = new Catalog(client, { isPartial: true });
  t.after(() => catalog.close());
  const release = catalog.keep(catalogParts.whole);
  await catalog.start();
  await catalog.acquire(catalogParts.node("mail"));
  release();
  assert.equal(catalog.instancesOf("mail").size, 0);
});
