/**
 * What a leader knows about one follower, which decides what it sends (thesis §3.5, §10.2).
 *
 * ```
 *              rejected / unreachable
 *      ┌───────────────────────────────────────┐
 *      ▼           accepted                    │
 *   probe ──────────────────────────────► replicate
 *      ▲ │ next entry is compacted             │ next entry is compacted
 *      │ └───────────► snapshot ◄──────────────┘
 *      └─────────────────┘ installed or failed
 * ```
 *
 * - `probe`: the leader does not know where the logs agree. It sends one append at a time, and the
 *   next one after a response to it or to a heartbeat.
 * - `replicate`: the logs agree through `match`. The leader sends ahead without waiting for
 *   responses, up to a limit of messages and bytes.
 * - `snapshot`: the follower is being sent the state. It gets no entries until it has it.
 *
 * Say A becomes leader with a log that ends at 9, and B's log ends at 6. A starts to probe at 9. B
 * rejects, with the hint 6; A sends from 7 on. B accepts, and A switches to `replicate`. Had A
 * already compacted its log through 8, it would have switched to `snapshot` instead.
 */
import { Inflights } from "./inflights.ts";

/** How the leader sends entries to a follower. */
export type ProgressState = "probe" | "replicate" | "snapshot";

/** What a leader knows about one follower. */
export class Progress {
  /** Highest index known to be on the follower's disk. Invariant: `match < next`. */
  match = 0;
  /** First index of the next append. */
  next: number;
  state: ProgressState = "probe";
  /** Whether a message was sent in the state `probe` and has no response yet. */
  isPaused = false;
  /** The index of the snapshot that is being sent, in the state `snapshot`. */
  pendingSnapshot = 0;
  /** Whether the follower has responded since the last quorum check. */
  isRecentlyActive = true;
  /** Highest commit index sent that the follower can use: a commit message must exceed it. */
  sentCommit = 0;
  /** A client of the follower waits for this index: commits up to it are not deferred. */
  expectedCommit = 0;
  /** An empty append must be sent, to find out whether earlier ones have arrived. */
  isEmptyAppendDue = false;
  /** The follower has responded to a heartbeat since the last periodic one. */
  hasEchoed = false;
  /**
   * The follower has rejected an index that it had acknowledged. Its disk has gone back in time, or
   * an old response came late.
   */
  hasRegressed = false;
  /** Ticks until a removed member is dropped; Infinity before the commit, undefined for members. */
  departingTicks: number | undefined;
  readonly inflights: Inflights;

  constructor(next: number, limits: { readonly maxCount: number; readonly maxBytes: number }) {
    this.next = next;
    this.inflights = new Inflights(limits.maxCount, limits.maxBytes);
  }

  /** Returns to one message at a time. */
  becomeProbe(): void {
    if (this.state === "snapshot") this.next = Math.max(this.match, this.pendingSnapshot) + 1;
    else this.next = this.match + 1;
    this.sentCommit = Math.min(this.sentCommit, this.match);
    this.#enter("probe");
  }

  /** The logs agree through `match`. */
  becomeReplicate(): void {
    this.#enter("replicate");
    this.next = this.match + 1;
  }

  /** A snapshot at `index` is being sent. */
  becomeSnapshot(index: number): void {
    this.#enter("snapshot");
    this.pendingSnapshot = index;
    this.next = index + 1;
  }

  /**
   * The follower acknowledged `index`.
   *
   * @returns Whether that was new.
   */
  accepted(index: number): boolean {
    const isNews = index > this.match;
    this.match = Math.max(this.match, index);
    this.next = Math.max(this.next, this.match + 1);
    if (isNews) this.isPaused = false;
    if (index >= this.match) this.hasRegressed = false;
    return isNews;
  }

  /**
   * The follower had no entry that matches `rejected`; the logs may agree at `hint`.
   *
   * @returns False if nothing must be sent now, for example because the response is outdated.
   */
  rejected(rejected: number, hint: number): boolean {
    if (this.state === "snapshot") return false;
    if (this.state === "replicate") {
      if (rejected <= this.match) {
        this.hasRegressed = true;
        return false;
      }
      this.becomeProbe();
      return true;
    }
    // While probing, only a response about the entry before `next` is current.
    if (this.next - 1 !== rejected) return false;
    if (rejected <= this.match) {
      // Stay paused: the next heartbeat will stop the follower if it has really lost entries.
      this.hasRegressed = true;
      return false;
    }
    this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
    this.isPaused = false;
    return true;
  }

  #enter(state: ProgressState): void {
    this.state = state;
    this.isPaused = false;
    this.isEmptyAppendDue = false;
    this.pendingSnapshot = 0;
    this.inflights.clear();
  }
}
