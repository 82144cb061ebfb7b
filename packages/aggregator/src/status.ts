import {
  type AggregatorState,
  type AggregatorStatus,
  type CapacityStatus,
  type ReceiverStatus,
  splitHistogramsWarning,
} from "@quorate/placement";
import { type Clock, redactUrl } from "@quorate/platform";
import type { Matcher } from "@quorate/rule-store";
import { formatDuration } from "@quorate/rules";
import { capacityOf, countEnded, type Room } from "./capacity.ts";
import { idOf } from "./decide/election.ts";
import type { LayoutWatch } from "./remote-write/layout-watch.ts";
import type { RemoteWriter, RemoteWriterStatus } from "./remote-write/remote-writer.ts";
import type { Replica, ReplicaOptions } from "./replication/replica.ts";

/** The parts of an instance that its status and its metrics describe. */
export interface StatusSources {
  readonly clock: Clock;
  readonly replica: Replica;
  readonly matcher: Matcher;
  readonly layout: LayoutWatch;
  /** Returns the label that drives a metric's cardinality. */
  readonly labelOf?: (metric: string) => string;
  readonly writers: readonly RemoteWriter[];
  /** Returns the limits of the process, which change when its container is resized. */
  readonly room?: () => Room;
  /** Returns what the rules save; undefined unless this instance leads. */
  readonly savings?: () => AggregatorStatus["savings"];
}

/** How long `/status` waits for the store. The doctor waits five seconds for `/status`. */
export const statusDeadlineMillis = 2_000;

/** Builds an instance's report about itself, for `/status` and the metrics. */
export class Status {
  readonly #options: ReplicaOptions;
  readonly #sources: StatusSources;

  constructor(options: ReplicaOptions, sources: StatusSources) {
    this.#options = options;
    this.#sources = sources;
  }

  /** The body of `/status`. */
  report(warnings: readonly string[]): AggregatorStatus {
    const { log, shardSet, shardSetNumber, watch, senders, leadership } = this.#sources.replica;
    const { state, queue } = log ?? {};
    const aggregation = state?.aggregation;
    const { placement, oldRulesMillis } = watch;
    const { latest: known, candidates = [] } = shardSet?.keys ?? {};
    const hasLeader =
      !watch.isSilent && candidates.some(({ replica }) => replica === known?.leader);
    return {
      id: this.#options.id,
      shardSet: shardSetNumber ?? null,
      placementVersion: placement?.version ?? null,
      state: this.state(),
      storeProblem: this.#sources.replica.storeProblem,
      oldRulesSeconds: oldRulesMillis && Math.floor(oldRulesMillis / 1_000),
      startProblem: shardSet?.problem,
      sameIdAt: shardSet?.candidacy.sameIdAt ?? [],
      leader:
        known !== undefined &&
        (hasLeader ||
          shardSet?.isLeading === true ||
          (watch.isSilent && shardSet?.isFollowing === true))
          ? { id: idOf(known.leader), url: redactUrl(known.url) }
          : null,
      fencingToken: shardSet?.leadership?.leader.term ?? null,
      inSync: known?.members.map(idOf),
      lostStateMillis: shardSet?.lostStateMillis,
      windowsWaitFor: leadership?.waitsFor,
      lateSenders: this.lateSenders(),
      newestSampleAgeSeconds: leadership && state?.deliveries.newestAgeSeconds(senders.now),
      settings: {
        originals: this.#options.passesOriginals ? "send" : "drop",
        latenessSeconds: this.#options.latenessMillis / 1_000,
        storagePolicies: this.#options.storagePolicies ?? [],
      },
      layout: this.#sources.layout.status,
      windows: aggregation?.closed.map(([windowMillis, closedMillis]) => ({
        window: durationOf(windowMillis),
        closedUntil: timeOf(closedMillis),
        sentUntil: timeOf(this.#sentMillis(windowMillis, closedMillis)),
        lagSeconds: this.lagMillis(windowMillis, closedMillis) / 1_000,
      })),
      series: aggregation?.seriesCount,
      outputs: this.#outputs(),
      savings: this.#sources.savings?.(),
      capacity: this.capacity(),
      passed: this.passed(),
      samples: senders.tally.samples,
      refusedSamples: senders.tally.rejected,
      lastRefusedMillis: senders.tally.lastRejectedMillis,
      queue: {
        samples: queue?.samples,
        bytes: queue?.sizeBytes,
        ageSeconds: (queue?.ageMillis ?? 0) / 1_000,
      },
      budgets: state?.budgets.status(this.#sources.labelOf),
      budgetTotal: state?.budgets.total,
      receivers: this.receivers(),
      warnings: [
        ...warnings,
        ...this.receivers().flatMap((receiver) => receiver.warnings),
        ...(leadership?.closer.collisions ?? []),
        ...(leadership?.closer.fastRules ?? []),
        ...[leadership?.closer.backlog?.warning ?? []].flat(),
        ...[(placement && splitHistogramsWarning(placement.placement)) ?? []].flat(),
        ...[log?.diskProblem ?? []].flat(),
      ],
      rules: this.#sources.matcher.status,
    };
  }

  /** How many input series the instance can hold. */
  capacity(): CapacityStatus | undefined {
    const { replica, room } = this.#sources;
    if (room === undefined) return undefined;
    const table = replica.log?.state.aggregation.table;
    const held = table && {
      series: table.index.size,
      outputs: this.#outputs(),
      indexFullness: table.index.fullness,
    };
    // A follower has its leader's limit.
    const { maxSeries } = replica.log?.state.config?.settings ?? this.#options;
    const capacity = capacityOf(maxSeries, room(), held);
    return capacity.limit === "max-series" && table
      ? { ...capacity, endedSeries: countEnded(table) }
      : capacity;
  }

  /** The series that rules match, but do not aggregate; undefined unless this instance leads. */
  passed(): AggregatorStatus["passed"] {
    const { leadership, senders, log } = this.#sources.replica;
    return leadership && log?.state.aggregation.binder.passed.counts(senders.clock.wallMillis());
  }

  /**
   * The senders that are behind, unless our overload is the cause; undefined unless this instance
   * leads.
   */
  lateSenders(): AggregatorStatus["lateSenders"] {
    const { leadership, senders, log } = this.#sources.replica;
    return (
      leadership && (leadership.isOverloaded ? [] : log?.state.deliveries.lateSenders(senders.now))
    );
  }

  /**
   * The status of each receiver. Receivers whose redacted URLs are equal get a number to tell them
   * apart.
   */
  receivers(): readonly (RemoteWriterStatus & Pick<ReceiverStatus, "freshness">)[] {
    const { leadership } = this.#sources.replica;
    const all = this.#sources.writers.map(({ name, status }) => ({
      ...status,
      freshness: leadership?.freshness?.of(name, leadership.waitsFor),
    }));
    return all.map((status, index) => {
      const alike = all.slice(0, index).filter(({ url }) => url === status.url).length;
      return alike === 0 ? status : { ...status, url: `${status.url} (${alike + 1})` };
    });
  }

  state(): AggregatorState {
    const { log, waitsForStore, isReady, shardSet, leadership } = this.#sources.replica;
    if (log === undefined || (log.isEmpty && leadership === undefined)) return "starting";
    if (log.diskProblem !== undefined) return "waiting for the disk";
    if (waitsForStore) return "waiting for the store";
    if (shardSet?.isLeading === true) return "leader";
    if (isReady || shardSet === undefined) return "follower";
    return shardSet.isFollowing ? "catching up" : "waiting for the leader";
  }

  /** How long the oldest unsent results of a window length are overdue, beyond the lateness. */
  lagMillis(windowMillis: number, closedMillis: number): number {
    // No window has been closed yet, as in the first seconds after a start.
    if (!Number.isFinite(closedMillis)) return 0;
    const endMillis =
      this.#sources.replica.log?.queue.oldestEndMillis(windowMillis) ?? closedMillis + windowMillis;
    const { clock } = this.#sources;
    return Math.max(0, clock.wallMillis() - this.#options.latenessMillis - endMillis);
  }

  #outputs(): number {
    const counts = this.#sources.replica.log?.state.aggregation.outputCounts.values() ?? [];
    return [...counts].reduce((a, b) => a + b, 0);
  }

  /** The end of the last window of which nothing waits in the queue. */
  #sentMillis(windowMillis: number, closedMillis: number): number {
    const oldestMillis = this.#sources.replica.log?.queue.oldestEndMillis(windowMillis);
    return Math.min(closedMillis, (oldestMillis ?? Infinity) - windowMillis);
  }
}

/** Formats milliseconds as a duration such as `1m`. */
export function durationOf(millis: number): string {
  return formatDuration(BigInt(millis) * 1_000_000n);
}

function timeOf(millis: number | undefined): string | null {
  return millis === undefined || !Number.isFinite(millis) ? null : new Date(millis).toISOString();
}
