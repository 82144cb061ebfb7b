import type { Client } from "@quorate/client";
import type { MemberId } from "@quorate/raft";
import { addMember, promoteMember, removeMember } from "../faults/membership-faults.ts";
import { attempt } from "../workloads/pacing.ts";
import { calmFaults } from "../world/link-faults.ts";
import type { Machine } from "../world/machine.ts";
import { between } from "../world/peer-network.ts";
import type { Schedule } from "./schedule.ts";
import type { Stage } from "./stage.ts";

/** Elections, reads and members. */
export const consensusSchedules: readonly Schedule[] = [
  {
    name: "a follower is asked that is cut off with the old leader of five",
    rows: ["C2"],
    plan: { members: 5 },
    script: async (stage) => {
      const register = new Register(stage);
      const old = await stage.leader();
      const [beside = old, ...others] = stage.random.shuffle([...stage.followersOf(old)]);
      const { client } = stage.client(...others);
      await register.write(client);
      const ids = (machines: readonly Machine[]): readonly MemberId[] =>
        machines.map(({ memberId }) => memberId);
      stage.world.peers.cut(between(ids([old, beside]), ids(others)));
      await stage.newLeader(others);
      await stage.insist("a write", () => register.write(client));
      // The two are no quorum of five, whatever one says to the other.
      await register.readFrom([beside, old]);
      stage.healLinks();
      await register.readFrom([beside, old]);
    },
  },
  {
    name: "a new leader is asked before anything of its term is committed",
    rows: ["C3"],
    script: async (stage) => {
      const register = new Register(stage);
      for (let round = 0; round < 3; round += 1) {
        const { leader, client } = await stage.cast();
        const others = stage.followersOf(leader);
        await register.write(client);
        // Followers may hold the write and not know that it is committed.
        stage.powerOff(leader);
        const loosen = others.map((other) => stage.holdSyncs(other, 250));
        await stage.until("a leader without a commit of its term", () => others.some(isNew));
        await register.readFrom(others);
        for (const end of loosen) end();
        stage.up(leader);
      }
    },
  },
  {
    name: "the echo of an earlier read reaches a leader that has been replaced",
    rows: ["C4"],
    script: async (stage) => {
      const register = new Register(stage);
      const { leader, helper } = await stage.cast();
      const others = stage.followersOf(leader);
      const { peers } = stage.world;
      const slow = { ...calmFaults, delayMinMillis: 10_000 };
      const hasten = peers.worsen(slow, ({ from }) => from === helper.memberId);
      const almostThere = stage.wait(9_800);
      await register.readFrom([leader]);
      await stage.wait(20);
      hasten();
      // A living sender would reset its connection to the silent leader, and so lose the echo.
      stage.powerOff(helper);
      stage.up(helper);
      leader.process?.pause();
      const mend = peers.worsen(
        { ...calmFaults, dropProbability: 1 },
        ({ to }) => to === leader.memberId,
      );
      await stage.insist("a write", () => register.write(stage.client(...others).client));
      await almostThere;
      leader.process?.goOn();
      await register.readFrom([leader]);
      mend();
    },
  },
  {
    name: "late and repeated heartbeat answers meet the reads of leaders that were stopped",
    rows: ["C4"],
    plan: {
      network: {
        ...calmFaults,
        ...{ delayMinMillis: 1, delayMeanMillis: 15, duplicateProbability: 0.5 },
        ...{ reorderProbability: 0.5, spikeProbability: 0.1, spikeMillis: 300 },
      },
    },
    script: async (stage) => {
      const register = new Register(stage);
      for (let round = 0; round < 4; round += 1) {
        const old = await stage.leader();
        const others = stage.followersOf(old);
        const early = register.readFrom([old]);
        old.process?.pause();
        await stage.newLeader(others);
        await stage.insist("a write", () => register.write(stage.client(...others).client));
        const late = register.readFrom(stage.world.present);
        await stage.wait(stage.random.between(0, 30));
        // It finds late answers to its heartbeats and reads that wait for them.
        old.process?.goOn();
        await register.readFrom(stage.world.present);
        await Promise.all([early, late]);
      }
    },
  },
  {
    name: "a leader is cut off until it must have stepped down, and refuses its clients",
    rows: ["B9"],
    script: async (stage) => {
      stage.isolate(await stage.leader());
      await stage.wait(15_000);
      stage.healLinks();
      await stage.settled();
    },
  },
  {
    name: "leadership is handed to members that are down, cut off or stand still",
    rows: ["C17"],
    script: async (stage) => {
      for (const how of ["down", "cut off", "still"]) {
        const { leader, helper, client } = await stage.cast();
        await stage.insist("a write", () => client.put("schedule", "before"));
        if (how === "down") stage.powerOff(helper);
        else if (how === "cut off") stage.isolate(helper);
        else helper.process?.pause();
        const begin = stage.nowMillis;
        stage.memberOf(leader).transferLeadership(helper.memberId);
        const put = (): Promise<unknown> =>
          client.put("schedule", "after", { deadlineMillis: 500 });
        await stage.insist("a write", put);
        // An election time-out of 1 s; a tick and a sync may come on top.
        const took = stage.nowMillis - begin;
        stage.expect(took <= 1_500, `B17: writes resume after ${took} ms only`);
        if (how === "down") stage.up(helper);
        helper.process?.goOn();
        stage.healLinks();
      }
    },
  },
  {
    name: "a leader leads again when writes for its first term arrive",
    rows: ["P6"],
    script: async (stage) => {
      for (let round = 0; round < 3; round += 1) {
        const { leader, helper: sender, away: heir } = await stage.cast();
        const path = { from: sender.memberId, to: leader.memberId };
        const unclog = stage.world.peers.clog([path]);
        const { client } = stage.client(sender);
        const { pendingProposals } = stage.memberOf(sender);
        const writing = [1, 2, 3, 4].map(() => stage.ledger.write(client));
        await stage.until("writes under way", () => {
          return stage.memberOf(sender).pendingProposals > pendingProposals;
        });
        await stage.lead(heir);
        // It has applied an entry of a later term, and has proposed its writes again.
        await Promise.all(writing);
        await stage.lead(leader);
        unclog();
        await stage.settled();
        await stage.ledger.check();
      }
    },
  },
  {
    name: "the leader dies at some step of each change of members",
    rows: ["C19", "C21", "C23"],
    plan: { workloads: [] },
    script: async (stage) => {
      const { world, random } = stage;
      const stop = stage.ledger.load();
      const leaving = random.pick(world.present);
      let added: Machine | undefined;
      for (const change of [
        async () => {
          void addMember(world).then((machine) => (added = machine));
          await stage.until("a member is added", () => added !== undefined, 30_000, "M1");
        },
        async () => added && (await promoteMember(world, added)),
        async () => await removeMember(world, leaving),
      ]) {
        const leader = await stage.leader();
        const effect = random.pick(["frame", "frame", "answer"] as const);
        const disarm = leader.arm(effect, random.nextInt(30), () => {
          stage.kill(leader);
          world.scheduler.schedule(random.between(10, 3_000), () => stage.up(leader));
        });
        await change();
        disarm();
      }
      leaving.retire();
      await stop();
      await stage.ledger.check();
    },
  },
  {
    name: "a new leader is asked for changes of members before it has committed anything",
    rows: ["C19", "C20"],
    script: async (stage) => {
      const { world } = stage;
      const learner = await addMember(world);
      if (learner === undefined) throw new Error("Cannot add a member");
      await stage.until("the learner runs", () => learner.running !== undefined);
      const { leader, helper } = await stage.cast();
      const leaving = helper === learner ? leader : helper;
      // Members change only while all have been connected for a while.
      await stage.wait(6_000);
      stage.powerOff(leader);
      const others = stage.followersOf(leader);
      const loosen = others.map((other) => stage.holdSyncs(other, 250));
      await stage.until("a leader without a commit of its term", () => others.some(isNew));
      const early = others.flatMap((one) => {
        const { cluster } = stage.client(one).client;
        const options = { deadlineMillis: 1_000 };
        return [
          cluster.memberPromote({ id: learner.memberId }, options),
          cluster.memberRemove({ id: leaving.memberId }, options),
        ];
      });
      await Promise.allSettled(early);
      for (const end of loosen) end();
      stage.up(leader);
      await Promise.all([promoteMember(world, learner), removeMember(world, leaving)]);
      leaving.retire();
    },
  },
  {
    name: "a change that only a leader has who is cut off is taken back",
    rows: ["C21"],
    plan: { workloads: [] },
    script: async (stage) => {
      await stage.wait(6_000);
      const old = await stage.leader();
      const others = stage.followersOf(old);
      const { cluster } = stage.client(old).client;
      const peerUrls = [stage.world.peerUrlOf(stage.world.reservePlace() ?? 0)];
      const loosen = others.map((other) => stage.holdSyncs(other, 5_000));
      const ask = { peerUrls, isLearner: true };
      const asked = attempt(() => cluster.memberAdd(ask, { deadlineMillis: 2_000 }));
      const hasIt = (): boolean => old.running?.status().configuration.learners.length === 1;
      await stage.until("the change is in the leader's log", hasIt);
      await stage.wait(50);
      // Nobody else has it on the disk, and nobody asks for it again.
      stage.powerOff(old, "keep-all");
      for (const other of others) stage.powerOff(other, "drop-all");
      for (const end of loosen) end();
      stage.isolate(old);
      stage.up(old, ...others);
      await stage.newLeader(others);
      await asked;
      await stage.ledger.writeMany(stage.client(...others).client, 5);
      stage.healLinks();
      await stage.settled();
      await stage.until("the change is taken back", () => !hasIt(), 5_000, "M4");
      await stage.lead(old);
      await stage.ledger.check();
    },
  },
  {
    name: "a member is removed while it is cut off, and another one comes before it is back",
    rows: ["C22"],
    script: async (stage) => {
      const { world } = stage;
      const { away: gone } = await stage.cast();
      stage.isolate(gone);
      await removeMember(world, gone);
      const added = await addMember(world);
      if (added !== undefined) await promoteMember(world, added);
      const { term } = stage.memberOf(await stage.leader());
      await stage.until("the removed member campaigns", () => {
        return gone.running?.status().role.endsWith("candidate") === true;
      });
      // It knows nothing of its removal, and asks those for votes who do.
      stage.healLinks();
      await stage.wait(5_000);
      const after = stage.memberOf(await stage.leader()).term;
      stage.expect(after === term, `M3: the removed member moves the term, ${term} to ${after}`);
      gone.retire();
    },
  },
  {
    name: "every member is replaced under load",
    rows: ["C24"],
    plan: { workloads: [] },
    script: async (stage) => {
      const { world } = stage;
      const stop = stage.ledger.load();
      for (const machine of [...world.present]) {
        const added = await addMember(world);
        if (added !== undefined) await promoteMember(world, added);
        stage.expect(await removeMember(world, machine), `V1: ${machine.name} is never removed`);
        machine.retire();
      }
      await stop();
      await stage.ledger.check();
    },
  },
  {
    name: "a learner has an entry that one voter of two has not",
    rows: ["C20"],
    plan: { members: 2, workloads: [] },
    script: async (stage) => {
      const learner = await addMember(stage.world);
      await stage.until("the learner runs", () => learner?.running !== undefined);
      const leader = await stage.leader();
      await stage.settled();
      const other = stage.followersOf(leader).find((one) => one !== learner);
      if (other !== undefined) stage.powerOff(other);
      const isAcknowledged = await stage.ledger.write(stage.client(leader).client, 900);
      stage.expect(!isAcknowledged, "P4: a learner's copy counts for a majority");
      if (other !== undefined) stage.up(other);
      await stage.settled();
      await stage.ledger.check();
    },
  },
];

/** Whether a machine leads and has committed nothing of its term. */
function isNew({ running }: Machine): boolean {
  return running?.status().leadership?.isCommitCurrent === false;
}

/** One key with numbers that grow. */
class Register {
  readonly #stage: Stage;
  readonly #readers = new Map<Machine, Client>();
  #written = 0;
  #acknowledged = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  /** Writes the next number. @throws when that fails */
  async write(client: Client): Promise<void> {
    this.#written += 1;
    const number = this.#written;
    await client.put("schedule register", `${number}`, { deadlineMillis: 10_000 });
    this.#acknowledged = Math.max(this.#acknowledged, number);
  }

  /** Asks each machine once: no answer is older than what was acknowledged before the question. */
  async readFrom(machines: readonly Machine[]): Promise<void> {
    const read = async (machine: Machine): Promise<void> => {
      const client = this.#readers.get(machine) ?? this.#stage.client(machine).client;
      this.#readers.set(machine, client);
      const least = this.#acknowledged;
      const ask = { deadlineMillis: 4_000 };
      const result = await attempt(() => client.get("schedule register", ask));
      if (result.kind === "failed") return;
      const seen = Number(result.answer?.text() ?? 0);
      this.#stage.expect(seen >= least, `P2: ${machine.name} reads ${seen} after ${least}`);
    };
    await Promise.all(machines.map(read));
  }
}
