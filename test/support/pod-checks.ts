/** What the pods of an installation must do, whoever has made their secrets. */
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { uncompressSync } from "snappy";
import { until } from "./deadline.ts";
import { exampleReceiver } from "./manifests.ts";
import type { Pods } from "./pods.ts";

const waitMillis = 120_000;

/** The pod in which quoratectl acts as root. */
export const admin = "quorate-admin-0";

/**
 * Repeats quoratectl in the admin pod until it succeeds with the expected output, as it may meet an
 * election.
 */
export async function succeeds(pods: Pods, line: string, expected: RegExp = /^/): Promise<void> {
  let last = "";
  await until(waitMillis, line, async () => {
    const { code, stdout, stderr } = await pods.quoratectl(admin, line);
    last = stdout + stderr;
    return (code === 0 && expected.test(stdout)) || undefined;
  }).catch(() => assert.fail(`${line}: ${last}`));
}

/** Waits until pods are ready. */
export async function ready(pods: Pods, names: readonly string[] = pods.names): Promise<void> {
  for (const name of names) await pods.passes(name, "readinessProbe");
}

/** Plays the receiver of the aggregators. @returns The bodies that it gets, decompressed. */
export async function startReceiver(pods: Pods): Promise<readonly string[]> {
  const bodies: string[] = [];
  const server = createServer((request, response) => {
    if (request.method !== "POST") response.writeHead(404).end();
    else
      void buffer(request).then(
        (body) => {
          if (body.length > 0) bodies.push(uncompressSync(body).toString());
          response.writeHead(204).end();
        },
        () => response.destroy(),
      );
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  pods.redirect(exampleReceiver, (server.address() as AddressInfo).port);
  return bodies;
}

/** Asks the agent for the names of all services, and returns its response as a text. */
export async function listServices(pods: Pods, token?: string): Promise<string> {
  const url = "https://quorate-agent.quorate.svc:8500/v1/catalog/services";
  const headers = token === undefined ? {} : { "x-consul-token": token };
  return (await pods.request(url, { headers })).text;
}

/**
 * Checks that registering a service takes a token, and that DNS then finds it without one. Over
 * HTTP, only the chart's tokens find it.
 */
export async function checkDiscovery(pods: Pods): Promise<void> {
  const register = async (headers: Record<string, string>): Promise<number> => {
    const url = "https://quorate-agent.quorate.svc:8500/v1/agent/service/register";
    const body = '{"Name": "web", "Address": "10.0.0.7"}';
    return (await pods.request(url, { method: "PUT", headers, body })).status;
  };
  const root = { "x-consul-token": `root:${pods.secret("quorate-passwords", "root-password")}` };
  await until(
    waitMillis,
    "the registration",
    async () => (await register(root)) === 200 || undefined,
  );
  assert.equal(await register({}), 403);
  const resolver = new Resolver();
  resolver.setServers([pods.address("quorate-agent-0", "dns")]);
  const addresses = await until(waitMillis, "the service in DNS", () =>
    resolver.resolve4("web.service.consul").catch(() => undefined),
  );
  assert.deepEqual(addresses, ["10.0.0.7"]);
  for (const name of ["prometheus", "traefik"]) {
    const token = pods.secret(`quorate-token-${name}`, "token");
    await until(waitMillis, `the service for ${name}`, async () => {
      return (await listServices(pods, token)).includes('"web"') || undefined;
    });
  }
  assert.doesNotMatch(await listServices(pods), /web/);
}

/**
 * Checks that sending a sample takes the token, and that the sample passes through to the receiver.
 */
export async function checkSamples(
  pods: Pods,
  hosts: readonly string[],
  received: readonly string[],
): Promise<void> {
  const token = { authorization: `Bearer ${pods.secret("quorate-passwords", "sender-token")}` };
  const name = `untouched_${Date.now()}`;
  const write = async (host: string, headers: Record<string, string>): Promise<number> => {
    const timestamp = String(Math.floor(Date.now() / 1_000));
    const body = JSON.stringify({ tags: { __name__: name }, timestamp, value: 1 });
    const url = `https://${host}.quorate.svc:7206/api/v1/json/write`;
    return (await pods.request(url, { method: "POST", headers, body })).status;
  };
  for (const host of hosts) assert.equal(await write(host, {}), 401);
  await until(waitMillis, "the sample at the receiver", async () => {
    for (const host of hosts) await write(host, token);
    return received.find((body) => body.includes(name));
  });
}
