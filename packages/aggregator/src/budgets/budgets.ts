/**
 * Decides which series receivers get. A series that has a place keeps it; a new one gets a place if
 * its pool is below its share, or may borrow:
 *
 * ```text
 * inputs ─► aggregation ─► results ──────┐
 *               └────────► pass-through ─┴─► budgets ─► receivers
 * ```
 *
 * Budgets come after the aggregation, so totals never depend on them. Only the leader admits
 * series; its followers get the admissions from the log.
 */
import type { Placement, PoolStatus } from "@quorate/placement";
import type { Clock } from "@quorate/platform";
import { type CompiledRules, defaultNamespace } from "@quorate/rules";
import { lookbackMillis } from "../aggregate/counter.ts";
import type { SeriesRef } from "../series/series-ref.ts";
import type { Candidate } from "./candidate.ts";
import { HeldShards } from "./held-shards.ts";
import { Ledger } from "./ledger.ts";
import {
  countedFlag,
  endedFlag,
  epochMask,
  epochShift,
  kindOf,
  kinds,
  kindShift,
  outputFlag,
  place,
} from "./places.ts";
import { keyOfPool, type Pool, type PoolName } from "./pool.ts";
import { type ActiveBudget, PoolFinder, type PoolMatch } from "./pool-finder.ts";
import { isScrapeReport, metricOf } from "./scrape-reports.ts";

export interface BudgetsOptions {
  /**
   * The maximum number of places that are assigned before a budget's cut-over, or kept for ended
   * series.
   */
  readonly maxSeries: number;
  readonly clock: Clock;
  readonly ownership: {
    readonly placement: Placement | undefined;
    readonly shardSet: number | undefined;
  };
  rules(): ReadonlyMap<string, CompiledRules>;
}

/** How long a pool counts as exceeded after its last rejection. */
export const exceededMillis: number = lookbackMillis;
const tickMillis = 10_000;
/** The most pools of one budget with `per`. Further values share one more. */
const maxPools = 1_000;
const maxRejectedMetrics = 1_000;
const otherValue = "__other__";
const maxFinderBytes = 32 * 1024 * 1024;
/** The part of a share that is kept for the outputs of a rule that replaces rejected series. */
const outputReserve = 0.1;

export class Budgets {
  readonly ledger: Ledger = new Ledger((pool) => this.#configure(pool));
  /** The time of the last call of {@link Budgets.begin}. */
  nowMillis = 0;
  /** When a sender last wrote to this instance without a router. */
  directMillis: number = -Infinity;
  readonly #options: BudgetsOptions;
  #active: readonly ActiveBudget[] = [];
  #total: number | undefined;
  #finder: PoolFinder | undefined;
  /** The number of pools of each budget. */
  readonly #poolCounts = new Map<string, number>();
  /** When budgets or held shards change next. */
  #untilMillis = -Infinity;
  #epoch = 0;
  #tickedMillis = -Infinity;
  #hasTraffic = false;

  constructor(options: BudgetsOptions) {
    this.#options = options;
  }

  /** The setting `--max-series`. */
  get maxSeries(): number {
    return this.#options.maxSeries;
  }

  /** The number of series up to which pools may borrow; undefined if no budget sets one. */
  get total(): number | undefined {
    return this.#total;
  }

  /** A number that changes whenever series may belong to other pools. */
  get epoch(): number {
    return this.#epoch;
  }

  /** Must be called after each change of rules or shards. */
  invalidate(): void {
    this.#untilMillis = -Infinity;
  }

  /** Brings the budgets up to date, before a batch or a flush. @returns Whether there are any. */
  begin(): boolean {
    this.nowMillis = this.#options.clock.wallMillis();
    if (this.nowMillis >= this.#untilMillis) this.#update();
    if ((this.#finder?.sizeBytes ?? 0) > maxFinderBytes) this.#finder = undefined;
    return this.#active.length > 0;
  }

  /** Reports that a request has arrived, so that series which it lacks count as silent. */
  noteTraffic(isEverywhere: boolean): void {
    this.#hasTraffic = true;
    if (isEverywhere) this.directMillis = this.nowMillis;
  }

  /** Frees the places of silent series when that is due. Call it every second or more often. */
  maintain(): void {
    const monotonicMillis = this.#options.clock.monotonicMillis();
    if (!this.begin() || monotonicMillis - this.#tickedMillis < tickMillis) return;
    this.#tickedMillis = monotonicMillis;
    if (this.#hasTraffic) this.ledger.tick += 1;
    this.#hasTraffic = false;
    this.#sweep();
  }

  /** The pool of a series; undefined if no budget counts or limits the series. */
  poolOf(series: SeriesRef): PoolMatch | undefined {
    if (isScrapeReport(series)) return undefined;
    this.#finder ??= new PoolFinder(this.#active, (name) => this.#poolWithin(name));
    return this.#finder.find(series);
  }

  /** @returns The pool that has no place for the series; undefined if the receivers may get it. */
  // Hot: once for each series that a receiver gets, if there are budgets.
  admit(candidate: Candidate): Pool | undefined {
    const { places, tick } = this.ledger;
    let at = places.find(candidate.low, candidate.high);
    const state = at < 0 ? 0 : (places.slots[at + place.state] ?? 0);
    const isSame =
      (state & epochMask) === this.#epoch << epochShift &&
      (kindOf(state) === kinds.direct) === candidate.isEverywhere;
    const returns = candidate.hasValue && (state & endedFlag) !== 0;
    if (!isSame || returns || candidate.hasEnded) {
      const match = this.poolOf(candidate.series);
      if (match === undefined) {
        if (at >= 0) this.ledger.remove(at);
        return undefined;
      }
      // A sample that arrives after its staleness marker, or is sent twice, must not revive its
      // series.
      if (returns && !candidate.isOutput && candidate.atMillis < match.pool.endedMillis)
        return undefined;
      if (candidate.hasEnded)
        match.pool.endedMillis = Math.max(match.pool.endedMillis, candidate.atMillis);
      // Other series may have used the room of ended ones, so only one share of ended series may
      // return without a new admission. None may after a rule change, or a rollback would bring
      // back every series that a rule had ended.
      const isOutdated = !isSame && (state & epochMask) !== 0;
      if (returns && (isOutdated || match.pool.hasChurn(this.ledger.held.fraction))) {
        this.ledger.remove(at);
        at = -1;
      }
      // Pass a staleness marker unless the pool is rejecting series: a former owner may have
      // admitted its series.
      const mayEnter = candidate.hasValue
        ? this.#hasRoom(match, candidate.isOutput)
        : candidate.hasEnded && this.#isCalm(match.pool);
      if (at < 0 && !mayEnter) return match.isEnforced ? match.pool : undefined;
      at = this.#assign(candidate, match.pool, at, state & endedFlag);
    }
    if (!candidate.hasValue && !candidate.hasEnded) return undefined;
    const current = places.slots[at + place.state] ?? 0;
    if (((current & endedFlag) !== 0) !== candidate.hasEnded)
      this.ledger.setState(at, current ^ endedFlag);
    const silenceMillis = lookbackMillis + (candidate.hasEnded ? 0 : candidate.intervalMillis);
    places.slots[at + place.expiry] = tick + 1 + Math.ceil(silenceMillis / tickMillis);
    // Ended series count against no budget, so their places are limited here.
    if (candidate.hasEnded && places.size > this.maxSeries + this.ledger.used)
      this.ledger.remove(at);
    return undefined;
  }

  /** Counts samples that a pool had no place for. */
  noteRejection(pool: Pool, series: SeriesRef, samples: number): void {
    const metrics = pool.rejectedMetrics;
    const metric = metricOf(series);
    if (this.#isCalm(pool)) metrics.clear();
    if (metrics.size < maxRejectedMetrics || metrics.has(metric))
      metrics.set(metric, (metrics.get(metric) ?? 0) + samples);
    pool.rejectedSamples += samples;
    pool.rejectedMillis = this.nowMillis;
  }

  /**
   * What each pool has in this shard set; empty without budgets.
   *
   * @param labelOf - Returns the label that drives a metric's cardinality.
   */
  status(labelOf?: (metric: string) => string): readonly PoolStatus[] {
    if (!this.begin()) return [];
    return [...this.ledger.pools.values()].flatMap((pool) => {
      const { settings, name, isEnforced, rejectedSamples, rejectedMillis } = pool;
      if (settings === undefined) return [];
      const [[most] = [""]] = [...pool.rejectedMetrics].sort(([, one], [, other]) => other - one);
      const metric = Buffer.from(most, "latin1").toString();
      return {
        budget: name.budget,
        pool: name.value,
        share: settings.share ?? 0,
        limit: settings.limit,
        isEnforced,
        series: pool.sent(this.ledger.held.passesDirect),
        rejectedSamples,
        exceeded: this.#isCalm(pool)
          ? undefined
          : { lastMillis: rejectedMillis, metric, label: labelOf?.(metric) ?? "" },
      };
    });
  }

  #isCalm({ rejectedMillis }: Pool): boolean {
    return this.nowMillis - rejectedMillis >= exceededMillis;
  }

  #hasRoom({ pool, isEnforced }: PoolMatch, isOutput: boolean): boolean {
    const { ledger } = this;
    if (!isEnforced) return ledger.places.size < this.maxSeries;
    const { share = 0, limit } = pool.settings ?? {};
    // Series that have exploded hold their places for five minutes. The rule that answers them need
    // not wait.
    const isAnswer = isOutput && this.nowMillis - pool.rejectedPassThroughMillis < exceededMillis;
    const reserve = pool.changeReserve + (isAnswer ? outputReserve * share : 0);
    if (pool.used - pool.uncertainty(ledger.held.fraction) < share + reserve - 1e-6) return true;
    if (limit !== undefined && pool.used >= limit + reserve) return false;
    return this.#total === undefined ? limit !== undefined : ledger.used < this.#total + reserve;
  }

  /**
   * Puts a series into a pool.
   * @param at - The offset of its place; -1 if it has none.
   * @returns The offset.
   */
  #assign(candidate: Candidate, pool: Pool, at: number, flags: number): number {
    const [kind, spread] = candidate.locate();
    const state =
      pool.id |
      (kind << kindShift) |
      (this.#epoch << epochShift) |
      countedFlag |
      (candidate.isOutput ? outputFlag : 0) |
      flags;
    if (at < 0) return this.ledger.add(candidate.low, candidate.high, state, spread);
    this.ledger.setState(at, state);
    this.ledger.places.slots[at + place.spread] = spread;
    return at;
  }

  /** Reads the budgets that are in force, and those that take effect within five minutes. */
  #update(): void {
    const { nowMillis, ledger } = this;
    const { placement, shardSet } = this.#options.ownership;
    const versions = this.#options.rules().get(defaultNamespace)?.budgets ?? [];
    const current = versions
      .filter(
        (each) => each.fromMillis - lookbackMillis <= nowMillis && nowMillis < each.untilMillis,
      )
      .map((version) => ({ version, isEnforced: version.fromMillis <= nowMillis }));
    this.#active = current.filter(({ version }) => version.snapshot.budget.total === undefined);
    this.#total = current.find(
      ({ version, isEnforced }) => isEnforced && version.snapshot.budget.total !== undefined,
    )?.version.snapshot.budget.total;
    ledger.held = new HeldShards(placement, shardSet, nowMillis);
    const changes = [...this.#options.rules().values()].flatMap(changesOf);
    this.#untilMillis = versions
      .flatMap(({ fromMillis, untilMillis }) => [
        fromMillis - lookbackMillis,
        fromMillis,
        untilMillis,
      ])
      .concat(changes.flat())
      .reduce(
        (next, each) => (each > nowMillis && each < next ? each : next),
        ledger.held.untilMillis,
      );
    this.#epoch = (this.#epoch % (epochMask >> epochShift)) + 1;
    this.#finder = undefined;
    if (this.#active.length === 0) ledger.clear();
    for (const { version } of this.#active)
      if (version.snapshot.budget.per === undefined)
        ledger.poolOf({ budget: version.snapshot.name, value: "" });
    this.#poolCounts.clear();
    for (const pool of ledger.pools.values()) this.#configure(pool);
    this.#sweep();
    const isChanging = changes.some(([begin, end]) => begin <= nowMillis && nowMillis < end);
    for (const pool of ledger.pools.values()) {
      const isWithin = this.#isCalm(pool) || pool.used < (pool.settings?.share ?? 0);
      pool.changeReserve = isChanging && isWithin ? pool.outputs(ledger.held.fraction) : 0;
    }
  }

  #configure(pool: Pool): void {
    const { budget } = pool.name;
    const named = this.#active.filter(({ version }) => version.snapshot.name === budget);
    const active = named.find(({ isEnforced }) => isEnforced) ?? named[0];
    pool.settings = active?.version.snapshot.budget;
    pool.isEnforced = active?.isEnforced ?? false;
    this.#poolCounts.set(budget, (this.#poolCounts.get(budget) ?? 0) + 1);
  }

  #poolWithin(name: PoolName): Pool {
    const isFull = (this.#poolCounts.get(name.budget) ?? 0) >= maxPools;
    const isOther = isFull && !this.ledger.pools.has(keyOfPool(name));
    return this.ledger.poolOf(isOther ? { ...name, value: otherValue } : name);
  }

  /** Frees expired places, and forgets the pools that have nothing to show. */
  #sweep(): void {
    this.ledger.sweep();
    for (const pool of this.ledger.pools.values()) {
      const { settings, name, places } = pool;
      const isNamed = settings !== undefined && settings.per === undefined && name.value === "";
      if (isNamed || places > 0 || !this.#isCalm(pool)) continue;
      this.ledger.removePool(pool);
      this.#poolCounts.set(name.budget, (this.#poolCounts.get(name.budget) ?? 1) - 1);
      this.#finder = undefined;
    }
  }
}

/** For each version of a rule, the time from its end until its outputs have had their markers. */
function changesOf({ versions, aggregations }: CompiledRules): (readonly [number, number])[] {
  return [...versions, ...aggregations.versions].map(({ untilMillis, snapshot }) => {
    const intervalMillis = "aggregate" in snapshot ? snapshot.aggregate.intervalMillis : 0;
    return [untilMillis, untilMillis + intervalMillis + lookbackMillis];
  });
}
