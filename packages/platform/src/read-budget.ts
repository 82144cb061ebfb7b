/**
 * What memory is wanted for:
 *
 * - `pieces`: small buffers, which can reuse what the process has freed but still holds
 * - `reserve`: the same, for a response that may use part of what large reads have to leave free
 * - `whole`: one large buffer
 * - `objects`: V8's heap
 */
export type MemoryForm = "pieces" | "reserve" | "whole" | "objects";

/** The memory that a process may use. */
export interface Memory {
  /**
   * The bytes that a read may still take. Garbage is collected first if that is less than `wanted`.
   */
  room(wanted: number, form: MemoryForm): number;
}

/** The memory of simulations and tools. */
export const unlimitedMemory: Memory = { room: () => Infinity };

/** A read was refused for its size. The message is meant for the client. */
export class ReadTooLargeError extends Error {
  override readonly name = "ReadTooLargeError";

  constructor(allowedBytes: number, limit = "this member has memory for") {
    const allowed = Math.floor(allowedBytes / 2 ** 20);
    super(`the request reads more than the ${allowed} MiB that ${limit}; ask for fewer keys`);
  }
}

/** A read looks at the memory each time that it has grown by so much. So do all lists together. */
export const smallReadBytes: number = 8 * 1024 * 1024;
/** The objects that hold one pair. */
const pairBytes = 200;

/** A shorter list is never refused, and waits for no other. */
export const shortListBytes: number = 256 * 1024;
/** What the lists of a process have taken since they last found room. */
const uncheckedListBytes = new WeakMap<Memory, number>();

const noRoomForLists =
  "this member has no memory for another list, since its keys or unread responses fill it; ask for fewer keys, try again later, or give the member more memory";

/**
 * Counts memory that a list takes. A response stays in memory until its client has read it, so many
 * lists can use up the memory, although each is too small to look at it.
 *
 * @param wholeBytes - What it needs as one buffer or text, which cannot reuse freed pieces.
 */
export function hasRoomForList(memory: Memory, bytes: number, wholeBytes: number = 0): boolean {
  const unchecked = (uncheckedListBytes.get(memory) ?? 0) + bytes;
  const isDue = unchecked >= smallReadBytes;
  const form = wholeBytes > 0 ? "whole" : "reserve";
  const hasRoom = !isDue || memory.room(wholeBytes, form) >= wholeBytes;
  uncheckedListBytes.set(memory, isDue && hasRoom ? 0 : unchecked);
  return hasRoom;
}

/**
 * Counts pairs that were read, and their copy in the response.
 *
 * @param listBytes - The size of the whole list, as far as it is known.
 * @param wholeBytes - As for {@link hasRoomForList}.
 * @throws ReadTooLargeError
 */
export function countListBytes(
  memory: Memory,
  bytes: number,
  listBytes: number = bytes,
  wholeBytes: number = 0,
): void {
  if (listBytes < shortListBytes || hasRoomForList(memory, 2 * bytes, wholeBytes)) return;
  throw Object.assign(new ReadTooLargeError(0), { message: noRoomForLists });
}

/** Counts the pairs of one read, and ends it before the memory does. */
export class ReadBudget {
  readonly #memory: Memory;
  readonly #maxBytes: number;
  #bytes = 0;
  #uncheckedBytes = 0;
  #copyBytes = 0;

  /** @param maxBytes - A limit on the copies, whatever the memory. */
  constructor(memory: Memory, maxBytes: number = Infinity) {
    this.#memory = memory;
    this.#maxBytes = maxBytes;
  }

  /**
   * Counts a pair that was read.
   *
   * @param copyBytes - What it will take in addition once all are read, as in a response.
   * @throws ReadTooLargeError
   */
  take(bytes: number, copyBytes: number = bytes): void {
    this.#bytes += bytes;
    this.#copyBytes += copyBytes;
    if (this.#copyBytes > this.#maxBytes)
      throw new ReadTooLargeError(this.#maxBytes, "a response may hold");
    this.#uncheckedBytes += bytes + pairBytes;
    if (this.#uncheckedBytes < smallReadBytes) return;
    this.#uncheckedBytes = 0;
    if (this.#memory.room(this.#copyBytes, "whole") < this.#copyBytes)
      throw new ReadTooLargeError(this.#bytes);
  }

  /**
   * Also counts a pair among those of all lists, since it stays in memory while other reads run.
   *
   * @throws ReadTooLargeError
   */
  hold(bytes: number): void {
    countListBytes(this.#memory, bytes, this.#copyBytes);
  }
}
