import type { Machine } from "../world/machine.ts";
import { Ledger } from "./ledger.ts";
import { shortLog, type Schedule } from "./schedule.ts";
import type { Stage } from "./stage.ts";

const rows = ["B26"];
const longLog = { workloads: [] };

/** A majority is put back to older disk images, while the others keep what it has lost. */
export const rollbackSchedules: readonly Schedule[] = [
  {
    name: "a majority is put back and has written nothing when the last copy returns",
    rows,
    plan: longLog,
    script: async (stage) => {
      const { majority, keepers, lost } = await rollBack(stage);
      stage.up(...keepers, ...majority);
      await stage.settled();
      await lost.check();
    },
  },
  {
    name: "a majority is put back and writes a little",
    rows,
    plan: longLog,
    script: async (stage) => {
      const rollback = await rollBack(stage);
      await writeOn(stage, rollback.majority, 2);
      await expectStop(stage, rollback);
    },
  },
  {
    name: "a majority is put back, and the last copy is in a later term",
    rows,
    plan: longLog,
    script: async (stage) => {
      const rollback = await rollBack(stage, { elections: 3 });
      await writeOn(stage, rollback.majority, 20);
      await expectStop(stage, rollback);
    },
  },
  {
    name: "a majority is put back and uses a term again, from the same index",
    rows,
    plan: longLog,
    script: async (stage) => {
      const rollback = await rollBack(stage, { elections: 1 });
      await writeOn(stage, rollback.majority, 20);
      await expectStop(stage, rollback);
    },
  },
  {
    name: "a majority is put back, writes and compacts its log",
    rows,
    plan: shortLog,
    script: async (stage) => {
      const rollback = await rollBack(stage);
      await writeOn(stage, rollback.majority, 60);
      await expectStop(stage, rollback);
    },
  },
  {
    name: "a majority is put back, compacts its log, and restarts on slow disks as the last copy returns",
    rows,
    plan: shortLog,
    script: async (stage) => {
      const rollback = await rollBack(stage);
      await writeOn(stage, rollback.majority, 60);
      for (const machine of rollback.majority) stage.powerOff(machine);
      await writeOn(stage, rollback.majority, 60);
      for (const machine of rollback.majority) {
        stage.kill(machine);
        machine.disk.arm({
          matches: ({ kind, path }) => kind === "read" && path.endsWith("/term-history"),
          strike: () => ({ kind: "delay", millis: 5_000 }),
        });
      }
      stage.up(...rollback.majority);
      await expectStop(stage, rollback);
    },
  },
  {
    name: "three of five are put back and write on",
    rows,
    plan: { ...shortLog, members: 5 },
    script: async (stage) => {
      const rollback = await rollBack(stage, { keepers: 2 });
      await writeOn(stage, rollback.majority, 60);
      await expectStop(stage, rollback);
    },
  },
  {
    name: "four of five are put back, and one of them knows the new past only from a snapshot",
    rows,
    plan: { ...shortLog, members: 5 },
    script: async (stage) => {
      const rollback = await rollBack(stage);
      const { majority } = rollback;
      await writeOn(stage, majority.slice(1), 60);
      await writeOn(stage, majority.slice(0, 1), 1);
      for (const machine of majority.slice(-1)) stage.kill(machine);
      await expectStop(stage, { ...rollback, majority: majority.slice(0, -1) });
    },
  },
];

/** A cluster after the rollback; all its machines are held down. */
interface Rollback {
  readonly majority: readonly Machine[];
  readonly keepers: readonly Machine[];
  /** The writes that only the keepers have. */
  readonly lost: Ledger;
  /** The keepers' data, as {@link dataOf} describes them. */
  readonly data: string;
}

/** Takes images, lets leaders change, writes, and puts all but the keepers back to the images. */
async function rollBack(
  stage: Stage,
  { keepers: count = 1, elections = 0 }: { keepers?: number; elections?: number } = {},
): Promise<Rollback> {
  const { world } = stage;
  const machines = stage.random.shuffle([...world.machines]);
  const keepers = machines.slice(0, count);
  const majority = machines.slice(count);
  await stage.wait(1_000);
  const images = new Map(majority.map((machine) => [machine, machine.files.image()]));
  for (let round = 0; round < elections; round += 1) {
    await stage.lead(stage.random.pick(stage.followersOf(await stage.leader())));
  }
  const lost = new Ledger(stage);
  await lost.writeMany(stage.anyone, 5);
  await stage.wait(1_000);
  const data = dataOf(await stage.leader());
  for (const machine of machines) stage.kill(machine);
  world.replaceStore(world.machines.map((each) => images.get(each) ?? each.files.image()));
  return { majority, keepers, lost, data };
}

/** Starts machines, and writes. */
async function writeOn(stage: Stage, machines: readonly Machine[], count: number): Promise<void> {
  stage.up(...machines);
  await stage.leader();
  await stage.ledger.writeMany(stage.client(...machines).client, count);
  await stage.settled();
}

/** The keepers return. They must stop with their data, and the majority must keep its own. */
async function expectStop(stage: Stage, { majority, keepers, data }: Rollback): Promise<void> {
  for (const machine of keepers) machine.isLastCopy = true;
  stage.up(...keepers);
  const haveStopped = (): boolean => keepers.every(({ isRefused }) => isRefused);
  await stage.until("the last copy stops", haveStopped, 10_000, "B26");
  stage.isolate(...keepers);
  for (const machine of keepers) {
    machine.refusal = undefined;
    machine.start();
    await stage.wait(500);
    stage.expect(dataOf(machine) === data, `B26: ${machine.name} has other data than before`);
    machine.retire();
  }
  const { client } = stage.client(...majority);
  await stage.insist("a write", () => client.put("after", ""));
  await stage.ledger.check(client);
}

function dataOf({ running }: Machine): string {
  return `log to ${running?.status().log.lastIndex}, state ${running?.state.stateHash()}`;
}
