/** What comes and goes during the soak. Every name is new, unless it says otherwise. */
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { get } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

/** An agent. */
export interface Target {
  readonly url: string;
  readonly dnsPort: number;
}

/** One life of one thing: it comes, is used, and goes. */
export type Life = (agent: Target, name: string, count: number) => Promise<void>;

async function put({ url }: Target, path: string, body: unknown = {}): Promise<string> {
  const response = await fetch(`${url}/v1/${path}`, { method: "PUT", body: JSON.stringify(body) });
  const text = await response.text();
  assert.equal(response.status, 200, `${path}: ${text}`);
  return text;
}

/**
 * A blocking query whose client leaves. An aborted `fetch` would leave a new, unused connection in its pool.
 * `node:http` ends that with status 408 after a minute, which a request that takes it just then gets as its response.
 */
async function abandon({ url }: Target, path: string): Promise<void> {
  const request = get(`${url}/v1/${path}index=999999999999`, {
    signal: AbortSignal.timeout(1_000),
  });
  await assert.rejects(once(request, "response"), { name: "AbortError" }, `${path} did not block`);
}

export const lives: Readonly<Record<string, Life>> = {
  async heartbeats(agent, ID, count) {
    const Check = { TTL: "24h", Status: "passing" };
    await put(agent, "agent/service/register", { ID, Name: `web-${count % 2}`, Port: 80, Check });
    for (const word of ["pass", "fail", "pass"]) {
      await sleep(3_000);
      await put(agent, `agent/check/${word}/service:${ID}?note=${count}`);
    }
    await put(agent, `agent/service/deregister/${ID}`);
  },
  async probes(agent, ID, count) {
    const Checks = [
      { HTTP: `${agent.url}/livez`, Interval: "2s" },
      { TCP: "127.0.0.1:1", Interval: "2s" },
      { TCP: new URL(agent.url).host, Interval: `${count + 60}s` },
    ];
    await put(agent, "agent/service/register", { ID, Name: "probed", Port: 80, Checks });
    await sleep(5_000);
    await put(agent, `agent/service/maintenance/${ID}?enable=true`);
    await put(agent, `agent/service/deregister/${ID}`);
  },
  /** The agent removes it after a minute. */
  async crash(agent, ID) {
    const Check = { TTL: "2s", Status: "passing", DeregisterCriticalServiceAfter: "1m" };
    await put(agent, "agent/service/register", { ID, Name: "crashing", Port: 80, Check });
  },
  async externalNode(agent, ID, count) {
    const Node = `outside-${new URL(agent.url).port}-${count % 50}`;
    const Check = { CheckID: ID, ServiceID: ID, Status: "passing" };
    const Service = { ID, Service: "outside" };
    await put(agent, "catalog/register", { Node, Address: "127.0.0.9", Service, Check });
    await sleep(3_000);
    await put(agent, "catalog/deregister", { Node });
  },
  /** Every second session is left to expire. */
  async lock(agent, name, count) {
    const TTL = count % 2 === 0 ? "24h" : "10s";
    const { ID } = JSON.parse(await put(agent, "session/create", { TTL, Behavior: "delete" }));
    assert.equal(await put(agent, `kv/locks/${name}?acquire=${ID}`), "true");
    await abandon(agent, `kv/locks/${name}?`);
    if (TTL === "24h") await put(agent, `session/destroy/${ID}`);
  },
  async readers(agent, name) {
    const resolver = new Resolver();
    resolver.setServers([`127.0.0.1:${agent.dnsPort}`]);
    await assert.rejects(resolver.resolve4(`${name}.service.consul`), { code: "ENOTFOUND" });
    await abandon(agent, `health/service/${name}?`);
    await abandon(agent, `health/service/web-0?passing&tag=${name}&`);
    await abandon(agent, `kv/${name}/?recurse&`);
  },
};
