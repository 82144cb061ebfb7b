import { isOwnedAt, type Placement } from "@quorate/placement";

/**
 * The shards whose series a shard set counts at one time: those that it owns, or is about to own.
 */
export class HeldShards {
  /** The held part of all shards; 1 without a placement. */
  readonly fraction: number;
  /** The shard set that passes through what senders write to all instances. */
  readonly passingSet: number;
  readonly passesDirect: boolean;
  /** Whether the placement keeps the series of a histogram in one shard. */
  readonly keepsHistogramsWhole: boolean;
  /** When the answers of this object change. */
  readonly untilMillis: number;
  /** 1 for each held shard; empty if all series count. */
  readonly #held: Uint8Array;

  constructor(placement: Placement | undefined, shardSet: number | undefined, nowMillis: number) {
    const { instances = [], shardCount = 0, wholeHistogramsMillis = Infinity } = placement ?? {};
    const held = new Set(
      instances
        .filter((instance) => instance.shardSet === shardSet)
        .flatMap(({ shards }) => shards)
        .filter(({ cutoffMillis = Infinity }) => nowMillis < cutoffMillis)
        .map(({ id }) => id),
    );
    this.#held = new Uint8Array(held.size === 0 ? 0 : shardCount);
    for (const id of held) this.#held[id] = 1;
    this.fraction = held.size === 0 ? 1 : held.size / shardCount;
    const owners = instances.filter(({ shards }) =>
      shards.some((shard) => isOwnedAt(shard, nowMillis)),
    );
    this.passingSet = owners.length === 0 ? 0 : Math.min(...owners.map((each) => each.shardSet));
    this.passesDirect = placement === undefined || this.passingSet === shardSet;
    this.keepsHistogramsWhole = placement === undefined || wholeHistogramsMillis <= nowMillis;
    this.untilMillis = instances
      .flatMap(({ shards }) => shards)
      .flatMap(({ cutoverMillis, cutoffMillis = Infinity }) => [cutoverMillis, cutoffMillis])
      .concat(wholeHistogramsMillis)
      .reduce((next, each) => (each > nowMillis && each < next ? each : next), Infinity);
  }

  /** Whether the series with this hash is in a held shard. */
  has(spread: number): boolean {
    return this.#held.length === 0 || this.#held[(spread >>> 0) % this.#held.length] === 1;
  }
}
