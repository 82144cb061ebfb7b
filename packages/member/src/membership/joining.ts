import type { MemberId } from "@quorate/raft";
import type { StateMachine } from "@quorate/state-machine";
import type { MemberPart } from "../member-part.ts";
import type { ReadListener } from "../reads/read-queue.ts";

/**
 * Knows whether a member has caught up with the cluster that it joined. Until then its state may be
 * empty or old, and a client would take keys that are missing for deleted ones.
 *
 * Say D is added to the cluster and starts. It publishes its name through the log. When D's own
 * state has that name, D asks a quorum how far the log is committed, and has joined once it has
 * applied all of that. The name stays in the state, so a member that restarts with its data has
 * joined from the start.
 *
 * If D was added as a voter, it also waits until the leader has promoted it. An operator who sees
 * that D is ready may stop the next member, and the majority then needs D's vote.
 */
export class Joining implements MemberPart {
  /** Resolves when the member has joined. */
  readonly done: Promise<void>;
  readonly #memberId: MemberId;
  readonly #state: StateMachine;
  readonly #readIndex: (listener: ReadListener) => void;
  #isDone: boolean;
  #isConfirming = false;
  #resolve: () => void = () => undefined;

  /** @param readIndex - Calls back once the state holds all that was committed before the call. */
  constructor(
    memberId: MemberId,
    state: StateMachine,
    readIndex: (listener: ReadListener) => void,
  ) {
    this.#memberId = memberId;
    this.#state = state;
    this.#readIndex = readIndex;
    this.#isDone = this.#isAdmitted();
    this.done = new Promise((resolve) => {
      if (this.#isDone) resolve();
      else this.#resolve = resolve;
    });
  }

  /** Whether the member has joined; once true it stays so. */
  get isDone(): boolean {
    return this.#isDone;
  }

  /** Checks again; called when time has passed or entries were applied. */
  tick(): void {
    if (this.#isDone || this.#isConfirming || !this.#isAdmitted()) return;
    this.#isConfirming = true;
    this.#readIndex((failure) => {
      this.#isConfirming = false;
      if (failure !== undefined) return;
      this.#isDone = true;
      this.#resolve();
    });
  }

  #isAdmitted(): boolean {
    const { members } = this.#state;
    const own = members.get(this.#memberId);
    return own !== undefined && own.name !== "" && !members.awaitedVoters.has(this.#memberId);
  }
}
