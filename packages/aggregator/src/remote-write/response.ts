import { redactUrl } from "@quorate/platform";
import type { ReceiverResponse } from "./receiver-connection.ts";

/**
 * Why a receiver rejects a sample:
 *
 * - `duplicate`: it has another value for that timestamp.
 * - `out-of-order`: it has a later sample of the series.
 * - `out-of-bounds`: it no longer accepts that timestamp for any series.
 * - `too-old`: the sample is older than its out-of-order window.
 * - `other`: any other reason, which the writer's status shows.
 */
export type RefusalCause = "duplicate" | "out-of-order" | "out-of-bounds" | "too-old" | "other";

/** Whether a rejection is expected for samples that a previous leader has already sent. */
export function isRepetition(cause: RefusalCause): boolean {
  return cause === "out-of-order" || cause === "duplicate";
}

/**
 * A response that rejects some samples for good. Prometheus stores nothing of such a remote-write 1.0
 * request.
 */
export interface Rejected extends Problem {
  readonly kind: "rejected";
  readonly cause: RefusalCause;
  /**
   * Which samples are rejected, if that is known: the native histograms, those from the future, or all
   * of this tenant. `size` means that the request is too large, and its samples may be fine.
   */
  readonly scope?: "histograms" | "future" | "tenant" | "size";
}

/** The meaning of a receiver's response. */
export type Outcome =
  | { readonly kind: "accepted" }
  | Rejected
  /** A temporary failure: the same request may be accepted later. */
  | (Problem & {
      readonly kind: "failed";
      readonly waitMillis: number;
      readonly isInFuture: boolean;
    })
  /** The receiver will accept no request until somebody changes a setting. */
  | (Problem & { readonly kind: "misconfigured" });

interface Problem {
  /** The HTTP status; undefined if there was no response. */
  readonly status: number | undefined;
  readonly reason: string;
}

/** Classifies a response by its status and text. `wallMillis` is needed if `Retry-After` is a date. */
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
 * Counts the rejected samples in the response to a remote-write 2.0 request.
 *
 * @param samples - The number of samples that were sent.
 * @returns The counts by cause. Undefined if the receiver does not support 2.0, or if some of the
 *   samples may be accepted later.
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
  // The response has one line for each rejected sample, and perhaps a few other lines.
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

/** Patterns for the error messages of Prometheus, Thanos and Mimir, with the cause that each indicates. */
const causes: readonly (readonly [RefusalCause, RegExp])[] = [
  ["duplicate", /duplicate sample|sample-duplicate|duplicate.timestamp/i],
  ["out-of-order", /out.of.order/i],
  ["out-of-bounds", /out of bounds/i],
  ["too-old", /too.old/i],
  // Prometheus 2 responds with 500 even to a histogram that it will never accept, so match the text.
  ["other", /native histograms are disabled|histogram's observation count|histogram has a /i],
];

/** Matches "request too large" as worded by nginx, Thanos, Mimir, VictoriaMetrics and gRPC backends (5xx). */
const tooLarge =
  /(request|message|body|entity|payload) (is )?too (large|big)|message larger than max|max-write-(message|request-data-item)-size|too big (un)?packed request|maxInsertRequestSize/i;

function retryAfterMillis(header: string | undefined, wallMillis: number): number {
  if (header === undefined) return 0;
  const millis = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - wallMillis;
  return Math.min(Math.max(0, millis || 0), retryAfterMillisMax);
}

/** The cap on `Retry-After`, so that sending resumes soon if the receiver recovers earlier than it said. */
const retryAfterMillisMax = 10 * 60 * 1000;
