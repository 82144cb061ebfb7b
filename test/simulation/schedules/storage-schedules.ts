import { op } from "@quorate/client";
import type { SimFault, SimOperation } from "../../support/sim/index.ts";
import { flipLogBit, flipRowBit } from "../faults/damage.ts";
import { suspect } from "../faults/deceit-faults.ts";
import { addMember, promoteMember, replaceMember } from "../faults/membership-faults.ts";
import { plainPlan } from "../plan/plan.ts";
import { attempt } from "../workloads/pacing.ts";
import { calmFaults } from "../world/link-faults.ts";
import type { Machine } from "../world/machine.ts";
import { dataDirectory } from "../world/member-process.ts";
import { shortLog, type Schedule } from "./schedule.ts";
import type { Stage } from "./stage.ts";

/** Logs, states and stores. */
export const storageSchedules: readonly Schedule[] = [
  {
    name: "the leader's own copy is not on its disk, and a majority needs it",
    rows: ["C5"],
    script: async (stage) => {
      for (let round = 0; round < 3; round += 1) {
        const { leader, helper, away, client } = await stage.cast();
        await stage.ledger.writeMany(client, 3);
        stage.isolate(away);
        const loosen = stage.holdSyncs(leader, 3_000);
        const before = stage.ledger.acknowledged;
        const late = stage.ledger.write(client);
        await stage.wait(stage.random.between(100, 600));
        const isEarly = stage.ledger.acknowledged > before;
        stage.expect(!isEarly, "P4: acknowledged by one durable copy");
        loosen();
        stage.powerOff(leader, "drop-all");
        stage.healLinks();
        stage.powerOff(helper, "drop-all");
        stage.up(leader, helper);
        await late;
        await stage.ledger.check();
      }
    },
  },
  {
    name: "the power of a single member goes while its log is being synced",
    rows: ["C5"],
    plan: { members: 1 },
    script: async (stage) => {
      for (let round = 0; round < 5; round += 1) {
        const machine = await stage.leader();
        await stage.ledger.writeMany(stage.anyone, 3);
        const loosen = stage.holdSyncs(machine, 1_000);
        const late = stage.ledger.write(stage.anyone);
        // Answers to what was synced before are still on their way.
        await stage.wait(100);
        const promised = stage.ledger.acknowledged;
        await stage.wait(stage.random.nextInt(800));
        const isEarly = stage.ledger.acknowledged > promised;
        stage.expect(!isEarly, "P4: acknowledged before the sync is over");
        stage.powerOff(machine, "drop-all");
        loosen();
        stage.up(machine);
        await late;
        await stage.ledger.check();
      }
    },
  },
  {
    name: "all lose power under load, and all that was not synced",
    rows: ["C6"],
    script: async (stage) => {
      for (let round = 0; round < 4; round += 1) {
        await stage.leader();
        const stop = stage.ledger.load();
        await stage.wait(stage.random.between(20, 300));
        for (const machine of stage.world.present) stage.powerOff(machine, "drop-all");
        stage.up(...stage.world.present);
        await stop();
        await stage.ledger.check();
      }
    },
  },
  {
    name: "followers lose power right after each acknowledgement, and lead then",
    rows: ["C7", "C8"],
    script: async (stage) => {
      for (let round = 0; round < 5; round += 1) {
        const { leader, helper, away, client } = await stage.cast();
        await stage.ledger.write(client);
        for (const follower of [helper, away]) stage.powerOff(follower, "drop-all");
        stage.powerOff(leader, "keep-all");
        stage.up(helper, away);
        await stage.ledger.check(stage.client(helper, away).client);
        stage.up(leader);
      }
    },
  },
  {
    name: "a process is killed with its log in the cache, and the power goes after its restart",
    rows: ["C8"],
    script: async (stage) => {
      for (let round = 0; round < 3; round += 1) {
        const { leader, helper, away, client } = await stage.cast();
        stage.powerOff(away);
        const loosen = stage.holdSyncs(helper, 5_000);
        const written = stage.ledger.writeMany(client, 3);
        await stage.wait(300);
        stage.kill(helper);
        loosen();
        stage.up(helper);
        // Now it takes what it reads for its own, and says so.
        await written;
        stage.powerOff(leader, "drop-all");
        stage.powerOff(helper, "drop-all");
        stage.up(helper, away);
        await stage.ledger.check(stage.client(helper, away).client);
        stage.up(leader);
      }
    },
  },
  {
    name: "the log is cut short behind entries that were overwritten, and the power goes",
    rows: ["C11", "C12"],
    plan: {
      workloads: [],
      timing: { ...plainPlan.timing, snapshotCount: 10, catchupEntries: 20 },
    },
    script: overwriteAndCut,
  },
  {
    name: "a sync of the log fails once, and the power goes after the restart",
    rows: ["C35"],
    script: async (stage) => {
      for (let round = 0; round < 3; round += 1) {
        const { leader, helper } = await stage.cast();
        const stop = stage.ledger.load();
        await failOnce(stage, helper, ({ kind, path }) => {
          return kind === "datasync" && path.includes("/wal/");
        });
        await stage.until("it is back", () => helper.running !== undefined);
        for (const machine of [leader, helper]) stage.powerOff(machine, "drop-all");
        stage.up(leader, helper);
        await stop();
        await stage.ledger.check();
      }
    },
  },
  {
    name: "the name of a new log file cannot be made durable, and the power goes",
    rows: ["C35", "C36"],
    script: async (stage) => {
      for (let round = 0; round < 2; round += 1) {
        const { leader, client } = await stage.cast();
        const writing = Array.from({ length: 100 }, () => stage.ledger.write(client, 5_000, 1_000));
        await failOnce(stage, leader, ({ kind, path }) => {
          return kind === "sync-directory" && path.includes("/wal");
        });
        stage.powerOff(leader, "drop-all");
        stage.up(leader);
        await Promise.all(writing);
        await stage.ledger.check();
      }
    },
  },
  ...["entries", "a vote"].map((forgotten): Schedule => {
    return {
      name: `an old copy of a data directory comes back, which has forgotten ${forgotten}`,
      rows: ["C14"],
      script: async (stage) => {
        const { helper, away, client } = await stage.cast();
        await stage.ledger.writeMany(client, 3);
        await stage.settled();
        const image = helper.files.image();
        if (forgotten === "a vote") await stage.lead(away);
        else {
          // The copy of the helper is what acknowledges.
          stage.isolate(away);
          await stage.ledger.writeMany(client, 3);
        }
        stage.kill(helper);
        helper.files.restore(image);
        stage.healLinks();
        await refuses(stage, helper, /StaleDirectory/, "B16");
        await stage.ledger.check();
      },
    };
  }),
  {
    name: "an old copy of the leader's data directory comes back, without what it had committed",
    rows: ["C14"],
    script: async (stage) => {
      for (let round = 0; round < 4; round += 1) {
        const { leader, helper: holder, away, client } = await stage.cast();
        const image = leader.files.image();
        // Of these there is one copy left, and two members could elect a leader without it.
        stage.isolate(away);
        await stage.ledger.writeMany(client, 3);
        await stage.until("a member without a leader", () => {
          return stage.memberOf(away).leader === undefined;
        });
        stage.kill(leader);
        leader.files.restore(image);
        suspect(stage.world, leader);
        stage.healLinks();
        // Whoever holds them is slow to speak in every other round.
        if (round % 2 === 1) stage.isolate(holder);
        stage.up(leader);
        await stage.wait(0.4 * stage.world.electionMillis);
        stage.healLinks();
        await stage.ledger.check();
        await stage.settled();
        leader.isDoubtful = false;
      }
    },
  },
  ...(["log", "store"] as const).map((file): Schedule => {
    return {
      name: `a bit of a follower's ${file} flips while it is down`,
      rows: ["C7", "C36"],
      script: async (stage) => {
        // Many bits of a store are found by whoever reads them: each row has its own chance.
        for (let round = 0; round < 3; round += 1) {
          const { helper, client } = await stage.cast();
          await stage.ledger.writeMany(client, 10);
          await stage.settled();
          // What was written last has witnesses, and is in the store's file.
          await stage.wait(500);
          await stage.ledger.writeMany(client, 3);
          stage.kill(helper);
          const flip = file === "log" ? flipLogBit : flipRowBit;
          const flipped = flip(helper.files, `${dataDirectory}/member`, stage.random);
          stage.expect(flipped !== undefined, "schedule: there is nothing to flip");
          if (file === "log") await refuses(stage, helper, /Wal/, "B6");
          else await refuses(stage, helper, /StoreCorrupt/, "B7");
        }
      },
    };
  }),
  {
    name: "the leader dies as a follower has taken its state; the follower restarts and leads",
    rows: ["C9"],
    plan: shortLog,
    script: async (stage) => {
      for (let round = 0; round < 4; round += 1) {
        const { leader, away: follower } = await stage.cast();
        await leaveBehind(stage, follower);
        follower.disk.slowMillis = 200;
        const begin = compactedOf(follower);
        await stage.until("a state arrives", () => {
          const isInstalling = follower.running?.status().isInstallingSnapshot === true;
          return isInstalling || compactedOf(follower) > begin;
        });
        // At any moment from its arrival to its place on the disk.
        await stage.wait(stage.random.nextFloat() * stage.random.pick([0, 20, 300]));
        follower.disk.slowMillis = 0;
        stage.powerOff(leader);
        stage.powerOff(follower, "drop-all");
        stage.up(follower);
        await stage.lead(follower);
        // What comes now goes on from the state.
        await stage.ledger.writeMany(stage.client(follower).client, 5);
        stage.powerOff(follower, "drop-all");
        stage.up(follower, leader);
        await stage.ledger.check();
      }
    },
  },
  {
    name: "a follower has taken a state, but its log is slow to record that, and the power goes",
    rows: ["C9"],
    plan: shortLog,
    script: async (stage) => {
      const { leader, away: follower } = await stage.cast();
      await leaveBehind(stage, follower);
      const loosen = stage.holdSyncs(follower, 10_000);
      await stage.until("a state arrives", () => {
        return follower.running?.status().isInstallingSnapshot === true;
      });
      // Time enough to replace its own state.
      await stage.wait(2_000);
      stage.powerOff(follower, "drop-all");
      loosen();
      stage.up(follower);
      await stage.settled();
      stage.powerOff(leader);
      await stage.ledger.check();
    },
  },
  {
    name: "a new member that began with a state leads, and brings up those who were away",
    rows: ["C10"],
    plan: shortLog,
    script: async (stage) => {
      await stage.ledger.writeMany(stage.anyone, 30);
      const fresh = await addMember(stage.world);
      if (fresh === undefined) throw new Error("Cannot add a member");
      await promoteMember(stage.world, fresh);
      const leader = await stage.leader();
      const away = stage.followersOf(leader).find((one) => one !== fresh) ?? leader;
      stage.powerOff(away);
      // Some of this is in the new member's log, some before its beginning.
      await stage.ledger.writeMany(stage.anyone, stage.random.between(1, 20));
      await stage.lead(fresh);
      stage.up(away);
      const stop = stage.ledger.load();
      await stage.settled();
      await stop();
      await stage.lead(away);
      await stage.ledger.check(stage.client(away).client);
    },
  },
  {
    name: "states come late, twice and in pieces while the log goes on",
    rows: ["C13"],
    plan: {
      ...shortLog,
      network: {
        ...calmFaults,
        ...{ snapshotPauseMillis: 40, snapshotCutProbability: 0.2, duplicateProbability: 0.3 },
        ...{ reorderProbability: 0.3, delayMeanMillis: 3 },
      },
    },
    script: async (stage) => {
      for (let round = 0; round < 4; round += 1) {
        const { leader, helper, away: follower } = await stage.cast();
        await leaveBehind(stage, follower);
        const stop = stage.ledger.load();
        await stage.wait(stage.random.between(0, 300));
        // Another leader sends another state.
        stage.memberOf(leader).transferLeadership(helper.memberId);
        await stage.wait(stage.random.between(0, 300));
        stage.powerOff(follower);
        stage.up(follower);
        await stop();
      }
      await stage.settled();
      await stage.ledger.check();
    },
  },
  {
    name: "members die at each write and sync of their stores, under load",
    rows: ["C25"],
    plan: shortLog,
    script: async (stage) => {
      for (let round = 0; round < 12; round += 1) {
        const { helper } = await stage.cast();
        const stop = stage.ledger.load();
        await dieAtStore(stage, helper, stage.random.nextInt(40));
        stage.up(helper);
        await stop();
      }
      await stage.ledger.check();
    },
  },
  {
    name: "members lose their power at each step of a defragmentation, under load",
    rows: ["C26"],
    plan: shortLog,
    script: async (stage) => {
      // First a copy is written, synced and renamed, then commits go to it.
      for (const countdown of [0, 1, 2, 3, 4, 5, 20, 60]) {
        const { helper } = await stage.cast();
        const { client } = stage.client(helper);
        const [endpoint = ""] = client.endpoints;
        const stop = stage.ledger.load();
        let hasBegun = false;
        helper.disk.arm({
          matches: ({ kind, path }) => kind === "open" && path.endsWith(".defragment"),
          strike: () => {
            hasBegun = true;
            return { kind: "delay", millis: 2 };
          },
        });
        const asked = attempt(() => client.maintenance.defragment({}, { endpoint }));
        await stage.until("the store is copied", () => hasBegun);
        await dieAtStore(stage, helper, countdown);
        stage.up(helper);
        await asked;
        await stop();
      }
      await stage.ledger.check();
    },
  },
  {
    name: "everything is deleted and compacted, and each batch is struck by a crash",
    rows: ["C27"],
    plan: {
      ...{ members: 1, workloads: [] },
      machine: { ...plainPlan.machine, compactionBatchLimit: 2, commitIntervalMillis: 1 },
    },
    script: compactAllAndCrash,
  },
  {
    name: "transactions that look back race the compaction of what they look at",
    rows: ["C28", "C29"],
    script: async (stage) => {
      const clients = stage.world.present.map((machine) => stage.client(machine).client);
      for (let round = 0; round < 40; round += 1) {
        const { revision } = await stage.anyone.put("looked at", `${round}`);
        const looking = clients.map(async (client, i) => {
          await stage.wait(stage.random.nextFloat() * 8);
          const key = `looked back/${round}/${i}`;
          const txn = client.txn().then(op.put(key, ""), op.get("looked at", { revision }));
          const result = await attempt(() => txn.commit(), ["compacted"]);
          const pair = await stage.insist("the key", () => stage.anyone.get(key));
          const seen = result.kind === "done" && result.answer.results[1]?.kvs[0]?.modRevision;
          const isWhole = result.kind === "done" ? pair !== undefined : pair === undefined;
          const isUnknown = result.kind === "failed" && result.error.isOutcomeUnknown;
          stage.expect(isWhole || isUnknown, `P5: ${key} took place in part`);
          stage.expect(seen === false || seen === revision, `P9: ${seen} at ${revision}`);
        });
        await stage.wait(stage.random.nextFloat() * 6);
        await stage.anyone.put("looked at", "newer");
        await attempt(() => stage.anyone.compact(revision + 1), ["compacted"]);
        await Promise.all(looking);
      }
      await stage.settled();
    },
  },
];

/** Fails an operation on a disk once, and waits until the process has ended of it (B3). */
async function failOnce(
  stage: Stage,
  machine: Machine,
  matches: (operation: SimOperation) => boolean,
): Promise<void> {
  const { process } = machine;
  const excused = machine.disk.excuse({ errno: "EIO" });
  machine.disk.arm({ matches, strike: () => ({ kind: "error", errno: "EIO" }) });
  await stage.until("the process ends of it", () => machine.process !== process, 30_000, "B3");
  excused();
}

/** A machine that must not be believed starts again and refuses to go on; another one comes. */
async function refuses(
  stage: Stage,
  machine: Machine,
  why: RegExp,
  promise: string,
): Promise<void> {
  suspect(stage.world, machine);
  stage.up(machine);
  await stage.until(`${machine.name} refuses`, () => machine.isRefused, 15_000, promise);
  const refusal = machine.refusal ?? "";
  stage.expect(why.test(refusal), `${promise}: ${machine.name} refuses by ${refusal}`);
  await replaceMember(stage.world, machine);
}

/** Lets the others write so much without a follower that entries alone do not bring it back. */
async function leaveBehind(stage: Stage, follower: Machine): Promise<void> {
  const known = follower.running?.status().log.lastIndex ?? 0;
  stage.powerOff(follower);
  const { client } = stage.client(...stage.world.present.filter((one) => one !== follower));
  while (compactedOf(await stage.leader()) <= known + 1) await stage.ledger.writeMany(client, 10);
  stage.up(follower);
  await stage.until("the follower runs", () => follower.running !== undefined);
}

function compactedOf({ running }: Machine): number {
  return running?.status().log.compactedIndex ?? 0;
}

/** Lets a machine lose its power at one of the next writes, syncs and renames of its store. */
async function dieAtStore(stage: Stage, machine: Machine, countdown: number): Promise<void> {
  const damage = stage.random.pick(["random", "drop-all"] as const);
  machine.disk.arm({
    matches: ({ kind, path }) => {
      const isChange = ["write", "datasync", "rename", "sync-directory"].includes(kind);
      return machine.process !== undefined && isChange && path.includes("/snap");
    },
    countdown,
    strike: (): SimFault => {
      // The operation takes place, and then the file system loses its power itself.
      machine.hold();
      machine.loseProcess("power");
      return { kind: "crash", when: "after", damage };
    },
  });
  await stage.until("it dies", () => machine.process === undefined);
}

async function overwriteAndCut(stage: Stage): Promise<void> {
  const lastIndexOf = ({ running }: Machine): number => running?.status().log.lastIndex ?? 0;
  /** The log of a machine must not end behind the leader's after its power was cut. */
  const restartAndCompare = async (machine: Machine): Promise<void> => {
    const end = lastIndexOf(await stage.leader());
    stage.powerOff(machine, stage.random.pick(["drop-all", "random", "keep-all"] as const));
    stage.up(machine);
    await stage.until("it is back", () => machine.running !== undefined);
    const last = lastIndexOf(machine);
    stage.expect(last <= end, `C11: a tail of ${last} is back beyond ${end}`);
    await stage.settled();
  };
  const { leader: old, client: alone } = await stage.cast();
  const others = stage.followersOf(old);
  stage.isolate(old);
  // A tail that only the old leader has.
  const lost: Promise<boolean>[] = [];
  for (let i = 0; i < 20; i += 1) {
    lost.push(stage.ledger.write(alone, 300 + stage.random.nextInt(300)));
    await stage.wait(10);
  }
  await stage.newLeader(others);
  await stage.ledger.writeMany(stage.client(...others).client, 3);
  stage.healLinks();
  await Promise.all(lost);
  await stage.settled();
  await restartAndCompare(old);
  await stage.ledger.writeMany(stage.anyone, 30);
  await stage.settled();
  await restartAndCompare(old);
  await stage.lead(old);
  await stage.ledger.check(stage.client(old).client);
}

async function compactAllAndCrash(stage: Stage): Promise<void> {
  const client = stage.anyone;
  for (let round = 0; round < 8; round += 1) {
    const machine = await stage.leader();
    for (let i = 0; i < 20; i += 1) await client.put(`gone/${i % 10}`, `${round}`);
    const { revision } = await client.delete({ prefix: "gone/" });
    await client.compact(revision);
    await stage.wait(stage.random.nextFloat() * 120);
    if (stage.random.chance(0.5)) stage.powerOff(machine, "drop-all");
    else stage.kill(machine);
    stage.up(machine);
    const seen = await stage.insist("a read", () => client.range("gone/1"));
    stage.expect(seen.revision >= revision, `P7: revision ${seen.revision} after ${revision}`);
    stage.expect(seen.kvs.length === 0, "P7: a key is back");
    const old = await attempt(
      () => client.get("gone/1", { revision: revision - 1 }),
      ["compacted"],
    );
    stage.expect(old.kind === "failed", `P9: revision ${revision - 1} is readable again`);
  }
}
