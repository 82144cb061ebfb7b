/**
 * Renews all held leases of a client over one LeaseKeepAlive stream.
 *
 * Each lease is renewed a third of its TTL after its last renewal. If a response takes longer than
 * a sixth of the TTL, the stream is dropped and all open renewals are sent again to another
 * endpoint. With a TTL of 12 s and a member that has gone silent:
 *
 *   0 s   renewed
 *   4 s   next renewal sent, no response
 *   6 s   stream dropped, renewal sent to another member
 *
 * So a silent member costs a lease at most half of its TTL.
 */
import { deferred, sleep, type Timer } from "@quorate/platform";
import { services, type LeaseKeepAliveResponse } from "@quorate/api";

import { RoundBackoff } from "./round-backoff.ts";
import { CallError, type BidiCall } from "./channel.ts";
import type { Endpoint } from "./endpoint.ts";
import { statusCode } from "./status-code.ts";
import type { OpenStream, Transport } from "./transport.ts";
import { classifyError } from "./classify-error.ts";

/** A lease that is to be renewed. @internal */
export interface KeptLease {
  readonly id: bigint;
  readonly ttlSeconds: number;
  /** The server granted `ttlSeconds`, counted from `sentMillis` or later. */
  renewed(sentMillis: number, ttlSeconds: number): void;
  /** The server no longer knows the lease. */
  expired(): void;
}

interface Entry {
  readonly lease: KeptLease;
  /** When the next renewal is due, on the monotonic clock. */
  dueMillis: number;
  /** When the renewal that is open on the current stream was sent. */
  askedMillis: number | undefined;
  timer: Timer | undefined;
}

const method = services.lease.leaseKeepAlive;
const reconnectBounds = { firstMillis: 20, lastMillis: 1_000 } as const;

/** See the file comment. @internal */
export class LeaseKeeper {
  readonly #transport: Transport;
  readonly #entries = new Map<bigint, Entry>();
  readonly #backoff: RoundBackoff;
  #stream: BidiCall | undefined;
  #endpoint: Endpoint | undefined;
  /** We closed the current stream ourselves, because no lease was left. */
  #isClosing = false;
  #isRunning = false;
  #idle = new AbortController();

  constructor(transport: Transport) {
    this.#transport = transport;
    this.#backoff = new RoundBackoff(reconnectBounds, transport.runtime.random);
  }

  /** @param grantedMillis - When the request that led to the current TTL was sent. */
  add(lease: KeptLease, grantedMillis: number): void {
    this.remove(lease.id);
    const entry: Entry = {
      lease,
      dueMillis: grantedMillis + (lease.ttlSeconds * 1_000) / 3,
      askedMillis: undefined,
      timer: undefined,
    };
    this.#entries.set(lease.id, entry);
    if (this.#idle.signal.aborted) this.#idle = new AbortController();
    this.#schedule(entry);
    if (!this.#isRunning) {
      this.#isRunning = true;
      void this.#run();
    }
  }

  remove(id: bigint): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    entry.timer?.cancel();
    this.#entries.delete(id);
    if (this.#entries.size > 0) return;
    this.#idle.abort();
    this.#isClosing = this.#stream !== undefined;
    this.#stream?.cancel();
  }

  async #run(): Promise<void> {
    const { timers } = this.#transport.runtime;
    while (this.#entries.size > 0 && !this.#transport.isClosed) {
      const hasResponded = await this.#runStream();
      this.#stream = undefined;
      if (hasResponded) this.#backoff.reset();
      const wasClosing = this.#isClosing;
      this.#isClosing = false;
      if (wasClosing) continue;
      const pauseMillis = this.#backoff.next(this.#transport.endpoints.size);
      if (pauseMillis > 0) await sleep(timers, pauseMillis, this.#idle.signal);
    }
    this.#isRunning = false;
  }

  /** Runs one stream until it ends. Returns whether the server responded to anything. */
  async #runStream(): Promise<boolean> {
    let open: OpenStream;
    try {
      open = await this.#transport.prepareStream(method.path, { signal: this.#idle.signal });
    } catch (error) {
      this.#transport.runtime.logger?.debug("Cannot open the lease stream", {
        error: error instanceof Error ? error.message : "unknown",
      });
      return false;
    }
    if (this.#entries.size === 0) return false;
    open.headers.set("hasleader", "true");
    let hasResponded = false;
    const { promise: ended, resolve } = deferred<CallError | undefined>();
    const call = open.endpoint.channel.bidiStream(method.path, open, {
      onMessage: (bytes) => {
        hasResponded = true;
        open.endpoint.noteHeard();
        if (!this.#onResponse(bytes)) call.cancel();
      },
      onEnd: resolve,
    });
    this.#stream = call;
    this.#endpoint = open.endpoint;
    this.#transport.track(call);
    const nowMillis = this.#transport.runtime.clock.monotonicMillis();
    for (const entry of this.#entries.values()) {
      const wasOpen = entry.askedMillis !== undefined;
      entry.askedMillis = undefined;
      if (wasOpen || entry.dueMillis <= nowMillis) this.#renew(entry);
    }
    const error = await ended;
    this.#transport.untrack(call);
    await this.#classifyEnd(error, open);
    return hasResponded;
  }

  async #classifyEnd(error: unknown, open: OpenStream): Promise<void> {
    if (this.#isClosing || this.#transport.isClosed) return;
    const errorClass = classifyError({
      grpcCode: error instanceof CallError ? error.grpcCode : statusCode.unavailable,
      details: error instanceof CallError ? error.details : "Stream ended by the server",
      method: method.path,
      safety: "read",
      endpoint: open.endpoint.name,
    });
    if (errorClass.retry === "refresh-token") await this.#transport.refuseToken(open.token);
    else this.#transport.endpoints.fail(open.endpoint);
    this.#transport.runtime.logger?.info("Lease stream interrupted", {
      endpoint: open.endpoint.name,
      error: errorClass.error.message,
    });
  }

  /** Handles one response. Returns false if it is malformed. */
  #onResponse(bytes: Uint8Array): boolean {
    let response: LeaseKeepAliveResponse;
    try {
      response = method.decodeResponse(bytes);
    } catch {
      return false;
    }
    const entry = this.#entries.get(response.id);
    if (entry?.askedMillis === undefined) return true;
    const sentMillis = entry.askedMillis;
    entry.askedMillis = undefined;
    if (response.ttl <= 0) {
      this.remove(response.id);
      entry.lease.expired();
      return true;
    }
    entry.dueMillis = sentMillis + (response.ttl * 1_000) / 3;
    this.#schedule(entry);
    entry.lease.renewed(sentMillis, response.ttl);
    return true;
  }

  #schedule(entry: Entry): void {
    const { clock, timers } = this.#transport.runtime;
    entry.timer?.cancel();
    const waitMillis = Math.max(0, entry.dueMillis - clock.monotonicMillis());
    entry.timer = timers.setTimer(waitMillis, () => this.#renew(entry));
  }

  #renew(entry: Entry): void {
    const stream = this.#stream;
    // Without a stream the renewal stays due, and is sent as soon as there is one.
    if (stream === undefined || this.#isClosing) return;
    if (this.#entries.get(entry.lease.id) !== entry) return;
    const { clock, timers } = this.#transport.runtime;
    // Taken before the write, because the server starts counting later than this.
    entry.askedMillis = clock.monotonicMillis();
    stream.write(method.encodeRequest({ id: entry.lease.id }));
    entry.timer?.cancel();
    entry.timer = timers.setTimer((entry.lease.ttlSeconds * 1_000) / 6, () => {
      if (this.#stream !== stream || entry.askedMillis === undefined) return;
      this.#endpoint?.noteSilence(entry.askedMillis);
      stream.cancel();
    });
  }
}
