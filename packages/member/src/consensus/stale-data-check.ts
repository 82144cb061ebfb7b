/**
 * Finds out whether this member's data directory is older than what it has promised, as after a
 * restore from a backup.
 *
 * Say B acknowledged entry 7 to the leader A, and an operator then replaced B's disk by yesterday's
 * copy. B no longer has entry 7, but A counted B when it responded to the client. If B took part in
 * elections now, it could help to elect a leader without the entry, or vote twice in a term. So the
 * first frames on each connection report what the other side has acknowledged, as far as the sender
 * remembers. A reports entry 7, B finds that it is missing, and ends its process.
 *
 * How long a restarted member waits for such reports before it takes part in elections is up to
 * consensus (`packages/raft/src/restart-recovery.ts`).
 */
import {
  RaftForgottenError,
  toLogIndex,
  toTerm,
  type AcknowledgedState,
  type MemberId,
  type RaftNode,
} from "@quorate/raft";
import { FrameKind } from "../frame-kind.ts";
import type { MemberPart } from "../member-part.ts";
import type { PeerTransport } from "../peer-transport.ts";

const numbers = 8;
const numberBytes = 8;
/** The size of a report. A frame of the same kind with another size holds a term history. */
export const acknowledgedStateBytes: number = numbers * numberBytes;

/** Encodes what a member has acknowledged. */
export function encodeAcknowledgedState(state: AcknowledgedState): Uint8Array {
  const { term, votedTerm, acceptedTerm, acceptedIndex, committedIndex, witness } = state;
  const payload = Buffer.allocUnsafe(acknowledgedStateBytes);
  const own = [term, votedTerm, acceptedTerm, acceptedIndex, committedIndex];
  const all = [...own, witness.term, witness.last.term, witness.last.index];
  for (const [at, each] of all.entries()) {
    payload.writeDoubleLE(each, at * numberBytes);
  }
  return payload;
}

/** Decodes it; undefined when it is malformed. */
export function decodeAcknowledgedState(payload: Uint8Array): AcknowledgedState | undefined {
  if (payload.length !== acknowledgedStateBytes) return undefined;
  const view = new DataView(payload.buffer, payload.byteOffset, payload.length);
  const read = Array.from({ length: numbers }, (_, at) => view.getFloat64(at * numberBytes, true));
  if (!read.every((each) => Number.isSafeInteger(each) && each >= 0)) return undefined;
  const [term = 0, votedTerm = 0, acceptedTerm = 0, ...others] = read;
  const [acceptedIndex = 0, committedIndex = 0, ...witness] = others;
  const [witnessTerm = 0, lastTerm = 0, lastIndex = 0] = witness;
  return {
    term: toTerm(term),
    votedTerm: toTerm(votedTerm),
    acceptedTerm: toTerm(acceptedTerm),
    acceptedIndex: toLogIndex(acceptedIndex),
    committedIndex: toLogIndex(committedIndex),
    witness: {
      term: toTerm(witnessTerm),
      last: { term: toTerm(lastTerm), index: toLogIndex(lastIndex) },
    },
  };
}

/** The data directory is older than what this member has promised; the process must end. */
export class StaleDirectoryError extends Error {
  override readonly name = "StaleDirectoryError";
  readonly code = "stale-directory";

  constructor(memberId: MemberId, witness: MemberId, reason: string) {
    super(
      `Cannot go on as member ${memberId.toString(16)}: its data directory is older than what it ` +
        `has promised to member ${witness.toString(16)}: ${reason}; remove this member and add ` +
        'an empty one with "quoratectl member replace"',
    );
  }
}

export class StaleDataCheck implements MemberPart {
  readonly #memberId: MemberId;
  readonly #raft: RaftNode;
  readonly #transport: PeerTransport;

  constructor(memberId: MemberId, raft: RaftNode, transport: PeerTransport) {
    this.#memberId = memberId;
    this.#raft = raft;
    this.#transport = transport;
  }

  /** Reports to a peer what it has acknowledged to this member, before any message of consensus. */
  handleConnected(peer: MemberId): void {
    const state = encodeAcknowledgedState(this.#raft.acknowledgedStateOf(peer));
    this.#transport.send(peer, FrameKind.acknowledgedState, [state]);
  }

  /**
   * Receives a peer's report of what this member has acknowledged to it.
   *
   * @throws StaleDirectoryError when this member no longer has it.
   */
  handleAcknowledgedState(from: MemberId, payload: Uint8Array): void {
    const state = decodeAcknowledgedState(payload);
    if (state === undefined) return;
    const forgotten = this.#raft.handleAcknowledgedState(from, state);
    if (forgotten !== undefined) throw new StaleDirectoryError(this.#memberId, from, forgotten);
  }

  /**
   * Why this member must end, if a peer's message made consensus find out that something is
   * missing: the peer may have received an acknowledgement of this member's earlier life after its
   * report.
   *
   * @param error - What consensus threw.
   */
  toStale(from: MemberId, error: unknown): StaleDirectoryError | undefined {
    if (error instanceof StaleDirectoryError) return error;
    if (!(error instanceof RaftForgottenError)) return undefined;
    return new StaleDirectoryError(this.#memberId, from, error.message);
  }
}
