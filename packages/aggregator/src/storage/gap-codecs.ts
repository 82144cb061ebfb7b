/**
 * How a window's gaps and missed samples are stored in a checkpoint. After an outage every series has one,
 * so they are rows in a flat list of numbers, which is several times faster to write than records.
 * The strings and the order of the columns in this file are the stored format: keep them.
 */
import type { Gap } from "../aggregate/kinds/accumulator.ts";
import { histogramCodec } from "../aggregate/value-codecs.ts";
import { type Codec, list, map, number, optional, record, text } from "../model/record-codec.ts";

type HistogramGap = Pick<Gap, "histogram" | "series">;

const cells: Codec<readonly number[]> = { write: (values) => values, read: list(number).read };

const table = record<{
  cells: readonly number[];
  histograms: Map<number, HistogramGap> | undefined;
}>({
  cells: ["cells", cells],
  histograms: [
    "histograms",
    optional<Map<number, HistogramGap>>(
      map(
        number,
        record<HistogramGap>({
          histogram: ["histogram", optional(histogramCodec)],
          series: ["series", text],
        }),
      ),
    ),
  ],
});

/** The codec of `Window.gaps`. */
export const gapsCodec: Codec<Map<number, Gap>> = {
  write: (gaps) => {
    const all: number[] = [];
    let histograms: Map<number, HistogramGap> | undefined;
    gaps.forEach((gap, row) => {
      all.push(row, gap.increase, gap.fromMillis, gap.toMillis, gap.intervalMillis, +gap.isLate);
      if (gap.histogram !== undefined) (histograms ??= new Map()).set(row, gap);
    });
    return table.write({ cells: all, histograms });
  },
  read: (stored) => {
    const { cells: all, histograms } = table.read(stored);
    return readRows(all, 6, (row, cell) => {
      const { histogram, series = "" } = histograms?.get(row) ?? {};
      return {
        increase: cell(1),
        histogram,
        series,
        fromMillis: cell(2),
        toMillis: cell(3),
        intervalMillis: cell(4),
        isLate: cell(5) === 1,
      };
    });
  },
};

/** The codec of `Window.missed`. */
export const missedCodec: Codec<Map<number, number>> = {
  write: (missed) => {
    const all: number[] = [];
    missed.forEach((count, dueMillis) => all.push(dueMillis, count));
    return all;
  },
  read: (stored) => readRows(cells.read(stored), 2, (_, cell) => cell(1)),
};

/** Reads rows of `width` numbers into a map, by their first number. @throws TypeError if one is cut off. */
function readRows<T>(
  all: readonly number[],
  width: number,
  valueOf: (key: number, cell: (column: number) => number) => T,
): Map<number, T> {
  const rows = new Map<number, T>();
  for (let at = 0; at < all.length; at += width) {
    const cell = (column: number): number => number.read(all[at + column]);
    rows.set(cell(0), valueOf(cell(0), cell));
  }
  return rows;
}
