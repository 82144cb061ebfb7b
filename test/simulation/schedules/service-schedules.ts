import type { Client } from "@quorate/client";
import {
  Election,
  Mutex,
  openSession,
  Registry,
  SessionLostError,
  type InstanceInit,
  type Lock,
} from "@quorate/recipes";
import { attempt, latin1 } from "../workloads/pacing.ts";
import type { Schedule } from "./schedule.ts";
import type { Stage } from "./stage.ts";

/** The widest ids there are, and some that other numbers cannot hold (L6). */
const oddIds: readonly bigint[] = [-1n, -(2n ** 63n), 2n ** 63n - 1n, 2n ** 53n + 1n, 7n];

/** Leases, locks and clients. */
export const serviceSchedules: readonly Schedule[] = [
  {
    name: "leases with negative and huge ids outlive a restart of all, and end in time",
    rows: ["C32"],
    plan: { workloads: [] },
    script: async (stage) => {
      const { lease } = stage.anyone;
      for (const id of oddIds) await grantWithKey(stage.anyone, id, 20);
      for (const machine of stage.world.present) {
        stage.powerOff(machine);
        stage.up(machine);
      }
      for (const id of oddIds) {
        const ask = (): ReturnType<typeof lease.timeToLive> => lease.timeToLive(id, { keys: true });
        const { keys } = await stage.insist("time to live", ask);
        stage.expect(keys.length === 1, `L6: lease ${id} has ${keys.length} keys of 1`);
      }
      // TTL, an extension of up to one more TTL by the restart, and the slack of L2.
      await stage.wait(45_000);
      const listed = await stage.insist("the list", () => lease.list());
      stage.expect(!oddIds.some((id) => listed.includes(id)), "L2: a lease outlives its end");
    },
  },
  {
    name: "a majority restarts without the others, and gets its first user",
    rows: ["V1"],
    plan: { workloads: [] },
    script: async (stage) => {
      const { away, client } = await stage.cast();
      const { present } = stage.world;
      for (const machine of present) stage.kill(machine);
      stage.up(...present.filter((machine) => machine !== away));
      await stage.insist("a write", () => client.put("restarted", ""));
      await client.auth.userAdd({ name: "root", options: { noPassword: true } });
      stage.up(away);
    },
  },
  {
    name: "a lease is revoked whose keys have moved, after a member has restarted",
    rows: ["L5"],
    plan: { workloads: [] },
    script: async (stage) => {
      const { leader, client } = await stage.cast();
      const [follower = leader] = stage.followersOf(leader);
      await client.lease.grant(60, { id: 1n });
      for (const key of ["one", "two", "moved", "deleted"]) {
        await client.put(key, "leased", { lease: 1n });
      }
      await client.put("moved", "free");
      await client.delete("deleted");
      await client.put("deleted", "free");
      stage.kill(follower);
      stage.up(follower);
      await stage.settled();
      const before = await client.put("last", "free");
      await client.lease.revoke(1n);
      const { revision } = await client.range("one");
      stage.expect(revision === before.revision + 1, "L5: the keys went at several revisions");
      const left = (await client.getAll({ from: "a" })).kvs.map(({ key }) => latin1(key));
      stage.expect(left.join() === "deleted,last,moved", `L5: the revocation left ${left.join()}`);
    },
  },
  {
    name: "a leader whose disk is stuck is replaced, and goes on to count leases",
    rows: ["C45"],
    script: async (stage) => {
      const { leader: old, client: oldClient } = await stage.cast();
      const others = stage.followersOf(old);
      const { client: holder } = stage.client(...others);
      await grantWithKey(holder, 1n, 3);
      await grantWithKey(holder, 2n, 3);
      const loosen = stage.holdSyncs(old, 12_000);
      stage.isolate(old);
      await stage.newLeader(others);
      // Renewed with the new leader only: by the old one's count it ends in between.
      await stage.insist("a revocation", () => holder.lease.revoke(2n));
      for (let renewal = 0; renewal < 20; renewal += 1) {
        await stage.insist("a renewal", () => holder.lease.keepAliveOnce(1n));
        if (renewal === 10) stage.healLinks();
        const ask = { deadlineMillis: 500 };
        const late = await attempt(() => oldClient.lease.keepAliveOnce(2n, ask), ["lease-lost"]);
        stage.expect(late.kind === "failed", "L4: the old leader renews a lease that is gone");
        await stage.wait(500);
      }
      loosen();
      const pair = await stage.insist("the key", () => holder.get("leased/1"));
      stage.expect(pair !== undefined, "L3: an old leader has ended a lease");
    },
  },
  {
    name: "a leader stands still while its leases are renewed with another, and goes on",
    rows: ["C45"],
    script: async (stage) => {
      for (let id = 10n; id < 12n; id += 1n) {
        const old = await stage.leader();
        const { client: holder } = stage.client(...stage.followersOf(old));
        const renew = (): Promise<unknown> => holder.lease.keepAliveOnce(id);
        await stage.insist("a lease", () => grantWithKey(holder, id, 3));
        old.process?.pause();
        for (let renewal = 0; renewal < 8; renewal += 1) {
          await stage.insist("a renewal", renew);
          await stage.wait(600);
        }
        // The first thing it finds is that its leases ran out long ago.
        old.process?.goOn();
        await stage.wait(1_000);
        await stage.insist("a renewal", renew);
        const pair = await stage.insist("the key", () => holder.get(`leased/${id}`));
        stage.expect(pair !== undefined, "L3: an old leader has ended a lease");
      }
    },
  },
  {
    name: "a leader is cut off just before a lease ends, and forwards its expiry to the next one",
    rows: ["C45"],
    plan: { workloads: [] },
    script: async (stage) => {
      for (let id = 20n; id < 23n; id += 1n) {
        const old = await stage.leader();
        const others = stage.followersOf(old);
        const { client: holder } = stage.client(...others);
        await grantWithKey(holder, id, 5);
        await stage.wait(4_600);
        stage.isolate(old);
        await stage.newLeader(others);
        const renewal = await attempt(() => holder.lease.keepAliveOnce(id), ["lease-lost"]);
        stage.healLinks();
        await stage.wait(3_000);
        const pair = await stage.insist("the key", () => holder.get(`leased/${id}`));
        stage.expect(
          renewal.kind === "failed" || pair !== undefined,
          "L3: an old leader has ended a lease",
        );
      }
    },
  },
  {
    name: "renewals race the end of a lease by its time",
    rows: ["C46"],
    plan: { workloads: [] },
    script: async (stage) => {
      const clients = stage.world.present.map((machine) => stage.client(machine).client);
      const ids = Array.from({ length: 60 }, (_, i) => BigInt(500 + i));
      await Promise.all(ids.map((id) => grantWithKey(stage.anyone, id, 2)));
      // The end of a lease takes its time now, and renewals meet it.
      for (const { disk } of stage.world.present) disk.slowMillis = 150;
      const race = async (id: bigint): Promise<void> => {
        const client = stage.random.pick(clients);
        await stage.wait(1_500 + stage.random.nextFloat() * 1_200);
        const beganMillis = stage.nowMillis;
        const renewed = await attempt(() => client.lease.keepAliveOnce(id), ["lease-lost"]);
        if (renewed.kind === "failed") return;
        // Who was told that it lives has two seconds from its question on.
        await stage.wait(Math.max(0, 1_700 - (stage.nowMillis - beganMillis)));
        const pair = await stage.insist("the key", () => client.get(`leased/${id}`));
        const isInTime = stage.nowMillis - beganMillis < 1_950;
        stage.expect(pair !== undefined || !isInTime, `L4: lease ${id} was renewed and ends`);
      };
      await Promise.all(ids.map(race));
    },
  },
  {
    name: "who waits for a lock is taken out of the queue, and its session lives on",
    rows: ["C47"],
    plan: { workloads: [] },
    script: async (stage) => {
      const mutex = new Mutex("queue");
      const session = (): ReturnType<typeof openSession> =>
        openSession(stage.client().client, { ttlSeconds: 60 });
      for (let round = 0; round < 3; round += 1) {
        const held = await mutex.lock(await session());
        const middle = await session();
        const removed = mutex.lock(middle).catch((error: unknown) => error);
        await queued(stage, 2);
        let granted: Lock | undefined;
        const waiting = mutex.lock(await session()).then((lock) => {
          granted = lock;
        });
        await queued(stage, 3);
        const key = `queue/${middle.leaseId.toString(16)}`;
        await stage.insist("the removal", () => stage.anyone.delete(key));
        await stage.wait(stage.random.between(0, 500));
        stage.expect(granted === undefined, "K1: a lock has two owners");
        await held.unlock();
        await waiting;
        const isTold = (await removed) instanceof SessionLostError;
        stage.expect(isTold, "K2: whose key is gone is not told that it waits in vain");
        await granted?.unlock();
      }
    },
  },
  {
    name: "a lock is left while no member runs, and its session lives on",
    rows: ["K1", "V1"],
    plan: { workloads: [] },
    script: async (stage) => {
      const mutex = new Mutex("left");
      const { present } = stage.world;
      for (let round = 0; round < 3; round += 1) {
        const session = await openSession(stage.client().client, { ttlSeconds: 300 });
        {
          await using lock = await mutex.lock(session);
          stage.expect(lock.isHeld(), "K2: a lock is not held when it was granted");
          for (const machine of present) stage.kill(machine);
        }
        stage.up(...present);
        await stage.settled();
        // The end of a block can tell nobody that the store was away: it gives the lock back later.
        const other = await openSession(stage.anyone, { ttlSeconds: 300 });
        let next: Lock | undefined;
        void mutex.lock(other).then((lock) => {
          next = lock;
        });
        await stage.until("the lock is free again", () => next !== undefined, 20_000, "V1");
        await next?.unlock();
        await session.close();
      }
    },
  },
  {
    name: "a leader proclaims once more and resigns to who stood before that, under observers",
    rows: ["K1"],
    plan: { workloads: [] },
    script: async (stage) => {
      const election = new Election(stage.anyone, "queue");
      const told: number[] = [];
      const observing = (async () => {
        for await (const { token } of election.observe()) told.push(token);
      })().catch(() => undefined);
      const session = (): ReturnType<typeof openSession> =>
        openSession(stage.client().client, { ttlSeconds: 300 });
      let leading = await election.campaign(await session(), "first");
      for (let round = 0; round < 5; round += 1) {
        // Who waits has written its key once, before the last word of the leader that it follows.
        const campaign = election.campaign(await session(), `${round}`);
        await queued(stage, 2);
        await leading.proclaim("the last word");
        await stage.until("observers know who leads", () => told.at(-1) === leading.token);
        await leading.resign();
        leading = await campaign;
        const { token } = leading;
        const isKnown = (): boolean => told.at(-1) === token;
        await stage.until("observers know who follows", isKnown, 20_000, "K1");
      }
      stage.anyone.close();
      await observing;
    },
  },
  {
    name: "members are killed in the midst of writes that must not be repeated",
    rows: ["C48"],
    script: async (stage) => {
      for (let round = 0; round < 6; round += 1) {
        const { leader, helper } = await stage.cast();
        const target = stage.random.pick([leader, leader, helper]);
        const client = stage.random.pick([stage.client(target).client, stage.anyone]);
        const effect = stage.random.pick(["frame", "answer"] as const);
        const disarm = target.arm(effect, stage.random.nextInt(12), () => stage.kill(target));
        const writing = Array.from({ length: 8 }, () => stage.ledger.write(client, 4_000));
        await stage.wait(stage.random.between(0, 1_500));
        disarm();
        stage.up(target);
        await Promise.all(writing);
        await stage.ledger.check();
      }
    },
  },
  {
    name: "writes wait for stuck disks until their time is over, and take effect then",
    rows: ["C48"],
    plan: { workloads: [] },
    script: async (stage) => {
      for (let round = 0; round < 2; round += 1) {
        const followers = stage.followersOf(await stage.leader());
        const loosen = followers.map((follower) => stage.holdSyncs(follower, 9_000));
        const clients = stage.world.present.map((machine) => stage.client(machine).client);
        await Promise.all(clients.map((client) => stage.ledger.write(client, 20_000)));
        for (const end of loosen) end();
        await stage.settled();
        await stage.ledger.check();
      }
    },
  },
  {
    name: "instances go while the watch of their registry is cut off and compacted away",
    rows: ["C44"],
    plan: { workloads: [] },
    script: followRegistry,
  },
];

async function grantWithKey(client: Client, id: bigint, ttlSeconds: number): Promise<void> {
  await client.lease.grant(ttlSeconds, { id });
  await client.put(`leased/${id}`, "", { lease: id });
}

/** Waits until so many stand in the queue. */
async function queued(stage: Stage, count: number): Promise<void> {
  const end = stage.nowMillis + 20_000;
  const look = (): ReturnType<Client["range"]> => stage.anyone.range({ prefix: "queue/" });
  while ((await stage.insist("the queue", look)).kvs.length !== count) {
    stage.expect(stage.nowMillis < end, `schedule: never ${count} in the queue`);
    await stage.wait(100);
  }
}

async function followRegistry(stage: Stage): Promise<void> {
  const { clients, present } = stage.world;
  const registry = new Registry(stage.anyone);
  const instanceOf = (id: string): InstanceInit => {
    return { service: "web", id, address: "10.0.0.1:80" };
  };
  const watcher = stage.client();
  const watch = new Registry(watcher.client).watch("web");
  const following = (async () => {
    for await (const event of watch) void event;
  })().catch(() => undefined);
  const see = async (...ids: readonly string[]): Promise<void> => {
    const isSeen = (): boolean => {
      const seen = [...watch.instances.values()].map(({ id }) => id);
      return seen.sort().join() === [...ids].sort().join();
    };
    await stage.until(`${ids.join(" and ")} are seen`, isSeen, 60_000, "R1");
  };
  await registry.register(instanceOf("stays"));
  for (let round = 0; round < 3; round += 1) {
    const goes = await registry.register(instanceOf(`goes-${round}`));
    await see("stays", `goes-${round}`);
    const mend = present.map(({ address }) => clients.cut(address, { clientName: watcher.name }));
    await goes.close();
    const comes = await registry.register(instanceOf(`comes-${round}`));
    await stage.wait(stage.random.between(1_000, 25_000));
    const { revision } = await stage.anyone.put("beside", "");
    await stage.anyone.compact(revision);
    for (const end of mend) end();
    await see("stays", `comes-${round}`);
    await comes.close();
    await see("stays");
  }
  watcher.client.close();
  await following;
}
