import {
  backoffMillis,
  type Clock,
  type Logger,
  type Random,
  redactUrl,
  sleep,
  systemReason,
  type Timers,
} from "@quorate/platform";
import { type Receiver, tenantHeader } from "./receiver.ts";
import { ReceiverConnection } from "./receiver-connection.ts";
import {
  classifyResponse,
  countRejected,
  isRepetition,
  type Outcome,
  type RefusalCause,
  type Rejected,
} from "./response.ts";

/** What a {@link RequestSender} needs from outside. */
export interface RequestSenderDependencies {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /** Tenants that have sent samples lately. A tenant is given up only if another one is accepted. */
  readonly tenants?: () => Iterable<string>;
}

/** How a receiver is doing. */
export interface ReceiverHealth {
  /** Requests that were sent again. */
  readonly retries: number;
  /** Whether the receiver accepts nothing at present, or nothing of one tenant. */
  readonly isFailing: boolean;
  /** Wall time at which a request was accepted. */
  readonly lastSuccessMillis: number | undefined;
  readonly lastError: { readonly atMillis: number; readonly reason: string } | undefined;
}

/** A request as it goes out. */
export interface Outgoing {
  /** For the header; empty for none. */
  readonly tenant: string;
  /** In Snappy. */
  readonly body: Uint8Array;
  /** Whether another leader may have sent its samples. Then it is no error that the receiver has them. */
  readonly isRepeated?: boolean;
  /** Whether samples are too far ahead of our own clock, too. Waiting for those would stop all others. */
  readonly isInFuture?: () => boolean;
}

/** Posts single requests to one receiver, and repeats them after failures. */
export class RequestSender {
  readonly #url: string;
  readonly #dependencies: RequestSenderDependencies;
  readonly #connection: ReceiverConnection;
  /** By tenant: when its requests began to fail, and last did, by the monotonic clock. */
  readonly #failing = new Map<
    string,
    { readonly sinceMillis: number; readonly lastMillis: number }
  >();
  #acceptedTenant: string | undefined;
  #retries = 0;
  #lastSuccessMillis: number | undefined;
  #lastError: ReceiverHealth["lastError"];

  constructor(receiver: Receiver, dependencies: RequestSenderDependencies) {
    this.#url = redactUrl(receiver.url);
    this.#dependencies = dependencies;
    this.#connection = new ReceiverConnection(receiver, dependencies.clock, dependencies.timers);
  }

  get health(): ReceiverHealth {
    this.#forgetSilentTenants();
    return {
      retries: this.#retries,
      isFailing: this.#failing.size > 0,
      lastSuccessMillis: this.#lastSuccessMillis,
      lastError: this.#lastError,
    };
  }

  /**
   * Posts a request of version 1 until it is accepted or rejected.
   *
   * @param hasSucceeded - Whether the receiver is known to accept requests of this tenant.
   * @returns Undefined if it was accepted.
   * @throws The reason of the signal.
   */
  async send(
    request: Outgoing,
    signal: AbortSignal,
    hasSucceeded: boolean = false,
  ): Promise<Rejected | undefined> {
    const { tenant } = request;
    const { random, timers } = this.#dependencies;
    for (let attempt = 0; ; attempt += 1) {
      let outcome = await this.#attempt(request, attempt, signal);
      if (outcome.kind === "rejected" && outcome.cause === "other" && !hasSucceeded) {
        // A request without samples tells whether the receiver rejects these ones or any.
        const empty = await this.#probe(tenant, signal);
        if (empty.kind === "rejected") outcome = { ...outcome, kind: "misconfigured" };
        else if (empty.kind !== "accepted") outcome = empty;
      }
      if (outcome.kind === "failed" && outcome.isInFuture && request.isInFuture?.() === true) {
        outcome = { ...outcome, kind: "rejected", cause: "out-of-bounds", scope: "future" };
      }
      this.#note(request, outcome);
      if (outcome.kind === "accepted") return undefined;
      if (outcome.kind === "rejected") return outcome;
      if (await this.#isTenantRejected(tenant, outcome.status, signal)) {
        return { ...outcome, kind: "rejected", cause: "other", scope: "tenant" };
      }
      this.#retries += 1;
      const atLeast = outcome.kind === "failed" ? outcome.waitMillis : 0;
      const millis = backoffMillis(
        attempt,
        outcome.kind === "failed" ? delays : slowDelays,
        random,
      );
      await sleep(timers, Math.max(millis, atLeast), signal);
    }
  }

  /** Posts a request of version 2, once. See {@link countRejected}. */
  async sendVersion2(
    { tenant, body, isRepeated = false }: Outgoing,
    samples: number,
    signal: AbortSignal,
  ): Promise<ReadonlyMap<RefusalCause, number> | undefined> {
    try {
      const response = await this.#connection.post(body, headersOfVersion2, tenant, signal);
      const rejected = countRejected(response, samples);
      // The response to version 1 named only the first cause, which may have been a repetition.
      const lost = [...(rejected?.keys() ?? [])].filter((cause) => !isRepetition(cause));
      if (isRepeated && lost.length > 0)
        this.#noteError(tenant, `it rejects samples, by cause: ${lost.join(", ")}`);
      return rejected;
    } catch {
      signal.throwIfAborted();
      return undefined;
    }
  }

  close(): void {
    this.#connection.close();
  }

  /** Whether the receiver has long failed this tenant in particular. Its requests block all others. */
  async #isTenantRejected(
    tenant: string,
    status: number | undefined,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { clock, tenants } = this.#dependencies;
    const failingMillis =
      clock.monotonicMillis() - (this.#failing.get(tenant)?.sinceMillis ?? Infinity);
    // Rate limits are those of a tenant, and let empty requests pass.
    const isLimited = status === 429;
    if (status === undefined || failingMillis < (isLimited ? limitedMillis : patienceMillis))
      return false;
    const known = new Set([this.#acceptedTenant ?? tenant, ...(tenants?.() ?? [])]);
    const others = [...known].filter((each) => !this.#failing.has(each));
    if (others.length === 0) return false;
    // One after the other, since several may be rejected.
    const other = others[this.#retries % others.length] ?? tenant;
    if ((await this.#probe(other, signal)).kind !== "accepted") return false;
    // Asked last: the receiver may just have come back.
    return isLimited || (await this.#probe(tenant, signal)).kind !== "accepted";
  }

  #probe(tenant: string, signal: AbortSignal): Promise<Outcome> {
    return this.#attempt({ tenant, body: emptyBody }, 0, signal);
  }

  async #attempt(
    { tenant, body }: Outgoing,
    attempt: number,
    signal: AbortSignal,
  ): Promise<Outcome> {
    signal.throwIfAborted();
    const headers =
      attempt === 0 ? requestHeaders : { ...requestHeaders, "retry-attempt": `${attempt}` };
    try {
      const response = await this.#connection.post(body, headers, tenant, signal);
      return classifyResponse(response, this.#dependencies.clock.wallMillis());
    } catch (error) {
      signal.throwIfAborted();
      return {
        kind: "failed",
        status: undefined,
        reason: reasonOf(error),
        waitMillis: 0,
        isInFuture: false,
      };
    }
  }

  #note({ tenant, isRepeated = false }: Outgoing, outcome: Outcome): void {
    const { clock, logger } = this.#dependencies;
    const fields = { url: this.#url, ...(tenant !== "" && { tenant }) };
    if (outcome.kind === "accepted") {
      this.#lastSuccessMillis = clock.wallMillis();
      this.#acceptedTenant = tenant;
    } else if (!(isRepeated && outcome.kind === "rejected" && isRepetition(outcome.cause))) {
      this.#noteError(tenant, outcome.reason);
    }
    if (outcome.kind === "accepted" || outcome.kind === "rejected") {
      if (this.#failing.delete(tenant)) logger.info("The receiver takes results again", fields);
      return;
    }
    this.#forgetSilentTenants();
    const lastMillis = clock.monotonicMillis();
    const sinceMillis = this.#failing.get(tenant)?.sinceMillis;
    if (sinceMillis === undefined)
      logger.warn("Cannot send results; trying again", { ...fields, reason: outcome.reason });
    this.#failing.set(tenant, { sinceMillis: sinceMillis ?? lastMillis, lastMillis });
  }

  #noteError(tenant: string, reason: string): void {
    const about = tenant === "" ? "" : ` (${tenantHeader} ${tenant})`;
    this.#lastError = {
      atMillis: this.#dependencies.clock.wallMillis(),
      reason: `${reason}${about}`,
    };
  }

  #forgetSilentTenants(): void {
    const nowMillis = this.#dependencies.clock.monotonicMillis();
    for (const [tenant, { lastMillis }] of this.#failing) {
      if (nowMillis - lastMillis > silentMillis) this.#failing.delete(tenant);
    }
  }
}

function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  // A host with several addresses has an error for each, and none in words.
  const code = "code" in error ? String(error.code) : error.name;
  return error.message || systemReason(code);
}

const requestHeaders = {
  "content-type": "application/x-protobuf",
  "content-encoding": "snappy",
  "x-prometheus-remote-write-version": "0.1.0",
  "user-agent": "quorate-aggregator",
};

const headersOfVersion2 = {
  ...requestHeaders,
  "content-type": "application/x-protobuf;proto=io.prometheus.write.v2.Request",
  "x-prometheus-remote-write-version": "2.0.0",
};

/** No bytes, in Snappy. */
const emptyBody = Uint8Array.of(0);
/** Milliseconds between attempts. */
const delays = { firstMillis: 100, lastMillis: 10_000 };
/** Where somebody must change settings first. */
const slowDelays = { firstMillis: 5_000, lastMillis: 60_000 };
/** How long one tenant may hold up the others; and how long by its rate limit. */
const patienceMillis = 60_000;
const limitedMillis = 300_000;
/** Longer than any pause between attempts. */
const silentMillis = 900_000;
