import { isUtf8 } from "node:buffer";
import type { BatchWriter } from "../batch-writer.ts";
import type { SkipReason } from "../input-counts.ts";
import { inputLimits } from "../input-limits.ts";
import type { Input } from "../sample-sink.ts";
import type { Scratch } from "../scratch.ts";
import { hasBoundLabel } from "./buckets.ts";
import { Entries, type Series, type StatsdSample } from "./entries.ts";
import { Families } from "./families.ts";
import { LabelEncoder } from "./label-encoder.ts";
import { find, type Line, type LineMetric, marks, parseLine, type Span } from "./line.ts";
import type { Layout, StatsdKind, StatsdMappings } from "./mappings.ts";
import { hashMember, parseNumber } from "./values.ts";

/**
 * Translates StatsD lines into remote write series, and writes those to `writer`. Invalid lines are
 * skipped and counted. They do not fail the request, because it holds lines from many senders.
 */
export function readStatsd(input: Input, writer: BatchWriter, scratch: Scratch): void {
  new StatsdReader(input, writer, scratch).read();
}

const kinds: ReadonlyMap<string, StatsdKind> = new Map([
  ["c", "delta"],
  ["g", "gauge"],
  ["ms", "timer"],
  ["h", "timer"],
  ["d", "timer"],
  ["s", "set"],
]);

/**
 * Maps a type's one or two letters, packed into an integer, to its kind. This avoids a string for
 * each line.
 */
const kindsByCode = new Map(
  Array.from(kinds, ([type, kind]) => [Buffer.from(type).readUIntBE(0, type.length), kind]),
);

/** The series that a metric's values are added to, with its mapping's scale and buckets. */
interface Target {
  readonly series: Series;
  readonly scale: number;
  /** The histogram buckets; undefined unless the values are timings that become a histogram. */
  readonly layout: Layout | undefined;
}

// Hot: runs for every StatsD line.
class StatsdReader {
  readonly #bytes: Buffer;
  readonly #receivedMillis: number;
  readonly #mappings: StatsdMappings | undefined;
  readonly #writer: BatchWriter;
  readonly #encoder: LabelEncoder;
  readonly #entries = new Entries();
  readonly #families = new Families();
  /** The skip reasons for which an example message has already been recorded. */
  readonly #explained = new Set<SkipReason>();
  /** The location of the line that is being read. */
  #span: Span = { begin: 0, end: 0 };
  /**
   * Caches the series that the current line's values go to, for each StatsD type, so that a line
   * with several metrics of one type encodes its labels only once.
   */
  #targets: { readonly kind: StatsdKind; readonly target: Target | undefined }[] = [];
  /**
   * The value that the running total `Entries.labelBytes` may reach during the current line. Above
   * it, the line has exceeded the limit on label bytes per line, and its other values are skipped.
   */
  #labelBytesMax = 0;

  constructor({ bytes, receivedMillis, statsd }: Input, writer: BatchWriter, scratch: Scratch) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#receivedMillis = receivedMillis;
    this.#mappings = statsd;
    this.#writer = writer;
    const room = scratch.take("labels", Math.min(2 * bytes.length, 2 ** 20));
    this.#encoder = new LabelEncoder(bytes, statsd === undefined ? "plain" : "exporter", room);
  }

  read(): void {
    const bytes = this.#bytes;
    const isText = isUtf8(bytes);
    for (let begin = 0; begin < bytes.length; begin++) {
      if (isBlank(bytes[begin])) continue;
      const found = bytes.indexOf(0x0a, begin);
      const next = found < 0 ? bytes.length : found;
      let end = next;
      while (isBlank(bytes[end - 1])) end--;
      this.#span = { begin, end };
      if (isText || isUtf8(bytes.subarray(begin, end))) this.#readLine();
      else this.#skip("is not UTF-8", "invalid-labels");
      begin = next;
    }
    this.#entries.writeTo(this.#writer);
    this.#families.writeTo(this.#writer);
  }

  #readLine(): void {
    const bytes = this.#bytes;
    const span = this.#span;
    if (bytes[span.begin] === 0x5f && /^_(e\{|sc\|)/.test(this.#text(span)))
      return this.#skip("is not a metric", "event");
    const line = parseLine(bytes, span, this.#mappings === undefined);
    if (line === undefined) return this.#skip('is not StatsD, expected "name:1|c"');
    if (line.wrongField !== undefined)
      return this.#skipPart("field", line.wrongField, "@rate, #tags, Ttime or name:value");
    if (this.#targets.length > 0) this.#targets = [];
    this.#labelBytesMax =
      this.#entries.labelBytes + inputLimits["bytes of labels in one StatsD line"];
    for (const metric of line.metrics) this.#readMetric(line, metric);
  }

  #readMetric(line: Line, { values, type, rate, time }: LineMetric): void {
    const bytes = this.#bytes;
    const kind = kindOf(bytes, type);
    if (kind === undefined) return this.#skipPart("type", type, "c, g, ms, h, d or s");
    let share = 1;
    if (rate !== undefined && (kind === "delta" || kind === "timer")) {
      share = parseNumber(bytes, rate.begin, rate.end) ?? 0;
      if (!(share > 0 && share <= 1 && 1 / share < Infinity))
        return this.#skipPart("rate", rate, "a number above 0, up to 1");
    }
    let timestampMillis = this.#receivedMillis;
    if (time !== undefined) {
      const seconds = this.#text(time);
      if (!/^\d{1,12}$/.test(seconds)) return this.#skipPart("time", time, "Unix seconds");
      timestampMillis = Number(seconds) * 1_000;
    }
    const target = this.#targetOf(line, kind);
    if (target === undefined) return;
    // If a statsd_exporter mapping file is in use, convert `ms` values to seconds, as that exporter
    // does. `ms` is the only StatsD type with two letters.
    const unit = this.#mappings !== undefined && type.end - type.begin === 2 ? 1_000 : 1;
    const divisor = kind === "delta" ? share : unit;
    const weight = kind === "timer" ? 1 / share : 1;
    for (let begin = values.begin, end = 0; begin <= values.end; begin = end + 1) {
      // Colons separate values, except in a set, whose member may contain colons (an IPv6 address,
      // for example).
      end = kind === "set" ? values.end : find(bytes, marks.colon, begin, values.end);
      const value = this.#valueOf(target, { begin, end }, divisor);
      if (value === undefined) continue;
      const isChange = kind === "gauge" && (bytes[begin] === 0x2b || bytes[begin] === 0x2d);
      if (!this.#add(target, { timestampMillis, value, weight, isChange }))
        return this.#skip("expands to too many series or samples, expected fewer");
    }
  }

  #add({ series, layout }: Target, sample: StatsdSample): boolean {
    const entries = this.#entries;
    if (entries.labelBytes > this.#labelBytesMax) return false;
    return layout === undefined
      ? entries.add(series, sample)
      : entries.observe(series, layout, sample);
  }

  /**
   * Parses and scales one value, or hashes a set's member. Returns undefined for an invalid value,
   * which is skipped.
   */
  #valueOf({ series: { kind }, scale }: Target, span: Span, divisor: number): number | undefined {
    const { begin, end } = span;
    if (kind === "set" && begin < end) return hashMember(this.#bytes, begin, end);
    const number = parseNumber(this.#bytes, begin, end);
    const value = ((number ?? 0) / divisor) * scale;
    if (number === undefined || (kind !== "gauge" && !Number.isFinite(value)))
      this.#skipPart("value", span, kind === "set" ? "a member" : "a number");
    else if (kind === "delta" && value < 0)
      this.#skipPart("value", span, "0 or more, since a counter only rises");
    else return value;
    return undefined;
  }

  /**
   * Finds the series for a line's metric of this kind; undefined if a mapping drops it or its
   * labels are invalid.
   */
  #targetOf(line: Line, kind: StatsdKind): Target | undefined {
    for (const known of this.#targets) if (known.kind === kind) return known.target;
    const target =
      this.#mappings === undefined
        ? this.#plainTarget(line, kind)
        : this.#mappedTarget(line, kind, this.#mappings);
    if (line.metrics.length > 1) this.#targets.push({ kind, target });
    return target;
  }

  #plainTarget({ name, nameRest, tags }: Line, kind: StatsdKind): Target {
    const encoder = this.#encoder;
    for (const list of tags) encoder.addTags(list);
    encoder.addName(name, nameRest);
    return { series: this.#entries.seriesOf(encoder.encode(), kind), scale: 1, layout: undefined };
  }

  #mappedTarget(line: Line, kind: StatsdKind, mappings: StatsdMappings): Target | undefined {
    let sent = this.#bytes.toString("utf8", line.name.begin, line.name.end);
    if (line.nameRest !== undefined)
      sent += this.#bytes.toString("utf8", line.nameRest.begin, line.nameRest.end);
    const { name, labels, treatment } = mappings.map(sent, kind);
    if (treatment.isDropped) return undefined;
    if (name.value.length === 0) {
      this.#skip("gets an empty name from its mapping", "invalid-labels");
      return undefined;
    }
    const encoder = this.#encoder;
    if (treatment.honorsLabels) for (const label of labels) encoder.add(label);
    for (const list of line.tags) encoder.addTags(list);
    if (line.container !== undefined) encoder.addContainer(line.container);
    if (!treatment.honorsLabels) for (const label of labels) encoder.add(label);
    encoder.add(name);
    const series = this.#entries.seriesOf(encoder.encode(), kind);
    const layout = kind === "timer" ? treatment.layout : undefined;
    if (layout !== undefined && series.counts === undefined && hasBoundLabel(series.labels)) {
      this.#skip('has the label "le", which its histogram needs for bounds', "invalid-labels");
      return undefined;
    }
    if (treatment.help !== undefined)
      this.#families.add(name, layout === undefined ? kind : "histogram", treatment.help);
    return { series, scale: treatment.scale, layout };
  }

  #skipPart(what: string, part: Span, expected: string): void {
    if (this.#explained.has("invalid-line")) this.#skip("");
    else this.#skip(`has the ${what} "${this.#text(part)}", expected ${expected}`);
  }

  /**
   * Counts the current line as skipped. A message is built only for the first line of each reason.
   */
  #skip(problem: string, reason: SkipReason = "invalid-line"): void {
    const isFirst = !this.#explained.has(reason);
    this.#explained.add(reason);
    this.#writer.skip(reason, isFirst ? `Line "${this.#text(this.#span)}" ${problem}` : "");
  }

  /** Decodes a span of the input, truncated to 100 bytes for use in messages. */
  #text({ begin, end }: Span): string {
    const shown = Math.min(end, begin + 100);
    return this.#bytes.toString("utf8", begin, shown) + (shown < end ? "…" : "");
  }
}

/**
 * Whether a byte is white space or a control character, including the NUL that some C clients
 * append.
 */
function isBlank(byte = 0): boolean {
  return byte <= 0x20;
}

function kindOf(bytes: Uint8Array, { begin, end }: Span): StatsdKind | undefined {
  const first = bytes[begin] ?? 0;
  if (end - begin === 1) return kindsByCode.get(first);
  const isPair = end - begin === 2 && first !== 0;
  return isPair ? kindsByCode.get((first << 8) | (bytes[begin + 1] ?? 0)) : undefined;
}
