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

export interface RequestSenderDependencies {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /**
   * The tenants that wrote lately. If the receiver keeps failing one tenant's requests, they are dropped
   * only once it accepts a test request for another tenant.
   */
  readonly tenants?: () => Iterable<string>;
}

/** The recent successes and failures of requests to a receiver. */
export interface ReceiverHealth {
  /** The number of retries so far. */
  readonly retries: number;
  /** Whether requests to the receiver are currently failing, for at least one tenant. */
  readonly isFailing: boolean;
  /** The wall time at which a request was last accepted. */
  readonly lastSuccessMillis: number | undefined;
  readonly lastError: { readonly atMillis: number; readonly reason: string } | undefined;
}

/** A request that is ready to be posted. */
export interface Outgoing {
  /** The value of `X-Scope-OrgID`; empty for no tenant. */
  readonly tenant: string;
  /** The body, compressed with Snappy. */
  readonly body: Uint8Array;
  /** Whether a previous leader may have sent these samples. Rejections as duplicates are then no error. */
  readonly isRepeated?: boolean;
  /**
   * Whether the request has samples far ahead of our own clock. If the receiver finds those too new,
   * they are given up, because retrying them would block all other samples.
   */
  readonly isInFuture?: () => boolean;
}

/** Posts single requests to one receiver, and retries them with backoff. */
export class RequestSender {
  readonly #url: string;
  readonly #dependencies: RequestSenderDependencies;
  readonly #connection: ReceiverConnection;
  /** The tenants whose requests are failing, with the monotonic times of the first and the last failure. */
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
   * Posts a remote-write 1.0 request, and retries until it is accepted or rejected for good.
   *
   * @param hasSucceeded - Whether the receiver is known to accept requests of this tenant.
   * @returns The rejection, or undefined if the request was accepted.
   * @throws The signal's reason when it aborts.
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
        // An empty request shows whether the receiver rejects these samples or every request.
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

  /**
   * Posts a remote-write 2.0 request without retrying.
   *
   * @returns The numbers of rejected samples by cause; undefined if the request failed or the receiver
   *   does not support 2.0.
   */
  async sendVersion2(
    { tenant, body, isRepeated = false }: Outgoing,
    samples: number,
    signal: AbortSignal,
  ): Promise<ReadonlyMap<RefusalCause, number> | undefined> {
    try {
      const response = await this.#connection.post(body, headersOfVersion2, tenant, signal);
      const rejected = countRejected(response, samples);
      // Record real losses: the response to the 1.0 request named only its first cause, maybe a harmless
      // repeat.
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

  /**
   * Whether the receiver has been failing this tenant for long while it accepts another one. The
   * tenant's request is then given up, because it blocks those of all other tenants.
   */
  async #isTenantRejected(
    tenant: string,
    status: number | undefined,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { clock, tenants } = this.#dependencies;
    const failingMillis =
      clock.monotonicMillis() - (this.#failing.get(tenant)?.sinceMillis ?? Infinity);
    // A 429 is taken to be the tenant's own rate limit, which an empty request would not trigger.
    const isLimited = status === 429;
    if (status === undefined || failingMillis < (isLimited ? limitedMillis : patienceMillis))
      return false;
    const known = new Set([this.#acceptedTenant ?? tenant, ...(tenants?.() ?? [])]);
    const others = [...known].filter((each) => !this.#failing.has(each));
    if (others.length === 0) return false;
    // Probe a different tenant at each retry, since several of them may be rejected.
    const other = others[this.#retries % others.length] ?? tenant;
    if ((await this.#probe(other, signal)).kind !== "accepted") return false;
    // Probe the failing tenant last, in case the receiver has only just recovered for everybody.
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
      if (this.#failing.delete(tenant)) logger.info("The receiver accepts results again", fields);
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
  // If a host has several addresses, Node throws an `AggregateError` that has a code but no message.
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

/** An empty request, compressed with Snappy. */
const emptyBody = Uint8Array.of(0);
/** The range of the backoff between retries. */
const delays = { firstMillis: 100, lastMillis: 10_000 };
/** The backoff for a misconfigured receiver, which fails until somebody changes a setting. */
const slowDelays = { firstMillis: 5_000, lastMillis: 60_000 };
/** How long a failing tenant may block the others: after errors, and (`limitedMillis`) after 429s. */
const patienceMillis = 60_000;
const limitedMillis = 300_000;
/** A tenant no longer counts as failing after this long without an attempt. It exceeds every backoff. */
const silentMillis = 900_000;
