/**
 * Renews all held leases of a client, usually over one LeaseKeepAlive stream.
 *
 * Each lease is renewed a third of its TTL after its last renewal was sent. If the response takes
 * longer than a sixth of the TTL, the lease is renewed again, on the same stream and on a new one
 * to another endpoint. Every response counts, and the stream that responds first is kept. With a
 * TTL of 12 s:
 *
 *           a member that is silent               a member whose responses take 3 s
 *   0 s     renewed                               renewed
 *   4 s     renewal sent                          renewal sent
 *   6 s     sent to another member, which         sent to another member as well
 *           responds: safe until 18 s
 *   7 s                                           the first one responds: safe until 16 s
 *
 * The less time a lease has left, the shorter are all waits and pauses.
 */
import { inBackground, type Timer } from "@quorate/platform";
import { services } from "@quorate/api";

import type { CallError } from "../endpoints/channel.ts";
import { restMillis } from "../endpoints/connect-failure.ts";
import { RenewalStream } from "./renewal-stream.ts";
import { statusCode } from "../calls/status-code.ts";
import type { OpenStream, Transport } from "../calls/transport.ts";
import { classifyError } from "../calls/classify-error.ts";

/** A lease that is to be renewed. @internal */
export interface KeptLease {
  readonly id: bigint;
  readonly ttlSeconds: number;
  /** When it is given up unless a renewal is confirmed before, on the monotonic clock. */
  readonly lostAtMillis: number;
  /** The server granted `ttlSeconds`, counted from `sentMillis` or later. */
  renewed(sentMillis: number, ttlSeconds: number): void;
  /** The server no longer knows the lease. */
  expired(): void;
}

interface Entry {
  readonly lease: KeptLease;
  /** When the next renewal is due, on the monotonic clock. */
  dueMillis: number;
  /** How long the last response took. */
  tookMillis: number;
  /** The shorter of the last two such times, so that a single outage does not count. */
  usualMillis: number;
  timer: Timer | undefined;
}

const { path } = services.lease.leaseKeepAlive;
/** etcd handles the renewals of a stream one after the other, so more would only wait longer. */
const maxOpenRenewals = 2;
const maxStreams = 4;

/** Keeps the leases of one client alive. @internal */
export class LeaseKeeper {
  readonly #transport: Transport;
  readonly #entries = new Map<bigint, Entry>();
  /** The streams that are listened to, oldest first. */
  readonly #streams = new Set<RenewalStream>();
  /** The stream from which a response is expected. Without one, a new stream is opened. */
  #current: RenewalStream | undefined;
  /** Whether the last stream failed, so that the next one is a retry. */
  #hasFailed = false;
  /** A token that one member has refused, for the next stream. */
  #oldToken: string | undefined;
  /** Aborts the waits of `#openUntilCurrent`; undefined while that is not running. */
  #reopening: AbortController | undefined;

  constructor(transport: Transport) {
    this.#transport = transport;
    transport.budget.maxPauseMillis = () => this.#shareOfRest(1 / 8);
    transport.clusterChoice.listen((isReplaced) => {
      // Another cluster may have a lease with the same id, but not what its holder has done since.
      for (const { lease } of isReplaced ? [...this.#entries.values()] : []) lease.expired();
      this.#keepOnly(undefined);
      this.#reopen();
    }, transport.closedSignal);
  }

  /** @param grantedMillis - When the request that led to the current TTL was sent. */
  add(lease: KeptLease, grantedMillis: number): void {
    this.#entries.get(lease.id)?.timer?.cancel();
    const tookMillis = this.#now() - grantedMillis;
    const dueMillis = grantedMillis + (lease.ttlSeconds * 1_000) / 3;
    const entry = { lease, dueMillis, tookMillis, usualMillis: tookMillis, timer: undefined };
    this.#entries.set(lease.id, entry);
    this.#tend(entry);
    // A pause that is under way does not know the deadline of this lease.
    this.#reopening?.abort();
    this.#reopen();
  }

  remove(id: bigint): void {
    this.#entries.get(id)?.timer?.cancel();
    if (!this.#entries.delete(id) || this.#entries.size > 0) return;
    this.#keepOnly(undefined);
  }

  #reopen(): void {
    inBackground(this.#transport.runtime, () => this.#openUntilCurrent());
  }

  /** Opens streams until there is a current one, or no lease. */
  async #openUntilCurrent(): Promise<void> {
    const transport = this.#transport;
    if (this.#reopening !== undefined) return;
    while (this.#current === undefined && this.#entries.size > 0 && !transport.isClosed) {
      this.#reopening = new AbortController();
      const { signal } = this.#reopening;
      const isRetry = this.#hasFailed;
      this.#hasFailed = false;
      // A lease that is about to expire does not wait for the retry budget.
      if (isRetry)
        await transport.budget.spendOnRetry(transport.budget.maxPauseMillis(), {
          signal,
          isUrgent: true,
        });
      if (signal.aborted) continue;
      try {
        const waitMillis = Math.min(transport.options.connectMillis, this.#shareOfRest(1 / 4));
        const oldToken = this.#oldToken;
        const open = await transport.prepareStream(path, { signal, waitMillis, oldToken });
        this.#oldToken = undefined;
        if (this.#current === undefined && this.#entries.size > 0) this.#open(open);
      } catch (error) {
        this.#hasFailed = !signal.aborted;
        transport.runtime.logger?.debug("Cannot open the lease stream", {
          error: error instanceof Error ? error.message : "unknown",
        });
      }
    }
    this.#reopening = undefined;
  }

  #open(open: OpenStream): void {
    // The oldest stream stays: it is the first to respond if all members are slow.
    const [, second] = this.#streams;
    if (second !== undefined && this.#streams.size === maxStreams) this.#drop(second);
    const stream: RenewalStream = new RenewalStream(this.#transport, open, {
      onResponse: (id, sentMillis, ttl) => this.#onResponse(stream, id, sentMillis, ttl),
      onEnd: (error) => this.#onEnd(stream, error),
    });
    this.#streams.add(stream);
    this.#current = stream;
    for (const entry of this.#entries.values()) this.#tend(entry);
  }

  #onResponse(stream: RenewalStream, id: bigint, sentMillis: number, ttlSeconds: number): void {
    if (!this.#streams.has(stream)) return;
    const entry = this.#entries.get(id);
    this.#transport.budget.noteSuccess("call");
    if (entry !== undefined && ttlSeconds > 0) {
      const tookMillis = this.#now() - sentMillis;
      entry.usualMillis = Math.min(entry.tookMillis, tookMillis);
      entry.tookMillis = tookMillis;
      entry.dueMillis = Math.max(entry.dueMillis, sentMillis + (ttlSeconds * 1_000) / 3);
      entry.lease.renewed(sentMillis, ttlSeconds);
    } else if (entry !== undefined) {
      this.remove(id);
      entry.lease.expired();
    }
    if (!this.#streams.has(stream)) return;
    if (stream !== this.#current || this.#streams.size > 1) {
      this.#transport.endpoints.prefer(stream.endpoint);
      this.#keepOnly(stream);
    } else if (entry !== undefined && this.#entries.get(id) === entry) this.#tend(entry);
  }

  #onEnd(stream: RenewalStream, error: CallError | undefined): void {
    if (!this.#streams.delete(stream) || this.#transport.isClosed) return;
    const { endpoint, token } = stream;
    const errorClass = classifyError({
      grpcCode: error?.grpcCode ?? statusCode.unavailable,
      details: error?.details ?? "Stream ended by the server",
      method: path,
      safety: "read",
      endpoint: endpoint.name,
    });
    const isRefused = errorClass.retry === "refresh-token";
    // A restarted member refuses the token of a new stream, but other members still accept it. The
    // next stream uses one of them during the login, which takes more round trips than a renewal.
    const isLatest = token !== undefined && token === this.#transport.token;
    const isForgotten = isRefused && isLatest && stream.heardMillis === -Infinity;
    if (isForgotten) this.#oldToken = token;
    if (isRefused) this.#transport.refuseToken(token);
    if (isForgotten || !isRefused) this.#transport.endpoints.fail(endpoint);
    this.#transport.runtime.logger?.info("Lease stream interrupted", {
      endpoint: endpoint.name,
      error: errorClass.error.message,
    });
    if (stream !== this.#current) return;
    this.#current = undefined;
    this.#hasFailed = true;
    this.#reopen();
  }

  /** Does what is due for a lease, and sets its timer for what comes next. */
  #tend(entry: Entry): void {
    const { id, ttlSeconds } = entry.lease;
    const nowMillis = this.#now();
    let nextMillis = Infinity;
    for (const stream of this.#streams) {
      const dueMillis = (): number => {
        const open = stream.openOf(id);
        if (open.length >= maxOpenRenewals) return Infinity;
        return Math.max(entry.dueMillis, (open.at(-1) ?? -Infinity) + (ttlSeconds * 1_000) / 6);
      };
      if (dueMillis() <= nowMillis) stream.renew(id);
      nextMillis = Math.min(nextMillis, dueMillis());
    }
    const current = this.#current;
    const [askedMillis] = current?.openOf(id) ?? [];
    if (current !== undefined && askedMillis !== undefined) {
      const sinceMillis = Math.max(askedMillis, current.heardMillis);
      const untilMillis = sinceMillis + patienceMillis(entry, sinceMillis);
      if (untilMillis > nowMillis) nextMillis = Math.min(nextMillis, untilMillis);
      else this.#askElsewhere(current, sinceMillis);
    }
    entry.timer?.cancel();
    if (nextMillis === Infinity) return;
    const waitMillis = Math.max(1, nextMillis - nowMillis);
    entry.timer = this.#transport.runtime.timers.setTimer(waitMillis, () => this.#tend(entry));
  }

  #askElsewhere({ endpoint }: RenewalStream, silentSinceMillis: number): void {
    endpoint.noteSilence(silentSinceMillis);
    this.#transport.endpoints.fail(endpoint);
    this.#current = undefined;
    this.#reopen();
  }

  #keepOnly(kept: RenewalStream | undefined): void {
    for (const stream of this.#streams) if (stream !== kept) this.#drop(stream);
    this.#current = kept;
    this.#hasFailed = false;
    this.#reopening?.abort();
    for (const entry of this.#entries.values()) this.#tend(entry);
  }

  #drop(stream: RenewalStream): void {
    this.#streams.delete(stream);
    stream.cancel();
  }

  /** A share of the time that the most urgent lease has left. O(leases). */
  #shareOfRest(share: number): number {
    let lostAtMillis = Infinity;
    for (const { lease } of this.#entries.values())
      lostAtMillis = Math.min(lostAtMillis, lease.lostAtMillis);
    return Math.max((lostAtMillis - this.#now()) * share, restMillis);
  }

  #now(): number {
    return this.#transport.runtime.clock.monotonicMillis();
  }
}

/**
 * How long a stream may be silent before another one is opened. Longer if responses are usually
 * slow.
 */
function patienceMillis({ lease, usualMillis }: Entry, sinceMillis: number): number {
  const ttlMillis = lease.ttlSeconds * 1_000;
  return Math.max(
    Math.min(ttlMillis / 6, (lease.lostAtMillis - sinceMillis) / 3),
    Math.min(ttlMillis / 3, 1.5 * usualMillis),
    restMillis,
  );
}
