import { withRoom } from "../series/interner.ts";
import type { ShardTable } from "./shard-table.ts";

/** The series of one batch that a shard set gets for one use. */
export class Lane {
  readonly shardSet: number;
  readonly use: "results" | "originals";
  /** Whether the shard set gets a part. One without series carries the batch's metadata. */
  isUsed = false;
  /** The first `count` entries are the indexes of the series in the batch. */
  indexes: Int32Array = new Int32Array(64);
  count = 0;
  samples = 0;

  constructor(shardSet: number, use: Lane["use"]) {
    this.shardSet = shardSet;
    this.use = use;
  }

  /** Adds a series, unless it is the last one already. */
  // Hot: test/bench/aggregator.
  add(index: number, samples: number): void {
    const { count } = this;
    if (count > 0 && this.indexes[count - 1] === index) return;
    if (count === this.indexes.length) this.indexes = withRoom(this.indexes, count + 1);
    this.indexes[count] = index;
    this.count = count + 1;
    this.samples += samples;
    this.isUsed = true;
  }

  /**
   * Takes over the series of another lane, in the order of the batch. A series in both counts twice
   * in `samples`.
   */
  absorb(other: Lane): void {
    const all = [this, other].flatMap(({ indexes, count }) => [...indexes.subarray(0, count)]);
    this.indexes = Int32Array.from(new Set(all)).sort();
    this.count = this.indexes.length;
    this.samples += other.samples;
    other.isUsed = false;
  }
}

/** The lanes of a table's shards. They are used for one batch after the other. */
export class Lanes {
  readonly table: ShardTable;
  /** The lanes of each shard, as in the table. */
  readonly results: readonly (readonly Lane[])[];
  readonly originals: readonly Lane[];
  readonly all: readonly Lane[];

  constructor(table: ShardTable) {
    const lanes = new Map<string, Lane>();
    const laneOf = (shardSet: number, use: Lane["use"]): Lane => {
      const lane = lanes.get(`${use} ${shardSet}`) ?? new Lane(shardSet, use);
      lanes.set(`${use} ${shardSet}`, lane);
      return lane;
    };
    this.table = table;
    this.results = table.results.map((sets) => sets.map((each) => laneOf(each, "results")));
    this.originals = table.originals.map((each) => laneOf(each, "originals"));
    this.all = [...lanes.values()];
  }

  clear(): void {
    for (const lane of this.all) {
      lane.isUsed = false;
      lane.count = lane.samples = 0;
    }
  }
}
