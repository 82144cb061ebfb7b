/**
 * The frame in which a follower forwards a batch to the leader:
 * `term f64 | session u32 | forward id f64 | batch`.
 *
 * The term ties the batch to one leader (see `proposal-queue.ts`). The session names the life of
 * the sending process, and the id grows with each frame of it. So a frame that is sent twice is
 * taken once, and a sender that has restarted and counts from 1 again is not mistaken for a
 * repetition.
 */

/** A batch on its way to the leader. */
export interface Forward {
  readonly term: number;
  /** Random; names the life of the sending process. */
  readonly session: number;
  /**
   * An id that ascends within a session; below 2^53, as a process may send more than 2^32 batches.
   */
  readonly forwardId: number;
  readonly batch: Uint8Array;
}

const headBytes = 20;

/** Encodes a forward frame's payload; the batch is not copied. */
export function encodeForward({ term, session, forwardId, batch }: Forward): readonly Uint8Array[] {
  const head = Buffer.allocUnsafe(headBytes);
  head.writeDoubleLE(term, 0);
  head.writeUInt32LE(session, 8);
  head.writeDoubleLE(forwardId, 12);
  return [head, batch];
}

/** Decodes a forward frame's payload; undefined when it is too short. */
export function decodeForward(payload: Uint8Array): Forward | undefined {
  if (payload.length < headBytes) return undefined;
  const view = Buffer.from(payload.buffer, payload.byteOffset, headBytes);
  return {
    term: view.readDoubleLE(0),
    session: view.readUInt32LE(8),
    forwardId: view.readDoubleLE(12),
    batch: payload.subarray(headBytes),
  };
}

/**
 * Says which frame was refused: `session u32 | forward id f64 | is certain u8`.
 *
 * Without the session, a refusal that arrives late could seem to be for a frame that the sender has
 * sent since its restart. The sender would propose that batch again, and it would be applied twice.
 */
export interface ForwardRefusal extends Pick<Forward, "session" | "forwardId"> {
  /**
   * Whether the batch is in no log and no other frame can bring it there. If false, an earlier
   * frame of the same batch may have entered the log.
   */
  readonly isCertain: boolean;
}

const refusalBytes = 13;

/** Encodes a refusal. */
export function encodeForwardRefusal(refusal: ForwardRefusal): Uint8Array {
  const { session, forwardId, isCertain } = refusal;
  const payload = Buffer.allocUnsafe(refusalBytes);
  payload.writeUInt32LE(session, 0);
  payload.writeDoubleLE(forwardId, 4);
  payload.writeUInt8(isCertain ? 1 : 0, 12);
  return payload;
}

/** Decodes a refusal; undefined when it is too short. */
export function decodeForwardRefusal(payload: Uint8Array): ForwardRefusal | undefined {
  if (payload.length < refusalBytes) return undefined;
  const view = Buffer.from(payload.buffer, payload.byteOffset, refusalBytes);
  return {
    session: view.readUInt32LE(0),
    forwardId: view.readDoubleLE(4),
    isCertain: view.readUInt8(12) === 1,
  };
}

/** Remembers the newest frame of each session in a term, so that none is taken twice. */
export class ForwardFilter {
  #term = 0;
  readonly #newest = new Map<string, number>();

  /** Whether the frame is new. Remembers it; frames of older terms are refused before this. */
  admit(from: bigint, { term, session, forwardId }: Forward): boolean {
    if (term !== this.#term) {
      this.#term = term;
      this.#newest.clear();
    }
    const key = `${from.toString(16)}/${session}`;
    if ((this.#newest.get(key) ?? 0) >= forwardId) return false;
    this.#newest.set(key, forwardId);
    return true;
  }
}
