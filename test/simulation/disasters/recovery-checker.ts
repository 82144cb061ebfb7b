/** Compares what a recovery has done with the sentences that the operator confirmed (X4, X5). */
import type { Plan } from "@quorate/member";
import type { Content } from "../checkers/backup-checker.ts";
import { check } from "../checkers/check-failure.ts";
import type { Coverage } from "../coverage.ts";
import { type Copy, type Held, keysIn } from "./copies.ts";
import { type Acknowledged, describeWrites } from "./acknowledged.ts";

/** A plan that the operator has confirmed, and what came of it. */
export interface Confirmed {
  readonly plan: Plan;
  /** When the members were asked, and the disks of each host at that time. */
  readonly atMillis: number;
  readonly copies: ReadonlyMap<string, Copy>;
  /** The file of `--backup`. */
  readonly file: Uint8Array | undefined;
  /** The cluster that it makes, and its state at the first start. */
  clusterId?: string;
  result?: Content;
}

interface Past {
  readonly writes: readonly Acknowledged[];
  /** Whether one cluster id may stand for several histories. */
  readonly isRolledBack: boolean;
}

/** The wall clock at the start of a run. */
const beginMillis = 1_800_000_000_000;

/** Judges one recovery, unless it was never carried out. */
export async function checkRecovery(
  confirmed: Confirmed,
  past: Past,
  coverage: Coverage,
): Promise<void> {
  const { plan, atMillis, result } = confirmed;
  if (result === undefined && plan.kind !== "prevail") return;
  const holders = await holdersOf(confirmed);
  const writes = past.writes.filter((write) => write.atMillis < atMillis);
  const ofTargets = new Set(plan.targets.flatMap((name) => [...(holders.get(name)?.keys ?? [])]));
  const kept = result?.pairs ?? ofTargets;
  const promised = promisedBy(confirmed, holders, { ...past, writes });
  const lost = writes.filter((write) => !kept.has(write.key) && promised(write));
  check(
    lost.length === 0,
    "X4",
    () =>
      `the plan of ${atMillis} said "${[plan.action, ...plan.losses].join(" ")}", and lost ${describeWrites(lost)}`,
  );
  coverage.checked("X4");
  if (result === undefined) return;
  const above = writes.filter(({ revision }) => revision >= result.revision);
  check(
    above.length === 0,
    "X5",
    () =>
      `the recovery of ${atMillis} begins at revision ${result.revision}, too low for ${describeWrites(above)}`,
  );
  coverage.checked("X5");
}

/** The live data of the hosts that the plan lists with data. */
async function holdersOf({ plan, copies }: Confirmed): Promise<ReadonlyMap<string, Held>> {
  const holders = new Map<string, Held>();
  for (const line of plan.members) {
    const [, name = "", clusterId] = /^"(\w+)" .*; cluster (\w+),/.exec(line) ?? [];
    const held = await copies.get(name)?.live();
    if (held !== undefined && held.clusterId === clusterId) holders.set(name, held);
  }
  return holders;
}

/**
 * Reads a plan as the operator does.
 * @returns Whether a write is not among the losses that it names.
 */
function promisedBy(
  { plan, file, result }: Confirmed,
  holders: ReadonlyMap<string, Held>,
  { writes, isRolledBack }: Past,
): (write: Acknowledged) => boolean {
  const { kind, action, losses, targets } = plan;
  if (kind === "empty") return () => false;
  if (file !== undefined) {
    const keys = new Set(keysIn(file));
    return ({ key }) => keys.has(key);
  }
  const given = losses.filter((line) => line.startsWith("The writes that are only on")).join();
  const unnamed = [...holders]
    .filter(([name]) => !given.includes(`"${name}"`))
    .map(([, held]) => held);
  const isHeld = (key: string): boolean => unnamed.some(({ keys }) => keys.has(key));
  if (kind === "prevail") return ({ key }) => isHeld(key);
  if (kind === "restore") {
    const [, day, time] = /backup of (\S+) (\S+) UTC/.exec(action) ?? [];
    const savedMillis = Date.parse(`${day}T${time}Z`) - beginMillis;
    const source = writes.findLast(({ key }) => result?.pairs.has(key))?.clusterId;
    return ({ key, clusterId, atMillis }) =>
      atMillis < savedMillis && (isHeld(key) || (clusterId === source && !isRolledBack));
  }
  const survivor = holders.get(targets[0] ?? "");
  const last = Number(/revision ([\d,]+)/.exec(action)?.[1]?.replaceAll(",", ""));
  return ({ key, clusterId, revision }) => {
    if (survivor?.keys.has(key) === true) return true;
    if (clusterId !== survivor?.clusterId) return revision <= last && isHeld(key);
    return revision <= last && (isHeld(key) || !isRolledBack);
  };
}
