import type { LogIndex } from "@quorate/raft";

/** Waiting this much longer than for the leader's own disk is worth what shared entries save. */
const closeMillis = 1;

/** An entry that the leader has proposed. */
interface ProposedEntry {
  readonly index: LogIndex;
  /** When it was on the leader's disk; undefined until then. */
  writtenMillis: number | undefined;
}

/**
 * Decides whether the requests that wait may become the leader's next log entry.
 *
 * An entry costs every member a write to disk and several messages, however many requests it holds.
 * So requests that arrive while one is on its way wait until it is applied, and share the next.
 * That takes hardly longer than the write to the leader's own disk, if the members are close
 * together.
 *
 * Say they are 30 ms apart instead. A request that arrives just after an entry was sent would be
 * answered after 60 ms, not 30. The leader notices that no entry is applied soon after its own disk
 * has it, and lets the entries follow each other as fast as the disk takes them.
 */
export class EntryPacing {
  #last = 0;
  /** The entry that is being timed. */
  #timed: ProposedEntry | undefined;
  /** The shortest time since the last tick from an entry's write until it was applied. */
  #shortestMillis: number | undefined;
  #isClose = true;

  /** The leader has proposed an entry. */
  handleProposed(index: LogIndex): void {
    this.#last = index;
    this.#timed ??= { index, writtenMillis: undefined };
  }

  /** Whether the next entry has to wait. Ask when the leader's disk has the last one. */
  mustWait(appliedIndex: number, nowMillis: number): boolean {
    if (this.#timed !== undefined) this.#time(this.#timed, appliedIndex, nowMillis);
    return this.#isClose && appliedIndex < this.#last;
  }

  tick(): void {
    if (this.#shortestMillis === undefined) return;
    this.#isClose = this.#shortestMillis <= closeMillis;
    this.#shortestMillis = undefined;
  }

  #time(entry: ProposedEntry, appliedIndex: number, nowMillis: number): void {
    entry.writtenMillis ??= nowMillis;
    if (appliedIndex < entry.index) return;
    const millis = nowMillis - entry.writtenMillis;
    this.#shortestMillis = Math.min(this.#shortestMillis ?? millis, millis);
    this.#timed = undefined;
  }
}
