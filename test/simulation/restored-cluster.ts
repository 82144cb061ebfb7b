/**
 * A new cluster is restored from a snapshot of a run. It then grows, shrinks and replaces members,
 * and each of them must hold what the snapshot stood for (N2, N3).
 */
import { noopLogger } from "@quorate/platform";
import type { OpenedStorage } from "@quorate/member";
import { restoreDirectory } from "@quorate/snapshot";
import { openSimStorage } from "../support/sim-storage.ts";
import { checkContent, contentOf, type Backup, type Content } from "./checkers/backup-checker.ts";
import { MembersChecker } from "./checkers/members-checker.ts";
import { ReadChecker } from "./checkers/read-checker.ts";
import { StateHashChecker } from "./checkers/state-hash-checker.ts";
import {
  addMember,
  promoteMember,
  removeMember,
  replaceMember,
} from "./faults/membership-faults.ts";
import { Stage } from "./schedules/stage.ts";
import { calmFaults } from "./world/link-faults.ts";
import type { Machine } from "./world/machine.ts";
import { dataDirectory } from "./world/member-process.ts";
import { World, type WorldOptions } from "./world/world.ts";

/** Machines with empty disks and the settings of a world that has ended, without its faults. */
export function worldAfter({ plan, random, coverage }: World, options: WorldOptions): World {
  const members = random.split("restored members").pick([1, 3]);
  const machine = { ...plan.machine, quotaBytes: 0 };
  const judges = [
    new StateHashChecker(coverage),
    new MembersChecker(coverage),
    new ReadChecker(coverage),
  ];
  const calm = { ...plan, members, machine, network: calmFaults, faults: [], workloads: [] };
  return new World({ ...calm, roundTripMillis: 0 }, coverage, judges, options);
}

export async function restoreAndChange(world: World, backup: Backup): Promise<void> {
  const stage = new Stage(world);
  const { random } = stage;
  const revisionBump = random.pick([0, 0, 100]);
  // The operator may forget a machine, which then starts with an empty directory.
  const skipped = world.machines.length > 1 && random.chance(0.3) ? 1 : 0;
  world.coverage.sometimes("a first member was not restored", skipped > 0);
  for (const machine of world.machines.slice(skipped))
    await restore(stage, machine, backup, revisionBump);
  for (const machine of world.machines) machine.start();
  world.probeReads();
  const grow = async (): Promise<void> => {
    const machine = await addMember(world);
    stage.expect(machine !== undefined, "N3: a restored cluster takes no new member");
    if (machine !== undefined) await promoteMember(world, machine);
  };
  const shrink = (): Promise<unknown> => removeMember(world, random.pick(world.present));
  const replace = (): Promise<void> => replaceMember(world, random.pick(world.present));
  const restart = async (): Promise<void> => {
    for (const machine of world.present) stage.powerOff(machine);
    stage.up(...world.present);
    await stage.leader();
  };
  await checkMembers(stage, backup.content);
  do await grow();
  while (world.present.length < 3);
  for (const change of [...random.shuffle([grow, replace, restart]), shrink]) {
    await checkMembers(stage, backup.content);
    await change();
  }
  await checkMembers(stage, backup.content);
}

/** Restores one machine, whose power goes right afterwards. */
async function restore(
  stage: Stage,
  machine: Machine,
  { file, content }: Backup,
  revisionBump: number,
): Promise<void> {
  const { world, random } = stage;
  const { files: fileSystem, clock, memberId } = machine;
  const timers = world.outsideTimers;
  const snapshotPath = "/backup.db";
  const copy = await fileSystem.open(snapshotPath, "create");
  copy.writeSync([file], 0);
  await copy.close();
  const { segmentBytes, commitIntervalMillis } = world.plan.machine;
  const bootstrap = { memberId, clusterId: world.cluster.clusterId, initialCluster: world.cluster };
  const target = { dataDirectory, walDirectory: undefined };
  const openStorage = (directories: Pick<typeof target, "dataDirectory">): Promise<OpenedStorage> =>
    openSimStorage(
      { ...target, ...directories, bootstrap },
      {
        ...{ fileSystem, clock, timers, random, segmentBytes, commitIntervalMillis },
        ...{ logger: noopLogger, onFailure: (error) => world.fail(error) },
      },
    );
  await restoreDirectory({ snapshotPath, revisionBump }, target, {
    fileSystem,
    timers,
    openStorage,
  });
  world.trace(`${machine.name} is restored`);
  fileSystem.crash();
  const storage = await openStorage(target);
  const model = { ...content, revision: content.revision + revisionBump };
  checkContent("N2", `the restored ${machine.name}`, contentOf(storage.state), model);
  world.coverage.checked("N2");
  await storage.close();
}

/** Makes a write, and compares every member with the snapshot. Leases may have expired since. */
async function checkMembers(stage: Stage, model: Content): Promise<void> {
  const { world } = stage;
  const key = "after the restore";
  await stage.insist("a write", () => stage.anyone.put(key, ""));
  await stage.settled();
  const lasting = (content: Content): Content => ({
    ...{ ...content, revision: 0, leases: new Set() },
    pairs: new Map([...content.pairs].filter(([name, { lease }]) => lease === 0n && name !== key)),
  });
  for (const machine of world.present) {
    const found = contentOf(stage.memberOf(machine).state);
    checkContent("N3", `${machine.name} of the restored cluster`, lasting(found), lasting(model));
    world.coverage.checked("N3");
  }
}
