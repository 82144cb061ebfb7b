import type { RpcCall } from "@quorate/grpc";

/** Smaller responses are not counted. */
const minCountedBytes = 256 * 1024;
/**
 * After this time a response is no longer counted: other calls must not wait for a client that has
 * stopped reading.
 */
const countedMillis = 30_000;

/** A call whose response was handed to the transport. */
type RespondedCall = Pick<RpcCall, "bufferedBytes">;

/** Counts the bytes of large responses that clients have not read yet. */
export class UnsentResponses {
  #responses: { readonly call: RespondedCall; readonly untilMillis: number }[] = [];
  #bytes = 0;

  /** The unsent bytes as of the last {@link UnsentResponses.count}. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Adds a response, if it is large. */
  add(call: RespondedCall, nowMillis: () => number): void {
    if (call.bufferedBytes < minCountedBytes) return;
    const now = nowMillis();
    this.#responses.push({ call, untilMillis: now + countedMillis });
    this.count(now);
  }

  /** Counts again. O(responses that are counted). */
  count(nowMillis: number): number {
    this.#bytes = 0;
    if (this.#responses.length === 0) return 0;
    this.#responses = this.#responses.filter(({ call, untilMillis }) => {
      const bytes = call.bufferedBytes;
      if (bytes < minCountedBytes || nowMillis >= untilMillis) return false;
      this.#bytes += bytes;
      return true;
    });
    return this.#bytes;
  }
}
