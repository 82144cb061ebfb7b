/**
 * Keeps instances available while their agents repair what has gone wrong with the store.
 *
 * A backup lacks what was registered or became healthy after it. Each agent writes that again
 * within seconds, and until then readers would get a short or an empty list. So an instance that
 * the restore takes out of service, puts into it, or moves back to a former address, is shown as it
 * was, until it is repaired or the grace period ends.
 *
 * The same goes for statuses that have expired while this catalog was cut off. Their agents may
 * have been cut off with it, and are about to write them again. It also goes for instances that
 * register themselves, whose rows vanish with their leases.
 */
import type { MirrorUpdate } from "@quorate/client";
import type { Timer, Timers } from "@quorate/platform";
import type { Row } from "./rows.ts";
import { defaultNodeTtlSeconds, hasResult } from "./states.ts";
import { agentCheckId, hostPortOf, type Instance, isInMaintenance } from "./views.ts";

/** An instance before and after a change. */
export type Change = readonly [previous: Instance | undefined, next: Instance | undefined];

const graceMillis = 10_000;
/** A quorum confirms the catalog every two seconds, so a catalog older than this was cut off. */
const cutOffMillis = 4_000;

/** What is known when an instance that registers itself changes. */
interface Circumstances {
  /** The age of the catalog's rows. */
  readonly lateMillis: number;
  readonly nowMillis: number;
  /** Whether its row had a lease, without which it cannot have expired. */
  readonly hasLease: boolean;
  /** Whether its service has no other healthy instance. */
  readonly isLast: boolean;
}
/**
 * A restore with the usual bump, which may keep the cluster id, raises the revision by more than
 * this.
 */
const restoreJump = 500_000_000;

/**
 * Delays such changes on their way from a catalog's rows to the views of its services.
 */
export class Grace {
  readonly #timers: Timers;
  readonly #onEnd: (changes: readonly Change[]) => void;
  /** The delayed changes, by node and id: the instance as it is shown, and as the store has it. */
  readonly #held = new Map<string, Change>();
  #timer: Timer | undefined;
  /** Whether the current grace period follows a restore. */
  #isRestoring = false;
  #revision = 0;
  #clusterId = 0n;
  /** When the catalog was last seen to be cut off, on the monotonic clock. */
  #absentMillis = -Infinity;

  /** @param onEnd - Receives the changes that are still delayed when the grace period ends. */
  constructor(timers: Timers, onEnd: (changes: readonly Change[]) => void) {
    this.#timers = timers;
    this.#onEnd = onEnd;
  }

  /**
   * @param source - The id of the cluster that sent the update, which changes with each recovery,
   *   and the age of the rows before the update.
   * @returns The changes to show now.
   */
  filter(
    update: MirrorUpdate<Row>,
    { clusterId, lateMillis }: { readonly clusterId: bigint; readonly lateMillis: number },
    changes: readonly Change[],
  ): readonly Change[] {
    const isRestore =
      update.isReload &&
      this.#revision > 0 &&
      (clusterId !== this.#clusterId || hasGoneBack(update, this.#revision));
    this.#revision = update.revision;
    this.#clusterId = clusterId;
    const mayBeCutOff = (change: Change): boolean =>
      lateMillis > cutOffMillis &&
      (lateMillis <= 1_000 * defaultNodeTtlSeconds || hasLapsed(change));
    if (isRestore) this.#timer?.cancel();
    else if (this.#held.size === 0 && !changes.some((each) => mayBeCutOff(each) && isExpiry(each)))
      return changes;
    if (isRestore || this.#timer === undefined)
      this.#timer = this.#timers.setTimer(graceMillis, () => this.#end());
    this.#isRestoring ||= isRestore;
    return changes.flatMap(([previous, next]): Change[] => {
      // The row's key would not do, because it changes with the name of the service.
      const { node, definition } = previous ?? next ?? {};
      const key = JSON.stringify([node?.name, definition?.id]);
      const [held] = this.#held.get(key) ?? [];
      const shown = held ?? previous;
      this.#held.delete(key);
      const isTurned = shown !== undefined && isAvailable(shown) !== isAvailable(next);
      // A move after the restore is shown at once, even if the store's revision is still lower.
      const isMovedBack = isFormer(next, shown) && (isRestore || isSamePlace(previous, next));
      const isOfRestore =
        this.#isRestoring && (isTurned || isMovedBack) && (isRestore || held !== undefined);
      const isOfAbsence =
        isExpiry([shown, next]) && (mayBeCutOff([shown, next]) || held !== undefined);
      if (!isOfRestore && !isOfAbsence) return [[shown, next]];
      this.#held.set(key, [shown, next]);
      return [];
    });
  }

  /** Notes the age of the catalog's rows. Call it every second. */
  noteAge(lateMillis: number, nowMillis: number): void {
    if (lateMillis > cutOffMillis && lateMillis < Infinity) this.noteAbsence(nowMillis);
  }

  /** Notes that the store is away, or has just been replaced. */
  noteAbsence(nowMillis: number): void {
    this.#absentMillis = nowMillis;
  }

  /**
   * Filters the change of an instance that registers itself. Its removal is delayed if the catalog
   * learns of it late, even beside another instance: the first to return may be unable to serve.
   * If the catalog returns before the instance does, it sees the lease expire, which looks like a
   * deregistration. So for a while it still keeps the last instance of each service.
   *
   * @returns The changes to show now.
   */
  filterRegistered(
    [previous, next]: Change,
    { lateMillis, nowMillis, hasLease, isLast }: Circumstances,
  ): readonly Change[] {
    const key = (previous ?? next)?.key ?? "";
    const shown = this.#held.get(key)?.[0] ?? previous;
    this.#held.delete(key);
    const mayReturn =
      lateMillis > cutOffMillis || (isLast && nowMillis < this.#absentMillis + graceMillis);
    if (next !== undefined || !hasLease || !isAvailable(shown) || !mayReturn)
      return [[shown, next]];
    this.#held.set(key, [shown, next]);
    this.#timer ??= this.#timers.setTimer(graceMillis, () => this.#end());
    return [];
  }

  close(): void {
    this.#timer?.cancel();
  }

  #end(): void {
    const changes = [...this.#held.values()];
    this.#held.clear();
    this.#timer = undefined;
    this.#isRestoring = false;
    this.#onEnd(changes);
  }
}

function isAvailable(instance: Instance | undefined): boolean {
  return instance !== undefined && instance.status !== "critical";
}

/**
 * Whether an instance has gone out of service only because leases have expired, and no check has
 * failed.
 */
function isExpiry([previous, next]: Change): boolean {
  if (next === undefined || isAvailable(next) || !isAvailable(previous) || isInMaintenance(next))
    return false;
  return [...next.node.checks, ...next.checks].every(
    (check) => check.status !== "critical" || !hasResult(check),
  );
}

/**
 * Whether the lease of an instance's agent has expired or been replaced. An agent whose lease
 * survived a long outage was not cut off.
 */
function hasLapsed([previous, next]: Change): boolean {
  const [before, after] = [previous, next].map(
    (each) => each?.node.checks.find(({ id }) => id === agentCheckId)?.lease,
  );
  return before !== after;
}

/** Whether `one` is an older registration than `other`, at another address or port. */
function isFormer(one: Instance | undefined, other: Instance | undefined): boolean {
  return !!one && !!other && one.modRevision < other.modRevision && !isSamePlace(one, other);
}

function isSamePlace(one: Instance | undefined, other: Instance | undefined): boolean {
  return !!one && !!other && hostPortOf(one) === hostPortOf(other);
}

/**
 * Whether a reload shows that the store was restored. A restore may raise the store's revision, but
 * not those of its rows.
 */
function hasGoneBack({ revision, changes }: MirrorUpdate<Row>, lastRevision: number): boolean {
  return (
    revision < lastRevision ||
    revision - lastRevision >= restoreJump ||
    changes.some(
      ({ row, previous }) => row && previous && row.modRevision < previous.modRevision,
    ) ||
    // A backup of an empty catalog has no older row that would reveal the restore.
    changes.every(({ row }) => row === undefined)
  );
}
