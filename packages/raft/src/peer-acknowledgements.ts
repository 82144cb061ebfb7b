/**
 * Remembers what the other members have acknowledged to this one, so that they can find out when
 * their disk has gone back in time.
 *
 * A member whose data directory was restored from an older copy cannot see that anything is
 * missing. The members it has talked to can: they know the terms it was in, the votes it gave them
 * and the entries it acknowledged. Each keeps this in memory and reports it on every new
 * connection:
 *
 * ```
 *   B acknowledges entry 7 ──────► A leads term 5 and has committed entry 6
 *   B restarts from an old copy; its log ends at entry 4
 *   B connects ◄────────────────── A reports: term 5, entry 7 acknowledged, entry 6 committed
 *   B compares: it is in term 5 and its log ends before 7, so entries were lost: B stops
 * ```
 *
 * B judges, not A. B's own memory always includes everything it has ever sent, so a report that is
 * late, repeated or out of order can never accuse it wrongly. If A compared instead, an
 * acknowledgement that overtakes B's own report would make an honest B look forgetful.
 *
 * A member may lose entries legally: once it has entered a later term, a new leader may have
 * replaced whatever was not committed. So from then on only the committed part counts.
 */
import { toLogIndex, toTerm, type LogIndex, type MemberId, type Term } from "./entry.ts";
import type { Standing } from "./restart-recovery.ts";

/**
 * What a member has acknowledged to another one, the witness, which reports it back. Term and index
 * 0 mean none.
 */
export interface AcknowledgedState {
  /** The highest term in which the member sent something that waited for its disk. */
  readonly term: Term;
  /** The highest term in which it voted for the witness. */
  readonly votedTerm: Term;
  /** The highest term in which it acknowledged entries that the witness sent as leader. */
  readonly acceptedTerm: Term;
  /** The last of these entries. */
  readonly acceptedIndex: LogIndex;
  /** The last entry that it acknowledged to the witness, in any term, and that was committed. */
  readonly committedIndex: LogIndex;
  /** The witness's own term and end of log, which the member may have helped to reach. */
  readonly witness: Standing;
}

/** {@link AcknowledgedState} as it grows. */
interface Remembered {
  term: Term;
  votedTerm: Term;
  acceptedTerm: Term;
  acceptedIndex: LogIndex;
  committedIndex: LogIndex;
}

/**
 * Remembers what each peer has acknowledged. Takes O(members that ever sent something) of memory.
 */
export class PeerAcknowledgements {
  readonly #remembered = new Map<MemberId, Remembered>();

  /** Notes the term of a message that waited for its sender's disk. */
  // Hot: once for each message.
  recordTerm(member: MemberId, term: Term): void {
    const remembered = this.#of(member);
    if (term > remembered.term) remembered.term = term;
  }

  /** Notes a vote for this member. */
  recordVote(member: MemberId, term: Term): void {
    const remembered = this.#of(member);
    if (term > remembered.votedTerm) remembered.votedTerm = term;
  }

  /** Notes that a member acknowledged entries of this one, which leads `term`. */
  // Hot: once for each acknowledgement.
  recordEntries(member: MemberId, term: Term, index: LogIndex): void {
    const remembered = this.#of(member);
    if (term > remembered.acceptedTerm) {
      remembered.acceptedTerm = term;
      remembered.acceptedIndex = index;
    } else if (index > remembered.acceptedIndex) {
      remembered.acceptedIndex = index;
    }
  }

  /** Call when this member stops leading `term`: what it has committed stays committed. */
  endLeadership(term: Term, commit: LogIndex): void {
    for (const remembered of this.#remembered.values()) {
      if (remembered.acceptedTerm === term) raiseCommitted(remembered, commit);
    }
  }

  /**
   * Returns what `member` has acknowledged.
   *
   * @param witness - Where this member itself stands.
   * @param leaderCommit - This member's commit index; undefined unless it leads.
   */
  stateOf(
    member: MemberId,
    witness: Standing,
    leaderCommit: LogIndex | undefined,
  ): AcknowledgedState {
    const remembered = this.#remembered.get(member) ?? nothing();
    const isLed = leaderCommit !== undefined && remembered.acceptedTerm === witness.term;
    if (isLed) raiseCommitted(remembered, leaderCommit);
    return { ...remembered, witness };
  }

  #of(member: MemberId): Remembered {
    const known = this.#remembered.get(member);
    if (known !== undefined) return known;
    const made = nothing();
    this.#remembered.set(member, made);
    return made;
  }
}

/** What a member knows about itself, to be compared with what it has acknowledged. */
export interface OwnState {
  readonly term: Term;
  readonly votedFor: MemberId | undefined;
  readonly lastIndex: LogIndex;
}

/**
 * Says what a member has acknowledged to `witness` and no longer has.
 *
 * @returns Half a sentence for the log; undefined when nothing is missing.
 */
export function describeLostState(
  { term, votedFor, lastIndex }: OwnState,
  witness: MemberId,
  acknowledged: AcknowledgedState,
): string | undefined {
  if (term < acknowledged.term) return `it is in term ${term} and was in term ${acknowledged.term}`;
  if (term > 0 && term === acknowledged.votedTerm && votedFor !== witness) {
    return `it has forgotten its vote of term ${term}`;
  }
  const { acceptedTerm, acceptedIndex, committedIndex } = acknowledged;
  const needed = term === acceptedTerm ? Math.max(acceptedIndex, committedIndex) : committedIndex;
  if (lastIndex >= needed) return undefined;
  return `its log ends at ${lastIndex} and it has acknowledged ${needed}`;
}

function nothing(): Remembered {
  return {
    term: toTerm(0),
    votedTerm: toTerm(0),
    acceptedTerm: toTerm(0),
    acceptedIndex: toLogIndex(0),
    committedIndex: toLogIndex(0),
  };
}

/** Everything that was acknowledged up to `commit` is committed. */
function raiseCommitted(remembered: Remembered, commit: LogIndex): void {
  const index = toLogIndex(Math.min(remembered.acceptedIndex, commit));
  if (index > remembered.committedIndex) remembered.committedIndex = index;
}
