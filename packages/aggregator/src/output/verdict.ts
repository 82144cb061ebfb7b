import { redactUrl } from "@quorate/platform";
import type { Answer } from "./receiver-connection.ts";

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

/** What an answer to a request means. */
export type Verdict =
  | { readonly kind: "accepted" }
  /** Some of the samples are refused for good. Prometheus has then stored none of the request. */
  | { readonly kind: "refused"; readonly cause: RefusalCause; readonly reason: string }
  /** The same request can be accepted later. */
  | { readonly kind: "failed"; readonly reason: string; readonly waitMillis: number }
  /** No request is accepted until somebody changes settings. */
  | { readonly kind: "misconfigured"; readonly reason: string };

/** @param wallMillis - The time now, for a `Retry-After` that is a date. */
export function judge({ status, headers, text }: Answer, wallMillis: number): Verdict {
  if (status >= 200 && status < 300) return { kind: "accepted" };
  const shown = text.length > 300 ? `${text.slice(0, 300)} ...` : text;
  const reason = `it answers ${status}${shown === "" ? "" : `: ${shown}`}`;
  const waitMillis = retryAfterMillis(headers["retry-after"], wallMillis);
  if (isInFuture(text)) return { kind: "failed", reason, waitMillis };
  // Some versions of Prometheus answer 500 to a sample that is too old.
  if (status <= 500) {
    const cause = causeIn(text);
    if (cause !== undefined) return { kind: "refused", cause, reason };
  }
  if (status >= 500 || status === 429 || status === 408) {
    return { kind: "failed", reason, waitMillis };
  }
  if (status === 400 || status === 409 || status === 413 || status === 422) {
    return { kind: "refused", cause: "other", reason };
  }
  const { location } = headers;
  return {
    kind: "misconfigured",
    reason: location === undefined ? reason : `${reason}; use ${redactUrl(location)}`,
  };
}

/**
 * Reads the answer to a request of version 2.
 *
 * @param samples - How many were sent.
 * @returns How many were refused, by cause. Undefined if the receiver does not know this version, or
 *   some of the samples can be accepted later.
 */
export function judgeParts(
  { status, headers, text }: Answer,
  samples: number,
): ReadonlyMap<RefusalCause, number> | undefined {
  const written = headers["x-prometheus-remote-write-samples-written"];
  const histograms = headers["x-prometheus-remote-write-histograms-written"] ?? 0;
  const isRead = (status >= 200 && status < 300) || status === 400;
  if (!isRead || typeof written !== "string" || isInFuture(text)) return undefined;
  const refused = new Map<RefusalCause, number>();
  let left = samples - Number(written) - Number(histograms);
  if (!Number.isInteger(left) || left > samples) return undefined;
  // One line for each sample, and a few for the receiver's own words.
  for (const line of text.split("\n", samples + 100)) {
    const cause = causeIn(line);
    if (cause === undefined || left <= 0) continue;
    refused.set(cause, (refused.get(cause) ?? 0) + 1);
    left -= 1;
  }
  return left > 0 ? refused.set("other", left) : refused;
}

/** Whether a receiver refuses a request only for its native histograms. */
export function refusesHistograms(reason: string): boolean {
  return /native histograms are disabled/i.test(reason);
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
  // To a histogram that it will never take, Prometheus 2 answers 500, too.
  ["other", /native histograms are disabled|histogram's observation count|histogram has a /i],
];

function retryAfterMillis(header: string | undefined, wallMillis: number): number {
  if (header === undefined) return 0;
  const millis = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - wallMillis;
  return Math.min(Math.max(0, millis || 0), retryAfterMillisMax);
}

/** A receiver that is back sooner is not kept waiting for long. */
const retryAfterMillisMax = 10 * 60 * 1000;
