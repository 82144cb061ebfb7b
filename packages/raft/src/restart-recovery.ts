/**
 * What a restarted member may not do yet, because its disk may have gone back in time.
 *
 * A data directory restored from an older copy lacks terms, votes and entries that the member has
 * acknowledged, and nothing on that disk says so. So a restarted member goes through two phases
 * before it is an ordinary voter again:
 *
 * ```
 *   start ──► recovering ─────────────────► cautious ───────────────► done
 *             grants no vote, acknowledges   supports no candidate
 *             nothing, until enough other    whose log ends before the
 *             members have reported          longest one reported
 * ```
 *
 * **Recovering.** A leads, and B acknowledges entry 7. Then B restarts from a copy that ends at
 * entry 4. If B voted at once, it could help C, which lacks entry 7 as well, to become leader. So B
 * waits for reports. When A reports that B has acknowledged entry 7, B finds that it is missing and
 * stops (see peer-acknowledgements.ts).
 *
 * B cannot know who was in the majority that elected a leader or committed an entry with its help.
 * It waits until at least one other member of every such majority must have reported: both others
 * of three members, three of the four others of five (as in the recovery of Viewstamped
 * Replication, Liskov and Cowling 2012, §4.3). If members are missing, a majority that includes B
 * is enough after `recoveryTicks`, and after twice that time B goes on without any.
 *
 * Until then B does not acknowledge entries or confirm a leader either: it may have forgotten that
 * it voted for a later one. It only answers heartbeats, so that the leader knows it is alive.
 * Before its next election B counts as having voted in every term that the others have reported.
 *
 * **Cautious.** A leads and writes entry 7, B acknowledges it, C is away: the entry is committed.
 * Then A restarts from a copy that ends at entry 4. Nobody can report a loss, since a leader does
 * not acknowledge its own entries to anyone. But if A now voted for C, C would lead without entry
 * 7. B has reported a log that ends at 7, so A refuses C, and does not campaign itself.
 *
 * This lasts for three times `recoveryTicks`. B needs up to two election timeouts to notice that
 * its leader is gone, and then has to be elected. If B has died, A and C go on without it.
 *
 * A pre-vote request that arrives too early is kept and answered as soon as it can be. Otherwise
 * the candidate would ask again only after another election timeout.
 */
import { toTerm, type MemberId, type Term } from "./entry.ts";
import type { Configuration } from "./configuration.ts";
import { isUpToDate, type LogPosition } from "./log.ts";
import type { VoteMessage } from "./message.ts";

/** The term and the end of the log that a member reports on a new connection. */
export interface Standing {
  readonly term: Term;
  /** The last entry of its log. */
  readonly last: LogPosition;
}

/** How long the cautious phase lasts, as a multiple of `recoveryTicks`. */
const cautiousRounds = 3;

/** Decides what a restarted member may do. */
export class RestartRecovery {
  readonly #memberId: MemberId;
  readonly #recoveryTicks: number;
  /** Where the log of each member that has reported ends; undefined for one that cannot lead. */
  readonly #reported = new Map<MemberId, LogPosition | undefined>();
  /** The highest term reported; undefined once {@link takeReportedTerm} has returned it. */
  #reportedTerm: Term | undefined = toTerm(0);
  #phase: "recovering" | "cautious" | "done" = "recovering";
  /** Ticks since the phase began. */
  #phaseTicks = 0;
  /** The latest early pre-vote request of each candidate. */
  readonly #deferred = new Map<MemberId, VoteMessage>();

  /** @param recoveryTicks - Time in which the other members can connect and report. */
  constructor(memberId: MemberId, recoveryTicks: number) {
    this.#memberId = memberId;
    this.#recoveryTicks = recoveryTicks;
  }

  /**
   * Notes what a member has reported. A later report of the same member replaces the earlier one.
   *
   * @param isVoter - Only a voter can lead, so only its log is worth waiting for.
   */
  recordReport(member: MemberId, { term, last }: Standing, isVoter: boolean): void {
    this.#reported.set(member, isVoter ? last : undefined);
    if (this.#reportedTerm !== undefined && term > this.#reportedTerm) this.#reportedTerm = term;
  }

  /** One tick has passed. */
  tick(): void {
    this.#phaseTicks += 1;
    const isCautiousOver = this.#phaseTicks >= cautiousRounds * this.#recoveryTicks;
    if (this.#phase === "cautious" && isCautiousOver) this.#phase = "done";
  }

  /** Whether this member may have forgotten something that forbids it to vote or acknowledge. */
  get isRecovering(): boolean {
    return this.#phase === "recovering";
  }

  /** Enters the cautious phase if enough other members have reported. */
  advance(configuration: Configuration): void {
    if (this.#phase !== "recovering" || !this.#hasEnoughReports(configuration)) return;
    this.#phase = "cautious";
    this.#phaseTicks = 0;
  }

  /** Whether this member may support a leader whose log ends at `last`. */
  allowsLeader(last: LogPosition): boolean {
    if (this.#phase !== "cautious") return this.#phase === "done";
    return [...this.#reported.values()].every(
      (other) => other === undefined || isUpToDate(last, other),
    );
  }

  /**
   * Returns the highest reported term, once: this member may have voted in any term up to it.
   *
   * @returns undefined while recovering, and after the first call that returned a term.
   */
  takeReportedTerm(): Term | undefined {
    if (this.#phase === "recovering") return undefined;
    const term = this.#reportedTerm;
    this.#reportedTerm = undefined;
    return term;
  }

  /** Whether a vote request must stay unanswered for now; keeps pre-votes for later. */
  defersVote(message: VoteMessage): boolean {
    if (this.allowsLeader(lastOf(message))) return false;
    if (message.isPreVote) this.#deferred.set(message.from, message);
    return message.isPreVote || this.#phase === "recovering";
  }

  /** Returns the deferred requests that can be answered now, each once. */
  takeAnswerable(): readonly VoteMessage[] {
    if (this.#deferred.size === 0) return [];
    const answerable = [...this.#deferred.values()].filter((message) =>
      this.allowsLeader(lastOf(message)),
    );
    for (const { from } of answerable) this.#deferred.delete(from);
    return answerable;
  }

  #hasEnoughReports({ voters, votersOutgoing }: Configuration): boolean {
    if (this.#phaseTicks >= 2 * this.#recoveryTicks) return true;
    return [voters, votersOutgoing].every((set) => {
      const others = set.filter((id) => id !== this.#memberId);
      const reported = others.filter((id) => this.#reported.has(id)).length;
      const majority = (set.length >> 1) + 1;
      // Every majority of the set includes one of those that have reported.
      if (reported === others.length || reported + majority > set.length) return true;
      const isMajority = reported + set.length - others.length >= majority;
      return isMajority && this.#phaseTicks >= this.#recoveryTicks;
    });
  }
}

function lastOf({ lastIndex, lastTerm }: VoteMessage): LogPosition {
  return { index: lastIndex, term: lastTerm };
}
