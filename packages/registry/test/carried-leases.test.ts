/** Leases that the probes of the catalog renew. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, prefixEnd, toBytes } from "@quorate/client";
import { catalogParts, PartFollower } from "@quorate/client/internal";
import { deferred } from "@quorate/platform";
import { SimClock, SimScheduler, SimTimers } from "@quorate/platform/sim";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { LeaseRenewer } from "../src/lease-renewer.ts";

test("a probe renews only leases of the catalog, and only for a user who may write it", async () => {
  await using cluster = await startMemberInProcess(["--bcrypt-cost=4"]);
  const { endpoints } = cluster;
  await using root = connect({ endpoints });
  const leases: bigint[] = [];
  for (const keys of [["/q/catalog/a", "/q/registry/a"], ["/q/catalog/b", "/q/lock"], []]) {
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
    const { promise, resolve, reject } = deferred();
    const [ttls, ignore] = [[] as number[], () => undefined];
    const listener = { onComplete: ignore, onUnsupported: ignore, onError: reject };
    const follower = new PartFollower(client, "/q/", [], { ...listener, onResumed: resolve });
    follower.carried = { leases: () => [...leases, 7n], onRenewed: (_, __, ttl) => ttls.push(ttl) };
    follower.add(catalogParts.deputies);
    follower.start();
    await promise;
    return ttls.slice(0, 4);
  };
  assert.deepEqual(await renewedBy("writer"), [600, 0, 600, 0]);
  assert.deepEqual(await renewedBy("reader"), [0, 0, 0, 0]);
});

test("a kept lease needs no call of its own while probes renew it", async () => {
  const [scheduler, closed, calls] = [new SimScheduler(), new AbortController(), [] as number[]];
  const keepAliveAll = () => {
    calls.push(Math.floor(scheduler.nowMillis / 1_000));
    return Promise.resolve(new Map([[1n, 15]]));
  };
  const runtime = { clock: new SimClock(scheduler), timers: new SimTimers(scheduler) };
  const renewer = new LeaseRenewer({ runtime, lease: { keepAliveAll } } as never, closed.signal);
  for (let second = 0; second < 30; second += 1) {
    renewer.keep([1n]);
    if (second % 2 === 1) renewer.onRenewed(1n, scheduler.nowMillis, second < 20 ? 15 : 0);
    await scheduler.advanceAndDrain(1_000);
  }
  assert.deepEqual([calls, renewer.leases()], [[0, 26, 29], [1n]]);
  closed.abort();
  assert.deepEqual(renewer.leases(), []);
});
