/**
 * A member's load during the last hour, for the console's charts. The member records it, because
 * the console's process runs only while somebody looks. It is kept in memory, so a restart clears
 * it.
 */
import { type Runtime, sleep } from "@quorate/platform";
import type { MemberInstruments } from "@quorate/telemetry";

/** The running totals and the present sizes of a member. */
export interface Reading {
  /** The number of requests for keys in each bucket of durations. */
  readonly requests: Buckets;
  /** The number of WAL syncs in each bucket of durations. */
  readonly syncs: Buckets;
  readonly processorSeconds: number;
  readonly memoryBytes: number;
  readonly databaseBytes: number | undefined;
}

/** A histogram in seconds. The last count is that of the values above all bounds. */
interface Buckets {
  readonly bounds: readonly number[];
  readonly counts: readonly number[];
}

/** The load between two readings. A percentile is absent if nothing was measured. */
export interface LoadPoint {
  /**
   * The Unix time of the later reading, rounded to the step so that all members have the same
   * times.
   */
  readonly atMillis: number;
  readonly requestsPerSecond: number;
  readonly requestP99Seconds: number | undefined;
  readonly syncP99Seconds: number | undefined;
  /** The processor time used per second; 1 is one whole core. */
  readonly processorCores: number;
  readonly memoryBytes: number;
  readonly databaseBytes: number | undefined;
}

const stepMillis = 10_000;
const hourMillis = 3_600_000;

/** Takes a reading every ten seconds, and keeps the 360 points of the last hour. */
export class LastHour {
  readonly #closed = new AbortController();
  #points: readonly LoadPoint[] = [];

  constructor(read: () => Reading, runtime: Pick<Runtime, "clock" | "timers">) {
    void this.#record(read, runtime);
  }

  /** The response of `/debug/last-hour`. The oldest point comes first. */
  report(): { readonly stepMillis: number; readonly points: readonly LoadPoint[] } {
    return { stepMillis, points: this.#points };
  }

  close(): void {
    this.#closed.abort();
  }

  async #record(
    read: () => Reading,
    { clock, timers }: Pick<Runtime, "clock" | "timers">,
  ): Promise<void> {
    let before = read();
    let beforeMillis = clock.monotonicMillis();
    const stepOfNow = (): number => Math.round(clock.wallMillis() / stepMillis) * stepMillis;
    while (
      await sleep(timers, stepOfNow() + stepMillis - clock.wallMillis(), this.#closed.signal)
    ) {
      const after = read();
      const afterMillis = clock.monotonicMillis();
      const atMillis = stepOfNow();
      // Points of the future are left from before the clock was set back.
      const kept = this.#points.filter(
        (point) => point.atMillis < atMillis && point.atMillis > atMillis - hourMillis,
      );
      const seconds = (afterMillis - beforeMillis) / 1_000;
      this.#points = [...kept, { atMillis, ...loadBetween(before, after, seconds) }];
      before = after;
      beforeMillis = afterMillis;
    }
  }
}

/** Reads the instruments and the process. It adds nothing to the path of a request. */
export function readingOf(
  instruments: MemberInstruments,
  databaseBytes: number | undefined,
): Reading {
  const requests = (["Range", "Put", "DeleteRange", "Txn"] as const).flatMap((type) =>
    (["true", "false"] as const).map((success) =>
      instruments.etcd_server_request_duration_seconds.with({ type, success }),
    ),
  );
  const { user, system } = process.cpuUsage();
  return {
    requests: sumOf(requests),
    syncs: sumOf([instruments.etcd_disk_wal_fsync_duration_seconds]),
    processorSeconds: (user + system) / 1e6,
    memoryBytes: process.memoryUsage.rss(),
    databaseBytes,
  };
}

function sumOf(all: readonly { bounds: Float64Array; counts: Float64Array }[]): Buckets {
  const counts = Array.from(all[0]?.counts ?? [], (_, at) =>
    all.reduce((sum, each) => sum + (each.counts[at] ?? 0), 0),
  );
  return { bounds: Array.from(all[0]?.bounds ?? []), counts };
}

function loadBetween(
  before: Reading,
  after: Reading,
  seconds: number,
): Omit<LoadPoint, "atMillis"> {
  const requests = increaseOf(before.requests, after.requests);
  return {
    requestsPerSecond: countOf(requests) / seconds,
    requestP99Seconds: p99Of(requests),
    syncP99Seconds: p99Of(increaseOf(before.syncs, after.syncs)),
    processorCores: (after.processorSeconds - before.processorSeconds) / seconds,
    memoryBytes: after.memoryBytes,
    databaseBytes: after.databaseBytes,
  };
}

function increaseOf(before: Buckets, { bounds, counts }: Buckets): Buckets {
  return { bounds, counts: counts.map((count, at) => count - (before.counts[at] ?? 0)) };
}

function countOf({ counts }: Buckets): number {
  return counts.reduce((sum, count) => sum + count, 0);
}

/** The 99th percentile, interpolated within its bucket as by Prometheus' `histogram_quantile`. */
function p99Of(buckets: Buckets): number | undefined {
  let rank = 0.99 * countOf(buckets);
  for (const [at, count] of buckets.counts.entries()) {
    const lower = buckets.bounds[at - 1] ?? 0;
    if (count > 0 && rank <= count)
      return lower + (((buckets.bounds[at] ?? lower) - lower) * rank) / count;
    rank -= count;
  }
  return undefined;
}
