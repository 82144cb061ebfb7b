import type { Client } from "@quorate/client";
import { Holders } from "../../support/holders.ts";
import { attempt } from "../workloads/pacing.ts";
import type { Schedule } from "./schedule.ts";
import type { Stage } from "./stage.ts";

/** What everybody may take beside one TTL once the store serves. */
const slackMillis = 5_000;
/** Time in which members find each other (V1). */
const servedMillis = 5_000;

/** Clients that live through the loss of the store, of its data, its addresses and connections. */
export const recoverySchedules: readonly Schedule[] = [
  {
    name: "members are away for longer than leases last, again and again",
    rows: ["R2"],
    plan: { workloads: [], probeMillis: 0 },
    script: async (stage) => {
      const { expectRight } = await startHolders(stage);
      const { present } = stage.world;
      for (const count of [present.length, 2, 1]) {
        const away = stage.random.shuffle([...present]).slice(0, count);
        for (const machine of away) stage.kill(machine);
        // The others serve on.
        if (count === 1) await expectRight();
        await stage.wait(stage.random.between(1_000, 30_000));
        stage.up(...away);
        await expectRight();
      }
    },
  },
  {
    name: "the store is put back to an older copy, and then wiped, under running clients",
    rows: ["R3"],
    plan: { workloads: [], probeMillis: 0 },
    script: async (stage) => {
      const { world } = stage;
      const { change, expectRight } = await startHolders(stage);
      const copy = world.machines.map(({ files }) => files.image());
      for (const images of [copy, undefined]) {
        // The young store must not have come as far before everybody is connected to it.
        await Promise.all(Array.from({ length: 200 }, () => stage.anyone.put("filler", "")));
        await change();
        world.replaceStore(images);
        await stage.wait(stage.random.between(0, 20_000));
        for (const machine of world.machines) machine.start();
        await expectRight();
      }
    },
  },
  {
    name: "the store is put back to a copy in which rows have leases that have ended since",
    rows: ["R2", "R3"],
    plan: { workloads: [], probeMillis: 0 },
    script: async (stage) => {
      const { world, anyone } = stage;
      const { expectRight } = await startHolders(stage);
      const copy = world.machines.map(({ files }) => files.image());
      for (const id of await anyone.lease.list()) await anyone.lease.revoke(id);
      await expectRight();
      world.replaceStore(copy);
      for (const machine of world.machines) machine.start();
      await expectRight();
    },
  },
  {
    name: "idle connections are forgotten on the way, and nobody is told",
    rows: ["V4"],
    plan: { workloads: [], probeMillis: 0 },
    script: async (stage) => {
      const { world } = stage;
      const { leader, client } = await stage.cast();
      for (let round = 0; round < 6; round += 1) {
        await client.put("idle", `${round}`);
        await stage.wait(stage.random.between(5_000, 60_000));
        world.clients.silence(leader.address);
        const options = { deadlineMillis: 10_000 };
        const isRead = stage.random.chance(0.5);
        const { kind } = await attempt<unknown>(() =>
          isRead ? client.get("idle", options) : client.put("idle", "", options),
        );
        stage.expect(kind === "done", "V4: a member that serves does not answer an idle client");
      }
    },
  },
  {
    name: "a member comes back with its data at another address, and others go",
    rows: ["M5"],
    plan: { workloads: [] },
    script: async (stage) => {
      const { present } = stage.world;
      const moving = stage.random.pick(present);
      for (let round = 0; round < 4; round += 1) {
        stage.kill(moving);
        moving.move();
        await stage.wait(stage.random.between(0, 5_000));
        stage.up(moving);
        const isBack = (): boolean => moving.isSettled();
        await stage.until("a member at another address is back", isBack, servedMillis, "M5");
        await stage.settled();
        // The others need it.
        const gone = stage.random.pick(present.filter((machine) => machine !== moving));
        stage.kill(gone);
        await stage.insist("a write", () => stage.anyone.put("moved", `${round}`));
        stage.up(gone);
        await stage.settled();
      }
    },
  },
];

/** Holders of two TTLs, and what is done with all of them. */
async function startHolders(stage: Stage): Promise<{
  /** Changes every row of the registry. */
  readonly change: () => Promise<void>;
  /** Waits until the store serves, and then until all is right. @throws CheckFailure */
  readonly expectRight: () => Promise<void>;
}> {
  const groups: { readonly holders: Holders; readonly withinMillis: number }[] = [];
  for (const longest of [4, 10]) {
    const ttlSeconds = stage.random.between(longest / 2, longest);
    const options = { name: `ttl-${ttlSeconds}`, services: 2, ttlSeconds };
    const connect = (): Client => stage.client(...stage.world.present).client;
    const holders = await Holders.start({ ...options, connect });
    groups.push({ holders, withinMillis: ttlSeconds * 1_000 + slackMillis });
  }
  const expectRight = async (): Promise<void> => {
    await stage.leader();
    const expected = groups.map(async ({ holders, withinMillis }) => {
      const wrong = await holders.wrongAfter(withinMillis);
      stage.expect(wrong === "", wrong);
    });
    await Promise.all(expected);
  };
  await expectRight();
  const change = async (): Promise<void> => {
    for (const { holders } of groups) await holders.change();
  };
  return { change, expectRight };
}
