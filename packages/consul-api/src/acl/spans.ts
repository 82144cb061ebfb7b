/** Sets of the store's keys, as half-open intervals of bytes. */
import { prefixEnd } from "@quorate/client";

/** The keys from `begin` up to, but without, `end`. */
export interface Span {
  readonly begin: Uint8Array;
  readonly end: Uint8Array;
}

/** The keys with a prefix, which must not be empty. */
export function spanBelow(prefix: string): Span {
  const begin = Buffer.from(prefix);
  return { begin, end: prefixEnd(begin) };
}

/** One key. */
export function spanOf(key: string | Uint8Array): Span {
  const begin = Buffer.from(key);
  return { begin, end: Buffer.concat([begin, Buffer.of(0)]) };
}

/** The same keys as disjoint spans in order, of which no two touch. */
export function merge(spans: readonly Span[]): readonly Span[] {
  const merged: Span[] = [];
  for (const span of spans.toSorted((a, b) => Buffer.compare(a.begin, b.begin))) {
    const last = merged.at(-1);
    if (last === undefined || Buffer.compare(last.end, span.begin) < 0) merged.push(span);
    else if (Buffer.compare(last.end, span.end) < 0)
      merged[merged.length - 1] = { begin: last.begin, end: span.end };
  }
  return merged;
}

/** The parts of the spans that lie within another. */
export function clip(spans: readonly Span[], within: Span): readonly Span[] {
  return spans
    .map(({ begin, end }) => ({
      begin: Buffer.compare(begin, within.begin) > 0 ? begin : within.begin,
      end: Buffer.compare(end, within.end) < 0 ? end : within.end,
    }))
    .filter(({ begin, end }) => Buffer.compare(begin, end) < 0);
}

/** Whether merged spans hold all keys of another. */
export function covers(spans: readonly Span[], { begin, end }: Span): boolean {
  return spans.some(
    (each) => Buffer.compare(each.begin, begin) <= 0 && Buffer.compare(end, each.end) <= 0,
  );
}
