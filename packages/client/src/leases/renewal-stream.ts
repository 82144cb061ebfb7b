import { services, type LeaseKeepAliveResponse } from "@quorate/api";

import type { BidiCall, CallError } from "../endpoints/channel.ts";
import type { Endpoint } from "../endpoints/endpoint.ts";
import type { OpenStream, Transport } from "../calls/transport.ts";

/** Receives what happens on a {@link RenewalStream}. @internal */
export interface RenewalListener {
  /** @param ttlSeconds - Counts from `sentMillis` or later; 0 or less if the lease has ended. */
  onResponse(id: bigint, sentMillis: number, ttlSeconds: number): void;
  onEnd(error: CallError | undefined): void;
}

const method = services.lease.leaseKeepAlive;

/** One LeaseKeepAlive stream, which knows when the request for each response was sent. @internal */
export class RenewalStream {
  readonly endpoint: Endpoint;
  readonly token: string | undefined;
  /** When the last response came, on the monotonic clock. */
  heardMillis: number = -Infinity;
  readonly #transport: Transport;
  readonly #call: BidiCall;
  /** When the renewals without a response were sent. A server responds in their order. */
  readonly #open = new Map<bigint, number[]>();

  constructor(transport: Transport, open: OpenStream, listener: RenewalListener) {
    this.endpoint = open.endpoint;
    this.token = open.token;
    this.#transport = transport;
    // With this header, a member that has lost its leader ends the stream.
    open.headers.set("hasleader", "true");
    const { channel } = open.endpoint;
    this.#call = channel.bidiStream(method.path, open, {
      onMessage: (bytes) => {
        if (channel === this.endpoint.channel) this.endpoint.noteHeard();
        this.#onMessage(bytes, listener);
      },
      onEnd: (error) => {
        transport.untrack(this.#call);
        listener.onEnd(error);
      },
    });
    transport.track(this.#call);
  }

  /** When the renewals of a lease that have no response yet were sent, oldest first. */
  openOf(id: bigint): readonly number[] {
    return this.#open.get(id) ?? [];
  }

  renew(id: bigint): void {
    // Taken before the write, because the server starts counting later than this.
    const sentMillis = this.#transport.runtime.clock.monotonicMillis();
    this.#open.set(id, [...this.openOf(id), sentMillis]);
    this.#call.write(method.encodeRequest({ id }));
  }

  cancel(): void {
    this.#call.cancel();
  }

  #onMessage(bytes: Uint8Array, listener: RenewalListener): void {
    let response: LeaseKeepAliveResponse;
    try {
      response = method.decodeResponse(bytes);
    } catch {
      this.cancel();
      return;
    }
    if (!this.#transport.clusterChoice.accepts(response.header, this.endpoint))
      return this.cancel();
    this.heardMillis = this.#transport.runtime.clock.monotonicMillis();
    const open = this.#open.get(response.id);
    const sentMillis = open?.shift();
    if (open?.length === 0) this.#open.delete(response.id);
    if (sentMillis !== undefined) listener.onResponse(response.id, sentMillis, response.ttl);
  }
}
