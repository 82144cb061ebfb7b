/** What Quorate is to reach beside etcd, and whether it does. */
import { rowWith, type Ratios, type RowSummary } from "./summary.ts";
import type { Spread } from "./statistics.ts";

/** One number of a row and its bound. */
export interface Target {
  readonly row: string;
  readonly members: number;
  /**
   * A ratio to etcd, the longest stall of Quorate's event loop in milliseconds (V3), or a detail.
   */
  readonly of: keyof Ratios | "stall" | "added MiB" | "slowest Put ms";
  readonly sense: "at least" | "at most";
  readonly bound: number;
}

/** Every target, in the order of the table. */
export const targets: readonly Target[] = [
  ...[1, 3].flatMap((members) => [
    atLeast("put-1", members, "rate", 1.3),
    atMost("put-1", members, "cpu", 1 / 1.5),
    atMost("put-1", members, "p99", 1),
    atLeast("put-100x1", members, "rate", 3),
    atMost("put-100x1", members, "cpu", 1 / 4),
    atMost("put-100x1", members, "slowest", 1),
    atMost("put-100x1", members, "peak", 1.5),
    atLeast("put-100x100", members, "rate", 6),
    atMost("put-100x100", members, "cpu", 1 / 8),
    atMost("put-open-loop", members, "p99", 1),
    atMost("put-open-loop", members, "slowest", 1),
    atLeast("range-100x10", members, "rate", 6),
    atMost("range-100x10", members, "cpu", 1 / 8),
    atMost("range-100x10", members, "slowest", 1),
    atLeast("list-1000", members, "rate", 4),
    atMost("list-1000", members, "cpu", 1 / 6),
    atLeast("txn-100x1", members, "rate", 3),
    atMost("txn-100x1", members, "cpu", 1 / 4),
    atLeast("mix-100x1", members, "rate", 3),
    atMost("mix-100x1", members, "cpu", 1 / 4),
    atMost("watch-1000", members, "cpu", 1 / 4),
    atLeast("keep-alive-20000", members, "rate", 3),
    atMost("keep-alive-20000", members, "cpu", 1 / 3),
    atLeast("start-first-second", members, "rate", 1.3),
    atMost("start-first-second", members, "cpu", 1 / 1.5),
    atMost("start-100x1", members, "slowest", 1),
    atMost("start-open-loop", members, "slowest", 1),
  ]),
  atMost("many-keys-load", 1, "peak", 1),
  atMost("many-keys-pages", 1, "peak", 1),
  atLeast("many-keys-restart", 1, "rate", 1),
  atMost("many-keys-restart", 1, "peak", 1),
  atLeast("many-keys-restart-orderly", 1, "rate", 1),
  atMost("many-keys-restart-orderly", 1, "peak", 1),
  ...["gigabytes-snapshot", "gigabytes-snapshot-restarted"].flatMap((row) => [
    atMost(row, 1, "added MiB", 100),
    atMost(row, 1, "slowest Put ms", 100),
  ]),
  atMost("gigabytes-new-member", 1, "cpu", 2),
  atMost("gigabytes-compaction", 1, "slowest Put ms", 100),
  atMost("watchers-10000", 1, "stall", 100),
  atMost("leases-100000", 1, "stall", 100),
  atMost("connections-10000", 1, "stall", 100),
];

/** With TLS or users, a row has to keep this much of the ratio to etcd that it has without. */
const keptShareMin = 0.8;

/** How a row stands to one of its targets. */
export interface Verdict {
  readonly target: Target;
  readonly client: string;
  /** The measured value; undefined when there was nothing to compare with. */
  readonly found: Spread | undefined;
  /** By which part of the bound it is missed, 0 when it is met; undefined as `found`. */
  readonly shortBy: number | undefined;
  /** Peers at which the client had no processor time left: the store was not the limit. */
  readonly fullClients: readonly string[];
  /** Operations that failed at Quorate: then nothing can be met. */
  readonly failures: number;
}

/** From this share of its processor on, a client counts as the bottleneck. */
export const fullClientShare = 0.93;

/**
 * Judges rows, in the order of the targets. Rows without a target are not in it. Then come the rows
 * with TLS and with users, whose targets follow from the same rows without.
 */
export function judge(rows: readonly RowSummary[]): readonly Verdict[] {
  const verdicts = targets.flatMap((target) =>
    rows
      .filter(({ row, members }) => row === target.row && members === target.members)
      .map((row) => verdictOf(row, target)),
  );
  const keptVerdicts = rows.flatMap(({ row, members, client, ratios: { rate } }) => {
    if (rate === undefined) return [];
    const names = [rowWith("tls", row), rowWith("auth", row)];
    return rows
      .filter((other) => names.includes(other.row))
      .filter((other) => other.members === members && other.client === client)
      .map((other) =>
        verdictOf(other, atLeast(other.row, members, "rate", rate.median * keptShareMin)),
      );
  });
  return [...verdicts, ...keptVerdicts];
}

function verdictOf(row: RowSummary, target: Target): Verdict {
  const found = figureOf(row, target.of);
  return {
    target,
    client: row.client,
    found,
    shortBy: found === undefined ? undefined : shortBy(found.median, target),
    fullClients: row.peers
      .filter(({ generatorShare }) => generatorShare >= fullClientShare)
      .map(({ peer }) => peer),
    failures: row.peers.find(({ peer }) => peer === "quorate")?.failures ?? 0,
  };
}

function figureOf({ peers, ratios }: RowSummary, of: Target["of"]): Spread | undefined {
  if (of !== "stall" && of !== "added MiB" && of !== "slowest Put ms") return ratios[of];
  const own = peers.find(({ peer }) => peer === "quorate");
  const figure = of === "stall" ? own?.loopDelayMaxMillis : own?.details[of];
  if (figure === undefined || Number.isNaN(figure)) return undefined;
  return { median: figure, min: figure, max: figure };
}

function shortBy(value: number, { sense, bound }: Target): number {
  return Math.max(0, sense === "at least" ? 1 - value / bound : value / bound - 1);
}

function atLeast(row: string, members: number, of: Target["of"], bound: number): Target {
  return { row, members, of, sense: "at least", bound };
}

function atMost(row: string, members: number, of: Target["of"], bound: number): Target {
  return { row, members, of, sense: "at most", bound };
}
