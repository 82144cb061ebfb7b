/**
 * Applies committed entries in order.
 *
 * It works in slices of a few milliseconds. Say B was away and receives 100,000 entries at once.
 * Applying them in one go could take seconds, in which B would answer no heartbeat and the others
 * would take it for dead. Applying also pauses while a snapshot replaces the state, and while the
 * store's disk is too slow to keep up.
 */
import type { Span } from "@opentelemetry/api";
import type { Clock, Logger, Timers } from "@quorate/platform";
import { decodeConfigurationEntry, type Entry, type SnapshotMark } from "@quorate/raft";
import type {
  AppliedEntry,
  CommittedEntry,
  HeldBatches,
  StateMachine,
} from "@quorate/state-machine";
import type { MemberMeter } from "../member-meter.ts";
import type { MemberPart } from "../member-part.ts";
import type { MemberLimits, MemberTiming } from "../member-timing.ts";
import type { MemberBatch } from "../proposals/member-proposal.ts";

/** What the applier reports. */
export interface ApplierEvents {
  /** The first entry of a later term is about to be applied. */
  onTerm(term: number): void;
  /** An entry was applied. */
  onApplied(entry: Entry, applied: AppliedEntry<MemberBatch>): void;
  /** A slice has ended in which entries were applied. */
  onProgress(appliedIndex: number, entries: number): void;
  /** A snapshot replaced the state. */
  onRestored(mark: SnapshotMark): void;
  /**
   * Applying or restoring failed. The state may differ from the others', so the process must end.
   */
  onFailure(error: unknown): void;
}

/** What the applier works with. */
export interface ApplierDependencies {
  readonly state: StateMachine;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly meter: Pick<MemberMeter, "applySeconds" | "slowApplies">;
  readonly timing: Pick<MemberTiming, "warningApplyMillis">;
  readonly limits: Pick<MemberLimits, "applySliceMillis" | "stagedBytesMax">;
  /** @default no spans */
  readonly spans?: { startApply(entry: Entry): readonly Span[] } | undefined;
}

/** How often a full store is checked again. */
const heldBackMillis = 10;

type Work =
  | {
      readonly kind: "entries";
      readonly entries: readonly Entry[];
      readonly sinceMillis: number;
      next: number;
    }
  | { readonly kind: "snapshot"; readonly mark: SnapshotMark; readonly durable: Promise<void> };

export class Applier implements MemberPart {
  readonly #state: StateMachine;
  readonly #held: HeldBatches<MemberBatch>;
  readonly #events: ApplierEvents;
  readonly #dependencies: ApplierDependencies;
  readonly #restore: (mark: SnapshotMark) => Promise<void>;
  readonly #queue: Work[] = [];
  #term = 0;
  #isScheduled = false;
  #isRestoring = false;
  #isStopped = false;
  #isHeldBack = false;
  #installing: Promise<void> | undefined;

  /**
   * @param held - Requests of this process, which need not be decoded again.
   * @param restore - Replaces the state by an installed snapshot.
   */
  constructor(
    dependencies: ApplierDependencies,
    held: HeldBatches<MemberBatch>,
    events: ApplierEvents,
    restore: (mark: SnapshotMark) => Promise<void>,
  ) {
    this.#dependencies = dependencies;
    this.#state = dependencies.state;
    this.#held = held;
    this.#events = events;
    this.#restore = restore;
  }

  /** Whether committed entries or a snapshot wait. */
  get isBehind(): boolean {
    return this.#queue.length > 0;
  }

  /** Whether a snapshot waits to be installed, or is being installed. */
  get hasSnapshot(): boolean {
    return this.#queue.some(({ kind }) => kind === "snapshot");
  }

  /** Whether the state is being replaced, so that it cannot be read. */
  get isRestoring(): boolean {
    return this.#isRestoring;
  }

  /** Adds committed entries. */
  push(entries: readonly Entry[]): void {
    const sinceMillis = this.#dependencies.clock.monotonicMillis();
    this.#queue.push({ kind: "entries", entries, sinceMillis, next: 0 });
  }

  /** How long the oldest committed entry has waited. */
  delayMillis(nowMillis: number): number {
    const [work] = this.#queue;
    return work?.kind === "entries" ? nowMillis - work.sinceMillis : 0;
  }

  /** Adds a snapshot, which replaces the state once `durable` has resolved. */
  pushSnapshot(mark: SnapshotMark, durable: Promise<void>): void {
    this.#queue.push({ kind: "snapshot", mark, durable });
  }

  /** Applies waiting entries for one slice; the others follow in later turns. */
  run(): void {
    if (this.#isStopped || this.#isRestoring || this.#isScheduled) return;
    const { clock, limits } = this.#dependencies;
    const end = clock.monotonicMillis() + limits.applySliceMillis;
    let applied = 0;
    // Watchers get one response for all revisions of a slice.
    this.#state.store.gatherEvents();
    while (this.#queue.length > 0) {
      const work = this.#queue[0];
      if (work === undefined) break;
      if (work.kind === "snapshot") {
        this.#install(work.mark, work.durable);
        break;
      }
      const entry = work.entries[work.next];
      if (entry === undefined) {
        this.#queue.shift();
        continue;
      }
      if (this.#mustHoldBack()) break;
      if (!this.#apply(entry)) return;
      work.next += 1;
      applied += 1;
      if (clock.monotonicMillis() >= end) break;
    }
    this.#state.store.deliverEvents();
    if (applied > 0) this.#events.onProgress(this.#state.appliedIndex, applied);
    if (this.#queue.length > 0) this.#continueLater();
  }

  /** Applies what waits in the next turn. */
  runLater(): void {
    if (this.#queue.length > 0 && !this.#isScheduled) this.#continueLater();
  }

  /** Applies nothing more. */
  close(): void {
    this.#isStopped = true;
  }

  /** Resolves when no snapshot is being installed. Call it after `close`. */
  async finished(): Promise<void> {
    await this.#installing?.catch(() => undefined);
  }

  #hasStopped(): boolean {
    return this.#isStopped;
  }

  /** Whether the store's disk is so slow that unwritten data would fill the memory. */
  #mustHoldBack(): boolean {
    const { stagedBytes } = this.#state.store.backend;
    const isFull = stagedBytes > this.#dependencies.limits.stagedBytesMax;
    if (isFull && !this.#isHeldBack) {
      this.#dependencies.logger.warn("applying waits for the database's disk", { stagedBytes });
    }
    this.#isHeldBack = isFull;
    return isFull;
  }

  #apply(entry: Entry): boolean {
    const { clock, logger, meter, timing } = this.#dependencies;
    const begin = clock.monotonicMillis();
    try {
      if (entry.term > this.#term) {
        this.#term = entry.term;
        this.#events.onTerm(entry.term);
      }
      const spans = this.#dependencies.spans?.startApply(entry);
      const applied = this.#state.apply(toCommitted(entry), this.#held);
      if (spans !== undefined) for (const span of spans) span.end();
      this.#events.onApplied(entry, applied);
    } catch (error) {
      this.#isStopped = true;
      this.#events.onFailure(error);
      return false;
    }
    const millis = clock.monotonicMillis() - begin;
    meter.applySeconds.observe(millis / 1000);
    if (millis > timing.warningApplyMillis) {
      meter.slowApplies.add();
      logger.warn("apply request took too long", {
        took: `${millis.toFixed(3)}ms`,
        "expected-duration": `${timing.warningApplyMillis}ms`,
        index: entry.index,
        bytes: entry.data.length,
      });
    }
    return true;
  }

  #install(mark: SnapshotMark, durable: Promise<void>): void {
    this.#isRestoring = true;
    const restore = async (): Promise<void> => {
      if (this.#hasStopped()) return;
      // Closing waits for this but not for the log, which never calls back after a failure.
      this.#installing = this.#restore(mark);
      await this.#installing;
      this.#installing = undefined;
      if (this.#hasStopped()) return;
      this.#isRestoring = false;
      this.#queue.shift();
      this.#term = mark.term;
      this.#events.onRestored(mark);
      this.run();
    };
    durable.then(restore).catch((error: unknown) => {
      this.#isStopped = true;
      this.#events.onFailure(error);
    });
  }

  #continueLater(): void {
    if (this.#isRestoring || this.#isStopped) return;
    this.#isScheduled = true;
    const goOn = (): void => {
      this.#isScheduled = false;
      this.run();
    };
    const { timers } = this.#dependencies;
    if (this.#isHeldBack) timers.setTimer(heldBackMillis, goOn);
    else timers.setImmediate(goOn);
  }
}

/** An entry of the log as the state machine takes it. */
export function toCommitted(entry: Entry): CommittedEntry {
  const { index, term, data } = entry;
  if (entry.kind === "normal") return { kind: "normal", index, term, data };
  const { configuration, context } = decodeConfigurationEntry(data);
  return { kind: "configuration", index, term, configuration, context };
}
