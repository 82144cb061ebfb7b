/**
 * Interprets a receiver's responses. The status and the headers decide what happens to a request.
 * The text may quote any label, so it mostly just names the cause in statistics. There are two
 * exceptions: Mimir's 429, where only the error id distinguishes a series limit from a rate limit,
 * and a 500 whose text blames the data. Every other 5xx is retried without end.
 */
import { retryAfterMillis } from "@quorate/http";
import { redactUrl } from "@quorate/platform";
import type { ReceiverResponse } from "./receiver-connection.ts";

/**
 * Why a receiver rejects a sample:
 *
 * - `duplicate`: it has another value for that timestamp.
 * - `out-of-order`: it has a later sample of the series.
 * - `out-of-bounds`: it no longer accepts that timestamp for any series.
 * - `too-old`: the sample is older than its out-of-order window.
 * - `limit`: the tenant or the metric has too many series there.
 * - `queue-full`: it failed or was too slow, until other tenants or receivers needed the room in
 *   the queue.
 * - `other`: any other reason, which the writer's status shows.
 */
export type RefusalCause =
  | "duplicate"
  | "out-of-order"
  | "out-of-bounds"
  | "too-old"
  | "limit"
  | "queue-full"
  | "other";

/** Whether a rejection is expected for samples that a previous leader has already sent. */
export function isRepetition(cause: RefusalCause): boolean {
  return cause === "out-of-order" || cause === "duplicate";
}

/**
 * A response that rejects some samples for good. Prometheus stores nothing of such a remote-write
 * 1.0 request.
 */
export interface Rejected extends Problem {
  readonly kind: "rejected";
  readonly cause: RefusalCause;
  /**
   * `all`: all samples count as rejected, without a search. `size`: the request seems too large,
   * and its samples may be fine. `histograms`: the receiver seems to accept no native histograms.
   */
  readonly scope?: "histograms" | "all" | "size";
  /**
   * The numbers of rejected samples by cause, if the receiver has stored the others, as remote
   * write 2.0 allows, and has said how many.
   */
  readonly counts?: ReadonlyMap<RefusalCause, number> | undefined;
  /**
   * The total for the whole request that `counts` is a share of, if `counts` are series and not
   * samples.
   */
  readonly seriesCount?: number;
  /**
   * Whether the response is worded like that of Mimir, Cortex or Thanos, which store the valid
   * samples.
   */
  readonly keepsRest?: boolean;
  /** The time of the receiver's clock, from the header `Date`. */
  readonly receiverMillis?: number;
}

/** The meaning of a receiver's response. */
export type Outcome =
  /**
   * `isCopy`: Mimir or Cortex has discarded the samples, because it stores those of another
   * scraper.
   */
  | { readonly kind: "accepted"; readonly isCopy?: boolean }
  | Rejected
  /** A temporary failure: the same request may be accepted later. */
  | (Problem & {
      readonly kind: "failed";
      readonly waitMillis: number;
      /** The rejection that the text describes, although the status asks for a retry. */
      readonly suspected?: Rejected | undefined;
    })
  /** The receiver will accept no request until somebody changes a setting. */
  | (Problem & { readonly kind: "misconfigured" });

interface Problem {
  /** The HTTP status; undefined if there was no response. */
  readonly status: number | undefined;
  readonly reason: string;
}

/** Classifies a response by its status. `wallMillis` is needed if `Retry-After` is a date. */
export function classifyResponse(
  { status, headers, text }: ReceiverResponse,
  wallMillis: number,
): Outcome {
  if (status >= 200 && status < 300)
    return { kind: "accepted", isCopy: status === 202 && text.includes("replicas did not ") };
  const shown = text.length > 300 ? `${text.slice(0, 300)} ...` : text;
  const reason = `it responds with ${status}${shown === "" ? "" : `: ${shown}`}`;
  const receiverMillis = Date.parse(headers.date ?? "");
  const rejected = { kind: "rejected", status, cause: "other", reason, receiverMillis } as const;
  if (status === 413) return { ...rejected, scope: "size" };
  const described = rejectionIn(withoutLabels(text));
  if (status === 400 || status === 409 || status === 422)
    return { ...rejected, ...described, keepsRest: keepsRest(text), ...statedCounts(text) };
  // At its series limit, Mimir has stored the series it already knows. Thanos' 429 for that limit
  // stores nothing.
  if (status === 429 && withoutLabels(text).includes("(err-mimir-max-active-series)"))
    return { ...rejected, cause: "limit", keepsRest: true, ...statedCounts(text) };
  if (status >= 500 || status === 429 || status === 408) {
    // Prometheus 2 responds with 500 to some samples that it will never accept, and gRPC backends
    // with any 5xx to a request that is too large.
    const isSuspect = status === 500 || (status > 500 && described?.scope === "size");
    const suspected = isSuspect && described ? { ...rejected, ...described } : undefined;
    const waitMillis = retryAfterMillis(headers["retry-after"], wallMillis);
    return { kind: "failed", status, reason, waitMillis, suspected };
  }
  const { location } = headers;
  return {
    kind: "misconfigured",
    status,
    reason: location === undefined ? reason : `${reason}; use ${redactUrl(location)}`,
  };
}

/**
 * The number of samples and histograms that a receiver claims to have stored of a remote-write 2.0
 * request; undefined if the response does not say so.
 */
export function writtenOf({ status, headers }: ReceiverResponse): number | undefined {
  const counts = ["samples", "histograms", "exemplars"].map(
    (kind) => headers[`x-prometheus-remote-write-${kind}-written`],
  );
  const isRead = (status >= 200 && status < 300) || status === 400;
  if (!isRead || counts.every((count) => count === undefined)) return undefined;
  const written = Number(counts[0] ?? 0) + Number(counts[1] ?? 0);
  return Number.isInteger(written) && written >= 0 ? written : undefined;
}

/**
 * The outcome of a remote-write 2.0 request whose response headers leave `missing` samples
 * unconfirmed. In an error response, only Prometheus' headers are accurate: Mimir's count all
 * received samples, and Cortex's are 0.
 */
export function partialOutcome(response: ReceiverResponse, missing: number): Outcome {
  const outcome = classifyResponse(response, 0);
  if (outcome.kind === "accepted" && outcome.isCopy === true) return outcome;
  if (outcome.kind === "rejected" && (outcome.keepsRest === true || outcome.scope === "size"))
    return outcome;
  // Prometheus also responds with 400 if it has stored everything but an exemplar.
  if (missing <= 0)
    return response.text.startsWith("out of order exemplar") ? { kind: "accepted" } : outcome;
  const counts = new Map<RefusalCause, number>();
  let left = missing;
  // The response has one line for each rejected sample, and perhaps a few other lines.
  for (const line of response.text.split("\n", missing + 100)) {
    const cause = causeIn(withoutLabels(line));
    if (cause === undefined || left <= 0) continue;
    counts.set(cause, (counts.get(cause) ?? 0) + 1);
    left -= 1;
  }
  if (left > 0) counts.set("other", left);
  // A real loss is reported before a harmless repeat.
  const found = [...counts.keys()];
  const cause = found.find((each) => !isRepetition(each)) ?? found[0] ?? "other";
  if (outcome.kind === "rejected") return { ...outcome, cause, counts };
  const { status } = response;
  const reason = `it responds with ${status}, but has not stored ${missing} of the samples`;
  return { kind: "rejected", status, reason, cause, counts };
}

/** Removes quoted series from a text, since their labels may have any words. */
function withoutLabels(text: string): string {
  return text.slice(0, 4096).replace(/\{("[^"]*"[,=]|\w+=).*/g, "");
}

function keepsRest(text: string): boolean {
  const unquoted = text.slice(0, 4096).replace(/\{(.*\}|.*)/g, "");
  return /\(err-mimir-|\buser=\S+: |\badd \d+ (samples|series|exemplars): /.test(unquoted);
}

/**
 * Parses the number of rejected samples from Thanos, or of rejected series from Mimir at its series
 * limit.
 */
function statedCounts(text: string): Pick<Rejected, "counts" | "seriesCount"> {
  const unquoted = withoutLabels(text);
  const [, series, all] =
    /(\d+) series were rejected from this request of a total of (\d+)/.exec(unquoted) ?? [];
  if (Number(all) > 0)
    return { counts: new Map([["limit", Number(series)]]), seriesCount: Number(all) };
  const counts = new Map<RefusalCause, number>();
  for (const [, count, what, why = ""] of unquoted.matchAll(
    /\badd (\d+) (samples|series): ([^;]*)/g,
  )) {
    if (what === "series") return {};
    const cause = causeIn(why) ?? "other";
    counts.set(cause, (counts.get(cause) ?? 0) + Number(count));
  }
  return counts.size > 0 ? { counts } : {};
}

/**
 * The rejected samples of a request, by cause. Thanos counts them once per replica, so the counts
 * are capped at the size of the request.
 */
export function rejectedSamples(
  { counts, cause, seriesCount }: Rejected,
  samples: number,
): ReadonlyMap<RefusalCause, number> {
  if (counts === undefined) return new Map([[cause, samples]]);
  let left = samples;
  return new Map(
    [...counts].map(([each, count]) => {
      const own = Math.min(left, Math.round(seriesCount ? (count * samples) / seriesCount : count));
      left -= own;
      return [each, own];
    }),
  );
}

function rejectionIn(text: string): Pick<Rejected, "cause" | "scope"> | undefined {
  if (/native histograms are disabled/i.test(text)) return { cause: "other", scope: "histograms" };
  const cause = causeIn(text);
  if (cause !== undefined) return { cause };
  return tooLarge.test(text) ? { cause: "other", scope: "size" } : undefined;
}

function causeIn(text: string): RefusalCause | undefined {
  return causes.find(([, pattern]) => pattern.test(text))?.[0];
}

/**
 * The receivers' error messages. A text may match several, so real losses come before possible
 * duplicates.
 */
const causes: readonly (readonly [RefusalCause, RegExp])[] = [
  ["limit", /per-\w+ series limit/i],
  ["out-of-bounds", /out of bounds|too[ -]far[ -]in[ -](the )?future|timestamp too new/i],
  ["too-old", /too[ -]old|too[ -]far[ -]in[ -](the )?past/i],
  ["duplicate", /duplicate sample|sample-duplicate|duplicate[ -]timestamp/i],
  ["out-of-order", /out[ -]of[ -]order(?! labels| exemplar)/i],
  ["other", /histogram's observation count|histogram (has an?|spans specify) |: invalid sample/i],
];

/**
 * Matches "request too large" as worded by nginx, Thanos, Mimir, VictoriaMetrics and gRPC backends
 * (5xx).
 */
const tooLarge =
  /(request|message|body|entity|payload) (is )?too (large|big)|message larger than max|max-write-(message|request-data-item)-size|too big (un)?packed request|maxInsertRequestSize/i;
