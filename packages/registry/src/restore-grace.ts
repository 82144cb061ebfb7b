/**
 * Keeps instances available while their agents repair a restored store.
 *
 * A backup lacks what was registered or became healthy after it. Each agent writes that again within
 * seconds, and until then readers would get a short or an empty list. So an instance that the restore
 * takes out of service, puts into it, or moves back to a former address, is shown as it was, until it
 * is repaired or the time is over.
 */
import type { MirrorUpdate } from "@quorate/client";
import type { Timer, Timers } from "@quorate/platform";
import type { Row } from "./rows.ts";
import { hostPortOf, type Instance } from "./views.ts";

/** An instance before and after a change. */
export type Change = readonly [previous: Instance | undefined, next: Instance | undefined];

const graceMillis = 10_000;
/** A restore with the usual bump, which may keep the cluster id, raises the revision by more than this. */
const restoreJump = 500_000_000;

/**
 * Delays the changes that a restore causes, on their way from a catalog's rows to the views of its
 * services.
 */
export class RestoreGrace {
  readonly #timers: Timers;
  readonly #onEnd: (changes: readonly Change[]) => void;
  /** The delayed changes, by node and id: the instance as it is shown, and as the store has it. */
  readonly #held = new Map<string, Change>();
  #timer: Timer | undefined;
  #revision = 0;
  #clusterId = 0n;

  /** @param onEnd - Receives the changes that are still delayed when the grace period ends. */
  constructor(timers: Timers, onEnd: (changes: readonly Change[]) => void) {
    this.#timers = timers;
    this.#onEnd = onEnd;
  }

  /**
   * @param clusterId - The cluster that the update comes from. Each recovery makes a new one.
   * @returns The changes to show now.
   */
  filter(
    update: MirrorUpdate<Row>,
    clusterId: bigint,
    changes: readonly Change[],
  ): readonly Change[] {
    const isRestore =
      update.isReload &&
      this.#revision > 0 &&
      (clusterId !== this.#clusterId || hasGoneBack(update, this.#revision));
    [this.#revision, this.#clusterId] = [update.revision, clusterId];
    if (isRestore) {
      this.#timer?.cancel();
      this.#timer = this.#timers.setTimer(graceMillis, () => this.#end());
    } else if (this.#held.size === 0) return changes;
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
      if (!(isTurned || isMovedBack) || (held === undefined && !isRestore)) return [[shown, next]];
      this.#held.set(key, [shown, next]);
      return [];
    });
  }

  close(): void {
    this.#timer?.cancel();
  }

  #end(): void {
    const changes = [...this.#held.values()];
    this.#held.clear();
    this.#onEnd(changes);
  }
}

function isAvailable(instance: Instance | undefined): boolean {
  return instance !== undefined && instance.status !== "critical";
}

/** Whether `one` is an older registration than `other`, at another address or port. */
function isFormer(one: Instance | undefined, other: Instance | undefined): boolean {
  return !!one && !!other && one.modRevision < other.modRevision && !isSamePlace(one, other);
}

function isSamePlace(one: Instance | undefined, other: Instance | undefined): boolean {
  return !!one && !!other && hostPortOf(one) === hostPortOf(other);
}

/**
 * Whether a reload shows that the store was restored. A restore may raise the store's revision, but not
 * those of its rows.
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
