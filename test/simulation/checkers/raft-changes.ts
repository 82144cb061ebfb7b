/**
 * Changes of members as their leaders send them (M1, M2): one in flight, none before the leader has
 * committed an entry of its own term, and no vote for a learner that is far behind.
 *
 * A leader begins its term with an empty entry. It is known by its place: the one before it is of
 * an older term.
 */
import { decodeConfigurationEntry, type AppendMessage } from "@quorate/raft";
import type { Entry, MemberId, RaftStatus } from "@quorate/raft";
import type { Coverage } from "../coverage.ts";
import type { ObservedProcess } from "../world/observer.ts";
import { check } from "./check-failure.ts";
import type { LogView } from "./durability-log-view.ts";

export class RaftChanges {
  readonly #coverage: Coverage;
  readonly #writtenLog: (process: ObservedProcess) => LogView | undefined;
  /** The terms of configuration entries that were sent and not yet applied, by index. */
  readonly #sent = new Map<number, Set<number>>();
  /** The index of the leader's first entry in each term. */
  readonly #firstOfTerm = new Map<number, number>();
  /** The index of the change that added each learner. */
  readonly #learnersSince = new Map<MemberId, number>();
  #appliedIndex = 0;

  /** @param writtenLog - The log of a process as its disk got it; undefined if nobody knows. */
  constructor(coverage: Coverage, writtenLog: (process: ObservedProcess) => LogView | undefined) {
    this.#coverage = coverage;
    this.#writtenLog = writtenLog;
  }

  /** Entries leave a leader. @throws CheckFailure */
  sends(process: ObservedProcess, { entries, term, previousTerm }: AppendMessage): void {
    let termBefore: number = previousTerm;
    for (const entry of entries) {
      const isOwn = entry.term === term;
      if (isOwn && termBefore !== term) this.#firstOfTerm.set(term, entry.index);
      if (entry.kind === "configuration") this.#judge(process, entry, isOwn);
      termBefore = entry.term;
    }
  }

  /** A configuration was applied for the first time anywhere: it is committed. */
  applied(index: number): void {
    this.#appliedIndex = index;
    for (const sent of this.#sent.keys()) if (sent <= index) this.#sent.delete(sent);
  }

  #judge(process: ObservedProcess, entry: Entry, isOwn: boolean): void {
    if (entry.index <= this.#appliedIndex) return;
    const status = process.status();
    const { commitIndex } = status.log;
    this.#isAlone(process, entry, { isOwn, commitIndex });
    const terms = this.#sent.get(entry.index) ?? new Set();
    this.#sent.set(entry.index, terms);
    const isNew = !terms.has(entry.term);
    terms.add(entry.term);
    if (!isNew || !isOwn) return;
    this.#isAfterOwnCommit(process, entry, commitIndex);
    this.#haveCaughtUp(process, entry, status);
  }

  /** M1: the change before is committed when the next one is sent. */
  #isAlone(
    process: ObservedProcess,
    { index, term }: Entry,
    { isOwn, commitIndex }: { readonly isOwn: boolean; readonly commitIndex: number },
  ): void {
    const view = this.#writtenLog(process);
    for (const [before, terms] of this.#sent) {
      if (before >= index || before <= commitIndex) continue;
      // What a leader has sent of its own term is in its log, written or not.
      const isInLog = (isOwn && terms.has(term)) || terms.has(view?.termAt(before) ?? -1);
      check(!isInLog, "M1", () => {
        return `${process.memberId} sends change ${index} while ${before} is not committed`;
      });
    }
    this.#coverage.checked("M1");
  }

  /** M1: Ongaro's correction of 2015 (C19). */
  #isAfterOwnCommit({ memberId }: ObservedProcess, entry: Entry, commitIndex: number): void {
    const first = this.#firstOfTerm.get(entry.term);
    if (first === undefined) return;
    check(commitIndex >= first, "M1", () => {
      const { index, term } = entry;
      return `${memberId} sends change ${index} of its term ${term}, committed to ${commitIndex}`;
    });
  }

  /**
   * M2: who becomes a voter holds at least half of what there was when it was added. Leaders ask
   * for more, of what they had on their disks at the moment of the request.
   */
  #haveCaughtUp({ memberId }: ObservedProcess, entry: Entry, { leadership }: RaftStatus): void {
    const { voters, learners } = decodeConfigurationEntry(entry.data).configuration;
    for (const id of voters) {
      const since = this.#learnersSince.get(id);
      const follower = leadership?.followers.find((each) => each.id === id);
      if (since === undefined || follower === undefined) continue;
      this.#learnersSince.delete(id);
      check(follower.matchIndex >= since / 2, "M2", () => {
        return `${memberId} lets ${id} vote, which holds ${follower.matchIndex}; added at ${since}`;
      });
      this.#coverage.checked("M2");
    }
    for (const id of learners) {
      if (!this.#learnersSince.has(id)) this.#learnersSince.set(id, entry.index);
    }
  }
}
