import { toRevision, type RangeQuery, type RangeResult } from "@quorate/mvcc";
import { type Memory, ReadBudget, ReadTooLargeError } from "@quorate/platform";

/**
 * Most bytes of pairs in the response to a transaction. Clients accept messages of 4 MiB by
 * default, and of 2 GiB at most.
 */
export const maxTxnResponseBytes: number = 512 * 1024 * 1024;

/** A store, or a transaction that sees its own changes. */
export interface ReadSource {
  range(query: RangeQuery, budget: ReadBudget): RangeResult;
}

/**
 * The result of a range that was not read, because the caller is on another member or the response
 * is too large already. 2 KB of requests can ask for gigabytes; only the member that has to send
 * them should read them, not every other member and each replay of the log.
 */
export const unread: RangeResult = { revision: toRevision(0), count: 0, more: false, kvs: [] };

/** Reads the pairs for a response, up to a limit. The request has the same effect either way. */
export class ResponseReads {
  /** Why the response must not be sent, if so. */
  cutBy: ReadTooLargeError | undefined;
  readonly #budget: ReadBudget;

  constructor(memory: Memory, maxBytes: number) {
    this.#budget = new ReadBudget(memory, maxBytes);
  }

  /** Reads a range, unless the limit is exceeded. */
  read(source: ReadSource, query: RangeQuery): RangeResult {
    try {
      return this.cutBy === undefined ? source.range(query, this.#budget) : unread;
    } catch (error) {
      if (!(error instanceof ReadTooLargeError)) throw error;
      this.cutBy = error;
      return unread;
    }
  }
}
