/**
 * Tests that each cause of trouble reaches the report for the doctor. The store and the time are
 * simulated.
 */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:http";
import { connect as connectTcp } from "node:net";
import { test, type TestContext } from "node:test";
import { until } from "../../../test/support/deadline.ts";
import { CallError, type ChannelFactory, services } from "@quorate/client";
import { parseCheck } from "@quorate/consul-api";
import { noopLogger, toFields } from "@quorate/platform";
import { Catalog, CatalogWriter, readAgentReports } from "@quorate/registry";
import { encode } from "dns-packet";
import { serviceOf } from "../../registry/test/definitions.ts";
import { SimulatedStore } from "../../rule-store/test/simulated-store.ts";
import { Agent } from "../src/agent.ts";
import { commandLine } from "../src/options.ts";

const denied = new CallError(7, "etcdserver: permission denied");
const broken = new CallError(13, "broken");

function createSite(t: TestContext) {
  const world = new SimulatedStore();
  const reader = world.connect();
  const store: { hasUsers: boolean; refuse(path: string, text: string): CallError | false } = {
    hasUsers: false,
    refuse: () => false,
  };
  let pausedMillis = 0;
  const pause = (millis: number): void => void (pausedMillis += millis);
  const { authStatus } = services.auth;
  const createChannel: ChannelFactory = (...given) => {
    const channel = world.store.factory(...given);
    return {
      ...channel,
      unary: (path, request, settings, onOutcome) => {
        const outcome =
          path === authStatus.path
            ? authStatus.encodeResponse({ header: {}, enabled: store.hasUsers })
            : store.refuse(path, Buffer.from(request).toString());
        if (!outcome) return channel.unary(path, request, settings, onOutcome);
        return world.scheduler.schedule(5, () => onOutcome(outcome));
      },
    };
  };
  const create = (...flags: readonly string[]): Agent => {
    const addresses = ["--http-address=127.0.0.1:0", "--dns-address=127.0.0.1:0"];
    const words = ["--node=h1", "--advertise-address=127.0.0.1", ...addresses, ...flags];
    const parsed = commandLine.parse(words, {});
    assert.ok(parsed.kind === "run", JSON.stringify(parsed));
    const client = world.connect(createChannel);
    client.runtime.clock.monotonicMillis = () => world.scheduler.nowMillis + pausedMillis;
    const agent = new Agent(parsed.options, client, noopLogger);
    t.after(() => world.settle(agent.close()));
    return agent;
  };
  const problemsAfter = async (millis: number): Promise<string> => {
    await world.scheduler.advanceAndDrain(millis);
    const reports = await world.settle(readAgentReports(reader, "/quorate/", {}));
    assert.equal(reports.length, 1);
    return reports.flatMap(({ problems }) => problems.map(({ code }) => code)).join(" ");
  };
  const register = async (id: string, fields: Parameters<typeof serviceOf>[1]): Promise<void> => {
    const writer = new CatalogWriter(catalog);
    await world.settle(writer.register("h1", serviceOf(id, fields), { states: new Map() }));
    await world.scheduler.advanceAndDrain(100);
  };
  const catalog = new Catalog(reader);
  const start = async (...flags: readonly string[]) => {
    await world.settle(catalog.start());
    return await world.settle(create(...flags).start());
  };
  return { world, store, pause, create, start, register, problemsAfter };
}

async function queryWeb(port: number): Promise<void> {
  const socket = createSocket("udp4");
  const questions = [{ type: "A", name: "web.service.consul" } as const];
  socket.send(encode({ type: "query", id: 1, questions }), port, "127.0.0.1");
  await once(socket, "message");
  socket.close();
}

test("dns-truncates: a response that does not fit into UDP, for ten minutes", async (t) => {
  const site = createSite(t);
  const { dnsPort } = await site.start();
  for (let at = 1; at <= 40; at++) await site.register(`${at}`, { address: `127.0.1.${at}` });
  assert.equal(await site.problemsAfter(6_000), "");
  await queryWeb(dnsPort);
  assert.equal(await site.problemsAfter(6_000), "dns-truncates");
  assert.equal(await site.problemsAfter(600_000), "");
});

test("dns-needs-recursors: a service whose address is an outside name", async (t) => {
  const site = createSite(t);
  const { dnsPort } = await site.start();
  await site.register("a", { address: "db.example" });
  await queryWeb(dnsPort);
  assert.equal(await site.problemsAfter(6_000), "dns-needs-recursors");
});

test("dns-restricted: a token that reads no service, until it refuses a query", async (t) => {
  const site = createSite(t);
  const { dnsPort } = await site.start("--acl-default-policy=deny");
  await site.register("a", {});
  assert.equal(await site.problemsAfter(6_000), "dns-restricted");
  await queryWeb(dnsPort);
  assert.equal(await site.problemsAfter(6_000), "dns-refuses");
});

test("agent-drops-connections: more connections than the limit", async (t) => {
  const site = createSite(t);
  const { httpPort } = await site.start("--http-max-connections=1");
  const sockets = [1, 2].map(() => connectTcp(httpPort, "127.0.0.1").on("error", () => {}));
  await new Promise((resolve) => sockets.map((each) => each.resume().on("close", resolve)));
  for (const each of sockets) each.destroy();
  assert.equal(await site.problemsAfter(6_000), "agent-drops-connections");
});

test("agent-not-in-sync: a catalog that cannot be read again after a restore", async (t) => {
  const site = createSite(t);
  await site.start();
  site.store.refuse = (path, text) =>
    path === services.kv.range.path && text.includes("/catalog/") && broken;
  site.world.store.restart();
  assert.equal(await site.problemsAfter(25_000), "");
  assert.equal(await site.problemsAfter(35_000), "agent-not-in-sync");
  site.store.refuse = () => false;
  assert.equal(await site.problemsAfter(60_000), "");
});

test("agent-cannot-probe: a probe that times out while the agent stands still", async (t) => {
  const site = createSite(t);
  const silent = createServer().listen(0, "127.0.0.1");
  t.after(() => silent.close().closeAllConnections());
  await once(silent, "listening");
  const HTTP = `http://127.0.0.1:${toFields(silent.address())["port"]}`;
  const { definition } = parseCheck({ Name: "c", HTTP, Interval: "1s", Timeout: "5s" });
  await site.start();
  await site.register("a", { checks: [definition] });
  assert.equal(await site.problemsAfter(2_000), "");
  site.pause(5_000);
  assert.equal(await site.problemsAfter(12_000), "agent-cannot-probe");
});

test("agent-refuses-callers: the tokens can no longer be read", async (t) => {
  const site = createSite(t);
  site.store.hasUsers = true;
  await site.start();
  site.store.refuse = (path, text) =>
    path !== services.kv.put.path && text.includes("/acl/") && denied;
  assert.equal(await site.problemsAfter(25_000), "agent-lacks-permissions agent-refuses-callers");
  site.store.refuse = () => false;
  assert.equal(await site.problemsAfter(20_000), "");
});

test("agent-cannot-start: an address that is taken", async (t) => {
  const site = createSite(t);
  const { httpPort } = await site.start();
  const second = site.create(`--http-address=127.0.0.1:${httpPort}`);
  await assert.rejects(site.world.settle(second.start()), { code: "EADDRINUSE" });
  assert.equal(await site.problemsAfter(0), "agent-cannot-start");
});

test("agent-without-metrics-port: a port that is taken, while the agent serves", async (t) => {
  const site = createSite(t);
  const other = createServer().listen(0, "127.0.0.1");
  t.after(() => other.close());
  await once(other, "listening");
  const address = `127.0.0.1:${toFields(other.address())["port"]}`;
  const { dnsPort } = await site.start(`--metrics-address=${address}`);
  await queryWeb(dnsPort);
  assert.equal(await site.problemsAfter(6_000), "agent-without-metrics-port");
  other.close();
  await until(30_000, "the port", () => fetch(`http://${address}/metrics`).catch(() => undefined));
});
