/**
 * The places of all pools in one shard set, and what each pool has used. Time passes in ticks, and
 * only while samples arrive, so that an outage frees no place.
 */
import type { SavedPlaces } from "../model/saved-places.ts";
import { HeldShards } from "./held-shards.ts";
import {
  countedFlag,
  endedFlag,
  epochMask,
  kindOf,
  kinds,
  place,
  Places,
  poolMask,
} from "./places.ts";
import { keyOfPool, Pool, type PoolName } from "./pool.ts";

/** Chooses places by their pool, their kind and the hash that gives their shard. */
export type PlaceFilter = (pool: Pool, kind: number, spread: number) => boolean;

const { stride } = place;
const placesPerPart = 50_000;

export class Ledger {
  readonly places: Places = new Places();
  readonly pools: Map<string, Pool> = new Map();
  held: HeldShards = new HeldShards(undefined, 0, 0);
  tick = 0;
  /** The sum of what all pools have used. */
  used = 0;
  /**
   * The hashes of the places that have changed since {@link Ledger.takeChanges}; undefined on a
   * follower.
   */
  changed: number[] | undefined;
  /** The pools by id. No pool has the id 0, which marks an empty slot. */
  readonly #byId: (Pool | undefined)[] = [undefined];
  readonly #onPool: (pool: Pool) => void;

  /** @param onPool - Called with each new pool, to give it its settings. */
  constructor(onPool: (pool: Pool) => void) {
    this.#onPool = onPool;
  }

  poolOf(name: PoolName): Pool {
    const known = this.pools.get(keyOfPool(name));
    if (known !== undefined) return known;
    const free = this.#byId.indexOf(undefined, 1);
    const pool = new Pool(free < 0 ? this.#byId.length : free, name);
    this.#byId[pool.id] = pool;
    this.pools.set(pool.key, pool);
    this.#onPool(pool);
    return pool;
  }

  /** Forgets a pool that has no places. */
  removePool(pool: Pool): void {
    this.#byId[pool.id] = undefined;
    this.pools.delete(pool.key);
  }

  /** Gives a series a place. @returns Its offset. */
  add(low: number, high: number, state: number, spread: number): number {
    const at = this.places.add(low, high);
    this.places.slots[at + place.state] = state;
    this.places.slots[at + place.spread] = spread;
    this.#count(at, 1);
    this.#note(at);
    return at;
  }

  setState(at: number, state: number): void {
    const difference = state ^ (this.places.slots[at + place.state] ?? 0);
    if ((difference & ~(epochMask | countedFlag)) !== 0) this.#note(at);
    this.#count(at, -1);
    this.places.slots[at + place.state] = state;
    this.#count(at, 1);
  }

  remove(at: number): void {
    this.#count(at, -1);
    this.#note(at);
    this.places.remove(at);
  }

  /** Copies the places that have changed. A freed place is recorded with no time left. */
  takeChanges(): Omit<SavedPlaces, "part"> | undefined {
    const changed = this.changed?.splice(0) ?? [];
    if (changed.length === 0) return undefined;
    const { slots } = this.places;
    const positions = new Map<Pool, number>();
    const records = new Int32Array((changed.length / 2) * stride);
    for (let from = 0, to = 0; from < changed.length; from += 2, to += stride) {
      const [low = 0, high = 0] = [changed[from], changed[from + 1]];
      const at = this.places.find(low, high);
      const state = slots[at + place.state] ?? 0;
      const pool = at < 0 ? undefined : this.#byId[state & poolMask];
      records[to + place.low] = low;
      records[to + place.high] = high;
      if (pool === undefined) continue;
      if (!positions.has(pool)) positions.set(pool, positions.size);
      records[to + place.state] = (state & ~(poolMask | epochMask)) | (positions.get(pool) ?? 0);
      records[to + place.expiry] = Math.max(1, (slots[at + place.expiry] ?? 0) - this.tick);
      records[to + place.spread] = slots[at + place.spread] ?? 0;
    }
    const pools = [...positions.keys()].map(({ name }) => name);
    return { pools, records: new Uint8Array(records.buffer) };
  }

  /** Applies the result of the leader's {@link Ledger.takeChanges}. */
  applyChanges(changes: Omit<SavedPlaces, "part">): void {
    const pools = changes.pools.map((name) => this.poolOf(name));
    const records = new Int32Array(new Uint8Array(changes.records).buffer);
    for (let from = 0; from < records.length; from += stride) {
      const known = this.places.find(records[from] ?? 0, records[from + place.high] ?? 0);
      if (known >= 0) this.remove(known);
      const [state = 0, ticks = 0] = [records[from + place.state], records[from + place.expiry]];
      const pool = pools[state & poolMask];
      if (ticks === 0 || pool === undefined) continue;
      records[from + place.state] = (state & ~poolMask) | pool.id;
      records[from + place.expiry] = ticks + this.tick;
      this.#take(records, from);
    }
  }

  /** Frees expired places, and counts those in held shards. @remarks O(places) */
  sweep(): void {
    this.#removeWhere((at, state) => {
      const { slots } = this.places;
      const wanted = this.#withCounted(state, slots[at + place.spread] ?? 0);
      if (wanted !== state) this.setState(at, wanted);
      return (slots[at + place.expiry] ?? 0) <= this.tick;
    });
    this.places.shrink();
    this.used = 0;
    for (const pool of this.pools.values())
      this.used += pool.used = pool.estimate(this.held.fraction);
  }

  clear(): void {
    this.#removeWhere(() => true);
  }

  /**
   * Copies the places of some pools, or those of them that `isWanted` chooses. @remarks O(places)
   */
  save(pools: readonly Pool[], isWanted?: PlaceFilter): readonly SavedPlaces[] {
    const { slots } = this.places;
    const positions = new Map(pools.map((pool, position) => [pool, position]));
    const copy = new Int32Array(stride * pools.reduce((sum, { places }) => sum + places, 0));
    let length = 0;
    for (let at = 0; at < slots.length && length < copy.length; at += stride) {
      const state = slots[at + place.state] ?? 0;
      const pool = this.#byId[state & poolMask];
      const position = pool && positions.get(pool);
      if (pool === undefined || position === undefined) continue;
      if (isWanted?.(pool, kindOf(state), slots[at + place.spread] ?? 0) === false) continue;
      for (let column = 0; column < stride; column++)
        copy[length + column] = slots[at + column] ?? 0;
      copy[length + place.state] = (state & ~(poolMask | epochMask)) | position;
      copy[length + place.expiry] = (slots[at + place.expiry] ?? 0) - this.tick;
      length += stride;
    }
    const step = placesPerPart * stride;
    return Array.from({ length: Math.max(1, Math.ceil(length / step)) }, (_, part) => ({
      part: "places",
      pools: part === 0 ? pools.map(({ name }) => name) : [],
      records: new Uint8Array(
        copy.buffer,
        4 * part * step,
        4 * Math.min(step, length - part * step),
      ),
    }));
  }

  /**
   * Takes the places that `isTaken` chooses from a copy of {@link Ledger.save}.
   *
   * @param isReplaced - Chooses the own places that are given up unless the copy has them too.
   */
  adopt(parts: readonly SavedPlaces[], isTaken: PlaceFilter, isReplaced?: PlaceFilter): void {
    const pools = parts.flatMap((part) => part.pools).map((name) => this.poolOf(name));
    const taken = new Places();
    taken.reserve(parts.reduce((sum, { records }) => sum + records.length / 4 / stride, 0));
    for (const { records: bytes } of parts) {
      const records = new Int32Array(new Uint8Array(bytes).buffer);
      for (let from = 0; from < records.length; from += stride) {
        const state = records[from + place.state] ?? 0;
        const pool = pools[state & poolMask];
        if (pool === undefined || !isTaken(pool, kindOf(state), records[from + place.spread] ?? 0))
          continue;
        const to = taken.add(records[from] ?? 0, records[from + place.high] ?? 0);
        taken.slots[to + place.state] = (state & ~poolMask) | pool.id;
        taken.slots[to + place.expiry] = (records[from + place.expiry] ?? 0) + this.tick;
        taken.slots[to + place.spread] = records[from + place.spread] ?? 0;
      }
    }
    if (isReplaced !== undefined)
      this.#removeWhere((at, state) => {
        const { slots } = this.places;
        const pool = this.#byId[state & poolMask];
        if (pool === undefined || !isReplaced(pool, kindOf(state), slots[at + place.spread] ?? 0))
          return false;
        return taken.find(slots[at] ?? 0, slots[at + place.high] ?? 0) < 0;
      });
    this.places.reserve(taken.size);
    for (let from = 0; from < taken.slots.length; from += stride)
      if (taken.slots[from + place.state] !== 0) this.#take(taken.slots, from);
  }

  #note(at: number): void {
    const { slots } = this.places;
    this.changed?.push(slots[at + place.low] ?? 0, slots[at + place.high] ?? 0);
  }

  #take(source: Int32Array, from: number): void {
    const low = source[from] ?? 0;
    const high = source[from + place.high] ?? 0;
    const state = source[from + place.state] ?? 0;
    const spread = source[from + place.spread] ?? 0;
    const known = this.places.find(low, high);
    const at = known < 0 ? this.add(low, high, this.#withCounted(state, spread), spread) : known;
    const { slots } = this.places;
    if (known >= 0 && (state & endedFlag) !== 0)
      this.setState(at, (slots[at + place.state] ?? 0) | endedFlag);
    const ownExpiry = known < 0 ? 0 : (slots[at + place.expiry] ?? 0);
    slots[at + place.expiry] = Math.max(ownExpiry, source[from + place.expiry] ?? 0);
  }

  #withCounted(state: number, spread: number): number {
    const isHeld = kindOf(state) === kinds.direct || this.held.has(spread);
    return isHeld ? state | countedFlag : state & ~countedFlag;
  }

  /**
   * Removes the places for which `isGone` is true. It may be asked twice about a place that has
   * moved.
   */
  #removeWhere(isGone: (at: number, state: number) => boolean): void {
    const { slots } = this.places;
    for (let at = 0; at < slots.length;) {
      const state = slots[at + place.state] ?? 0;
      if (state !== 0 && isGone(at, state)) this.remove(at);
      else at += stride;
    }
  }

  #count(at: number, change: number): void {
    const { slots } = this.places;
    const state = slots[at + place.state] ?? 0;
    const pool = this.#byId[state & poolMask];
    if (pool === undefined) return;
    pool.places += change;
    if ((state & countedFlag) === 0) return;
    pool.count(state, change);
    const used = pool.estimate(this.held.fraction);
    this.used += used - pool.used;
    pool.used = used;
  }
}
