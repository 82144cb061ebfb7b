/** Lost disks in a cluster whose members have `--join`: no operator helps (M8). */
import { check } from "../checkers/check-failure.ts";
import type { Machine } from "../world/machine.ts";
import type { World } from "../world/world.ts";

/** Whether a majority keeps its disks if this machine loses its own. Beyond that nothing heals. */
export function canLoseDisk(world: World, machine: Machine): boolean {
  const { members } = world.plan;
  // While the cluster is being founded, it may already count on the disk that was lost before.
  if (world.joins?.clusterId === undefined) return world.machines.length === members;
  const status = world.leader()?.running?.status();
  if (status?.isConfigurationCommitted !== true) return false;
  const { voters } = status.configuration;
  const intact = world.present.filter(
    (each) => each !== machine && !each.isRefused && voters.includes(each.memberId),
  );
  return intact.length > members / 2;
}

/** Whether exactly the machines that exist are the voters. */
export function isWhole(world: World): boolean {
  const voters = world.leader()?.running?.state.members.configuration.voters ?? [];
  const { present } = world;
  return (
    voters.length === present.length &&
    present.every(
      ({ memberId, running }) => voters.includes(memberId) && running?.member?.hasJoined,
    )
  );
}

/** Waits until all members vote again. @throws CheckFailure if that takes too long */
export async function awaitWhole(world: World, withinMillis: number = 60_000): Promise<void> {
  await world.until(() => isWhole(world), withinMillis);
  check(isWhole(world), "M8", () => "the cluster does not get all its voters back by itself");
  world.coverage.checked("M8");
}
