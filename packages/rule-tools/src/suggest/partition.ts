/** A division of numbered rows into groups. */
export interface Partition {
  /** Maps each row to the first row of its group, which identifies the group. */
  readonly firsts: Int32Array;
  /** The number of groups. */
  readonly count: number;
}

/**
 * Groups equal rows with a hash table. `isSame` decides, so hash collisions do not affect the
 * result.
 */
export function partition(
  rowCount: number,
  hashOf: (row: number) => number,
  isSame: (row: number, other: number) => boolean,
): Partition {
  const bits = 33 - Math.clz32(rowCount);
  const slots = new Int32Array(2 ** bits).fill(-1);
  const firsts = new Int32Array(rowCount);
  let count = 0;
  for (let row = 0; row < rowCount; row++) {
    let at = Math.imul(hashOf(row), 0x9e3779b1) >>> (32 - bits);
    let first: number;
    while ((first = slots[at] ?? -1) >= 0 && !isSame(row, first)) at = (at + 1) % slots.length;
    if (first < 0) {
      first = slots[at] = row;
      count += 1;
    }
    firsts[row] = first;
  }
  return { firsts, count };
}

/** Splits each group further, so that its rows also have the same value in `column`. */
export function refine({ firsts }: Partition, column: Int32Array): Partition {
  return partition(
    firsts.length,
    (row) => mix(mix(0, firsts[row] ?? 0), column[row] ?? 0),
    (row, other) => firsts[row] === firsts[other] && column[row] === column[other],
  );
}

/** Mixes a number into a running hash. */
export function mix(hash: number, value: number): number {
  const product = Math.imul(hash ^ (value + 1), 0x85ebca77);
  return product ^ (product >>> 15);
}
