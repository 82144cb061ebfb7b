/** The real agents of a fleet: its deputies, and one whose memory and traffic are measured. */
import { mkdtempSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import type { StoreConnection } from "@quorate/client";
import { type AgentProcess, startAgent } from "../../support/agent-process.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { memoryOf } from "../process-usage.ts";
import { askedBy, instancesPerHost } from "./layout.ts";
import { flagsOf, rootPassword, type SecuredCluster } from "./secured-cluster.ts";

/** Starts an agent with a new data directory. */
export function startRealAgent(
  { directory }: SecuredCluster,
  node: string,
  connection: StoreConnection,
): Promise<AgentProcess> {
  const flags = [`--node=${node}`, `--data-dir=${mkdtempSync(`${directory}/agent-`)}`];
  const lasting = ["--node-ttl=15s", "--leave-on-terminate"];
  return startAgent(connection.endpoints, ...flagsOf(connection), ...flags, ...lasting);
}

/** Calls Consul's API; with a body, by PUT. @throws Unless it succeeds. */
export async function ask(
  { url }: AgentProcess,
  token: string,
  path: string,
  body?: object,
): Promise<string> {
  const response = await fetch(`${url}/v1/${path}`, {
    headers: { "X-Consul-Token": token },
    signal: AbortSignal.timeout(60_000),
    ...(body && { method: "PUT", body: JSON.stringify(body) }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`Cannot ask for ${path}: ${response.status} ${text}`);
  return text;
}

/** @returns The secret of a token that may register and find services. */
export async function createToken(agent: AgentProcess): Promise<string> {
  const root = `root:${rootPassword}`;
  const Rules = 'service_prefix "" { policy = "write" }\nnode_prefix "" { policy = "read" }';
  await ask(agent, root, "acl/policy", { Name: "services", Rules });
  const token = await ask(agent, root, "acl/token", { Policies: [{ Name: "services" }] });
  return (JSON.parse(token) as { SecretID: string }).SecretID;
}

/**
 * Takes a lock with a session that lasts while the agent's node lives.
 * @returns Whether it is still held.
 */
export async function holdLock(agent: AgentProcess, key: string): Promise<() => Promise<boolean>> {
  const root = `root:${rootPassword}`;
  const { ID } = JSON.parse(await ask(agent, root, "session/create", {})) as { ID: string };
  await ask(agent, root, `kv/${key}?acquire=${ID}`, {});
  return async () => (await ask(agent, root, `kv/${key}`)).includes(ID);
}

/**
 * Starts an agent, registers a host's instances with it, asks it for a host's services, and lets it
 * leave.
 */
export async function measureAgent(
  cluster: SecuredCluster,
  connection: StoreConnection,
  { token, hosts, restMillis }: { token: string; hosts: number; restMillis: number },
): Promise<{ startBytes: number; askedBytes: number; residentBytes: number }> {
  await using proxy = await TcpProxy.start(cluster.members[0]?.clientPort ?? 0);
  const endpoints = [`https://${proxy.endpoint}`];
  await using agent = await startRealAgent(cluster, "measured", { ...connection, endpoints });
  const startBytes = proxy.returnedBytes;
  for (let slot = 0; slot < instancesPerHost; slot += 1) {
    const instance = { Name: `own-${slot}`, Port: 80, Check: { TTL: "1h", Status: "passing" } };
    await ask(agent, token, "agent/service/register", instance);
  }
  const before = proxy.returnedBytes;
  for (const name of askedBy(0, hosts)) await ask(agent, token, `health/service/${name}`);
  const askedBytes = proxy.returnedBytes - before;
  await delay(restMillis);
  const { residentBytes } = await memoryOf([agent.child.pid]);
  agent.child.signal("SIGTERM");
  await agent.child.end();
  return { startBytes, askedBytes, residentBytes };
}
