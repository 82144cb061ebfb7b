import { redactUrl } from "@quorate/platform";
import type { ReceiverResponse } from "./receiver-connection.ts";

/**
 * Why a receiver does not take a sample:
 *
 * - `duplicate`: it has another value for that time.
 * - `out-of-order`: it has a later sample of the series.
 * - `out-of-bounds`: it takes no samples of that time any more.
 * - `too-old`: it has a later sample of the series, and takes older ones only for a while.
 * - `other`: the status of the writer has the reason.
 */
export type RefusalCause = "duplicate" | "out-of-order" | "out-of-bounds" | "too-old" | "other";

/** Whether a cause is to be expected for samples that another leader has sent already. */
export function isRepetition(cause: RefusalCause): boolean {
  return cause === "out-of-order" || cause === "duplicate";
}

/** Some samples of a request are rejected for good. Prometheus has then stored none of it. */
export interface Rejected extends Problem {
  readonly kind: "rejected";
  readonly cause: RefusalCause;
  /**
   * Set if it is known which: its histograms, those from the future, or all of this tenant. With
   * `size`, the request is too large and its samples may be fine.
   */
  readonly scope?: "histograms" | "future" | "tenant" | "size";
}

/** What a response means. */
export type Outcome =
  | { readonly kind: "accepted" }
  | Rejected
  /** The same request can be accepted later. */
  | (Problem & {
      readonly kind: "failed";
      readonly waitMillis: number;
      readonly isInFuture: boolean;
    })
  /** No request is accepted until somebody changes settings. */
  | (Problem & { readonly kind: "misconfigured" });

interface Problem {
  /** Undefined if there was no response. */
  readonly status: number | undefined;
  readonly reason: string;
}

/** @param wallMillis - The time now, for a `Retry-After` that is a date. */
export function classifyResponse(
  { status, headers, text }: ReceiverResponse,
  wallMillis: number,
): Outcome {
  if (status >= 200 && status < 300) return { kind: "accepted" };
  const shown = text.length > 300 ? `${text.slice(0, 300)} ...` : text;
  const reason = `it responds with ${status}${shown === "" ? "" : `: ${shown}`}`;
  const waitMillis = retryAfterMillis(headers["retry-after"], wallMillis);
  if (isInFuture(text)) return { kind: "failed", status, reason, waitMillis, isInFuture: true };
  // Some versions of Prometheus respond with 500 to a sample that is too old.
  if (status <= 500) {
    if (/native histograms are disabled/i.test(text)) {
      return { kind: "rejected", status, cause: "other", reason, scope: "histograms" };
    }
    const cause = causeIn(text);
    if (cause !== undefined) return { kind: "rejected", status, cause, reason };
  }
  if (status === 413 || (status >= 400 && status !== 429 && tooLarge.test(text))) {
    return { kind: "rejected", status, cause: "other", reason, scope: "size" };
  }
  if (status >= 500 || status === 429 || status === 408) {
    return { kind: "failed", status, reason, waitMillis, isInFuture: false };
  }
  if (status === 400 || status === 409 || status === 422) {
    return { kind: "rejected", status, cause: "other", reason };
  }
  const { location } = headers;
  return {
    kind: "misconfigured",
    status,
    reason: location === undefined ? reason : `${reason}; use ${redactUrl(location)}`,
  };
}

/**
 * Reads the response to a request of version 2.
 *
 * @param samples - How many were sent.
 * @returns How many were rejected, by cause. Undefined if the receiver does not know this version, or
 *   some of the samples can be accepted later.
 */
export function countRejected(
  { status, headers, text }: ReceiverResponse,
  samples: number,
): ReadonlyMap<RefusalCause, number> | undefined {
  const written = headers["x-prometheus-remote-write-samples-written"];
  const histograms = headers["x-prometheus-remote-write-histograms-written"] ?? 0;
  const isRead = (status >= 200 && status < 300) || status === 400;
  if (!isRead || typeof written !== "string" || isInFuture(text)) return undefined;
  const rejected = new Map<RefusalCause, number>();
  let left = samples - Number(written) - Number(histograms);
  if (!Number.isInteger(left) || left > samples) return undefined;
  // One line for each sample, and a few for the receiver's own words.
  for (const line of text.split("\n", samples + 100)) {
    const cause = causeIn(line);
    if (cause === undefined || left <= 0) continue;
    rejected.set(cause, (rejected.get(cause) ?? 0) + 1);
    left -= 1;
  }
  return left > 0 ? rejected.set("other", left) : rejected;
}

function isInFuture(text: string): boolean {
  return /in the future|too.far.in.future/i.test(text);
}

function causeIn(text: string): RefusalCause | undefined {
  return causes.find(([, pattern]) => pattern.test(text))?.[0];
}

/** As Prometheus, Thanos and Mimir word them. */
const causes: readonly (readonly [RefusalCause, RegExp])[] = [
  ["duplicate", /duplicate sample|sample-duplicate|duplicate.timestamp/i],
  ["out-of-order", /out.of.order/i],
  ["out-of-bounds", /out of bounds/i],
  ["too-old", /too.old/i],
  // To a histogram that it will never take, Prometheus 2 responds with 500, too.
  ["other", /native histograms are disabled|histogram's observation count|histogram has a /i],
];

/** As nginx and Thanos, gRPC behind a receiver (with 5xx), Mimir and VictoriaMetrics word it. */
const tooLarge =
  /(request|message|body|entity|payload) (is )?too (large|big)|message larger than max|max-write-(message|request-data-item)-size|too big (un)?packed request|maxInsertRequestSize/i;

function retryAfterMillis(header: string | undefined, wallMillis: number): number {
  if (header === undefined) return 0;
  const millis = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - wallMillis;
  return Math.min(Math.max(0, millis || 0), retryAfterMillisMax);
}

/** A receiver that is back sooner is not kept waiting for long. */
const retryAfterMillisMax = 10 * 60 * 1000;
