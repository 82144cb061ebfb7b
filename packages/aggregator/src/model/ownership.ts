import { isOwnedAt, type Instance, type Placement, type Shard, shardOf } from "@quorate/placement";
import { type SeriesKey, withoutType } from "@quorate/samples";

/** A shard set that has given shards away. */
export interface FormerOwner {
  readonly shardSet: number;
  /** The windows that begin then or later are not its own. */
  readonly cutoverMillis: number;
}

/** When a shard set passes samples on as they came. */
interface PassThroughPeriod {
  readonly fromMillis: number;
  readonly untilMillis: number;
  readonly former?: FormerOwner;
}

const always: readonly PassThroughPeriod[] = [{ fromMillis: -Infinity, untilMillis: Infinity }];

/**
 * Which metrics an instance makes, as its placement says: those of its shard set, so that replicas
 * always agree, even before one takes the place of another. Without a placement, it makes all.
 */
export class Ownership {
  readonly #id: string;
  #shardCount = 0;
  /** By id; an instance may give a shard away and get it back later. */
  #shards: ReadonlyMap<number, readonly Shard[]> | undefined;
  #shardSet: number | undefined = 0;
  #formerOwners: readonly FormerOwner[] = [];
  #periods: readonly PassThroughPeriod[] = always;

  constructor(id: string) {
    this.#id = id;
  }

  /** The set of replicas that it belongs to; undefined if the placement does not have it. */
  get shardSet(): number | undefined {
    return this.#shardSet;
  }

  /** Equal as long as {@link Ownership.has} says the same. */
  get signature(): string {
    if (this.#shards === undefined) return "all";
    return `${[...this.#shards.keys()].sort((a, b) => a - b).join()} of ${this.#shardCount}`;
  }

  /** Who made some of the metrics until lately. Their last windows have to arrive first. */
  get formerOwners(): readonly FormerOwner[] {
    return this.#formerOwners;
  }

  /** Who passed samples on before us. */
  get formerPassThroughOwners(): readonly FormerOwner[] {
    return this.#periods.flatMap(({ former }) => former ?? []);
  }

  /** @param placement - Undefined if there is none. */
  update(placement: Placement | undefined): void {
    this.#shardCount = placement?.shardCount ?? 0;
    this.#formerOwners = [];
    this.#periods = always;
    this.#shards = undefined;
    this.#shardSet = 0;
    if (placement === undefined) return;
    const { instances } = placement;
    this.#shardSet = instances.find(({ id }) => id === this.#id)?.shardSet;
    const shards = instances
      .filter(({ shardSet }) => shardSet === this.#shardSet)
      .flatMap((instance) => instance.shards);
    this.#formerOwners = formerOwnersOf(shards, this.#shardSet, instances);
    this.#periods = passThroughPeriodsOf(this.#shardSet, instances);
    const byId = new Map<number, Shard[]>();
    for (const shard of shards) byId.set(shard.id, [...(byId.get(shard.id) ?? []), shard]);
    this.#shards = byId;
  }

  /** Whether it makes a metric at any time, so that samples for it count. */
  has(key: SeriesKey): boolean {
    return this.#shards?.has(this.#shardOf(key)) ?? true;
  }

  /** Whether it makes the metric for the window that begins then. */
  owns(key: SeriesKey, startMillis: number): boolean {
    if (this.#shards === undefined) return true;
    const shards = this.#shards.get(this.#shardOf(key)) ?? [];
    return shards.some((shard) => isOwnedAt(shard, startMillis));
  }

  /** Whether samples of that time are passed on by us. */
  passesThrough(atMillis: number): boolean {
    return this.#periods.some((each) => each.fromMillis <= atMillis && atMillis < each.untilMillis);
  }

  #shardOf(key: SeriesKey): number {
    return shardOf(withoutType(key), this.#shardCount);
  }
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
 * One set does it at a time, because receivers refuse samples of a series that come out of order: the
 * one with the lowest number of those that own anything.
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
