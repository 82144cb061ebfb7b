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
import type { Outgoing } from "./outgoing.ts";
import { type Protocol, ProtocolChoice } from "./protocol-choice.ts";
import { type Receiver, tenantHeader } from "./receiver.ts";
import { ReceiverConnection, type ReceiverResponse } from "./receiver-connection.ts";
import {
  classifyResponse,
  isRepetition,
  type Outcome,
  partialOutcome,
  type Rejected,
  writtenOf,
} from "./response.ts";

export interface RequestSenderDependencies {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
}

/** The recent successes and failures of requests to a receiver. */
export interface ReceiverHealth {
  /** The number of retries so far. */
  readonly retries: number;
  /** Whether requests to the receiver are currently failing, for at least one tenant. */
  readonly isFailing: boolean;
  /** The wall time at which a request was last accepted. */
  readonly lastSuccessMillis: number | undefined;
  /**
   * The receiver's version of remote write; undefined as long as no request has been tried as 2.0.
   */
  readonly protocol: Protocol | undefined;
  readonly lastError: { readonly atMillis: number; readonly reason: string } | undefined;
}

/** How a request has ended. */
export interface Delivery {
  /** The version in which it was last sent. */
  readonly protocol: Protocol;
  /** The rejection; undefined if the request was accepted. */
  readonly rejected: Rejected | undefined;
  /** Whether the receiver has discarded it as a copy of another scraper's samples. */
  readonly isCopy?: boolean | undefined;
  /**
   * Whether the request has kept failing while single samples got through. The caller must send it
   * in parts.
   */
  readonly isStuck?: boolean;
}

/** The conditions that stop the retries of a request. */
export interface Retrying {
  readonly signal: AbortSignal;
  /**
   * Whether keeping the samples would soon block other tenants or receivers. The samples are then
   * dropped.
   */
  readonly isInTheWay?: (() => boolean) | undefined;
}

/**
 * The size of a request is suspected once it has failed for this long, if it has more than a few
 * samples.
 */
export const stuckMillis = 2_000;
export const fewSamples = 100;

type Attempt = readonly [Outcome, Protocol];

/** Posts single requests to one receiver, and retries them with backoff. */
export class RequestSender {
  readonly #url: string;
  readonly #dependencies: RequestSenderDependencies;
  readonly #connection: ReceiverConnection;
  /**
   * Separate connections for failing tenants, whose hanging requests would otherwise use up all
   * connections.
   */
  readonly #failingConnection: ReceiverConnection;
  /**
   * The tenants whose requests are failing, with the monotonic time of the last failure, and the
   * kinds that were logged.
   */
  readonly #failing = new Map<
    string,
    { readonly lastMillis: number; readonly kinds: Set<string> }
  >();
  readonly #protocol: ProtocolChoice;
  /** The last request with samples that was accepted. */
  #accepted: Outgoing | undefined;
  #retries = 0;
  #lastSuccessMillis: number | undefined;
  #lastError: ReceiverHealth["lastError"];

  constructor(receiver: Receiver, dependencies: RequestSenderDependencies) {
    this.#url = redactUrl(receiver.url);
    this.#dependencies = dependencies;
    this.#protocol = new ProtocolChoice(receiver, dependencies.clock);
    this.#connection = new ReceiverConnection(receiver, dependencies.clock, dependencies.timers);
    this.#failingConnection = new ReceiverConnection(
      receiver,
      dependencies.clock,
      dependencies.timers,
    );
  }

  get isVictoriaMetrics(): boolean | undefined {
    return this.#connection.isVictoriaMetrics;
  }

  get health(): ReceiverHealth {
    this.#forgetSilentTenants();
    return {
      retries: this.#retries,
      isFailing: this.#failing.size > 0,
      lastSuccessMillis: this.#lastSuccessMillis,
      protocol: this.#protocol.current,
      lastError: this.#lastError,
    };
  }

  /**
   * Posts a request, and retries until it is accepted, rejected for good, or stuck.
   *
   * @param isPart - Whether it is part of a rejected request, so that the receiver is known to
   *   work.
   * @throws The signal's reason when it aborts.
   */
  async send(
    request: Outgoing,
    { signal, isInTheWay }: Retrying,
    isPart: boolean = false,
  ): Promise<Delivery> {
    const { random, timers, clock } = this.#dependencies;
    const beganMillis = clock.monotonicMillis();
    for (let attempt = 0, overtaken = 0; ; attempt += 1) {
      // Drop the request now, since the queue needs room sooner than the receiver would respond.
      if (isInTheWay?.() === true) return this.#giveUp(request);
      const [first, protocol] = await this.#attempt(request, attempt, signal, !isPart);
      let outcome = first;
      if (outcome.kind === "rejected") {
        if (this.#isClockBehind(request, outcome)) {
          const reason = `${outcome.reason}; its clock is ten minutes or more behind`;
          outcome = { kind: "failed", status: undefined, reason, waitMillis: 0 };
        } else if (!isPart && outcome.cause === "other" && storedOf(request, outcome) === 0)
          outcome = await this.#unlessAllFail(request, outcome, signal);
      } else if (outcome.kind === "failed" && outcome.suspected !== undefined) {
        // The text blames the data. That is believed unless an empty request fails too.
        const empty = await this.#probe(request.tenant, signal);
        if (empty.kind === "accepted") outcome = outcome.suspected;
      }
      this.#note(request, outcome);
      if (outcome.kind === "accepted")
        return { protocol, rejected: undefined, isCopy: outcome.isCopy };
      if (outcome.kind === "rejected") return { protocol, rejected: outcome };
      this.#retries += 1;
      const isSuspect = outcome.kind === "failed" && !isPart && !isInTheWay?.();
      if (isSuspect && clock.monotonicMillis() - beganMillis >= stuckMillis)
        overtaken = (await this.#isOvertaken(request, signal)) ? overtaken + 1 : 0;
      const atLeast = outcome.kind === "failed" ? outcome.waitMillis : 0;
      const millis = backoffMillis(
        attempt,
        outcome.kind === "failed" ? delays : slowDelays,
        random,
      );
      await sleep(timers, Math.max(millis, atLeast), signal);
      // Once is no evidence, since the receiver may just have recovered.
      if (overtaken > 1) return { protocol, rejected: undefined, isStuck: true };
    }
  }

  /**
   * Posts a rejected request once as remote write 2.0, of which a receiver stores the valid
   * samples.
   *
   * @returns Undefined if the request failed, or the response does not tell how many samples were
   *   stored.
   */
  async sendVersion2(request: Outgoing, signal: AbortSignal): Promise<Delivery | undefined> {
    if (!this.#protocol.mayTryVersion2) return undefined;
    const [outcome, written] = await this.#attemptVersion2(request, 0, signal);
    if (written === undefined || (outcome.kind === "rejected" && outcome.counts === undefined))
      return undefined;
    this.#note(request, outcome);
    return { protocol: "2.0", rejected: outcome.kind === "rejected" ? outcome : undefined };
  }

  /**
   * Posts as 1.0 the exemplars and metadata that a 2.0 request could not carry. There is no retry,
   * because the receiver may accept only 2.0, and samples must not wait for them.
   */
  async sendRest(request: Outgoing, signal: AbortSignal): Promise<void> {
    const { version1, tenant } = request.with(request.version2.rest);
    await this.#post(version1, requestHeaders, tenant, 0, signal);
  }

  close(): void {
    this.#connection.close();
    this.#failingConnection.close();
  }

  #giveUp({ tenant }: Outgoing): Delivery {
    const problem = this.#failing.has(tenant) ? this.#lastError?.reason : undefined;
    const reason = `the queue is nearly full, and ${problem ?? "the receiver is too slow"}`;
    return {
      protocol: this.#protocol.current ?? "1.0",
      rejected: { kind: "rejected", status: undefined, cause: "queue-full", scope: "all", reason },
    };
  }

  /**
   * Whether samples that are on time by our clock lie too far ahead of the receiver's. It will
   * accept them later. Text and `Date` must agree on that, because the header may be a proxy's.
   */
  #isClockBehind(request: Outgoing, { cause, receiverMillis = NaN }: Rejected): boolean {
    const latestMillis = this.#dependencies.clock.wallMillis() + skewMillis;
    const limitMillis = receiverMillis + aheadMillis;
    if (cause !== "out-of-bounds" || !(limitMillis < latestMillis)) return false;
    return request.points.some(
      ({ timeMillis }) => timeMillis > limitMillis && timeMillis <= latestMillis,
    );
  }

  /**
   * Returns the rejection, unless the receiver accepts no other request either. Then the samples
   * wait.
   */
  async #unlessAllFail(
    request: Outgoing,
    rejected: Rejected,
    signal: AbortSignal,
  ): Promise<Outcome> {
    const empty = await this.#probe(request.tenant, signal);
    // Some receivers take an empty request for a mistake.
    if (empty.kind === "accepted" || (await this.#acceptsOthers(request, signal))) return rejected;
    return empty.kind === "rejected" ? { ...rejected, kind: "misconfigured" } : empty;
  }

  /**
   * Whether the receiver accepts one sample: one that it has accepted before, or one of the
   * request.
   */
  async #acceptsOthers(request: Outgoing, signal: AbortSignal): Promise<boolean> {
    const known = this.#accepted?.tenant === request.tenant ? this.#accepted.newest() : undefined;
    for (const sample of [known, request.oneSeries(this.#retries)]) {
      if (sample === undefined) continue;
      const [{ kind }] = await this.#attempt(sample, 0, signal, false);
      if (kind === "accepted") return true;
    }
    return false;
  }

  /**
   * Whether one sample of a large, failing request gets through. A request above the burst of a
   * rate limit gets 429 for ever, and one that is too large for a proxy or a slow link may never
   * get a response.
   */
  async #isOvertaken(request: Outgoing, signal: AbortSignal): Promise<boolean> {
    const sample = request.samples > fewSamples ? request.oneSeries(this.#retries) : undefined;
    if (sample === undefined) return false;
    const [{ kind }] = await this.#attempt(sample, 0, signal, false);
    return kind === "accepted" || kind === "rejected";
  }

  async #probe(tenant: string, signal: AbortSignal): Promise<Outcome> {
    const headers = this.#protocol.forced === "2.0" ? headersOfVersion2 : requestHeaders;
    const [outcome] = await this.#post(emptyBody, headers, tenant, 0, signal);
    return outcome;
  }

  /** Posts a request as 2.0 if it gains by that, and as 1.0 unless that has delivered it. */
  async #attempt(
    request: Outgoing,
    attempt: number,
    signal: AbortSignal,
    wantsExtras: boolean,
  ): Promise<Attempt> {
    const protocol = this.#protocol;
    if (protocol.forced === "2.0") {
      const [outcome, written] = await this.#attemptVersion2(request, attempt, signal);
      const isIgnored = outcome.kind === "accepted" && written === undefined && request.samples > 0;
      const ignored = { kind: "misconfigured", status: undefined, reason: notVersion2 } as const;
      return [isIgnored ? ignored : outcome, "2.0"];
    }
    let hasFailed = false;
    if (wantsExtras && Object.keys(request.extras).length > 0 && protocol.mayTryVersion2) {
      const [outcome, written] = await this.#attemptVersion2(request, attempt, signal);
      if ((written ?? 0) > 0) return [outcome, "2.0"];
      const isPatient = protocol.current === "2.0" && attempt < version2Attempts;
      if (outcome.kind === "failed" && (isPatient || outcome.status === 429))
        return [outcome, "2.0"];
      hasFailed = true;
    }
    const { version1, tenant } = request;
    const [outcome] = await this.#post(version1, requestHeaders, tenant, attempt, signal);
    if (hasFailed && outcome.kind === "accepted") protocol.note("1.0");
    return [outcome, "1.0"];
  }

  /**
   * @returns The outcome, and how many samples were stored if the receiver has understood the
   *   request.
   */
  async #attemptVersion2(
    request: Outgoing,
    attempt: number,
    signal: AbortSignal,
  ): Promise<readonly [Outcome, written: number | undefined]> {
    const { version2, tenant } = request;
    const [outcome, response] = await this.#post(
      version2.body,
      headersOfVersion2,
      tenant,
      attempt,
      signal,
    );
    if (response === undefined) return [outcome, undefined];
    const written = writtenOf(response);
    if ((outcome.kind === "accepted" && (written ?? 0) === 0) || response.status === 415) {
      this.#protocol.note("1.0");
      if (this.#protocol.forced === undefined) return [outcome, undefined];
    }
    if (written === undefined) return [outcome, undefined];
    if (written > 0) this.#protocol.note("2.0");
    return [partialOutcome(response, request.samples - written), written];
  }

  async #post(
    body: Uint8Array,
    headers: Readonly<Record<string, string>>,
    tenant: string,
    attempt: number,
    signal: AbortSignal,
  ): Promise<readonly [Outcome, ReceiverResponse?]> {
    signal.throwIfAborted();
    const all = attempt === 0 ? headers : { ...headers, "retry-attempt": `${attempt}` };
    try {
      const connection = this.#failing.has(tenant) ? this.#failingConnection : this.#connection;
      const response = await connection.post(body, all, tenant, signal);
      return [classifyResponse(response, this.#dependencies.clock.wallMillis()), response];
    } catch (error) {
      signal.throwIfAborted();
      return [{ kind: "failed", status: undefined, reason: reasonOf(error), waitMillis: 0 }];
    }
  }

  #note(request: Outgoing, outcome: Outcome): void {
    const { tenant, isRepeated } = request;
    const { clock, logger } = this.#dependencies;
    const fields = { url: this.#url, ...(tenant !== "" && { tenant }) };
    if (outcome.kind === "accepted") {
      this.#lastSuccessMillis = clock.wallMillis();
      if (request.samples > 0) this.#accepted = request;
    } else if (!(isRepeated && outcome.kind === "rejected" && isRepetition(outcome.cause))) {
      this.#noteError(tenant, outcome.reason);
    }
    if (outcome.kind === "rejected" && storedOf(request, outcome) > 0)
      this.#lastSuccessMillis = clock.wallMillis();
    if (outcome.kind === "accepted" || outcome.kind === "rejected") {
      if (this.#failing.delete(tenant)) logger.info("The receiver accepts results again", fields);
      return;
    }
    this.#forgetSilentTenants();
    const kinds = this.#failing.get(tenant)?.kinds ?? new Set<string>();
    // A response's text and a host's address may differ with each attempt.
    const kind = String(outcome.status ?? outcome.reason.replace(/\S+:\d+/g, ""));
    if (!kinds.has(kind))
      logger.warn("Cannot send results; trying again", { ...fields, reason: outcome.reason });
    this.#failing.set(tenant, { lastMillis: clock.monotonicMillis(), kinds: kinds.add(kind) });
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

/** How many samples of a rejected request the receiver has stored all the same. */
function storedOf({ samples }: Outgoing, { counts }: Rejected): number {
  return counts === undefined ? 0 : [...counts.values()].reduce((left, n) => left - n, samples);
}

function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  // If a host has several addresses, Node throws an `AggregateError` that has a code but no
  // message.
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

const notVersion2 =
  'it does not confirm remote write 2.0 with the -Written headers; set its protocol to "auto"';
/** The attempts with 2.0 alone, before a receiver that spoke it and now fails also gets 1.0. */
const version2Attempts = 3;
/**
 * Prometheus and Mimir reject samples ten minutes ahead. This is a bit less, as `Date` is inexact.
 */
const aheadMillis = 590_000;
/** How far a sender's clock may be ahead of ours, for its samples to be worth waiting for. */
const skewMillis = 60_000;

/** An empty request, compressed with Snappy. */
const emptyBody = Uint8Array.of(0);
/** The range of the backoff between retries. */
const delays = { firstMillis: 100, lastMillis: 10_000 };
/** The backoff for a misconfigured receiver, which fails until somebody changes a setting. */
const slowDelays = { firstMillis: 5_000, lastMillis: 60_000 };
/**
 * A tenant no longer counts as failing after this long without an attempt. It exceeds every
 * backoff.
 */
const silentMillis = 900_000;
