/** Leases that the probes of the catalog renew. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { catalogParts, connect, PartFollower, prefixEnd, toBytes } from "@quorate/client";
import { SimClock, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { LeaseRenewer } from "../src/lease-renewer.ts";

test("a probe renews only leases whose keys its user may write", async () => {
  await using cluster = await startMemberInProcess(["--bcrypt-cost=4"]);
  const { endpoints } = cluster;
  await using root = connect({ endpoints });
  const leases: bigint[] = [];
  for (const keys of [["/q/catalog/a", "/q/registry/a"], ["/q/catalog/b", "/lock"], ["/q/lock"]]) {
    const { id: lease } = await root.lease.grant(600);
    for (const key of keys) await root.put(key, "", { lease });
    leases.push(lease);
  }
  const key = toBytes("/q/");
  for (const [permType, name] of ["reader", "root", "writer"].entries()) {
    await root.auth.userAdd({ name, password: name });
    await root.auth.roleAdd({ name });
    await root.auth.roleGrantPermission({
      name,
      perm: { permType, key, rangeEnd: prefixEnd(key) },
    });
    await root.auth.userGrantRole({ user: name, role: name });
  }
  await root.auth.authEnable({});
  const renewedBy = async (user: string): Promise<number[]> => {
    await using client = connect({ endpoints, auth: { user, password: user } });
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const ttls = [] as number[];
    const ignore = () => undefined;
    const listener = { onComplete: ignore, onUnsupported: ignore, onError: reject };
    const follower = new PartFollower(client, "/q/", [], { ...listener, onResumed: resolve });
    follower.carried = { take: () => [...leases, 7n], onRenewed: (_, ttl = -1) => ttls.push(ttl) };
    follower.add(catalogParts.deputies);
    follower.start();
    await promise;
    return ttls.slice(0, 4);
  };
  assert.deepEqual(await renewedBy("writer"), [600, 0, 600, 0]);
  assert.deepEqual(await renewedBy("reader"), [0, 0, 0, 0]);
});

/** A renewer that keeps lease 1 and is asked to renew lease 2 in the fifth second. */
async function renewing(hasProbes: boolean): Promise<readonly string[]> {
  const scheduler = new SimScheduler();
  const closed = new AbortController();
  const sent = [] as string[];
  const note = (how: string, leases: readonly bigint[]) =>
    sent.push(`${Math.floor(scheduler.nowMillis / 1_000)} s: ${how} ${leases.join()}`);
  const keepAliveAll = (leases: bigint[]) => {
    note("call", leases);
    return Promise.resolve(new Map(leases.map((lease) => [lease, 15])));
  };
  const runtime = { clock: new SimClock(scheduler), timers: new SimTimers(scheduler) };
  const probes = { hasProbes, probe: () => note("probe", renewer.take()) } as never;
  const client = { runtime, lease: { keepAliveAll } } as never;
  const renewer: LeaseRenewer = new LeaseRenewer(client, probes, closed.signal);
  for (let second = 0; second < 10; second += 1) {
    renewer.keep([1n]);
    if (second === 5) renewer.renew(2n, 10);
    await scheduler.advanceAndDrain(1_000);
  }
  closed.abort();
  assert.deepEqual(renewer.take(), []);
  return sent;
}

test("renewals travel only with probes, and are calls on a store that has none", async () => {
  assert.deepEqual(await renewing(true), ["0 s: probe 1", "5 s: probe 1,2"]);
  const calls = ["0 s: call 1", "3 s: call 1", "5 s: call 1,2", "8 s: call 1"];
  assert.deepEqual(await renewing(false), calls);
});
