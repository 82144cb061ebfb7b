/**
 * How a window's gaps are stored in a checkpoint. After an outage every series has one,
 * so they are rows in a flat list of numbers, which is several times faster to write than records.
 * The strings and the order of the columns in this file are the stored format: keep them.
 */
import { type Gap, GapTable } from "../aggregate/gap-table.ts";
import type { Debt } from "../aggregate/output.ts";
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
export const gapsCodec: Codec<GapTable> = {
  write: (gaps) => {
    const all: number[] = [];
    let histograms: Map<number, HistogramGap> | undefined;
    gaps.forEach((row, increase, gap) => {
      all.push(row, increase, gap.fromMillis, gap.toMillis, gap.intervalMillis, +gap.isLate);
      if (gap.histogram !== undefined) (histograms ??= new Map()).set(row, gap);
    });
    return table.write({ cells: all, histograms });
  },
  read: (stored) => {
    const { cells: all, histograms } = table.read(stored);
    const gaps = new GapTable();
    readRows(all, 6, (cell) => {
      const { histogram, series = "" } = histograms?.get(cell(0)) ?? {};
      gaps.set(cell(0), {
        increase: cell(1),
        histogram,
        series,
        fromMillis: cell(2),
        toMillis: cell(3),
        intervalMillis: cell(4),
        isLate: cell(5) === 1,
      });
    });
    return gaps;
  },
};

/** The codec of `SavedOutput.debts`. */
export const debtsCodec: Codec<readonly Debt[]> = list(
  record<Debt>({
    row: ["row", number],
    increase: ["increase", number],
    histogram: ["histogram", optional(histogramCodec)],
    series: ["series", text],
  }),
);

/** Reads rows of `width` numbers. @throws TypeError if one is cut off. */
function readRows(
  all: readonly number[],
  width: number,
  visit: (cell: (column: number) => number) => void,
): void {
  let at = 0;
  const cell = (column: number): number => number.read(all[at + column]);
  for (; at < all.length; at += width) visit(cell);
}
