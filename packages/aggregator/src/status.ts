import {
  type AggregatorState,
  type AggregatorStatus,
  splitHistogramsWarning,
} from "@quorate/placement/internal";
import { type Clock, redactUrl } from "@quorate/platform";
import type { Matcher } from "@quorate/rule-store";
import { formatDuration } from "@quorate/rules";
import type { LayoutWatch } from "./remote-write/layout-watch.ts";
import type { RemoteWriter, RemoteWriterStatus } from "./remote-write/remote-writer.ts";
import type { Replica, ReplicaOptions } from "./replica/replica.ts";

/** The parts of an instance that its status and its metrics describe. */
export interface StatusSources {
  readonly clock: Clock;
  readonly replica: Replica;
  readonly matcher: Matcher;
  readonly layout: LayoutWatch;
  readonly writers: readonly RemoteWriter[];
}

/** How long `/status` waits for the store. The doctor waits five seconds for `/status`. */
export const statusDeadlineMillis = 2_000;

const maxLeftOutMetrics = 10;

/** Builds an instance's report about itself, for `/status` and the metrics. */
export class Status {
  readonly #options: ReplicaOptions;
  readonly #sources: StatusSources;

  constructor(options: ReplicaOptions, sources: StatusSources) {
    this.#options = options;
    this.#sources = sources;
  }

  /** The body of `/status`. @remarks Reads the current leader from etcd or Quorate. */
  async report(warnings: readonly string[]): Promise<AggregatorStatus> {
    const { pipeline, shardSet, queue, shardSetNumber, placement } = this.#sources.replica;
    const aggregation = pipeline?.aggregation;
    const { replica } = this.#sources;
    const leader = replica.isStoreSilent
      ? undefined
      : await replica.leader({ deadlineMillis: statusDeadlineMillis }).catch(() => undefined);
    const { oldRulesMillis } = replica;
    return {
      id: this.#options.id,
      shardSet: shardSetNumber ?? null,
      placementVersion: placement?.version ?? null,
      state: this.state(),
      storeProblem: this.#sources.replica.storeProblem,
      oldRulesSeconds: oldRulesMillis && Math.floor(oldRulesMillis / 1_000),
      startProblem: replica.startProblem,
      sameIdAt: shardSet?.duplicateIds.urls ?? [],
      leader: leader === undefined ? null : { ...leader, url: redactUrl(leader.url) },
      fencingToken: shardSet?.fencingToken ?? null,
      settings: {
        originals: this.#options.passesOriginals ? "send" : "drop",
        latenessSeconds: this.#options.latenessMillis / 1_000,
        storagePolicies: this.#options.storagePolicies ?? [],
      },
      layout: this.#sources.layout.status,
      windows: aggregation?.closed.map(([windowMillis, closedMillis]) => ({
        window: durationOf(windowMillis),
        closedUntil: timeOf(closedMillis),
        sentUntil: timeOf(shardSet?.sentMillis(windowMillis)),
        lagSeconds: this.lagMillis(windowMillis, closedMillis) / 1_000,
      })),
      series: aggregation?.seriesCount,
      outputs: [...(aggregation?.outputCounts.values() ?? [])].reduce((a, b) => a + b, 0),
      samples: pipeline?.tally.samples,
      refusedSamples: pipeline?.tally.rejected,
      lastRefusedMillis: pipeline?.tally.lastRejectedMillis,
      queue: {
        samples: queue?.samples,
        bytes: queue?.sizeBytes,
        ageSeconds: (queue?.ageMillis ?? 0) / 1_000,
      },
      comparison: this.#sources.replica.comparison,
      leftOut: [...(aggregation?.leftOutMillis ?? [])]
        .sort(([, one], [, other]) => other - one)
        .slice(0, maxLeftOutMetrics)
        .map(([metric, lastMillis]) => ({
          metric,
          increase: aggregation?.leftOut.get(metric) ?? 0,
          lastMillis,
        })),
      budgets: pipeline?.budgets.status(),
      budgetTotal: pipeline?.budgets.total,
      receivers: this.receivers(),
      warnings: [
        ...warnings,
        ...this.receivers().flatMap((receiver) => receiver.warnings),
        ...(pipeline?.collisions ?? []),
        ...[(placement && splitHistogramsWarning(placement.placement)) ?? []].flat(),
        ...[pipeline?.diskProblem ?? []].flat(),
      ],
      rules: this.#sources.matcher.status,
    };
  }

  /** The status of each receiver. Receivers whose redacted URLs are equal get a number to tell them apart. */
  receivers(): readonly RemoteWriterStatus[] {
    const all = this.#sources.writers.map(({ status }) => status);
    return all.map((status, index) => {
      const alike = all.slice(0, index).filter(({ url }) => url === status.url).length;
      return alike === 0 ? status : { ...status, url: `${status.url} (${alike + 1})` };
    });
  }

  state(): AggregatorState {
    const { pipeline, isReady, shardSet } = this.#sources.replica;
    if (pipeline?.isReady !== true) return "starting";
    if (pipeline.diskProblem !== undefined) return "waiting for the disk";
    if (!isReady) return "waiting for the store";
    return shardSet?.isLeading === true ? "leader" : "follower";
  }

  /** How long the oldest unsent results of a window length are overdue, beyond the lateness. */
  lagMillis(windowMillis: number, closedMillis: number): number {
    // No window has been closed yet, as in the first seconds after a start.
    if (!Number.isFinite(closedMillis)) return 0;
    const endMillis =
      this.#sources.replica.queue?.oldestEndMillis(windowMillis) ?? closedMillis + windowMillis;
    const { clock } = this.#sources;
    return Math.max(0, clock.wallMillis() - this.#options.latenessMillis - endMillis);
  }
}

/** Formats milliseconds as a duration such as `1m`. */
export function durationOf(millis: number): string {
  return formatDuration(BigInt(millis) * 1_000_000n);
}

function timeOf(millis: number | undefined): string | null {
  return millis === undefined || !Number.isFinite(millis) ? null : new Date(millis).toISOString();
}
