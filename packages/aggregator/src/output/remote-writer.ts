import {
  systemReason,
  type Clock,
  type Logger,
  type Random,
  type Timers,
  backoffMillis,
  sleep,
  onAbort,
} from "@quorate/platform";
import { compress } from "snappy";
import { redactUrl } from "@quorate/platform";
import type { Flush } from "./flush.ts";
import { checkReceiver, type Receiver } from "./receiver.ts";
import { ReceiverConnection } from "./receiver-connection.ts";
import {
  judge,
  judgeParts,
  refusesHistograms,
  type RefusalCause,
  type Verdict,
} from "./verdict.ts";
import { countSamples, lastTimeMillis, splitRequest, withoutHistograms } from "./write-request.ts";
import { toVersion2 } from "./write-request-2.ts";

/** What a {@link RemoteWriter} needs from outside. */
export interface RemoteWriterDependencies {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
}

/** What has become of samples. */
export interface SendResult {
  /** Samples that the receiver has accepted. */
  readonly accepted: number;
  /** Samples that it has refused for good. */
  readonly refused: Readonly<Record<RefusalCause, number>>;
}

/** What a {@link RemoteWriter} has done since it began. */
export interface RemoteWriterStatus extends SendResult {
  /** Without user and password. */
  readonly url: string;
  /** Requests that were sent again. */
  readonly retries: number;
  /** Whether the receiver takes nothing at present. */
  readonly isFailing: boolean;
  /** Wall time at which a request was accepted. */
  readonly lastSuccessMillis: number | undefined;
  readonly lastError: { readonly atMillis: number; readonly reason: string } | undefined;
}

/**
 * Sends flushes to one receiver.
 *
 * Prometheus stores nothing of a request if it refuses one sample. After another leader has taken
 * over, that happens to samples that its predecessor had already sent. So a request that is refused
 * is sent again in version 2 of the protocol, by which the receiver stores the others. If it does not
 * know that version, the request is split until the refused series are alone.
 */
export class RemoteWriter {
  readonly #receiver: Receiver;
  readonly #dependencies: RemoteWriterDependencies;
  readonly #connection: ReceiverConnection;
  readonly #total = new Tally();
  #retries = 0;
  #isFailing = false;
  #lastSuccessMillis: number | undefined;
  #lastError: RemoteWriterStatus["lastError"];

  /** @throws Error if the settings cannot be right. */
  constructor(receiver: Receiver, dependencies: RemoteWriterDependencies) {
    checkReceiver(receiver);
    const { clock, timers } = dependencies;
    this.#receiver = receiver;
    this.#dependencies = dependencies;
    this.#connection = new ReceiverConnection(receiver, clock, timers);
  }

  /** Its URL without the password: many services tell tenants by the user or the query. Not for showing. */
  get name(): string {
    const url = new URL(this.#receiver.url);
    url.password = "";
    return url.href;
  }

  get status(): RemoteWriterStatus {
    return {
      ...this.#total.result(),
      url: redactUrl(this.#receiver.url),
      retries: this.#retries,
      isFailing: this.#isFailing,
      lastSuccessMillis: this.#lastSuccessMillis,
      lastError: this.#lastError,
    };
  }

  /**
   * Sends a flush, and tries again until the receiver has taken it.
   *
   * @returns When every sample was either accepted or refused for good.
   * @throws The reason of the signal when it aborts. Any part may have arrived then.
   */
  async send(flush: Flush, signal: AbortSignal): Promise<SendResult> {
    const tally = new Tally();
    const { parallelRequests = 4 } = this.#receiver;
    const pending = [...flush.requests].reverse();
    const sending = new AbortController();
    const stopWaiting = onAbort(signal, () => sending.abort(signal.reason));
    let active = 0;
    try {
      await new Promise<void>((resolve, reject) => {
        const goOn = (): void => {
          while (active < parallelRequests) {
            const request = pending.pop();
            if (request === undefined) break;
            active += 1;
            this.#deliver(request, tally, sending.signal).then((parts) => {
              pending.push(...parts);
              active -= 1;
              goOn();
            }, reject);
          }
          if (active === 0) resolve();
        };
        signal.throwIfAborted();
        goOn();
      });
    } finally {
      stopWaiting();
      sending.abort();
    }
    return tally.result();
  }

  /** Ends the connections. */
  close(): void {
    this.#connection.close();
  }

  /** @returns Parts to send instead, if some of the samples are refused. */
  async #deliver(
    request: Uint8Array,
    tally: Tally,
    signal: AbortSignal,
  ): Promise<readonly Uint8Array[]> {
    const verdict = await this.#post(request, signal);
    const samples = countSamples(request);
    const count = (refused: ReadonlyMap<RefusalCause, number>): readonly Uint8Array[] => {
      tally.add(samples, refused);
      this.#total.add(samples, refused);
      return [];
    };
    if (verdict.kind === "accepted") return count(new Map());
    const { cause } = verdict;
    if (refusesHistograms(verdict.reason)) {
      const others = withoutHistograms(request);
      const histograms = samples - countSamples(others);
      for (const each of [tally, this.#total]) each.add(histograms, new Map([[cause, histograms]]));
      return others.length === 0 ? [] : [others];
    }
    const parts = splitRequest(request, partsOfRefused);
    if (parts.length > 1 && tally.knowsVersion2) {
      const refused = await this.#postParts(request, samples, signal);
      if (refused !== undefined) return count(refused);
      tally.knowsVersion2 = false;
    }
    const lastMillis = lastTimeMillis(request);
    // Prometheus refuses every sample of such a time, whatever its series.
    const isOutOfBounds = cause === "out-of-bounds" && lastMillis <= tally.outOfBoundsMillis;
    if (parts.length > 1 && !isOutOfBounds) return parts;
    if (cause === "out-of-bounds") {
      tally.outOfBoundsMillis = Math.max(tally.outOfBoundsMillis, lastMillis);
    }
    return count(new Map([[cause, samples]]));
  }

  /** Lets the receiver find out what it refuses, and store the others. See {@link judgeParts}. */
  async #postParts(
    request: Uint8Array,
    samples: number,
    signal: AbortSignal,
  ): Promise<ReadonlyMap<RefusalCause, number> | undefined> {
    const body = await compress(toVersion2(request));
    try {
      return judgeParts(await this.#connection.post(body, headersOfVersion2, signal), samples);
    } catch {
      signal.throwIfAborted();
      return undefined;
    }
  }

  /** Posts a request until it is accepted or refused. */
  async #post(
    request: Uint8Array,
    signal: AbortSignal,
  ): Promise<Extract<Verdict, { kind: "accepted" | "refused" }>> {
    const body = await compress(request);
    for (let attempt = 0; ; attempt += 1) {
      let verdict = await this.#attempt(body, attempt, signal);
      if (verdict.kind === "refused" && verdict.cause === "other") {
        // A request without samples tells whether the receiver refuses these ones or any.
        const empty = await this.#attempt(await compress(new Uint8Array()), 0, signal);
        if (empty.kind === "refused") verdict = { kind: "misconfigured", reason: verdict.reason };
        else if (empty.kind !== "accepted") verdict = empty;
      }
      this.#note(verdict);
      if (verdict.kind === "accepted" || verdict.kind === "refused") return verdict;
      this.#retries += 1;
      const atLeast = verdict.kind === "failed" ? verdict.waitMillis : 0;
      const millis = backoffMillis(
        attempt,
        verdict.kind === "failed" ? delays : slowDelays,
        this.#dependencies.random,
      );
      await sleep(this.#dependencies.timers, Math.max(millis, atLeast), signal);
    }
  }

  async #attempt(body: Uint8Array, attempt: number, signal: AbortSignal): Promise<Verdict> {
    signal.throwIfAborted();
    const headers =
      attempt === 0 ? requestHeaders : { ...requestHeaders, "retry-attempt": `${attempt}` };
    try {
      const answer = await this.#connection.post(body, headers, signal);
      return judge(answer, this.#dependencies.clock.wallMillis());
    } catch (error) {
      signal.throwIfAborted();
      return { kind: "failed", reason: reasonOf(error), waitMillis: 0 };
    }
  }

  #note(verdict: Verdict): void {
    const { clock, logger } = this.#dependencies;
    const url = redactUrl(this.#receiver.url);
    const atMillis = clock.wallMillis();
    if (verdict.kind === "accepted") this.#lastSuccessMillis = atMillis;
    else this.#lastError = { atMillis, reason: verdict.reason };
    if (verdict.kind === "accepted" || verdict.kind === "refused") {
      if (this.#isFailing) logger.info("The receiver takes results again", { url });
      this.#isFailing = false;
    } else {
      const { reason } = verdict;
      if (!this.#isFailing) logger.warn("Cannot send results; trying again", { url, reason });
      this.#isFailing = true;
    }
  }
}

/** Counts samples by what became of them. */
class Tally {
  accepted = 0;
  /** Samples of this time and earlier ones are known to be out of bounds. */
  outOfBoundsMillis = -Infinity;
  readonly refused: Record<RefusalCause, number> = {
    duplicate: 0,
    "out-of-order": 0,
    "out-of-bounds": 0,
    "too-old": 0,
    other: 0,
  };

  /** Whether that is worth a try. */
  knowsVersion2 = true;

  add(samples: number, refused: ReadonlyMap<RefusalCause, number>): void {
    this.accepted += samples;
    for (const [cause, count] of refused) {
      this.accepted -= count;
      this.refused[cause] += count;
    }
  }

  result(): SendResult {
    return { accepted: this.accepted, refused: { ...this.refused } };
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

/** Milliseconds between attempts. */
const delays = { firstMillis: 100, lastMillis: 10_000 };
/** Where somebody must change settings first. */
const slowDelays = { firstMillis: 5_000, lastMillis: 60_000 };

/**
 * A single refused series among 2,000 takes 29 requests, and if all are refused there are 1.14 for
 * each. With halves it would be 22 requests, one after the other, and 2.
 */
const partsOfRefused = 8;
