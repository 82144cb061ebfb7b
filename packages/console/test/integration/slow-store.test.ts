/** The console's API must not take a slow response for a fault, or for an empty one. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, test } from "node:test";
import { connect, createHttp2Channel } from "@quorate/client";
import { type ClusterView, createConsole, type KeyList, memberTimeLimits } from "@quorate/console";
import { ClusterProcesses } from "../../../../test/support/cluster-processes.ts";
import { until } from "../../../../test/support/deadline.ts";

async function listen(server: Server): Promise<{ readonly url: string } & Disposable> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, [Symbol.dispose]: () => server.close().closeAllConnections() };
}

describe("a slow store", { concurrency: 2 }, () => {
  test("a member whose metrics take five seconds is slow, and then shown with them", async () => {
    let metrics = "";
    using slow = await listen(
      createServer((_request, response) => setTimeout(() => response.end(metrics), 5_000).unref()),
    );
    await using cluster = await ClusterProcesses.start(1, {
      flags: [`--advertise-client-urls=${slow.url}`],
    });
    const target = `http://${cluster.member(0).endpoint}`;
    metrics = await (await fetch(`${target}/metrics`)).text();
    const states = new Set<string | undefined>();
    const shown = await until(120_000, "the late metrics", async () => {
      const { members } = (await (
        await fetch(`${target}/console/api/cluster`)
      ).json()) as ClusterView;
      states.add(members[0]?.state);
      return members[0]?.metrics && members[0];
    });
    assert.deepEqual([...states], ["slow to respond", "leader"]);
    assert.ok(shown.readAtMillis);
  });

  test("a small folder is listed whole, however long each of its calls takes", async () => {
    await using cluster = await ClusterProcesses.start(1);
    let ranges = 0;
    // The listing's budget follows its first calls, so only the later ones are slow.
    const createChannel: typeof createHttp2Channel = (...given) => {
      const channel = createHttp2Channel(...given);
      const unary = channel.unary.bind(channel);
      channel.unary = (path, message, settings, onOutcome) =>
        unary(path, message, settings, (outcome) => {
          setTimeout(onOutcome, path.endsWith("/Range") && ++ranges > 2 ? 1_500 : 0, outcome);
        });
      return channel;
    };
    await using client = connect({
      endpoints: cluster.endpoints,
      ...memberTimeLimits,
      runtime: { createChannel },
    });
    // Each folder has more keys than a page, so that it takes calls of its own.
    const keys = Array.from({ length: 202 }, (_, at) => `${at < 101 ? "a" : "b"}/${at}`);
    await Promise.all(keys.map((key) => client.put(key, "")));
    const tls = () => Promise.resolve(undefined);
    const guard = { allowedHosts: ["*"], corsOrigins: [] };
    const options = {
      client,
      guard,
      tls,
      anonymousTls: tls,
      now: Date.now,
      logError: assert.fail,
    };
    await using app = await createConsole(options);
    using server = await listen(createServer(app.router));
    const { entries, next } = (await (
      await fetch(`${server.url}/console/api/keys`)
    ).json()) as KeyList;
    assert.deepEqual([entries.map(({ key }) => key), next], [["a/", "b/"], undefined]);
    // Folders that fit into one page take one call together.
    for (const key of ["c/a/1", "c/a/2", "c/b/1"]) await client.put(key, "");
    ranges = 0;
    const small = (await (
      await fetch(`${server.url}/console/api/keys?prefix=c/`)
    ).json()) as KeyList;
    assert.deepEqual([small.entries.map(({ count }) => count), ranges], [[2, 1], 1]);
  });
});

test("reads share a connection only if they have the same token, which each must still prove", async () => {
  await using cluster = await ClusterProcesses.start(1, { flags: ["--bcrypt-cost=4"] });
  let channels = 0;
  const createChannel: typeof createHttp2Channel = (...given) => {
    channels += 1;
    return createHttp2Channel(...given);
  };
  await using client = connect({ endpoints: cluster.endpoints, runtime: { createChannel } });
  const { auth } = client;
  await auth.userAdd({ name: "root", password: "pass" });
  await auth.roleAdd({ name: "root" });
  await auth.userGrantRole({ user: "root", role: "root" });
  await auth.authEnable({});
  const { token } = await auth.authenticate({ name: "root", password: "pass" });
  const tls = () => Promise.resolve(undefined);
  const guard = { allowedHosts: ["*"], corsOrigins: [] };
  const options = { client, guard, tls, anonymousTls: tls, now: Date.now, logError: assert.fail };
  await using app = await createConsole(options);
  using server = await listen(createServer(app.router));
  const headers = { Authorization: `Bearer ${token}`, "Quorate-User": "root" };
  const statusOf = async (path: string, init: RequestInit): Promise<number> =>
    (await fetch(`${server.url}/console/api/${path}`, init)).status;
  const before = channels;
  for (let left = 5; left > 0; left -= 1) assert.equal(await statusOf("keys", { headers }), 200);
  assert.equal(channels - before, 1);
  assert.equal(await statusOf("keys", {}), 401);
  assert.equal(await statusOf("sign-out", { method: "POST", headers }), 200);
  assert.equal(await statusOf("keys", { headers }), 401);
});
