import { services } from "@quorate/api";

import { CallError } from "../endpoints/channel.ts";
import { InvalidArgumentError, LeaseLostError, ServerError } from "../errors.ts";
import { withJsonForm } from "../json-form.ts";
import { toHeader, type Header } from "../calls/key-value.ts";
import { LeaseHolder, type Lease, type Renewal } from "./lease-holder.ts";
import type { LeaseKeeper } from "./lease-keeper.ts";
import { toLeaseId, type LeaseReference } from "./lease-reference.ts";
import { LeaseRevoker } from "./lease-revoker.ts";
import { checkOptions, type OptionNames } from "../option-names.ts";
import { callOptionNames, type CallOptions } from "../options.ts";
import { statusCode } from "../calls/status-code.ts";
import type { Outgoing, Transport } from "../calls/transport.ts";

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

/** The names of {@link HoldOptions}. @internal */
export const holdOptionNames: OptionNames<HoldOptions> = { ...callOptionNames, marginMillis: true };

const keepAlive = services.lease.leaseKeepAlive;

/** Leases: grants, renewals and the keys that end with them. */
export class LeaseClient {
  readonly #transport: Transport;
  readonly #keeper: LeaseKeeper;
  readonly #revoker: LeaseRevoker;
  readonly #namespaceLength: number;

  /** @internal */
  constructor(transport: Transport, keeper: LeaseKeeper, namespaceLength: number) {
    this.#transport = transport;
    this.#keeper = keeper;
    this.#revoker = new LeaseRevoker(transport, (id, options) => this.revoke(id, options));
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
    checkOptions("grant a lease", options, { ...callOptionNames, id: true });
    const { header, id, ttlSeconds: granted } = await this.#grant(ttlSeconds, options);
    return withJsonForm({ header, id, ttlSeconds: granted });
  }

  /**
   * Grants a lease and renews it until it is revoked or lost, or the client is closed.
   *
   * The TTL counts from when the grant was sent. If the store took much of it to respond, the lease
   * is renewed first.
   * @param options - `id` is the lease's id. By default the server chooses one.
   * @throws What {@link LeaseClient.grant} throws; {@link LeaseLostError} if the lease expired
   *   before the grant was confirmed.
   */
  async hold(
    ttlSeconds: number,
    options: HoldOptions & { readonly id?: bigint } = {},
  ): Promise<Lease> {
    checkOptions("hold a lease", options, { ...holdOptionNames, id: true });
    if (options.id !== undefined) this.#revoker.remove(options.id);
    const grant = await this.#grant(ttlSeconds, options);
    return await this.#holder(grant.id, grant, options);
  }

  /**
   * Takes over the renewal of an existing lease, such as one of an earlier process.
   *
   * @throws {@link LeaseLostError} if the server does not know it.
   */
  async adopt(lease: LeaseReference, options: HoldOptions = {}): Promise<Lease> {
    checkOptions("adopt a lease", options, holdOptionNames);
    const id = toLeaseId(lease);
    this.#revoker.remove(id);
    return await this.#holder(id, await this.#renewOne(id, options), options);
  }

  /** Ends a lease and deletes its keys. Succeeds if the lease does not exist. */
  async revoke(lease: LeaseReference, options: CallOptions = {}): Promise<void> {
    checkOptions("revoke a lease", options, callOptionNames);
    const id = toLeaseId(lease);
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
    lease: LeaseReference,
    options: CallOptions & { readonly keys?: boolean } = {},
  ): Promise<LeaseTimeToLive> {
    checkOptions("read a lease", options, { ...callOptionNames, keys: true });
    const request = { id: toLeaseId(lease), keys: options.keys ?? false };
    const method = services.lease.leaseTimeToLive;
    const response = await this.#transport.unary(method, request, options);
    return withJsonForm({
      header: toHeader(response.header),
      id: response.id,
      ttlSeconds: response.ttl,
      grantedTtlSeconds: response.grantedTtl,
      keys: response.keys.map((key) => key.subarray(this.#namespaceLength)),
    });
  }

  /** Ids of all leases of the cluster. */
  async list(options: CallOptions = {}): Promise<readonly bigint[]> {
    checkOptions("list leases", options, callOptionNames);
    const response = await this.#transport.unary(services.lease.leaseLeases, {}, options);
    return withJsonForm(response.leases.map((lease) => lease.id));
  }

  /**
   * Renews a lease once. Tries other endpoints while the deadline allows.
   *
   * @returns The granted seconds, counted from the call or later.
   * @throws {@link LeaseLostError} if the server does not know the lease.
   */
  async keepAliveOnce(lease: LeaseReference, options: CallOptions = {}): Promise<number> {
    checkOptions("renew a lease", options, callOptionNames);
    return (await this.#renewOne(toLeaseId(lease), options)).ttlSeconds;
  }

  /**
   * Renews several leases once, on one stream. Tries other endpoints while the deadline allows.
   *
   * @param leases - At least one.
   * @returns The granted seconds of each; 0 for a lease that the server does not know.
   */
  async keepAliveAll(
    leases: readonly LeaseReference[],
    options: CallOptions = {},
  ): Promise<ReadonlyMap<bigint, number>> {
    checkOptions("renew leases", options, callOptionNames);
    return (await this.#renew(leases.map(toLeaseId), options)).ttls;
  }

  async #grant(
    ttlSeconds: number,
    options: CallOptions & { readonly id?: bigint },
  ): Promise<LeaseGrant & Renewal> {
    if (!Number.isSafeInteger(ttlSeconds)) {
      const given = typeof ttlSeconds === "number" ? ttlSeconds : `of type ${typeof ttlSeconds}`;
      throw new InvalidArgumentError(`Cannot grant a lease: ttl ${given} is not an integer`);
    }
    let sentMillis = 0;
    const request = { ttl: ttlSeconds, id: options.id ?? 0n };
    const { header, id, ttl } = await this.#transport.unary(services.lease.leaseGrant, request, {
      ...options,
      requireLeader: true,
      onSent: (millis) => (sentMillis = millis),
    });
    return { header: toHeader(header), id, ttlSeconds: ttl, sentMillis };
  }

  async #renewOne(id: bigint, options: CallOptions): Promise<Renewal> {
    const { ttls, sentMillis } = await this.#renew([id], options);
    const ttlSeconds = ttls.get(id) ?? 0;
    if (ttlSeconds <= 0) throw new LeaseLostError(id, "expired");
    return { ttlSeconds, sentMillis };
  }

  async #renew(
    ids: readonly bigint[],
    options: CallOptions,
  ): Promise<{ readonly ttls: ReadonlyMap<bigint, number>; readonly sentMillis: number }> {
    let sentMillis = 0;
    const onSent = (millis: number): number => (sentMillis = millis);
    const call = { ...options, requireLeader: true, onSent };
    const { ttls } = await this.#transport.call(renewalsOf(ids), call, (granted) => granted);
    return { ttls, sentMillis };
  }

  async #holder(id: bigint, renewal: Renewal, options: HoldOptions): Promise<Lease> {
    const { sentMillis, ttlSeconds } = renewal;
    const holder = new LeaseHolder(
      { id, sentMillis, ttlSeconds, marginMillis: options.marginMillis },
      {
        runtime: this.#transport.runtime,
        keeper: this.#keeper,
        revoker: this.#revoker,
        closedSignal: this.#transport.closedSignal,
        revoke: (leaseId, call) => this.revoke(leaseId, call),
        keepAliveOnce: (leaseId, call) => this.#renewOne(leaseId, call),
      },
    );
    const { deadlineMillis = this.#transport.options.defaultDeadlineMillis, signal } = options;
    await holder.whenReady(deadlineMillis, signal);
    return holder;
  }
}

/** Renewals on a stream of their own. Its result has the granted seconds of each lease. */
function renewalsOf(
  ids: readonly bigint[],
): Outgoing<{ readonly ttls: ReadonlyMap<bigint, number>; readonly header: unknown }> {
  return {
    path: keepAlive.path,
    safety: "read",
    isUrgent: true,
    send: (channel, settings, onOutcome) => {
      const ttls = new Map<bigint, number>();
      let responses = 0;
      let hasEnded = false;
      let header: unknown;
      const end = (outcome: Parameters<typeof onOutcome>[0]): void => {
        if (hasEnded) return;
        hasEnded = true;
        onOutcome(outcome);
        call.cancel();
      };
      const call = channel.bidiStream(keepAlive.path, settings, {
        onMessage: (bytes) => {
          try {
            // Responses come in the order of the requests.
            const response = keepAlive.decodeResponse(bytes);
            ttls.set(ids[responses++] ?? 0n, Math.max(response.ttl, 0));
            header = response.header;
          } catch {
            end(new CallError(statusCode.internal, "the response is malformed"));
          }
          if (responses === ids.length) end({ ttls, header });
        },
        onEnd: (error) => end(error ?? new CallError(statusCode.unavailable, "the stream ended")),
      });
      for (const id of ids) call.write(keepAlive.encodeRequest({ id }));
      return call;
    },
  };
}
