import type { Buffer } from "node:buffer";
import { gunzip, gunzipSync } from "node:zlib";
import { messageOf } from "@quorate/platform";

/** The result of decompressing a message. */
export type InflateResult =
  | { readonly kind: "message"; readonly bytes: Buffer }
  | { readonly kind: "too-large" }
  | { readonly kind: "malformed"; readonly reason: string };

/** Called once, possibly before `inflate` has returned. */
export type InflateListener = (result: InflateResult) => void;

/**
 * Up to these sizes, compressed and decompressed, a message is decompressed synchronously, in less
 * than half a millisecond.
 */
const maxBytesAtOnce = 16_384;
const maxInflatedAtOnce = 65_536;
/**
 * Each larger message occupies a thread of the pool that also syncs the disk, so only a few may
 * run.
 */
const maxUnderWay = 2;
/** Output of one job in the thread pool. Small, so that other jobs wait only briefly. */
const chunkBytes = 65_536;

/** Identifies a queue of waiting messages. All calls of a connection share one. */
export type InflateLine = object;

/** A message that is waiting for decompression or being decompressed. */
export interface InflateJob {
  readonly line: InflateLine;
  readonly bytes: Uint8Array;
  readonly listener: InflateListener;
}

/**
 * Decompresses gzip messages, as grpc-go does, without ever producing more than the allowed size: a
 * kilobyte can hold a megabyte of zeros.
 *
 * Small messages are decompressed immediately. Larger ones, and small ones that turn out to be
 * large, go to the thread pool, two at a time. The others wait in one queue per connection, and the
 * queues take turns. So if A sends a hundred large messages and then B sends one, B's is the next
 * to start. The owner of a waiting message counts its bytes.
 */
export class MessageInflater {
  readonly #maxBytes: number;
  /** The queues that are not empty, in the order in which they will be served. */
  readonly #lines = new Map<InflateLine, Set<InflateJob>>();
  #underWay = 0;

  /** @param maxBytes - Largest message after decompression. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /**
   * Decompresses one message. A later message may finish earlier, so wait for the result before you
   * pass on the next one of the same stream.
   *
   * @param bytes - Must not be modified before the listener was called.
   * @returns A handle for {@link drop}; undefined if the listener has already been called.
   */
  inflate(bytes: Uint8Array, line: InflateLine, listener: InflateListener): InflateJob | undefined {
    if (bytes.length <= maxBytesAtOnce) {
      const allowed = Math.min(this.#maxBytes, maxInflatedAtOnce);
      const result = inflateAtOnce(bytes, allowed);
      if (result.kind !== "too-large" || allowed === this.#maxBytes) {
        listener(result);
        return undefined;
      }
    }
    // A small view would keep its whole chunk in memory while it waits.
    const isSmallView = bytes.length * 2 < bytes.buffer.byteLength;
    const job = { line, bytes: isSmallView ? Uint8Array.from(bytes) : bytes, listener };
    const waiting = this.#lines.get(line);
    if (waiting === undefined) this.#lines.set(line, new Set([job]));
    else waiting.add(job);
    this.#next();
    return job;
  }

  /**
   * Withdraws a waiting message. Its listener is not called.
   *
   * @returns False if decompression has already started. The listener will then be called.
   */
  drop(job: InflateJob): boolean {
    const waiting = this.#lines.get(job.line);
    if (waiting?.delete(job) !== true) return false;
    if (waiting.size === 0) this.#lines.delete(job.line);
    return true;
  }

  #next(): void {
    if (this.#underWay >= maxUnderWay) return;
    const job = this.#takeFirst();
    if (job === undefined) return;
    this.#underWay += 1;
    const options = { maxOutputLength: this.#maxBytes, chunkSize: chunkBytes };
    gunzip(job.bytes, options, (error, bytes) => {
      this.#underWay -= 1;
      this.#next();
      job.listener(error === null ? { kind: "message", bytes } : failure(error));
    });
  }

  /** Takes the first message of the first queue, and moves that queue to the end. */
  #takeFirst(): InflateJob | undefined {
    for (const [line, waiting] of this.#lines) {
      this.#lines.delete(line);
      for (const job of waiting) {
        waiting.delete(job);
        if (waiting.size > 0) this.#lines.set(line, waiting);
        return job;
      }
    }
    return undefined;
  }
}

function inflateAtOnce(bytes: Uint8Array, maxOutputLength: number): InflateResult {
  try {
    return { kind: "message", bytes: gunzipSync(bytes, { maxOutputLength }) };
  } catch (error) {
    return failure(error);
  }
}

function failure(error: unknown): InflateResult {
  const code: unknown = error instanceof Error ? Reflect.get(error, "code") : undefined;
  if (code === "ERR_BUFFER_TOO_LARGE") return { kind: "too-large" };
  return { kind: "malformed", reason: messageOf(error) };
}
