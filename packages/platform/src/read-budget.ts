/** Small buffers, which can reuse what the process has freed but still holds; one large buffer; or V8's heap. */
export type MemoryForm = "pieces" | "whole" | "objects";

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

/** Smaller reads are never refused. Larger ones look at the memory each time that they have grown by so much. */
export const smallReadBytes: number = 8 * 1024 * 1024;
/** The objects that hold one pair. */
const pairBytes = 200;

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
}
