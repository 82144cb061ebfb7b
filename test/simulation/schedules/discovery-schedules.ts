import { serviceOf } from "../../../packages/registry/test/definitions.ts";
import { plainPlan } from "../plan/plan.ts";
import { Fleet, removalMillis, ttlMillis, type Agent, type Service } from "./fleet.ts";
import type { Schedule } from "./schedule.ts";
import type { Stage } from "./stage.ts";

/** The usual election timeout in fewer ticks: minutes of idle members are most of the cost. */
const timing = { ...plainPlan.timing, tickMillis: 200, electionTicks: 5 };
const plan = { workloads: [], probeMillis: 0, timing };

/** Nobody vanishes who lives, nobody stays who is dead. */
const schedulesOf = (isPartial: boolean): readonly Schedule[] => [
  {
    name: "agents restart, and one of a node's two agents dies",
    rows: ["H3"],
    plan,
    script: async (stage) => {
      const { fleet, first, second } = await startFleet(stage, isPartial);
      let agent = first;
      let owner = second;
      await fleet.steadily(async () => {
        for (const how of ["kill", "close"] as const) {
          await Promise.all([fleet.stop(agent, how), fleet.stop(owner, how)]);
          await stage.wait(stage.random.between(0, 3_000));
          [agent, owner] = await Promise.all([fleet.startAgent("a"), fleet.startAgent("b")]);
          await stage.wait(stage.random.between(3_000, 8_000));
        }
        const twin = await fleet.startAgent("a");
        await fleet.deregister(twin, await fleet.addServices(agent));
        await fleet.stop(agent, "kill");
      });
    },
  },
  {
    name: "services die, and then a whole host",
    rows: ["H2"],
    plan,
    script: async (stage) => {
      const { fleet, second } = await startFleet(stage, isPartial);
      await fleet.startAgent("a");
      for (const host of ["a", "b"]) {
        const own = fleet.services.filter((service) => service.host === host);
        const checked = own.filter(({ kind }) => kind !== "none");
        await stage.wait(stage.random.between(0, 2_000));
        for (const service of host === "b" ? own : checked) service.state = "dead";
        if (host === "b") await fleet.stop(second, "kill");
        await fleet.expectTruth("H2");
        if (host === "b") await stage.wait(ttlMillis);
        await fleet.expectRemoved(checked);
      }
    },
  },
  {
    name: "the store is away for longer than any TTL, and its leader is cut off",
    rows: ["H3", "H4"],
    plan,
    script: async (stage) => {
      const { fleet, first } = await startFleet(stage, isPartial);
      const { present } = stage.world;
      await fleet.steadily(async () => {
        for (const machine of present) stage.kill(machine);
        await expectLastKnown(stage, first, stage.random.between(ttlMillis, 3 * ttlMillis));
        stage.up(...present);
        await stage.leader();
      });
      stage.expect(first.node.catalog.ageMillis < 5_000, "H4: the catalog stays old");
      await fleet.steadily(async () => stage.isolate(await stage.leader()));
      stage.healLinks();
      for (const machine of present) stage.kill(machine);
      for (const service of fleet.services) if (service.kind !== "none") service.state = "dead";
      await stage.wait(stage.random.between(0, ttlMillis));
      stage.up(...present);
      await stage.leader();
      await fleet.expectTruth("H2");
    },
  },
  {
    name: "an agent is cut off, and later paused, until others have removed its node",
    rows: ["H1", "H4"],
    plan,
    script: async (stage) => {
      const { fleet, ...agents } = await startFleet(stage, isPartial);
      const first = stage.random.pick([agents.first, agents.second]);
      const checked = fleet.services.filter(({ host }) => host === first.node.name);
      const reconnect = fleet.cutOff(first);
      await expectLastKnown(stage, first, ttlMillis + removalMillis / 2);
      await fleet.expectRemoved(checked);
      if (stage.random.chance(0.5)) await compact(stage);
      reconnect();
      await fleet.expectTruth("H1");
      first.machine.timers.pause();
      await stage.wait(ttlMillis + removalMillis / 2);
      await fleet.expectRemoved(checked);
      first.machine.timers.goOn();
      await fleet.expectTruth("H1");
    },
  },
  {
    name: "a host with a data directory registers while the store is away, and loses power",
    rows: ["H6"],
    plan,
    script: async (stage) => {
      const { fleet, second } = await startFleet(stage, isPartial);
      const { present } = stage.world;
      let owner = second;
      let leaving: readonly Service[] = fleet.services.filter(({ host }) => host === "b");
      for (const machine of present) stage.kill(machine);
      for (let round = 0; round < 3; round += 1) {
        await fleet.deregister(owner, leaving.slice(1));
        leaving = await fleet.addServices(owner);
        await fleet.stop(owner, "kill");
        if (round === 1) stage.up(...present);
        await stage.wait(stage.random.between(0, 2_000));
        owner = await fleet.startAgent("b");
      }
      await stage.leader();
      await fleet.expectTruth("H6");
      await stage.anyone.delete({ prefix: `${owner.node.catalog.keys.service("web")}b/` });
      await fleet.expectTruth("H6");
    },
  },
  {
    name: "a registration loses its response, and the service deregisters before the store is back",
    rows: ["H6"],
    plan: { ...plan, members: 1 },
    script: async (stage) => {
      const { node } = (await startFleet(stage, isPartial)).second;
      const member = await stage.leader();
      const end = stage.holdSyncs(member, 500);
      const registered = node.register(serviceOf("brief"), { by: "service" });
      await stage.wait(200);
      // Its log has the registration, although that is not synced.
      stage.kill(member);
      end();
      await registered;
      await node.deregister("brief");
      stage.up(member);
      await stage.wait(ttlMillis);
      const isListed = node.catalog.instancesOf(node.name).has("brief");
      stage.expect(!isListed, "H6: the deregistered service is in the catalog");
    },
  },
  {
    name: "the store is restored and then wiped, and one of a node's two agents learns of it late",
    rows: ["H5"],
    plan,
    script: async (stage) => {
      const { world, random } = stage;
      const { fleet, first, second } = await startFleet(stage, isPartial);
      const twin = await fleet.startAgent("a");
      const singles = [second, await fleet.addHost("c", false)];
      const addToSingles = () => Promise.all(singles.map((each) => fleet.addServices(each)));
      let leaving = await fleet.addServices(first);
      await stage.settled();
      const copy = world.machines.map(({ files }) => files.image());
      for (const images of [copy, undefined]) {
        // The young store must not have come as far before everybody is connected to it.
        await Promise.all(Array.from({ length: 60 }, () => stage.anyone.put("filler", "")));
        await fleet.deregister(first, leaving);
        leaving = await fleet.addServices(first);
        await addToSingles();
        await fleet.expectTruth("H1");
        const reconnect = fleet.cutOff(twin);
        world.replaceStore(images);
        await stage.wait(random.between(0, 5_000));
        for (const machine of world.machines) machine.start();
        // These reach the store before their agents have read it again.
        await Promise.all([addToSingles(), fleet.deregister(first, leaving.slice(2))]);
        leaving = [...leaving.slice(0, 2), ...(await fleet.addServices(first))];
        await fleet.expectTruth("H5");
        reconnect();
        await stage.wait(ttlMillis);
        await fleet.expectTruth("H5");
      }
    },
  },
  {
    name: "the store is wiped, and instances leave before their agent has put them back",
    rows: ["H5"],
    plan: { ...plan, members: 1 },
    script: async (stage) => {
      const { world } = stage;
      const fleet = new Fleet(stage, isPartial);
      const agent = await fleet.addHost("a", false);
      await fleet.expectTruth("H1");
      const leave = () => fleet.deregister(agent, fleet.livingOn(agent).slice(-1));
      const wipe = async (downMillis = 0): Promise<void> => {
        world.replaceStore(undefined);
        await stage.wait(downMillis);
        for (const machine of world.machines) machine.start();
        const { catalog } = agent.node;
        await stage.until(
          "the loss",
          () => catalog.instancesOf("a").size === 0 && catalog.ageMillis < 1_000,
        );
      };
      const leaveLater = () => stage.wait(5_000).then(leave);
      await wipe();
      const reconnect = fleet.cutOff(agent);
      await Promise.all([leaveLater(), stage.wait(7_000).then(reconnect)]);
      await stage.wait(ttlMillis);
      await fleet.expectTruth("H5");
      await fleet.addServices(agent);
      await Promise.all([leaveLater(), wipe(7_000)]);
      await leave();
      await stage.wait(ttlMillis);
      await fleet.expectTruth("H5");
    },
  },
];

/** The schedules with agents that hold only parts of the catalog. */
export const discoverySchedules: readonly Schedule[] = schedulesOf(true);

/** The schedules with agents that mirror everything, as on etcd. */
export const mirrorSchedules: readonly Schedule[] = schedulesOf(false).map((each) => ({
  ...each,
  name: `with mirrors, ${each.name}`,
}));

/**
 * Two hosts on which all is well: `a`, and `b` with a data directory. To hold parts, they must not
 * be the deputies.
 */
async function startFleet(
  stage: Stage,
  isPartial: boolean,
): Promise<{ fleet: Fleet; first: Agent; second: Agent }> {
  const fleet = new Fleet(stage, isPartial);
  for (const deputy of isPartial ? ["0", "1"] : []) await fleet.startAgent(deputy);
  const first = await fleet.addHost("a", false);
  const second = await fleet.addHost("b", true);
  await fleet.expectTruth("H1");
  return { fleet, first, second };
}

/** Lets time pass in which an agent cannot reach the store. */
async function expectLastKnown(stage: Stage, { node }: Agent, millis: number): Promise<void> {
  const { catalog } = node;
  const before = catalog.service("web");
  await stage.wait(millis);
  stage.expect(catalog.service("web") === before, "H4: the catalog changes without the store");
  const age = catalog.ageMillis;
  stage.expect(age >= millis && age < millis + 5_000, `H4: the age is ${age} after ${millis} ms`);
}

/** Whoever is away has to read everything again. */
async function compact({ anyone }: Stage): Promise<void> {
  await anyone.compact((await anyone.put("compacted", "")).revision);
}
