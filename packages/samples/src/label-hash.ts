import { type SeriesBatch, seriesLayout } from "./series-batch.ts";

/**
 * The hash is the same in every process and release: routers choose the shard of a pass-through
 * series by it, so changing it would move series between shard sets.
 */
const seed = 0x5bd1_e995;

/**
 * Hashes the encoded labels between `begin` and `end`, and writes the 64-bit hash to `into[place]`
 * and `into[place + 1]`. Each round reads eight bytes. Labels are always longer than that, so the
 * last round may overlap the one before.
 *
 * @returns Whether all bytes are ASCII. Checking this here saves a second pass.
 */
// Hot: runs once for each series.
export function hashLabels(
  view: DataView,
  begin: number,
  end: number,
  into: Int32Array,
  place: number,
): boolean {
  let low = seed | 0;
  let high = ~seed ^ (end - begin);
  let bits = 0;
  const last = (end - 8) | 0;
  for (let at = begin | 0; at < last; at = (at + 8) | 0) {
    const first = view.getInt32(at, true);
    const second = view.getInt32((at + 4) | 0, true);
    const a = Math.imul(low ^ first, 0x9e3779b1);
    const b = Math.imul(high ^ second, 0x85ebca77);
    bits |= first | second;
    low = (((a << 15) | (a >>> 17)) + b) | 0;
    high = ((b << 13) | (b >>> 19)) ^ low;
  }
  // The last round stands apart, since branches make the loop half as slow again.
  const first = view.getInt32(last, true);
  const second = view.getInt32(last + 4, true);
  const a = Math.imul(low ^ first, 0x9e3779b1);
  const b = Math.imul(high ^ second, 0x85ebca77);
  into[place] = low = (((a << 15) | (a >>> 17)) + b) | 0;
  into[place + 1] = ((b << 13) | (b >>> 19)) ^ low;
  return ((bits | first | second) & 0x80808080) === 0;
}

/**
 * Returns a batch's index of series (`layout`) with each series' label hash written into it. Unless
 * `isHashed` is true, every call computes the hashes again. They have had no final mixing step, so
 * the caller must mix their bits before using them as an index into a hash table.
 */
export function hashedLayoutOf({ bytes, layout, seriesCount, isHashed }: SeriesBatch): Int32Array {
  if (isHashed) return layout;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const { stride, labelsBegin, labelsEnd, hash } = seriesLayout;
  for (let at = 0; at < seriesCount * stride; at += stride)
    hashLabels(view, layout[at + labelsBegin] ?? 0, layout[at + labelsEnd] ?? 0, layout, at + hash);
  return layout;
}
