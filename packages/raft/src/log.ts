/**
 * The replicated log of one node. Entries after the compacted index are held in memory.
 *
 * ```
 *   compacted <= applied <= applying <= min(commit, persisted)
 *   commit <= last      persisted <= handed out <= last
 *
 *     1 .. 40 | 41 42 43 44 | 45 46 | 47 48 | 49
 *   compacted   applied       ^       ^       ^ appended, not yet handed out to be written
 *                  committed, here    handed out, but the disk has not finished
 * ```
 *
 * An entry goes to the state machine only when it is committed *and* on this member's own disk. Say
 * leader A has sent entry 47 to B and C, and both have it on disk before A does. It is committed,
 * but if A applied it, answered a read with it and crashed, A would come back without it
 * (etcd#14370).
 */
import { assert } from "@quorate/encoding";
import { decodeConfigurationEntry } from "./codec-records.ts";
import { isLoneGrowth } from "./configuration-change.ts";
import type { Configuration, SnapshotMark } from "./configuration.ts";
import { ConfigurationHistory } from "./configuration-history.ts";
import {
  toLogIndex,
  toTerm,
  type Entry,
  type LogIndex,
  type MemberId,
  type Term,
} from "./entry.ts";
import { EntryWindow } from "./entry-window.ts";
import { RaftDivergedError } from "./errors.ts";
import { WriteTracker, type LogWrite } from "./write-tracker.ts";

/** What an append message did to the log. */
export type AppendOutcome =
  | { readonly kind: "appended"; readonly lastIndex: LogIndex }
  /** The log has no entry with the previous index and term. */
  | { readonly kind: "mismatch" };

/** A position in the log. Term 0 with an index above 0 means that the term is unknown. */
export interface LogPosition {
  readonly index: LogIndex;
  readonly term: Term;
}

/** Whether a log that ends at `last` is at least as complete as one with end `other` (§3.6.1). */
export function isUpToDate(last: LogPosition, other: LogPosition): boolean {
  return last.term > other.term || (last.term === other.term && last.index >= other.index);
}

/** The log of one node: entries, configurations, and how far each boundary has moved. */
export class RaftLog {
  readonly #window: EntryWindow;
  readonly #history: ConfigurationHistory;
  readonly #writes: WriteTracker;
  /** A snapshot that is not yet durable and installed; nothing is applied meanwhile. */
  #installing: SnapshotMark | undefined;
  #isSnapshotHandedOut = true;
  #commitIndex: LogIndex;
  #applyingIndex: number;
  #appliedIndex: LogIndex;

  /** @param entries - Durable; they follow `compacted` without a gap. */
  constructor(
    compacted: SnapshotMark,
    entries: readonly Entry[],
    boundaries: { readonly commit: LogIndex; readonly applied: LogIndex },
  ) {
    this.#window = new EntryWindow(compacted.index, compacted.term);
    this.#history = new ConfigurationHistory(compacted.index, compacted.configuration);
    this.#appendToWindow(entries);
    this.#writes = new WriteTracker(this.#window.lastIndex);
    assert(boundaries.commit >= compacted.index, "commit is below the compacted index");
    assert(boundaries.commit <= this.lastIndex, "commit is beyond the log");
    assert(boundaries.applied >= compacted.index, "applied is below the compacted index");
    assert(boundaries.applied <= boundaries.commit, "applied is beyond commit");
    this.#commitIndex = boundaries.commit;
    this.#applyingIndex = boundaries.applied;
    this.#appliedIndex = boundaries.applied;
  }

  /** Index of the newest entry. */
  get lastIndex(): LogIndex {
    return this.#window.lastIndex;
  }

  /** Term of the newest entry. */
  get lastTerm(): Term {
    const term = this.#window.termAt(this.lastIndex);
    assert(term !== undefined, "the last entry has a term");
    return term;
  }

  /** The newest index whose entry is no longer held. */
  get compactedIndex(): LogIndex {
    return this.#window.baseIndex;
  }

  /** Highest index known committed. */
  get commitIndex(): LogIndex {
    return this.#commitIndex;
  }

  /** Highest index the state machine has applied. */
  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  /** Highest index that is durable here. */
  get persistedIndex(): LogIndex {
    return toLogIndex(this.#writes.persistedIndex);
  }

  /** Bytes of the entries held. */
  get bytes(): number {
    return this.#window.bytes;
  }

  /** Bytes of entries not known to be committed. */
  get uncommittedBytes(): number {
    return this.#window.bytesBetween(this.#commitIndex, this.lastIndex);
  }

  /** Bytes of entries that are not yet both committed and durable here. */
  get unsettledBytes(): number {
    const settled = Math.min(this.#commitIndex, this.#writes.persistedIndex);
    return this.#window.bytesBetween(Math.max(settled, this.compactedIndex), this.lastIndex);
  }

  /** The configuration in force: that of the newest configuration entry (thesis §4.1). */
  get configuration(): Configuration {
    return this.#history.latest;
  }

  /** Index from which {@link configuration} is in force. */
  get configurationIndex(): number {
    return this.#history.latestIndex;
  }

  /** The configuration that comes back if the newest one is overwritten. */
  get previousConfiguration(): Configuration {
    return this.#history.previous;
  }

  /**
   * Index of the newest configuration entry if `member` may commit it alone; else 0.
   *
   * That is the entry which adds B as second voter to a cluster of A alone. By the usual rule it
   * would need B's disk, but B is often started only after it was added: the cluster could not
   * grow. A may commit it alone, because A is in every majority of the two. B cannot be elected
   * without A's vote, and A does not vote for a log that lacks the entry.
   */
  loneGrowthIndex(member: MemberId): number {
    const { latest, latestIndex, previous } = this.#history;
    if (latestIndex <= this.#commitIndex) return 0;
    return isLoneGrowth(previous, latest, member) ? latestIndex : 0;
  }

  /** Whether a snapshot was received and is not yet durable. */
  get isInstalling(): boolean {
    return this.#installing !== undefined;
  }

  /** Whether there is something to write. */
  get hasWrite(): boolean {
    return !this.#isSnapshotHandedOut || this.#writes.handedOutIndex < this.lastIndex;
  }

  /** Whether there is something to apply. */
  get hasCommitted(): boolean {
    return this.#applyingIndex < this.#appliableIndex();
  }

  /** The term at `index`; undefined outside `[compacted, last]`. */
  termAt(index: number): Term | undefined {
    return this.#window.termAt(index);
  }

  /** The entries of `[firstIndex, lastIndex]` that fit into `maxBytes`, but at least one. */
  slice(firstIndex: number, lastIndex: number, maxBytes: number): readonly Entry[] {
    return this.#window.slice(firstIndex, lastIndex, maxBytes);
  }

  /** Bytes of the entries in `(afterIndex, throughIndex]`. */
  bytesBetween(afterIndex: number, throughIndex: number): number {
    return this.#window.bytesBetween(afterIndex, throughIndex);
  }

  /** The mark of a snapshot of the state at `index`, which is in `[compacted, commit]`. */
  markAt(index: number): SnapshotMark {
    const term = this.termAt(index);
    assert(term !== undefined && index <= this.#commitIndex, "a mark stands on a committed entry");
    return { index: toLogIndex(index), term, configuration: this.#history.at(index) };
  }

  /** Index and term of the newest entry. */
  get last(): LogPosition {
    return { index: this.lastIndex, term: this.lastTerm };
  }

  /** Whether a log that ends at `last` is at least as complete as this one. */
  isUpToDate(last: LogPosition): boolean {
    return isUpToDate(last, this.last);
  }

  /** Appends entries that this node has made as leader. */
  append(entries: readonly Entry[]): void {
    this.#appendToWindow(entries);
  }

  /**
   * Takes entries from a leader (thesis §3.5).
   *
   * Entries that are already here stay. The first one that conflicts is replaced, with everything
   * after it. So a late or repeated message with entries 5 and 6 does not remove entry 7.
   *
   * @throws RaftDivergedError when a committed entry would be replaced.
   */
  appendFromLeader(previous: LogPosition, entries: readonly Entry[]): AppendOutcome {
    if (this.termAt(previous.index) !== previous.term) return { kind: "mismatch" };
    const conflict = entries.findIndex((entry) => this.termAt(entry.index) !== entry.term);
    if (conflict >= 0) {
      const index = previous.index + 1 + conflict;
      if (index <= this.#commitIndex)
        throw new RaftDivergedError("an entry conflicts with a committed entry");
      if (index <= this.lastIndex) this.#truncateFrom(index);
      this.#appendToWindow(entries.slice(conflict));
    }
    return { kind: "appended", lastIndex: toLogIndex(previous.index + entries.length) };
  }

  /**
   * Checks a position of the leader's log, also one that is compacted here: terms never fall along
   * a log.
   *
   * @throws RaftDivergedError when a committed entry at or after it has an earlier term.
   */
  checkTerm({ index, term }: LogPosition): void {
    if (index <= this.#commitIndex && term > (this.termAt(this.#commitIndex) ?? term))
      throw new RaftDivergedError("the leader's log lacks a committed entry");
  }

  /**
   * The newest position at or below `index` whose term is at most `term`: the last place where two
   * logs can agree when one of them has `term` at `index`. O(entries skipped).
   */
  findAgreement(index: number, term: number): LogPosition {
    for (let at = Math.min(index, this.lastIndex); at > 0; at -= 1) {
      const here = this.termAt(at);
      if (here === undefined) return { index: toLogIndex(at), term: toTerm(0) };
      if (here <= term) return { index: toLogIndex(at), term: here };
    }
    return { index: toLogIndex(0), term: toTerm(0) };
  }

  /** Raises the commit index to `index`; a lower one changes nothing. */
  commitTo(index: number): boolean {
    if (index <= this.#commitIndex) return false;
    assert(index <= this.lastIndex, "a commit is beyond the log: entries were lost");
    this.#commitIndex = toLogIndex(index);
    return true;
  }

  /** Replaces everything by a snapshot, which must then be written and installed. */
  restore(snapshot: SnapshotMark): void {
    assert(snapshot.index > this.#commitIndex, "a snapshot never takes committed entries back");
    this.#window.reset(snapshot.index, snapshot.term);
    this.#history.reset(snapshot.index, snapshot.configuration);
    this.#writes.reset(snapshot.index);
    this.#commitIndex = snapshot.index;
    this.#installing = snapshot;
    this.#isSnapshotHandedOut = false;
  }

  /** Returns what must be written next. */
  takeWrite(): {
    readonly write: LogWrite;
    readonly snapshot: SnapshotMark | undefined;
    readonly entries: readonly Entry[];
  } {
    const snapshot = this.#isSnapshotHandedOut ? undefined : this.#installing;
    this.#isSnapshotHandedOut = true;
    const first = this.#writes.handedOutIndex + 1;
    const entries = this.#window.slice(first, this.lastIndex, Infinity);
    return { write: this.#writes.handOut(snapshot, this.lastIndex), snapshot, entries };
  }

  /** A write is durable; with a snapshot, the state is installed as well. */
  completeWrite(write: LogWrite): void {
    this.#writes.complete(write);
    if (this.#installing === undefined || write.snapshot !== this.#installing) return;
    this.#appliedIndex = this.#installing.index;
    this.#applyingIndex = this.#installing.index;
    this.#installing = undefined;
  }

  /** Returns what must be applied next, each entry once. */
  takeCommitted(maxBytes: number): readonly Entry[] {
    const through = this.#appliableIndex();
    if (through <= this.#applyingIndex) return [];
    const entries = this.#window.slice(this.#applyingIndex + 1, through, maxBytes);
    this.#applyingIndex += entries.length;
    return entries;
  }

  /** The state machine has applied everything through `index`. */
  applied(index: number): void {
    if (index <= this.#appliedIndex || this.isInstalling) return;
    assert(index <= this.#applyingIndex, "applied more than was handed out");
    this.#appliedIndex = toLogIndex(index);
  }

  /** Drops the entries through `index`, which are applied; a lower one changes nothing. */
  compact(index: number): void {
    if (index <= this.compactedIndex) return;
    assert(index <= this.#appliedIndex, "only applied entries are compacted");
    this.#history.compactThrough(index);
    this.#window.compactThrough(index);
  }

  #appliableIndex(): number {
    // While a snapshot is being installed nothing is persisted, so nothing is applied.
    return Math.min(this.#commitIndex, this.#writes.persistedIndex);
  }

  #appendToWindow(entries: readonly Entry[]): void {
    const changes = entries
      .filter((entry) => entry.kind === "configuration")
      .map(({ index, data }) => ({ index, ...decodeConfigurationEntry(data) }));
    this.#window.append(entries);
    for (const { index, configuration } of changes) this.#history.append(index, configuration);
  }

  #truncateFrom(index: number): void {
    this.#window.truncateFrom(index);
    this.#history.truncateFrom(index);
    this.#writes.truncateFrom(index);
  }
}
