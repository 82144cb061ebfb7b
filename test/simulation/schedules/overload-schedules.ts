import { Catalog, LocalNode } from "@quorate/registry";
import { CheckFailure } from "../checkers/check-failure.ts";
import { addMember } from "../faults/membership-faults.ts";
import { plainPlan } from "../plan/plan.ts";
import { Fleet, ttlMillis } from "./fleet.ts";
import { overload, paused, slow } from "./overload.ts";
import type { Schedule } from "./schedule.ts";
import type { Stage } from "./stage.ts";

const plan = { workloads: [], probeMillis: 0, machine: { ...plainPlan.machine, workMillis: 0.05 } };
const hosts = ["a", "b", "c", "d", "e", "f"];

const troubles = [
  ["all members respond a little later than agents expect", 3, slow(45), 40_000],
  ["all members are slow for two minutes", 3, slow(150), 120_000],
  ["all members all but stand still for a minute", 3, slow(1_000), 60_000],
  ["all members are paused for 20 s", 3, paused, 20_000],
  ["the only member is slow for two minutes", 1, slow(300), 120_000],
] as const;

/** Slow is no worse than dead. */
export const overloadSchedules: readonly Schedule[] = [
  ...troubles.map(([name, members, begin, millis]): Schedule => ({
    name,
    rows: ["L8", "H9"],
    plan: { ...plan, members },
    script: async (stage) => {
      const fleet = await startFleet(stage);
      await overload(stage, fleet, millis, () => begin(stage.world.present));
    },
  })),
  ...Object.entries({ slow: slow(500), frozen: paused }).map(([how, begin]): Schedule => ({
    name: `a follower is ${how}, and then a host dies`,
    rows: ["L8", "H2"],
    plan,
    script: async (stage) => {
      const fleet = await startFleet(stage);
      const { away } = await stage.cast();
      await fleet.steadily(async () => {
        begin([away]);
        await stage.wait(20_000);
      });
      await killHost(fleet);
      await fleet.expectTruth("H2");
      away.process?.slowDown(undefined);
      away.process?.goOn();
    },
  })),
  {
    name: "a follower loses power, long after the agents' last reads were slow",
    rows: ["H3"],
    plan,
    script: async (stage) => {
      const fleet = await startFleet(stage);
      for (let round = 0; round < 12; round += 1) {
        const end = paused(stage.world.present);
        const reads = [...fleet.agents].map(({ machine }) =>
          machine.client.get("key", { deadlineMillis: 10_000 }),
        );
        await stage.wait(2_800).then(end);
        await Promise.all(reads);
      }
      await stage.wait(30_000);
      const { away } = await stage.cast();
      await fleet.steadily(() => Promise.resolve(stage.powerOff(away)));
    },
  },
  {
    name: "a host dies whose only member has a slow disk",
    rows: ["L8"],
    plan,
    script: async (stage) => {
      const { away, client } = await stage.cast();
      const machine = stage.client(away);
      const catalog = new Catalog(machine.client, { isPartial: true });
      const node = new LocalNode(catalog, { name: "a", address: "a", ttlSeconds: ttlMillis / 1e3 });
      await catalog.start();
      await node.start();
      const end = stage.holdSyncs(away, 2_000);
      const livesAfter = async (millis: number): Promise<boolean> => {
        for (
          const endMillis = stage.nowMillis + millis;
          stage.nowMillis < endMillis;
          await stage.wait(200)
        )
          await client.put("counter", "");
        return (await client.get(catalog.keys.alive("a"))) !== undefined;
      };
      stage.expect(await livesAfter(30_000), "H3: the lease of a living host has expired");
      machine.kill();
      stage.expect(!(await livesAfter(ttlMillis + 1_000)), "L8: the lease of a dead host waits");
      end();
    },
  },
  {
    name: "a learner is slow while a lease expires that was never renewed",
    rows: ["L8"],
    plan,
    script: async (stage) => {
      const { client } = await stage.cast();
      const learner = await addMember(stage.world);
      await stage.until(
        "the learner has joined",
        () => learner?.running?.member?.hasJoined === true,
      );
      learner?.process?.slowDown(200);
      await stage.wait(20_000);
      const { id: lease } = await client.lease.grant(5);
      await client.put("lock", "", { lease });
      await stage.wait(5_500);
      stage.expect((await client.get("lock")) === undefined, "L8: the lease waits for a learner");
      learner?.process?.slowDown(undefined);
    },
  },
  ...[0, 1].map((place): Schedule => ({
    name: `the leader's disk hangs, and follower ${place + 1} stalls`,
    rows: ["V1"],
    plan,
    script: async (stage) => {
      const { leader, client } = await stage.cast();
      const followers = stage.followersOf(leader);
      const [stalling, well] = place === 0 ? followers : followers.toReversed();
      stalling?.process?.pause();
      await stage.wait(600);
      stalling?.process?.goOn();
      const end = stage.holdSyncs(leader, 10_000);
      void client.put("key", "").catch(() => undefined);
      await stage.newLeader(followers);
      stage.expect(well?.running?.member?.isLeader === true, "V1: the slower follower leads");
      end();
    },
  })),
  {
    name: "a slow leader is paused just as it learns its successor's term",
    rows: ["V1"],
    plan,
    script: async (stage) => {
      const { leader, helper, away } = await stage.cast();
      const deposed = stage.memberOf(leader);
      const { term } = deposed;
      leader.process?.pause();
      await stage.newLeader([helper, away]);
      leader.process?.slowDown(20);
      leader.process?.goOn();
      await stage.until("the new term", () => deposed.term > term);
      leader.process?.pause();
      stage.expect(deposed.isLeader, "schedule: the pause comes too late");
      for (const machine of [helper, away]) stage.kill(machine);
      stage.expect(stage.world.leader() === undefined, "V1: a deposed member counts as the leader");
      stage.up(helper, away);
      leader.process?.slowDown(undefined);
    },
  },
  {
    name: "the leader's disk hangs while a renewal waits there",
    rows: ["L8"],
    plan,
    script: async (stage) => {
      const { leader, client } = await stage.cast();
      const { client: holder } = stage.client(leader);
      const { id } = await holder.lease.grant(5);
      const end = stage.holdSyncs(leader, 10_000);
      void client.put("key", "").catch(() => undefined);
      await stage.wait(500);
      let isRenewed = false;
      void holder.lease.keepAliveOnce(id, { deadlineMillis: 5_000 }).then(
        () => (isRenewed = true),
        () => undefined,
      );
      await stage.newLeader(stage.followersOf(leader));
      await stage.wait(200);
      stage.expect(isRenewed, "L8: the renewal does not follow the leadership");
      end();
    },
  },
  {
    name: "leaders hand over in turn, while one lease is left alone and another is renewed at the last moment",
    rows: ["L1", "L8"],
    plan,
    script: async (stage) => {
      const { client } = await stage.cast();
      for (const key of ["dead", "renewed", "granted anew"]) {
        const { id: lease } = await client.lease.grant(10);
        await client.put(key, "", { lease });
      }
      const leaseOf = async (key: string) => (await client.get(key))?.lease ?? 0n;
      for (const turn of [1, 2, 3]) {
        await stage.wait(2_500);
        const { leader, helper } = await stage.cast();
        const handOver = stage.memberOf(leader).handover.prepare();
        if (turn === 2) await client.lease.keepAliveAll([await leaseOf("renewed")]);
        await stage.lead(helper);
        if (turn === 3) {
          const id = await leaseOf("granted anew");
          await client.lease.revoke(id);
          await client.lease.grant(10, { id });
          await client.put("granted anew", "", { lease: id });
        }
        await handOver();
      }
      await stage.wait(6_500);
      const { kvs } = await client.getAll({ prefix: "" });
      const left = kvs.map(({ key }) => Buffer.from(key).toString()).join();
      stage.expect(left === "granted anew,renewed", `L8: the keys "${left}" are left`);
    },
  },
  {
    name: "all agents are cut off until their leases have ended, and some change their services meanwhile",
    rows: ["H4", "H6"],
    plan,
    script: async (stage) => {
      const fleet = await startFleet(stage);
      const agents = [...fleet.agents];
      const reconnects = agents.map((agent) => fleet.cutOff(agent));
      await stage.wait(6_000);
      const leaving = fleet.services.filter(({ kind }) => kind === "none");
      for (const agent of agents.filter(({ node }) => node.isOwner)) {
        const { name } = agent.node;
        await fleet.deregister(
          agent,
          leaving.filter(({ host }) => host === name),
        );
        await fleet.addServices(agent);
      }
      await stage.wait(8_000);
      for (const { node } of agents)
        node.catalog.subscribe("service:web", () => {
          const { length } = node.catalog.service("web").available;
          if (length < 2 * hosts.length)
            stage.world.fail(new CheckFailure("H4", `${node.name} offers ${length} instances`));
        });
      for (const reconnect of reconnects) reconnect();
      await fleet.expectTruth("H6");
    },
  },
  {
    name: "a host dies while the only member stays slow",
    rows: ["L8"],
    withinMillis: 10 * 60_000,
    plan: { ...plan, members: 1 },
    script: async (stage) => {
      const fleet = await startFleet(stage, 2);
      const { keys } = [...fleet.agents][0]?.node.catalog ?? {};
      const end = slow(700)(stage.world.present);
      await killHost(fleet);
      const key = Buffer.from(keys?.alive("b") ?? "").toString("latin1");
      const isGone = (): boolean => stage.world.leader()?.running?.state.peek(key) === undefined;
      // A turn of the member's event loop has some twenty callbacks.
      await stage.until("the end of its lease", isGone, 2 * ttlMillis + 10 * 20 * 700, "L8");
      end();
    },
  },
];

async function startFleet(stage: Stage, count = hosts.length): Promise<Fleet> {
  await stage.settled();
  const fleet = new Fleet(stage, true);
  await Promise.all(hosts.slice(0, count).map((host, at) => fleet.addHost(host, at % 2 === 0)));
  await fleet.expectTruth("H1");
  return fleet;
}

/** Ends the last host, with all its services. */
async function killHost(fleet: Fleet): Promise<void> {
  const [agent] = [...fleet.agents].sort((one, other) =>
    one.node.name < other.node.name ? 1 : -1,
  );
  if (agent === undefined) throw new Error("Cannot find an agent");
  await fleet.killHost(agent);
}
