import type { MemberId } from "@quorate/raft";
import type { Coverage } from "../coverage.ts";
import type { ObservedProcess } from "../world/observer.ts";
import { check } from "./check-failure.ts";

/** Whom a member voted for, and the process of that one as it was then. */
interface Vote {
  readonly candidate: MemberId;
  readonly witness: ObservedProcess | undefined;
}

/** One vote a term, whatever happened to the process and its disk in between (C8, C14, B16). */
export class RaftVotes {
  readonly #coverage: Coverage;
  /** The votes, by member and term. */
  readonly #votes = new Map<string, Vote>();
  readonly #running = new Map<MemberId, ObservedProcess>();
  /** Members whose disks have lied or forgotten. */
  readonly #deceived = new Set<MemberId>();
  readonly #watched = new Set<MemberId>();

  constructor(coverage: Coverage) {
    this.#coverage = coverage;
  }

  started(process: ObservedProcess): void {
    const { files, memberId } = process;
    this.#running.set(memberId, process);
    if (this.#watched.has(memberId)) return;
    this.#watched.add(memberId);
    files.addObserver({ deceived: () => this.#deceived.add(memberId) });
  }

  ended({ memberId }: ObservedProcess): void {
    this.#running.delete(memberId);
  }

  /** @throws CheckFailure */
  votes(member: MemberId, term: number, candidate: MemberId): void {
    const key = `${member}/${term}`;
    const before = this.#votes.get(key);
    const isOne = before === undefined || before.candidate === candidate;
    check(isOne || this.#isLostOn(member, before), "votes", () => {
      return `${member} votes for ${candidate} and ${before?.candidate} in term ${term}`;
    });
    if (!isOne || before === undefined) {
      this.#votes.set(key, { candidate, witness: this.#running.get(candidate) });
    }
    this.#coverage.checked("votes");
  }

  /**
   * Whether nobody can tell a member of its vote: its disk has forgotten it, and the process that
   * got the vote, the only other one that knew, is gone as well.
   */
  #isLostOn(member: MemberId, { candidate, witness }: Vote): boolean {
    return this.#deceived.has(member) && this.#running.get(candidate) !== witness;
  }
}
