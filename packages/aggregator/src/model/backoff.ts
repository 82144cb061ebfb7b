/** How long senders pause before they retry a request, with their default settings. */
import type { PackedInput } from "@quorate/samples";
import { senderRetryMillis } from "./times.ts";

/**
 * Pauses grow by a factor, so the next one is at most the first, plus a share of the time since the
 * first failure.
 */
export type Backoff = readonly [firstMillis: number, share: number, maxMillis: number];

/**
 * More than the longest default pause between two tries: 45 s for the collector, and 66 s for
 * vmagent. A request that gets no response is repeated within this time too, by vmagent after 62 s.
 * So pass-through samples are held for no longer, which `deploy/alerts.yaml` relies on.
 */
export const longestPauseMillis = 70_000;

/** Each includes the sender's jitter, and time for the request itself. */
export const backoffs: Readonly<Record<"prometheus" | "unknown" | SlowSender, Backoff>> = {
  prometheus: [0, 1.1, senderRetryMillis],
  unknown: [0, 1.1, longestPauseMillis],
  vmagent: [1_500, 1.1, longestPauseMillis],
  collector: [8_000, 1.5, 50_000],
};

/** The senders that pause for longer than Prometheus, and go on with newer requests meanwhile. */
export type SlowSender = "vmagent" | "collector";

/** A request, with the kind of its sender. */
export type SenderInput = PackedInput & {
  readonly sender?: SlowSender | undefined;
  /** If the sender is a Prometheus, the host and the path to which it has written. */
  readonly prometheusUrl?: string | undefined;
};

/** The longest pause of a sender whose request has been failing for `failedMillis`. */
export function pauseOf([firstMillis, share, maxMillis]: Backoff, failedMillis: number): number {
  return Math.min(firstMillis + share * failedMillis, maxMillis);
}

/** A backoff that is at least as long as both. */
export function longerOf(one?: Backoff, other?: Backoff): Backoff | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  return [Math.max(one[0], other[0]), Math.max(one[1], other[1]), Math.max(one[2], other[2])];
}
