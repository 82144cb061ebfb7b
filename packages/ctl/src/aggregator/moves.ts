import { formatInstant } from "@quorate/operations";
import { groupShards, type Placement } from "@quorate/placement";
import { formatTable } from "../program/table.ts";

/** Shards that one instance is going to take over from another. */
export interface Move {
  readonly from: string;
  readonly to: string;
  readonly atMillis: number;
  readonly count: number;
  /** The shard numbers as ranges, such as `0-7,12`. */
  readonly shards: string;
}

/** The pending moves of a placement, the earliest first. */
export function movesOf({ instances }: Placement): readonly Move[] {
  const moves = instances.flatMap(({ id, shards }) =>
    groupShards(shards)
      .filter(({ state }) => state === "initializing")
      .map(({ source = "", cutoverMillis, count, ids }) => {
        return { from: source, to: id, atMillis: cutoverMillis, count, shards: ids };
      }),
  );
  return moves.sort((one, other) => one.atMillis - other.atMillis);
}

/** Formats moves as a table; returns an empty string if there are none. */
export function moveTable(moves: readonly Move[]): string {
  if (moves.length === 0) return "";
  return formatTable(
    ["moves at", "from", "to", "count", "shards"],
    moves.map(({ atMillis, from, to, count, shards }) => {
      return [formatInstant(atMillis), from, to, String(count), shorten(shards)];
    }),
  );
}

/** Truncates a list of shards, which can hold hundreds of ranges. */
function shorten(shards: string): string {
  return shards.length <= 40 ? shards : `${shards.slice(0, 40).replace(/,[^,]*$/, "")},...`;
}
