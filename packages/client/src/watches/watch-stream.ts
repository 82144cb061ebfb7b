import { services, type WatchRequestInit, type WatchResponse } from "@quorate/api";

import { CallError, type BidiCall } from "../endpoints/channel.ts";
import type { StoreState } from "../identity/known-store.ts";
import { statusCode } from "../calls/status-code.ts";
import type { OpenStream } from "../calls/transport.ts";

/** One open Watch stream. @internal */
export class WatchStream {
  readonly call: BidiCall;
  readonly open: OpenStream;
  /** Resolves with the error that ended the stream; undefined if it ended with OK. */
  readonly ended: Promise<unknown>;
  readonly #end: (error: unknown) => void;
  hasResponded = false;
  isTokenRefused = false;
  /** The state of the store before this stream; undefined after the first response was checked. */
  known: StoreState | undefined;
  /** No watcher is left, so we are closing the stream. */
  isClosing = false;
  #isGivenUp = false;

  constructor(open: OpenStream, known: StoreState, onResponse: (response: WatchResponse) => void) {
    this.open = open;
    this.known = known;
    const { promise, resolve } = Promise.withResolvers<unknown>();
    this.ended = promise;
    this.#end = resolve;
    const { channel } = open.endpoint;
    this.call = channel.bidiStream(services.watch.watch.path, open, {
      onMessage: (bytes) => {
        if (this.#isGivenUp) return;
        try {
          const response = services.watch.watch.decodeResponse(bytes);
          this.hasResponded = true;
          open.endpoint.noteHeard();
          onResponse(response);
        } catch (error) {
          resolve(error);
          this.call.cancel();
        }
      },
      onEnd: resolve,
    });
  }

  /** Ends the stream as if it had failed. */
  giveUp(details: string): void {
    this.#isGivenUp = true;
    this.#end(new CallError(statusCode.unavailable, details));
    this.call.cancel();
  }

  write(request: WatchRequestInit): void {
    this.call.write(services.watch.watch.encodeRequest(request));
  }
}
