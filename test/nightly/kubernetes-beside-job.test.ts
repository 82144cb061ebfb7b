/**
 * Kubernetes shares a member that has a fifth of a core with a batch job, and is served no worse
 * than by etcd.
 */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { Agent, request } from "node:https";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { connect, op } from "@quorate/client";
import { buildEtcd } from "../../.scripts/etcd.ts";
import { binaries, startApiServer, writeKubeconfig } from "../support/api-server.ts";
import { ChildProgram } from "../support/child-program.ts";
import { ClusterProcesses, quorateCommand } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { throttle } from "../support/throttle.ts";

const skip = binaries === "" && "KUBERNETES_BINARIES names no folder with kube-apiserver";
const maps = "/api/v1/namespaces/default/configmaps";
const leadership =
  "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager";

test(
  "an API server beside a batch job serves as much as on etcd, and its controller stays the leader",
  { skip },
  async (context) => {
    const onEtcd = await play([(await buildEtcd()) ?? assert.fail("Cannot build etcd")]);
    const own = await play(quorateCommand);
    context.diagnostic(JSON.stringify({ own, onEtcd }));
    assert.ok(own.share >= onEtcd.share, `${own.share} is served, but ${onEtcd.share} on etcd`);
    assert.ok(own.isLeading, "the controller has lost its leadership");
  },
);

async function play(command: readonly [string, ...string[]]) {
  await using store = await ClusterProcesses.start(1, { command });
  const [port = 0] = await freePorts(1);
  const token = randomUUID();
  await using server = startApiServer(store, port, token);
  await server.errorOutput(/Serving securely/);
  const agent = new Agent({
    ca: readFileSync(join(store.directory, "apiserver.crt")),
    keepAlive: true,
  });
  const call = (method: string, path: string, body?: object) =>
    ask({ agent, port, method, path }, token, body);
  await until(120_000, "the API server", () => call("GET", "/readyz"));
  await using controller = new ChildProgram(
    join(binaries, "kube-controller-manager"),
    [`--kubeconfig=${writeKubeconfig(store.directory, port, token)}`, "--secure-port=0"],
    { timeoutMillis: 120_000 },
  );
  await controller.errorOutput(/successfully acquired lease/i);
  const mapOf = (number: number) => ({
    metadata: { name: `map-${number % 100}` },
    data: { value: String(number).padEnd(500) },
  });
  for (let number = 0; number < 100; number += 1)
    assert.ok(await call("POST", maps, mapOf(number)));

  const calls: Promise<string | undefined>[] = [];
  {
    await using _job = await startJob(store.endpoints);
    using _limit = throttle(store.member(0).pid ?? NaN, 0.2);
    for (let number = 0; number < 300; number += 1, await pause(200)) {
      const path = `${maps}/map-${number % 100}`;
      calls.push(call("PUT", path, mapOf(number + 100)), call("GET", path), call("GET", maps));
      // The API server cannot serve this list from its cache.
      calls.push(call("GET", "/api/v1/namespaces/default/events"));
    }
    await Promise.all(calls);
  }
  const served = (await Promise.all(calls)).filter((each) => each !== undefined);
  const renewalOf = async () => JSON.parse((await call("GET", leadership)) ?? "{}").spec?.renewTime;
  const before = await renewalOf();
  // A controller that has lost its leadership exits.
  await pause(10_000);
  const isLeading = (await renewalOf()) !== before;
  agent.destroy();
  return { share: served.length / calls.length, isLeading };
}

/**
 * Starts 60 workers on the API server's host, each with its own connection, which list 2,000 keys
 * again and again.
 */
async function startJob(endpoints: readonly string[]): Promise<AsyncDisposable> {
  const clients = Array.from({ length: 60 }, () =>
    connect({ endpoints, defaultDeadlineMillis: 60_000 }),
  );
  for (const [number, client] of clients.slice(0, 20).entries()) {
    const puts = Array.from({ length: 100 }, (_, at) =>
      op.put(`/job/${number}/${at}`, "x".repeat(500)),
    );
    await client
      .txn()
      .then(...puts)
      .commit();
  }
  const workers = clients.map(async (client) => {
    // Each end is another, so that no list can share the result of an earlier one.
    while (!client.closed.aborted)
      await client.range({ begin: "/job/", end: `/job/~${Math.random()}` }).catch(() => undefined);
  });
  return {
    [Symbol.asyncDispose]: async () => {
      for (const client of clients) client.close();
      await Promise.all(workers);
    },
  };
}

/** @returns The response; undefined if the request fails, or takes 10 s. */
function ask(target: object, token: string, body?: object): Promise<string | undefined> {
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  const options = { ...target, host: "127.0.0.1", headers, signal: AbortSignal.timeout(10_000) };
  return new Promise((resolve) => {
    request(options, (response) => {
      let text = "";
      response.on("data", (chunk) => (text += String(chunk)));
      response.on("end", () => resolve((response.statusCode ?? 500) < 300 ? text : undefined));
    })
      .on("error", () => resolve(undefined))
      .end(body && JSON.stringify(body));
  });
}
