/** What comes and goes through an agent. Every name is new, unless it says otherwise. */
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { get } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

/** An agent. */
export interface Target {
  readonly url: string;
  readonly dnsPort: number;
  readonly token: string;
}

/**
 * One life of one thing: it comes, is used, and goes. Any {@link ways} counts in a row play all its
 * ends.
 */
export type Life = (agent: Target, name: string, count: number) => Promise<void>;

export const ways = 4;

export async function put(
  { url, token }: Target,
  path: string,
  body: unknown = {},
  method = "PUT",
): Promise<string> {
  const headers = { "x-consul-token": token };
  const response = await fetch(`${url}/v1/${path}`, {
    method,
    headers,
    body: JSON.stringify(body),
  });
  const text = await response.text();
  assert.equal(response.status, 200, `${path}: ${text}`);
  return text;
}

/**
 * A blocking query whose client leaves. An aborted `fetch` would leave a new, unused connection in
 * its pool. `node:http` ends that with status 408 after a minute, which a request that takes it
 * just then gets as its response.
 */
async function abandon({ url, token }: Target, path: string): Promise<void> {
  const request = get(`${url}/v1/${path}index=999999999999`, {
    headers: { "x-consul-token": token },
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
  async queries(agent, name) {
    const resolver = new Resolver();
    resolver.setServers([`127.0.0.1:${agent.dnsPort}`]);
    await assert.rejects(resolver.resolve4(`${name}.service.consul`), { code: "ENOTFOUND" });
    await abandon(agent, `health/service/${name}?`);
    await abandon(agent, `health/service/web-0?passing&tag=${name}&`);
    await abandon(agent, `kv/${name}/?recurse&`);
  },
};

/** Lives that are played less often. */
export const rareLives: Readonly<Record<string, Life>> = {
  /**
   * A check of the node fails or is removed, which ends its session. That releases or deletes its
   * key.
   */
  async check(agent, Name, count) {
    await put(agent, "agent/check/register", { Name, TTL: "24h", Status: "passing" });
    const Behavior = count % 4 < 2 ? "delete" : "release";
    const { ID } = JSON.parse(await put(agent, "session/create", { Checks: [Name], Behavior }));
    assert.equal(await put(agent, `kv/checked/${Name}?acquire=${ID}`), "true");
    if (count % 2 === 0) await put(agent, `agent/check/fail/${Name}`);
    await sleep(2_000);
    await put(agent, `agent/check/deregister/${Name}`);
    if (Behavior === "release") await put(agent, `kv/checked/${Name}`, {}, "DELETE");
  },
  /**
   * A job has a policy, a role and a token of its own. The token expires, is changed, or is deleted
   * first or last.
   */
  async job(agent, Name, count) {
    const create = async (kind: string, body: object) =>
      JSON.parse(await put(agent, `acl/${kind}`, body));
    const remove = (path: string) => put(agent, `acl/${path}`, {}, "DELETE");
    const Rules = `key_prefix "jobs/${Name}" { policy = "write" } session_prefix "" { policy = "write" }`;
    const Policies = [{ ID: (await create("policy", { Name, Rules })).ID }];
    const Roles = [{ ID: (await create("role", { Name, Policies })).ID }];
    const way = count % ways;
    const { AccessorID, SecretID, ExpirationTime } = await create("token", {
      Policies,
      ...(way === 0 && { ExpirationTTL: "45s" }),
    });
    const own = { ...agent, token: SecretID };
    const { ID } = JSON.parse(await put(own, "session/create", { TTL: "20s", Behavior: "delete" }));
    assert.equal(await put(own, `kv/jobs/${Name}?acquire=${ID}`), "true");
    if (way === 1) await create(`token/${AccessorID}`, { Roles });
    if (way === 1 || way === 2) await remove(`token/${AccessorID}`);
    await remove(`role/${Roles[0]?.ID}`);
    await remove(`policy/${Policies[0]?.ID}`);
    if (way === 3) await remove(`token/${AccessorID}`);
    if (way !== 0) return;
    // An expired token goes with the next change of ACLs, which the last job has to make itself.
    // The lease that counts its lifetime begins a little later than the token.
    await sleep(Date.parse(ExpirationTime) - Date.now() + 5_000);
    await remove(`policy/${(await create("policy", { Name, Rules })).ID}`);
  },
};
