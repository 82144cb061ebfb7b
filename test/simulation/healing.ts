/** The healed phase: who must work again, and whether they agree. */
import { CheckFailure } from "./checkers/check-failure.ts";
import { DistanceChecker } from "./checkers/distance-checker.ts";
import { ServiceChecker } from "./checkers/service-checker.ts";
import { linksOf } from "./faults/network-faults.ts";
import type { FaultKind } from "./plan/fault.ts";
import type { Machine } from "./world/machine.ts";
import type { World } from "./world/world.ts";
import { calmFaults, withDistance } from "./world/link-faults.ts";

/**
 * Mends everything, or a majority alone, in which case the others stay as they are or worse (D9).
 *
 * @returns The machines that must converge.
 */
export function heal(world: World): readonly Machine[] {
  const random = world.random.split("healing");
  const isCoreAlone = world.plan.isCoreHealedAlone && canLoseMembers(world);
  const members = random.shuffle([...world.present]);
  const core = isCoreAlone ? members.slice(0, (members.length >> 1) + 1) : members;
  world.clients.healAll();
  for (const machine of world.clientMachines) machine.timers.goOn();
  world.peers.setFaults(withDistance(calmFaults, world.plan.roundTripMillis));
  for (const machine of members.slice(core.length)) lose(world, machine, random.nextInt(3));
  const healed = isCoreAlone ? core : world.machines;
  world.peers.heal(healed.map(({ memberId }) => memberId));
  world.coverage.sometimes("only a majority was healed", isCoreAlone);
  // Removed members hear of it now.
  for (const { isRetired, process } of world.machines) if (isRetired) process?.goOn();
  for (const machine of core) {
    machine.process?.goOn();
    machine.disk.slowMillis = 0;
    machine.releaseAll();
  }
  if (world.plan.roundTripMillis === undefined && isServiceDue(world)) watchService(world, core);
  return core;
}

/**
 * Lets time pass until every member of a core that is far apart has served (V5), and then moves the
 * members together: what clients are promised from then on assumes short round trips.
 */
export async function serveAtDistance(world: World, core: readonly Machine[]): Promise<void> {
  if (world.plan.roundTripMillis === undefined) return;
  if (isServiceDue(world)) {
    const checker = new DistanceChecker(world, core);
    while (!world.hasFailed() && checker.look()) await world.advance(lookMillis);
  }
  world.peers.setFaults(calmFaults);
}

/** Time between two looks whether a core serves. */
const lookMillis = 250;

/** Has a core judged that must serve soon (V1). */
function watchService(world: World, core: readonly Machine[]): void {
  const { scheduler, coverage, plan, electionMillis } = world;
  const { isPreVote } = plan.timing;
  const ask = (onServed: () => void): void => {
    for (const { running } of core) running?.probeRead(onServed);
  };
  const isYielding = (): boolean =>
    core.some(({ running }) => running?.status().isYielding === true);
  const view = { nowMillis: () => scheduler.nowMillis, ask, isYielding, coverage };
  const timing = { electionMillis, isPreVote };
  // Heartbeats that a bad network has held up for seconds still keep followers from electing.
  const quietAtMillis = world.peers.quietAtMillis(core.map(({ memberId }) => memberId));
  const sinceMillis = Math.max(scheduler.nowMillis, quietAtMillis);
  const checker = new ServiceChecker(view, timing, sinceMillis);
  const look = (): void => {
    try {
      if (checker.look()) scheduler.schedule(lookMillis, look);
    } catch (error) {
      world.fail(error);
    }
  };
  look();
}

/**
 * Whether nothing that lasts longer than a healing is under way: a change of members, a sync of a
 * slow disk, or what a script has left behind.
 */
function isServiceDue({ plan, present, isOperated }: World): boolean {
  if (plan.faultyMillis === 0 || plan.joinListed !== undefined || isOperated) return false;
  if (present.some(({ isRefused }) => isRefused)) return false;
  return !plan.faults.some(({ kind }) => kind === "slow-disk");
}

/** What a core does not agree on; empty when it agrees. @throws CheckFailure for unequal states */
export function whyNotConverged(world: World, core: readonly Machine[]): string {
  const present = core.filter(({ isRetired, isRefused }) => !isRetired && !isRefused);
  const starting = present.filter(({ running }) => running === undefined);
  if (starting.length > 0) return `${starting.map(({ name }) => name).join(", ")} not running`;
  // It may have joined after the healing, and then be no part of the core.
  const leader = world.leader()?.memberId;
  const isFollowed = present.every(({ running }) => running?.member?.leader === leader);
  if (leader === undefined || !isFollowed) {
    return `not one leader: ${present.map(describe).join("; ")}`;
  }
  const indexes = present.map(({ running }) => running?.state.appliedIndex ?? 0);
  const newest = Math.max(world.truth.appliedIndex, ...indexes);
  const behind = present.filter((_, i) => indexes[i] !== newest);
  if (behind.length > 0) {
    return `${behind.map(({ name }) => name).join(", ")} behind ${newest}: ${indexes.join(", ")}`;
  }
  const removed = world.machines.filter(({ isRetired }) => isRetired);
  const unaware = removed.filter(
    (machine) => machine.process !== undefined && !isForgottenByAll(machine, present),
  );
  if (unaware.length > 0) {
    return `${unaware.map(({ name }) => name).join(", ")} removed, but running`;
  }
  world.coverage.checked("M3", removed.length);
  const hashes = new Set(present.map(({ running }) => running?.state.stateHash()));
  if (hashes.size > 1) throw new CheckFailure("P8", `states differ at the same index ${newest}`);
  return "";
}

/**
 * Whether all members that a removed one knows of are gone or have moved: nobody is left to tell
 * it.
 */
function isForgottenByAll({ running }: Machine, present: readonly Machine[]): boolean {
  const known = running?.state.members.members;
  const isAt = (id: bigint, peerUrls: readonly string[]): boolean =>
    present.some(({ memberId, peerUrl }) => memberId === id && peerUrls.includes(peerUrl));
  return known?.some(({ id, peerUrls }) => isAt(id, peerUrls)) === false;
}

function describe({ name, running }: Machine): string {
  if (running === undefined) return `${name} down`;
  const { term, role, leader, log } = running.status();
  return `${name} ${role} of ${leader} in term ${term}, log ${log.commitIndex}/${log.lastIndex}`;
}

/** Faults after which members are replaced. */
const changing: readonly FaultKind[] = [
  ...(["add-member", "remove-member", "wipe", "stale-copy"] as const),
  ...(["lying-sync", "lost-write", "read-flip", "bit-flip"] as const),
];

/** While the configuration changes, nobody can say who makes a majority of it. */
function canLoseMembers({ plan }: World): boolean {
  return !plan.faults.some(({ kind }) => changing.includes(kind));
}

/** Loses its power, stands still, or is cut off: for good. */
function lose(world: World, machine: Machine, how: number): void {
  world.trace(`leaves ${machine.name} ${["off", "paused and cut off", "cut off"][how]} for good`);
  if (how === 0) {
    machine.hold();
    machine.crash("power");
    return;
  }
  if (how === 1) machine.process?.pause();
  world.peers.cut(linksOf(world, machine));
  world.clients.cut(machine.address);
}
