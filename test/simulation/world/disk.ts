/** A machine's disk: how long it takes, and what goes wrong with it (D3). */
import { FileSystemError } from "@quorate/platform";
import type { SimFault, SimFileSystem, SimOperation } from "../../support/sim/index.ts";
import type { SeededRandom } from "../../support/sim/index.ts";

/** A fault that waits for its operation. */
export interface ArmedFault {
  /** Whether the operation counts. */
  readonly matches: (operation: SimOperation) => boolean;
  /** Operations that still pass. @default 0 */
  readonly countdown?: number;
  /** Runs at the operation; what it returns is done to it. */
  readonly strike: (operation: SimOperation) => SimFault | undefined;
}

/** An error of which a process may end while a fault of its disk lasts. */
export interface Excuse {
  /** What the operation failed with. */
  readonly errno: string;
  /** What was operated on. @default anything */
  readonly path?: string;
  /** Whether it strikes again and again; otherwise it explains one death. @default false */
  readonly isLasting?: boolean;
}

/** How slow a disk is. */
export interface Slowness {
  /** Longest delay. */
  readonly maxMillis: number;
  /** Whether all that a process waits for is slow, as reads and opens; otherwise syncs are. */
  readonly isEverything: boolean;
}

export class Disk {
  /** Longest delay of a sync while the disk is slow, whatever else makes it slow. */
  slowMillis = 0;
  /** Whether syncs say yes and do nothing. */
  isLying = false;
  readonly #random: SeededRandom;
  readonly #syncMillis: readonly [number, number];
  readonly #files: SimFileSystem;
  readonly #armed = new Map<ArmedFault, number>();
  readonly #slow = new Set<Slowness>();
  readonly #excuses = new Set<Excuse>();

  constructor(files: SimFileSystem, syncMillis: readonly [number, number], random: SeededRandom) {
    this.#files = files;
    this.#random = random;
    this.#syncMillis = syncMillis;
    files.setFaultPolicy((operation) => this.#judge(operation));
  }

  /**
   * Whether a process ends of a fault of this disk: the error that was injected is among the causes
   * of the one that it ends of (B3, B4). Each fault that does not last explains one end.
   */
  explains(error: unknown): boolean {
    for (let cause = error; cause instanceof Error; cause = cause.cause) {
      if (!(cause instanceof FileSystemError)) continue;
      const { errno, path } = cause;
      const excuse = [...this.#excuses].find((one) => {
        return one.errno === errno && (one.path ?? path) === path;
      });
      if (excuse === undefined) continue;
      if (excuse.isLasting !== true) this.#excuses.delete(excuse);
      return true;
    }
    return false;
  }

  /** Lets a process end of something, until the returned function is called. */
  excuse(excuse: Excuse): () => void {
    this.#excuses.add(excuse);
    return () => this.#excuses.delete(excuse);
  }

  /** Makes it slow, beside all else that does, until the returned function is called. */
  slow(slowness: Slowness): () => void {
    this.#slow.add(slowness);
    return () => this.#slow.delete(slowness);
  }

  /** Leaves no space, until the returned function is called (B5). */
  fill(): () => void {
    this.#files.setCapacity(0);
    return () => this.#files.setCapacity(Infinity);
  }

  /** Has a fault strike at an operation to come. Returns what disarms it. */
  arm(fault: ArmedFault): () => void {
    this.#armed.set(fault, fault.countdown ?? 0);
    return () => this.#armed.delete(fault);
  }

  #judge(operation: SimOperation): SimFault | undefined {
    for (const [fault, countdown] of this.#armed) {
      if (!fault.matches(operation)) continue;
      this.#armed.set(fault, countdown - 1);
      if (countdown > 0) continue;
      this.#armed.delete(fault);
      return fault.strike(operation);
    }
    const isSync = operation.kind === "datasync" || operation.kind === "sync-directory";
    if (isSync && this.isLying) return { kind: "lying-sync" };
    const [least, most] = isSync ? this.#syncMillis : [0, 0];
    const usual = most > 0 ? least + this.#random.nextFloat() * (most - least) : 0;
    let longest = isSync ? this.slowMillis : 0;
    for (const { maxMillis, isEverything } of this.#slow) {
      if (isSync || isEverything) longest = Math.max(longest, maxMillis);
    }
    const millis = usual + (longest === 0 ? 0 : this.#random.nextInt(longest));
    return millis === 0 ? undefined : { kind: "delay", millis };
  }
}
