import type { MemberTiming } from "@quorate/server";
import type { Coverage } from "../coverage.ts";
import type { ObservedProcess, WorldObserver } from "../world/observer.ts";
import { check } from "./check-failure.ts";

/** Steps of a process between two looks. */
const stepsPerLook = 32;
/** Applied entries within which a member looks at its log, see `log-compactor.ts`. */
const entriesPerCut = 32;
/** A state may be on its way whenever the member looks, and never when this checker does. */
const chances = 4;

/** What had to be cut when it was looked at. */
interface Due {
  readonly appliedIndex: number;
  /** The log begins at this index or behind it once so many more entries are applied. */
  readonly index: number;
  readonly why: string;
  /** How often it was not. */
  readonly missed: number;
}

/**
 * The log in memory is cut in time, however far behind a follower is (B14).
 *
 * A member may keep what its store has not on disk, and what follows a state that is on its way to
 * a follower. Of the rest it keeps a number of entries, and fewer when they are large.
 */
export class LogLengthChecker implements WorldObserver {
  readonly #coverage: Coverage;
  readonly #timing: MemberTiming;
  readonly #due = new Map<ObservedProcess, Due>();
  #steps = 0;

  constructor(coverage: Coverage, timing: MemberTiming) {
    this.#coverage = coverage;
    this.#timing = timing;
  }

  ended(process: ObservedProcess): void {
    this.#due.delete(process);
  }

  stepped(process: ObservedProcess): void {
    this.#steps = (this.#steps + 1) % stepsPerLook;
    if (this.#steps === 0) this.#look(process);
  }

  #look(process: ObservedProcess): void {
    const due = this.#due.get(process);
    const { appliedIndex } = process.state;
    const withinEntries = Math.min(entriesPerCut, this.#timing.snapshotCount);
    if (due !== undefined && appliedIndex < due.appliedIndex + withinEntries) return;
    const { compactedIndex } = process.status().log;
    if (due !== undefined && compactedIndex < due.index) {
      const missed = due.missed + (compactedIndex < arrivingIndex(process) ? 1 : 0);
      check(missed < chances, "B14", () => {
        const { memberId } = process;
        return `${memberId} keeps its log from ${compactedIndex}, not ${due.index}: ${due.why}`;
      });
      this.#due.set(process, { ...due, appliedIndex, missed });
      return;
    }
    if (due !== undefined && due.index > 0) this.#coverage.checked("B14");
    this.#due.set(process, this.#dueOf(process));
  }

  #dueOf(process: ObservedProcess): Due {
    const { log } = process.status();
    const { appliedIndex, durableIndex } = process.state;
    const { snapshotCount, catchupEntries, logBytesMax } = this.#timing;
    const allowed = Math.min(durableIndex, arrivingIndex(process));
    const committedBytes = log.bytes - log.uncommittedBytes;
    const isLarge = committedBytes > logBytesMax && allowed > log.compactedIndex;
    this.#coverage.sometimes("a log was cut because of its bytes", isLarge);
    if (isLarge) {
      const why = `${committedBytes} bytes, at most ${logBytesMax}`;
      return { appliedIndex, index: log.compactedIndex + 1, why, missed: 0 };
    }
    const index = Math.min(allowed, appliedIndex - snapshotCount - catchupEntries);
    return { appliedIndex, index, why: `${appliedIndex} are applied`, missed: 0 };
  }
}

/** The first of the states that are on their way from a leader to followers. */
function arrivingIndex(process: ObservedProcess): number {
  const { followers } = process.status().leadership ?? { followers: [] };
  return Math.min(...followers.map(({ pendingSnapshot }) => pendingSnapshot ?? Infinity));
}
