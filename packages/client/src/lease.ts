import { services } from "@quorate/api";
import { Backoff, deferred, onAbort, sleep } from "@quorate/platform";

import { CallError, type ChannelCall } from "./channel.ts";
import { InvalidArgumentError, LeaseLostError, ServerError, TransportError } from "./errors.ts";
import { toHeader, type Header } from "./key-value.ts";
import { LeaseHolder, type Lease } from "./lease-holder.ts";
import type { LeaseKeeper } from "./lease-keeper.ts";
import { checkDeadline, type CallOptions } from "./options.ts";
import { statusCode } from "./status-code.ts";
import type { OpenStream, Transport } from "./transport.ts";
import { classifyError } from "./classify-error.ts";

/** A granted lease that is not renewed. */
export interface LeaseGrant {
  readonly header: Header;
  readonly id: bigint;
  /** The TTL that the server granted, which may be longer than requested. */
  readonly ttlSeconds: number;
}

/** The remaining time of a lease. */
export interface LeaseTimeToLive {
  readonly header: Header;
  readonly id: bigint;
  /** Whole seconds left, rounded down; -1 for a lease that does not exist. */
  readonly ttlSeconds: number;
  readonly grantedTtlSeconds: number;
  /** The keys bound to the lease if requested, without the namespace, in no particular order. */
  readonly keys: readonly Uint8Array[];
}

/** Options of {@link LeaseClient.hold} and {@link LeaseClient.adopt}. */
export interface HoldOptions extends CallOptions {
  /**
   * How long `lost` fires before the earliest possible expiry: time for clock drift and for
   * stopping the dependent work. @default 5 % of the TTL, at least 250, at most half the TTL
   */
  readonly marginMillis?: number;
}

const keepAlive = services.lease.leaseKeepAlive;

/** Leases: grants, renewals and the keys that end with them. */
export class LeaseClient {
  readonly #transport: Transport;
  readonly #keeper: LeaseKeeper;
  readonly #namespaceLength: number;

  /** @internal */
  constructor(transport: Transport, keeper: LeaseKeeper, namespaceLength: number) {
    this.#transport = transport;
    this.#keeper = keeper;
    this.#namespaceLength = namespaceLength;
  }

  /**
   * Grants a lease without renewing it. See {@link LeaseClient.hold} for one that is renewed.
   *
   * @param ttlSeconds - Whole seconds. Servers raise short TTLs to their minimum.
   * @throws {@link ServerError} `lease-exists`, `lease-ttl-too-large`.
   */
  async grant(
    ttlSeconds: number,
    options: CallOptions & { readonly id?: bigint } = {},
  ): Promise<LeaseGrant> {
    if (!Number.isSafeInteger(ttlSeconds)) {
      throw new InvalidArgumentError(`Cannot grant a lease: ttl ${ttlSeconds} is not an integer`);
    }
    const request = { ttl: ttlSeconds, id: options.id ?? 0n };
    const response = await this.#transport.unary(services.lease.leaseGrant, request, {
      ...options,
      requireLeader: true,
    });
    return { header: toHeader(response.header), id: response.id, ttlSeconds: response.ttl };
  }

  /**
   * Grants a lease and renews it until it is revoked or lost, or the client is closed.
   *
   * The TTL counts from this call. If it seems to have passed while the grant waited for the store,
   * the lease is renewed first.
   * @param options - `id` is the lease's id. By default the server chooses one.
   * @throws What {@link LeaseClient.grant} throws; {@link LeaseLostError} if the lease expired
   *   before the grant was confirmed.
   */
  async hold(
    ttlSeconds: number,
    options: HoldOptions & { readonly id?: bigint } = {},
  ): Promise<Lease> {
    const sentMillis = this.#transport.runtime.clock.monotonicMillis();
    const grant = await this.grant(ttlSeconds, options);
    const lease = this.#holder(grant.id, sentMillis, grant.ttlSeconds, options);
    return lease.isAlive() || this.#transport.isClosed ? lease : this.adopt(grant.id, options);
  }

  /**
   * Takes over the renewal of an existing lease, such as one of an earlier process.
   *
   * @throws {@link LeaseLostError} if the server does not know it.
   */
  async adopt(id: bigint, options: HoldOptions = {}): Promise<Lease> {
    const sentMillis = this.#transport.runtime.clock.monotonicMillis();
    const ttlSeconds = await this.keepAliveOnce(id, options);
    return this.#holder(id, sentMillis, ttlSeconds, options);
  }

  /** Ends a lease and deletes its keys. Succeeds if the lease does not exist. */
  async revoke(id: bigint, options: CallOptions = {}): Promise<void> {
    try {
      await this.#transport.unary(
        services.lease.leaseRevoke,
        { id },
        { ...options, requireLeader: true },
      );
    } catch (error) {
      if (!(error instanceof ServerError) || error.code !== "lease-not-found") throw error;
    }
  }

  /** Reads the remaining time of a lease. */
  async timeToLive(
    id: bigint,
    options: CallOptions & { readonly keys?: boolean } = {},
  ): Promise<LeaseTimeToLive> {
    const request = { id, keys: options.keys ?? false };
    const method = services.lease.leaseTimeToLive;
    const response = await this.#transport.unary(method, request, options);
    return {
      header: toHeader(response.header),
      id: response.id,
      ttlSeconds: response.ttl,
      grantedTtlSeconds: response.grantedTtl,
      keys: response.keys.map((key) => key.subarray(this.#namespaceLength)),
    };
  }

  /** Ids of all leases of the cluster. */
  async list(options: CallOptions = {}): Promise<readonly bigint[]> {
    const response = await this.#transport.unary(services.lease.leaseLeases, {}, options);
    return response.leases.map((lease) => lease.id);
  }

  /**
   * Renews a lease once. Tries other endpoints while the deadline allows.
   *
   * @returns The granted seconds, counted from the call or later.
   * @throws {@link LeaseLostError} if the server does not know the lease.
   */
  async keepAliveOnce(id: bigint, options: CallOptions = {}): Promise<number> {
    const ttlSeconds = (await this.keepAliveAll([id], options)).get(id) ?? 0;
    if (ttlSeconds <= 0) throw new LeaseLostError(id, "expired");
    return ttlSeconds;
  }

  /**
   * Renews several leases once, on one stream. Tries other endpoints while the deadline allows.
   *
   * @param ids - At least one.
   * @returns The granted seconds of each; 0 for a lease that the server does not know.
   */
  async keepAliveAll(
    ids: readonly bigint[],
    options: CallOptions = {},
  ): Promise<ReadonlyMap<bigint, number>> {
    checkDeadline(options);
    const { clock, timers, random } = this.#transport.runtime;
    const budgetMillis = options.deadlineMillis ?? this.#transport.options.defaultDeadlineMillis;
    const untilMillis = clock.monotonicMillis() + budgetMillis;
    const backoff = new Backoff({ firstMillis: 25, lastMillis: 1_000 }, random);
    for (;;) {
      try {
        const leftMillis = Math.max(1, untilMillis - clock.monotonicMillis());
        return await this.#renew(ids, leftMillis, options.signal);
      } catch (error) {
        const waitMillis = backoff.next();
        const isHopeless =
          !isRepeatable(error) ||
          options.signal?.aborted === true ||
          clock.monotonicMillis() + waitMillis >= untilMillis;
        if (isHopeless) throw error;
        await sleep(timers, waitMillis, options.signal);
      }
    }
  }

  async #renew(
    ids: readonly bigint[],
    leftMillis: number,
    signal: AbortSignal | undefined,
  ): Promise<ReadonlyMap<bigint, number>> {
    const transport = this.#transport;
    const open = await transport.prepareStream(keepAlive.path, signal ? { signal } : {});
    const attemptMillis = Math.min(leftMillis, transport.options.readAttemptMillis);
    const askedMillis = transport.runtime.clock.monotonicMillis();
    const { call, response } = renewOnce(open, attemptMillis, ids);
    const stopWaiting = onAbort(signal, () => call.cancel());
    if (signal?.aborted === true) call.cancel();
    transport.track(call);
    try {
      const renewed = (await response).map((bytes) => keepAlive.decodeResponse(bytes));
      open.endpoint.noteSuccess();
      open.endpoint.noteHeard();
      return new Map(renewed.map(({ ttl }, at) => [ids[at] ?? 0n, Math.max(ttl, 0)]));
    } catch (error) {
      if (error instanceof CallError && signal?.aborted !== true) {
        if (isTokenRefusal(error)) await transport.refuseToken(open.token);
        else transport.endpoints.fail(open.endpoint);
        if (error.grpcCode === statusCode.deadlineExceeded) open.endpoint.noteSilence(askedMillis);
      }
      throw transport.streamError(error, keepAlive.path, open.endpoint.name, signal);
    } finally {
      transport.untrack(call);
      stopWaiting();
      call.cancel();
    }
  }

  #holder(id: bigint, sentMillis: number, ttlSeconds: number, options: HoldOptions): Lease {
    return new LeaseHolder(
      { id, sentMillis, ttlSeconds, marginMillis: options.marginMillis },
      {
        runtime: this.#transport.runtime,
        keeper: this.#keeper,
        closedSignal: this.#transport.closedSignal,
        revoke: (leaseId, call) => this.revoke(leaseId, call),
        keepAliveOnce: (leaseId, call) => this.keepAliveOnce(leaseId, call),
      },
    );
  }
}

/** Renews on a stream of its own. Responses come in the order of the requests. */
function renewOnce(
  open: OpenStream,
  deadlineMillis: number,
  ids: readonly bigint[],
): { readonly call: ChannelCall; readonly response: Promise<readonly Uint8Array[]> } {
  const { channel, name } = open.endpoint;
  const settings = { headers: open.headers, deadlineMillis };
  const { promise, resolve, reject } = deferred<readonly Uint8Array[]>();
  const messages: Uint8Array[] = [];
  const call = channel.bidiStream(keepAlive.path, settings, {
    onMessage: (message) => {
      if (messages.push(message) === ids.length) resolve(messages);
    },
    onEnd: (error) => reject(error ?? streamEnded(name)),
  });
  for (const id of ids) call.write(keepAlive.encodeRequest({ id }));
  return { call, response: promise };
}

function streamEnded(endpoint: string): TransportError {
  return new TransportError("unavailable", `${keepAlive.path} failed: the stream ended`, {
    grpcCode: statusCode.unavailable,
    method: keepAlive.path,
    endpoint,
    isOutcomeUnknown: false,
  });
}

function isTokenRefusal(error: CallError): boolean {
  const { grpcCode, details } = error;
  const call = { method: keepAlive.path, safety: "read", endpoint: "" } as const;
  return classifyError({ ...call, grpcCode, details }).retry === "refresh-token";
}

function isRepeatable(error: unknown): boolean {
  if (error instanceof TransportError) return error.code !== "unimplemented";
  if (!(error instanceof ServerError)) return false;
  const { grpcCode, message, method, endpoint } = error;
  return (
    classifyError({ grpcCode, details: message, method, safety: "read", endpoint }).retry !== "no"
  );
}
