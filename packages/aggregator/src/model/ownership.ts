import { isOwnedAt, type Instance, type Placement, type Shard, shardOf } from "@quorate/placement";
import { familyKeyOf } from "@quorate/planner";
import { type SeriesKey, withoutType } from "@quorate/samples";
import { mix } from "./mix.ts";

/** A shard set that has handed shards over to this one. */
export interface FormerOwner {
  readonly shardSet: number;
  /** Windows that begin at or after this time belong to the new owner. */
  readonly cutoverMillis: number;
}

/** A period in which a shard set is the one that forwards pass-through samples. */
interface PassThroughPeriod {
  readonly fromMillis: number;
  readonly untilMillis: number;
  readonly former?: FormerOwner;
}

/** The {@link Ownership.signature} of an instance without a placement. */
export const allShards = "all";

const always: readonly PassThroughPeriod[] = [{ fromMillis: -Infinity, untilMillis: Infinity }];

/**
 * Which output series an instance computes, according to the placement. An instance computes those
 * of its whole shard set, so that replicas agree even while one is replacing another. Without a
 * placement, it computes all of them.
 */
export class Ownership {
  /**
   * Whether routers send to this instance, so that it gets only the samples of its own output
   * series.
   */
  isDivided = false;
  #placement: Placement | undefined;
  #shardCount = 0;
  /**
   * Windows that begin at or after this time are sharded by histogram, and earlier ones by series.
   */
  #wholeHistogramsMillis = Infinity;
  /**
   * The shards of this instance's shard set, by shard id. An id has several entries if the shard
   * was given away and came back.
   */
  #shards: ReadonlyMap<number, readonly Shard[]> | undefined;
  #shardSet: number | undefined = 0;
  #cutoversMillis: readonly number[] = [];
  #cutoffsMillis: readonly number[] = [];
  #formerOwners: readonly FormerOwner[] = [];
  #periods: readonly PassThroughPeriod[] = always;

  /** The number of this instance's shard set; undefined if the instance is not in the placement. */
  get shardSet(): number | undefined {
    return this.#shardSet;
  }

  /** The placement that was last adopted; undefined if there is none. */
  get placement(): Placement | undefined {
    return this.#placement;
  }

  /** A text that changes whenever {@link Ownership.has} may give different results. */
  get signature(): string {
    if (this.#shards === undefined) return allShards;
    const shards = `${[...this.#shards.keys()].sort((a, b) => a - b).join()} of ${this.#shardCount}`;
    const millis = this.#wholeHistogramsMillis;
    return millis === Infinity ? shards : `${shards}, whole histograms from ${millis}`;
  }

  /**
   * The shard sets that handed shards over to this instance's set. Their last windows must reach
   * the receivers before this set's first ones.
   */
  get formerOwners(): readonly FormerOwner[] {
    return this.#formerOwners;
  }

  /** The times at which this instance's shard set may give output series to other sets. */
  get cutoffsMillis(): readonly number[] {
    return this.#cutoffsMillis;
  }

  /**
   * The shard sets that forwarded pass-through samples before this one, with or without routers.
   */
  get formerPassThroughOwners(): readonly FormerOwner[] {
    const direct = this.#periods.flatMap(({ former }) => former ?? []);
    return this.isDivided ? [...direct, ...this.#formerOwners] : direct;
  }

  /** Adopts a new placement, if there is one, and the number of the own shard set in it. */
  update(placement: Placement | undefined, shardSet: number | undefined): void {
    this.#placement = placement;
    this.#shardCount = placement?.shardCount ?? 0;
    this.#wholeHistogramsMillis = placement?.wholeHistogramsMillis ?? Infinity;
    this.#formerOwners = [];
    this.#cutoversMillis = [];
    this.#cutoffsMillis = [];
    this.#periods = always;
    this.#shards = undefined;
    this.#shardSet = shardSet;
    if (placement === undefined) return;
    const { instances } = placement;
    const shards = instances
      .filter((instance) => instance.shardSet === shardSet)
      .flatMap((instance) => instance.shards);
    this.#formerOwners = [
      ...formerOwnersOf(shards, this.#shardSet, instances),
      ...formerHistogramOwnersOf(shards, this.#shardSet, placement),
    ];
    this.#cutoversMillis = [...new Set(shards.map(({ cutoverMillis }) => cutoverMillis))];
    const cutoffs = [placement.wholeHistogramsMillis, ...shards.map((each) => each.cutoffMillis)];
    this.#cutoffsMillis = [...new Set(cutoffs)].flatMap((millis) => millis ?? []);
    this.#periods = passThroughPeriodsOf(this.#shardSet, instances);
    const byId = new Map<number, Shard[]>();
    for (const shard of shards) byId.set(shard.id, [...(byId.get(shard.id) ?? []), shard]);
    this.#shards = byId;
  }

  /**
   * Whether this instance's shard set owns an output series at any time of the placement, and so
   * must aggregate it.
   */
  has(key: SeriesKey): boolean {
    const shards = this.#shards;
    if (shards === undefined) return true;
    // While the placement is being upgraded, a series has one shard before the switch and one after
    // it.
    const times = [0, Number.MAX_SAFE_INTEGER];
    return times.some((atMillis) => shards.has(this.#shardOf(key, atMillis)));
  }

  /**
   * Whether this instance's shard set owns the shard of a series' hash at any time of the
   * placement.
   */
  hasShard(spread: number): boolean {
    return this.#shards?.has((spread >>> 0) % this.#shardCount) ?? true;
  }

  /**
   * Whether this instance's shard set owns an output series for the window that begins at
   * `startMillis`.
   */
  owns(key: SeriesKey, startMillis: number): boolean {
    if (this.#shards === undefined) return true;
    const shards = this.#shards.get(this.#shardOf(key, startMillis)) ?? [];
    return shards.some((shard) => isOwnedAt(shard, startMillis));
  }

  /**
   * This shard set's latest cut-over before `endMillis`, or 0. Undefined unless routers send here.
   */
  routedSince(endMillis: number): number | undefined {
    if (!this.isDivided) return undefined;
    return Math.max(0, ...this.#cutoversMillis.filter((millis) => millis < endMillis));
  }

  /**
   * Whether this instance's shard set forwards the pass-through samples that have the timestamp
   * `atMillis`.
   */
  passesThrough(atMillis: number): boolean {
    return this.#periods.some((each) => each.fromMillis <= atMillis && atMillis < each.untilMillis);
  }

  /** Whether this shard set may give pass-through series to another within `millis` of a time. */
  cedesAround(atMillis: number, millis: number): boolean {
    const isNear = (cutoffMillis: number): boolean => Math.abs(cutoffMillis - atMillis) < millis;
    return (
      this.#cutoffsMillis.some(isNear) || this.#periods.some((each) => isNear(each.untilMillis))
    );
  }

  /**
   * The cut-over at which a pass-through sample's series came to this shard set; 0 if there was
   * none.
   *
   * @param spread - The series' {@link spreadOfLabels}; undefined unless a router has split the
   *   request.
   */
  movedMillis(spread: number | undefined, atMillis: number): number {
    if (spread === undefined)
      return (
        this.#periods.findLast((each) => each.fromMillis <= atMillis)?.former?.cutoverMillis ?? 0
      );
    let millis = 0;
    for (const { cutoverMillis } of this.#shards?.get(spread % this.#shardCount) ?? [])
      if (cutoverMillis <= atMillis) millis = Math.max(millis, cutoverMillis);
    return millis;
  }

  #shardOf(key: SeriesKey, startMillis: number): number {
    const isWhole = startMillis >= this.#wholeHistogramsMillis;
    return shardOf(isWhole ? shardKeyOf(key) : withoutType(key), this.#shardCount);
  }
}

/**
 * The labels of an output series that decide its shard, in a placement that keeps histograms whole.
 */
export function shardKeyOf(key: SeriesKey): SeriesKey {
  return withoutType(familyKeyOf(key));
}

/**
 * Mixes the hash of a series' labels. Changing this would move pass-through series between shard
 * sets.
 */
export function spreadOfLabels(layout: Int32Array, place: number): number {
  return mix(Math.imul(layout[place] ?? 0, 0x9e37_79b1) ^ (layout[place + 1] ?? 0)) >>> 0;
}

/** When a placement begins to keep histograms whole, a shard set may get series from any other. */
function formerHistogramOwnersOf(
  shards: readonly Shard[],
  shardSet: number | undefined,
  { instances, wholeHistogramsMillis: cutoverMillis = 0 }: Placement,
): readonly FormerOwner[] {
  if (cutoverMillis === 0 || !shards.some((each) => isOwnedAt(each, cutoverMillis))) return [];
  const owners = instances
    .filter((instance) => instance.shards.some((each) => isOwnedAt(each, cutoverMillis - 1)))
    .map((instance) => instance.shardSet);
  return [...new Set(owners)]
    .filter((former) => former !== shardSet)
    .map((former) => ({ shardSet: former, cutoverMillis }));
}

function formerOwnersOf(
  shards: readonly Shard[],
  shardSet: number | undefined,
  instances: readonly Instance[],
): readonly FormerOwner[] {
  const found = new Map<string, FormerOwner>();
  for (const { source, cutoverMillis } of shards) {
    const former = instances.find(({ id }) => id === source)?.shardSet;
    if (cutoverMillis === 0 || former === undefined || former === shardSet) continue;
    found.set(`${former} ${cutoverMillis}`, { shardSet: former, cutoverMillis });
  }
  return [...found.values()];
}

/**
 * The periods in which a shard set forwards pass-through samples. Only one set does so at a time,
 * because receivers reject out-of-order samples: the set with the lowest number among those that
 * own shards.
 */
function passThroughPeriodsOf(
  shardSet: number | undefined,
  instances: readonly Instance[],
): readonly PassThroughPeriod[] {
  const all = instances.flatMap((instance) => instance.shards);
  const instants = all.flatMap(({ cutoverMillis, cutoffMillis = 0 }) => [
    cutoverMillis,
    cutoffMillis,
  ]);
  const periods: PassThroughPeriod[] = [];
  let last: number | undefined;
  for (const atMillis of [...new Set(instants)].sort((one, other) => one - other)) {
    const owners = instances.filter(({ shards }) =>
      shards.some((each) => isOwnedAt(each, atMillis)),
    );
    const next = Math.min(...owners.map((owner) => owner.shardSet));
    if (next === last) continue;
    const ended = last === shardSet ? periods.pop() : undefined;
    if (ended !== undefined) periods.push({ ...ended, untilMillis: atMillis });
    if (next === shardSet) {
      const former =
        last === undefined ? {} : { former: { shardSet: last, cutoverMillis: atMillis } };
      const fromMillis = last === undefined ? -Infinity : atMillis;
      periods.push({ fromMillis, untilMillis: Infinity, ...former });
    }
    last = next;
  }
  return periods;
}
