import { AssertionError } from "@quorate/encoding";

/** Base of the errors with outside causes; bugs are reported as `AssertionError`. */
export abstract class RaftError extends Error {
  abstract readonly code: string;
}

/** Bytes that cannot be decoded. The sender or the disk is at fault. */
export class RaftCodecError extends RaftError {
  override readonly name = "RaftCodecError";
  override readonly code = "malformed-bytes";
}

/** Options outside their limits; `problems` lists all of them. */
export class RaftOptionsError extends RaftError {
  override readonly name = "RaftOptionsError";
  override readonly code = "invalid-options";
  /** One sentence for each problem. */
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    super(`Cannot create a raft node: ${problems.join("; ")}`);
    this.problems = problems;
  }
}

/** This member's disk has lost entries that it had acknowledged: the member must stop. */
export class RaftForgottenError extends RaftError {
  override readonly name = "RaftForgottenError";
  override readonly code = "forgotten-promise";
}

/** The leader's log contradicts an entry that is committed here, so a majority has lost entries. */
export class RaftDivergedError extends AssertionError {}

/** The state read from the disk contradicts itself: the member must not start. */
export class RaftStateError extends RaftError {
  override readonly name = "RaftStateError";
  override readonly code = "inconsistent-state";
}
