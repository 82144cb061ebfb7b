/** Members that are far away or briefly unreachable, on virtual time. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { services } from "@quorate/api";
import {
  type BidiCall,
  type BidiListener,
  CallError,
  type CallSettings,
  type Channel,
  type ClientOptions,
  connect,
  Mirror,
} from "@quorate/client";
import { within } from "@quorate/platform";
import {
  SeededRandom,
  SimClock,
  SimScheduler,
  SimTimers,
} from "../../../test/support/sim/index.ts";

const { leaseGrant, leaseKeepAlive } = services.lease;
const { authenticate } = services.auth;
const header = { revision: 7 };

interface Network {
  /** How long a connection takes to come about. */
  connectMillis: number;
  /** How long a health check takes. */
  roundTripMillis: number;
  /** How long everything else takes. */
  responseMillis: number;
  /** `silent` loses whatever is sent, and the connections that have lost something stay dead. */
  state: "up" | "refusing" | "silent";
  /** How long a login takes. It gives the tokens "1", "2" and so on. */
  loginMillis?: number;
  /** The error with which a member responds to a renewal, if any. */
  refusalOf?: (endpoint: string, token: string | undefined) => CallError | undefined;
}

function responseTo(path: string, request: Uint8Array): Uint8Array {
  if (path === leaseGrant.path) return leaseGrant.encodeResponse({ id: 1n, ttl: 10 });
  if (path === leaseKeepAlive.path)
    return leaseKeepAlive.encodeResponse({ ...leaseKeepAlive.decodeRequest(request), ttl: 10 });
  if (path !== services.watch.watch.path) return services.kv.range.encodeResponse({ header });
  const created =
    services.watch.watch.decodeRequest(request).requestUnion?.case === "createRequest";
  return services.watch.watch.encodeResponse({ header, created, watchId: created ? 0n : -1n });
}

/** A client of members that all behave as the network says. */
function start(given: Partial<Network>, options: Partial<ClientOptions> = {}, seed = 1n) {
  const network: Network = {
    ...{ connectMillis: 1, roundTripMillis: 1, responseMillis: 1, state: "up" },
    ...given,
  };
  const scheduler = new SimScheduler();
  const timers = new SimTimers(scheduler);
  const calls = new Set<(error: CallError) => void>();
  const counts = { connections: 0, requests: 0 };
  let logins = 0;
  const createChannel = (name: string): Channel => {
    let opened: Promise<boolean> | undefined;
    let isDead = false;
    const open = (path: string, settings: CallSettings, listener: BidiListener): BidiCall => {
      const [deadlineMillis = 1e9, token] = [
        settings.deadlineMillis,
        settings.headers.get("token"),
      ];
      const end = (error: CallError): void => {
        if (calls.delete(end)) queueMicrotask(() => listener.onEnd(error));
      };
      calls.add(end);
      timers.setTimer(deadlineMillis, () => end(new CallError(4, "Deadline exceeded")));
      const isCheck = path === services.health.check.path;
      const write = (request: Uint8Array): void => {
        counts.requests += 1;
        if ((isDead ||= network.state === "silent")) return;
        if (path === authenticate.path && network.loginMillis !== undefined) {
          const response = authenticate.encodeResponse({ token: String((logins += 1)) });
          timers.setTimer(
            network.loginMillis,
            () => calls.has(end) && listener.onMessage(response),
          );
          return;
        }
        timers.setTimer(isCheck ? network.roundTripMillis : network.responseMillis, () => {
          const refusal = path === leaseKeepAlive.path && network.refusalOf?.(name, token);
          if (refusal) end(refusal);
          else if (calls.has(end)) listener.onMessage(responseTo(path, request));
        });
      };
      return { write, cancel: () => end(new CallError(1, "Cancelled on client")) };
    };
    return {
      connect: async (waitMillis, signal) => {
        if (network.state === "refusing") return false;
        if (opened === undefined) {
          const { promise, resolve } = Promise.withResolvers<boolean>();
          opened = promise;
          counts.connections += 1;
          if (network.state === "up") timers.setTimer(network.connectMillis, () => resolve(true));
        }
        return (await within(timers, waitMillis, opened, signal)) === true;
      },
      unary: (path, request, settings, onOutcome) => {
        let response: Uint8Array | undefined;
        const call = open(path, settings, {
          onMessage: (message) => {
            response = message;
            call.cancel();
          },
          onEnd: (error) => onOutcome(response ?? error ?? assert.fail()),
        });
        call.write(request);
        return call;
      },
      serverStream: () => assert.fail("no such call"),
      bidiStream: open,
      close: () => undefined,
    };
  };
  const clock = new SimClock(scheduler);
  const runtime = { clock, timers, random: new SeededRandom(seed), createChannel };
  const client = connect({ endpoints: "a:1", runtime, ...options });
  const pass = (millis: number): Promise<unknown> => scheduler.advanceAndDrain(millis);
  /** Lets time pass until the work is done. */
  async function settle<Result>(work: Promise<Result>): Promise<Result> {
    const ended = work.then(
      () => true,
      () => true,
    );
    while (!(await Promise.race([ended, pass(10).then(() => false)])));
    return await work;
  }
  const interrupt = (state: Network["state"]): void => {
    network.state = state;
    if (state === "refusing") for (const end of calls) end(new CallError(14, "Connection dropped"));
  };
  return { client, network, counts, pass, settle, interrupt };
}

/**
 * Delays with TLS, and a second between the client and a follower, and between that and the others.
 */
const distant = { connectMillis: 3_000, roundTripMillis: 1_000, responseMillis: 4_000 };
const clusters = ["a:1", "a:1,b:1,c:1,d:1,e:1"];

test("A distant store is read, written and watched, and the client settles on one connection", async () => {
  for (const endpoints of clusters) {
    const auth = { user: "ann", password: "secret" };
    const { client, counts, pass, settle } = start(distant, { endpoints, auth });
    const work = async (): Promise<void> => {
      assert.equal((await settle(client.range("a"))).revision, 7);
      await pass(5_000);
      assert.equal((await settle(client.put("a", "1"))).revision, 7);
      assert.equal(await settle(client.lease.keepAliveOnce(1n)), 10);
    };
    await work();
    await work();
    Object.assign(counts, { connections: 0, requests: 0 });
    await work();
    assert.deepEqual(counts, { connections: 0, requests: 4 }, endpoints);
    using mirror = new Mirror(client, { prefix: "" }, { parse: () => 0 });
    mirror.start();
    await pass(30_000);
    for (let second = 0; second < 20; second += 1) {
      await pass(1_000);
      assert.ok(mirror.ageMillis <= 6_000, `${mirror.ageMillis} ms old`);
    }
    client.close();
  }
});

test("A mirror of a store in the same process asks nothing, until its watch breaks", async () => {
  const { client, counts, pass, interrupt } = start({});
  client.hasOwnStore = true;
  using mirror = new Mirror(client, { prefix: "" }, { parse: () => 0 });
  mirror.start();
  await pass(1_000);
  counts.requests = 0;
  await pass(20_000);
  assert.equal(counts.requests, 0);
  assert.ok(mirror.ageMillis <= 2_000, `${mirror.ageMillis} ms old`);
  interrupt("refusing");
  await pass(20_000);
  assert.ok(mirror.ageMillis >= 20_000, `${mirror.ageMillis} ms old`);
  client.close();
});

test("A late response counts, even if all later attempts fail", async () => {
  const { client, network, pass, settle } = start({ responseMillis: 9_000 });
  const read = client.range("a");
  await pass(1_000);
  network.state = "refusing";
  assert.equal((await settle(read)).revision, 7);
});

test("A watch is created, however long the first response takes", async () => {
  const { client, settle } = start({ responseMillis: 7_000 });
  assert.equal(await settle(client.watch("a").whenCreated()), 7);
  client.close();
});

test("A deadline includes the login", async () => {
  const auth = { user: "ann", password: "secret" };
  const { client, counts, pass, settle } = start({ responseMillis: 2_000 }, { auth });
  const put = client.put("a", "1", { deadlineMillis: 1_000 });
  await assert.rejects(settle(put), { code: "deadline-exceeded", isOutcomeUnknown: false });
  await pass(5_000);
  assert.equal(counts.requests, 1);
});

/** The margin that `quoratectl lock` uses: its lease of 10 s counts as lost after 7.5 s. */
const marginMillis = 2_500;

test("A lease is kept while responses are slow, and never counts from their arrival", async () => {
  for (const endpoints of clusters)
    for (const responseMillis of [1_800, 3_000, 4_000]) {
      const { client, pass, settle } = start({ ...distant, responseMillis }, { endpoints });
      const lease = await settle(client.lease.hold(10, { marginMillis }));
      for (let step = 0; step < 600; step += 1) {
        const leftMillis = Math.round(lease.remainingMillis());
        const isRight = leftMillis > 0 && leftMillis <= 7_500 - responseMillis;
        assert.ok(isRight, `${leftMillis} ms left with responses of ${responseMillis} ms`);
        await pass(100);
      }
      client.close();
    }
});

test("A lease is kept when responses suddenly become slow", async () => {
  const { client, network, pass, settle } = start({});
  const lease = await settle(client.lease.hold(10, { marginMillis }));
  Object.assign(network, distant);
  await pass(60_000);
  assert.equal(lease.isAlive(), true);
  client.close();
});

test("A lease survives an outage that ends shortly before its deadline", async () => {
  for (const state of ["refusing", "silent"] as const)
    for (const endpoints of clusters)
      for (let seed = 1n; seed <= 10n; seed += 1n) {
        const { client, pass, settle, interrupt } = start({}, { endpoints }, seed);
        const lease = await settle(client.lease.hold(10, { marginMillis }));
        await pass(Number(seed) * 300);
        interrupt(state);
        await pass(lease.remainingMillis() - 500);
        interrupt("up");
        await pass(20_000);
        assert.equal(lease.isAlive(), true, `${state}, ${endpoints}, seed ${seed}`);
        client.close();
      }
});

test("A lease is kept if its member dies, and the next one or all have forgotten the token", async () => {
  const auth = { user: "ann", password: "secret" };
  // Sites that are 300 ms apart. All members forget a token only if they were all restarted.
  const far = { connectMillis: 600, roundTripMillis: 300, loginMillis: 2_200 };
  for (const [forgetful, responseMillis] of [
    [1, 1_200],
    [5, 600],
  ] as const) {
    const { client, network, pass, settle } = start(
      { ...far, responseMillis },
      { endpoints: clusters[1] ?? "", auth },
    );
    const lease = await settle(client.lease.hold(10));
    await pass(20_000);
    const asked = new Set<string>();
    network.refusalOf = (endpoint, token) => {
      const place = [...asked.add(endpoint)].indexOf(endpoint);
      if (place === 0) return new CallError(14, "Connection dropped");
      const isForgotten = place <= forgetful && token === "1";
      return isForgotten ? new CallError(16, "etcdserver: invalid auth token") : undefined;
    };
    await pass(20_000);
    assert.equal(lease.isAlive(), true, `${forgetful} have forgotten it`);
    client.close();
  }
});
