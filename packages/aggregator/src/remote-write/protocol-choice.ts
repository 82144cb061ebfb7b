/**
 * Chooses between remote write 1.0 and 2.0 for one receiver.
 *
 * A receiver that knows only 1.0 may respond to 2.0 with 415, with 400, or even with 204 after
 * storing nothing. So a 2.0 request counts as delivered only if the response has the `-Written`
 * headers, and is otherwise sent again as 1.0. Every response is checked, because a receiver may be
 * replaced at any time.
 */
import type { Clock } from "@quorate/platform";
import type { Receiver } from "./receiver.ts";

/** A version of the remote-write protocol. */
export type Protocol = "1.0" | "2.0";

/** The protocol that a receiver is set to, or has been found to speak. */
export class ProtocolChoice {
  /** The protocol of the receiver's settings; undefined if it is to be found out. */
  readonly forced: Protocol | undefined;
  readonly #clock: Clock;
  #found: Protocol | undefined;
  #foundMillis = -Infinity;

  constructor({ protocol = "auto" }: Receiver, clock: Clock) {
    this.forced = protocol === "auto" ? undefined : protocol;
    this.#clock = clock;
  }

  /** The protocol in use; undefined until a request has been tried as 2.0. */
  get current(): Protocol | undefined {
    return this.forced ?? this.#found;
  }

  /** Whether a request that gains by 2.0 should be tried in that version. */
  get mayTryVersion2(): boolean {
    if (this.current !== "1.0") return true;
    const ageMillis = this.#clock.monotonicMillis() - this.#foundMillis;
    return this.forced === undefined && ageMillis >= tryAgainMillis;
  }

  note(protocol: Protocol): void {
    this.#found = protocol;
    this.#foundMillis = this.#clock.monotonicMillis();
  }
}

/**
 * How soon 2.0 is tried again with a receiver that did not understand it, and may have been
 * upgraded.
 */
const tryAgainMillis = 300_000;
