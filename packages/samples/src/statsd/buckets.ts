import type { BatchWriter } from "../batch-writer.ts";
import { encodeLabels, field, type SeriesKey } from "../labels.ts";
import type { Layout } from "./mappings.ts";

/**
 * Builds a histogram's buckets with their `le` labels, and adds the bucket `+Inf`.
 *
 * @param bounds - The buckets' upper bounds, from lowest to highest.
 */
export function layoutOf(bounds: readonly number[]): Layout {
  return [...bounds.filter((bound) => bound < Infinity), Infinity].map((bound) => ({
    bound,
    label: Buffer.from(encodeLabels([{ name: "le", value: formatBound(bound) }]), "latin1"),
  }));
}

/**
 * Whether the encoded labels already include `le`, which would clash with the label of histogram
 * buckets.
 */
export function hasBoundLabel(labels: Uint8Array): boolean {
  return splitAt(keyOf(labels), "le").value !== undefined;
}

const delta = { kind: "delta" } as const;

/**
 * Accumulates one input's timer values into the deltas of a histogram's `_bucket`, `_sum` and
 * `_count` series.
 */
export class BucketCounts {
  readonly layout: Layout;
  readonly timestampMillis: number;
  readonly #labels: SeriesKey;
  /** The count of each bucket alone. `writeTo` makes the counts cumulative. */
  readonly #counts: number[];
  #sum = 0;

  constructor(labels: Uint8Array, layout: Layout, timestampMillis: number) {
    this.layout = layout;
    this.timestampMillis = timestampMillis;
    this.#labels = keyOf(labels);
    this.#counts = layout.map(() => 0);
  }

  observe(value: number, weight: number): void {
    let at = 0;
    while (value > (this.layout[at]?.bound ?? Infinity)) at++;
    this.#counts[at] = (this.#counts[at] ?? 0) + weight;
    this.#sum += value * weight;
  }

  /**
   * Writes the histogram's series, including empty buckets, because `histogram_quantile` needs
   * every bound.
   */
  writeTo(writer: BatchWriter): void {
    const name = splitAt(this.#labels, "__name__");
    const named = (suffix: string): SeriesKey => {
      const label = field(0x0a, "__name__") + field(0x12, `${name.value}${suffix}`);
      return name.before + field(0x0a, label) + name.after;
    };
    const end = (value: number): void => {
      writer.sample(this.timestampMillis, value);
      writer.endSeries(delta);
    };
    const around = splitAt(named("_bucket"), "le");
    const before = Buffer.from(around.before, "latin1");
    const after = Buffer.from(around.after, "latin1");
    let count = 0;
    for (const [at, { label }] of this.layout.entries()) {
      writer.beginSeries(before);
      writer.raw(label);
      writer.raw(after);
      end((count += this.#counts[at] ?? 0));
    }
    writer.beginSeries(named("_sum"));
    end(this.#sum);
    writer.beginSeries(named("_count"));
    end(count);
  }
}

function keyOf({ buffer, byteOffset, length }: Uint8Array): SeriesKey {
  return Buffer.from(buffer, byteOffset, length).toString("latin1");
}

/**
 * Splits a series key at a label name: the labels before it, its value if present, and the labels
 * after it.
 */
function splitAt(
  labels: SeriesKey,
  name: string,
): { readonly before: SeriesKey; readonly value: string | undefined; readonly after: SeriesKey } {
  let at = 0;
  /**
   * Moves `at` past a protobuf field's tag and length, and returns the offset where the field ends.
   */
  const enter = (): number => {
    let length = 0;
    for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
      byte = labels.charCodeAt(++at);
      length |= (byte & 0x7f) << shift;
    }
    return ++at + length;
  };
  let begin = 0;
  while (begin < labels.length) {
    at = begin;
    const end = enter();
    const nameEnd = enter();
    const found = labels.slice(at, nameEnd);
    if (found > name) break;
    if (found === name) {
      at = nameEnd;
      enter();
      const value = labels.slice(at, end);
      return { before: labels.slice(0, begin), value, after: labels.slice(end) };
    }
    begin = end;
  }
  return { before: labels.slice(0, begin), value: undefined, after: labels.slice(begin) };
}

/** Formats a bucket bound as Prometheus' Go client does: `0.005`, `1e-05`, `2.5e+06`, `+Inf`. */
function formatBound(bound: number): string {
  if (!Number.isFinite(bound)) return bound > 0 ? "+Inf" : "-Inf";
  const size = Math.abs(bound);
  if (size === 0 || (size >= 1e-4 && size < 1e6)) return String(bound);
  return bound.toExponential().replace(/(?<=e[-+])(?=\d$)/, "0");
}
