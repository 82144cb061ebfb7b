import { MessageBuffer } from "../message-buffer.ts";
import { Text } from "../text.ts";
import { marks, type Span, type TagList } from "./line.ts";
import type { ReadyLabel } from "./mappings.ts";

/**
 * The conventions for turning StatsD tags into labels. `plain` treats them like OTLP attributes
 * (`valid-names.ts`), and `exporter` follows statsd_exporter:
 *
 * ```text
 *            2xx:a      _id:a     a--b:c    cached         a:1,a:2
 * plain      key_2xx    key_id    a__b      cached="true"  a="1;2"
 * exporter   _2xx       _id       a_b       left out       a="2"
 * ```
 */
export type TagConvention = "plain" | "exporter";

/** The labels of a series, encoded as in a series key, with their hash. */
export interface EncodedLabels {
  readonly bytes: Uint8Array;
  /** A 30-bit hash of the labels. */
  readonly hash: number;
}

class Label {
  readonly name: Text;
  /** The tag's name as the client sent it; undefined if the label does not come from a tag. */
  readonly tag: Text | undefined;
  /**
   * The two separator bytes of the tag list, packed into one number: the high byte separates tags
   * (such as `,`), and the low byte separates a name from its value (such as `:`).
   */
  readonly dividers: number;
  value: Text;
  /**
   * The whole tag, name and value, as the client sent it; undefined if the label does not come from
   * a tag.
   */
  sent: Text | undefined = undefined;
  /**
   * The buffer in which this name and value were last encoded. `begin`, `end` and `hash` refer to
   * that copy.
   */
  encodedIn: MessageBuffer | undefined = undefined;
  begin = 0;
  end = 0;
  hash = 0;

  constructor(name: Text, value: Text, tag?: Text, dividers = 0) {
    this.name = name;
    this.tag = tag;
    this.dividers = dividers;
    this.value = value;
  }
}

const underscore = 0x5f;
const dash = 0x2d;
/** The most labels that are sorted by insertion sort, which is too slow for longer lists. */
const fewLabels = 24;
/**
 * The size at which a new buffer for encoded labels is started, so that unused old ones can be
 * freed.
 */
const encodedBytesMax = 1024 * 1024;
const nameLabel = Text.of("__name__");
const containerLabel = Text.of("container_id");
const keyPrefix = Buffer.from("key_");
const trueValue = Text.of("true");
const noText = Text.of("");
/**
 * Maps each byte to its replacement in a valid name. UTF-8 continuation bytes map to 0 and are
 * dropped.
 */
const nameBytes = Uint8Array.from({ length: 256 }, (_, byte) =>
  /\w/.test(String.fromCharCode(byte)) ? byte : byte >>> 6 === 2 ? 0 : underscore,
);

/**
 * Encodes the labels of one StatsD line at a time, without allocating strings. Add the labels, then
 * call `encode`.
 *
 * Clients usually send the same tags in the same order on each line, so the previous line's labels
 * are kept. Label names are sanitised and sorted again only if they differ from the previous
 * line's, and a label is encoded and hashed again only if its value has changed.
 */
// Hot: runs for every StatsD line.
export class LabelEncoder {
  readonly #input: DataView;
  readonly #isPlain: boolean;
  /**
   * The current line's labels, in the order they were added. Elements from index `#count` on are
   * left over from earlier lines.
   */
  readonly #labels: Label[] = [];
  #count = 0;
  /** The previous line's labels, sorted by name. Reset to undefined when a label name changes. */
  #sorted: readonly Label[] | undefined;
  #hasRepeatedNames = false;
  /** Caches the most recent metric name, as sent and after sanitising. */
  #metric = { sent: noText, valid: noText };
  /** The buffer that holds sanitised label and metric names. */
  #names = new Uint8Array(0);
  #namesView = viewOf(this.#names);
  #namesEnd = 0;
  #encoded: MessageBuffer;

  /**
   * @param input - The StatsD lines. The parts that become labels must be valid UTF-8.
   * @param room - The initial buffer for encoded labels.
   */
  constructor(input: Uint8Array, convention: TagConvention, room?: ArrayBuffer) {
    this.#input = viewOf(input);
    this.#isPlain = convention === "plain";
    this.#encoded = new MessageBuffer(room);
  }

  addTags({ begin, end, separator, equals }: TagList): void {
    const input = this.#input;
    const dividers = (separator << 8) | equals;
    const skipsHash = !this.#isPlain && equals === marks.colon;
    for (let at = begin; at < end;) {
      if (skipsHash && input.getUint8(at) === marks.hash) at++;
      const before = this.#labels[this.#count];
      const known = before?.dividers === dividers ? before : undefined;
      if (known?.sent !== undefined && this.#isWhole(known.sent, at, end, separator)) {
        this.#count += 1;
        at += known.sent.length + 1;
      } else at = this.#readTag(known, at, end, dividers) + 1;
    }
  }

  /** Adds a label. It overrides any label of the same name that was added earlier for this line. */
  add({ name, value }: ReadyLabel): void {
    const known = this.#labels[this.#count];
    if (known?.name === name) this.#keep(known, value);
    else this.#replace(new Label(name, value));
  }

  addContainer(span: Span): void {
    if (span.begin < span.end) this.add({ name: containerLabel, value: this.#textOf(span) });
  }

  /**
   * Adds the sanitised metric name as `__name__`. `rest` is the part of the name after SignalFx's
   * `[tags]`.
   */
  addName(name: Span, rest: Span | undefined): void {
    const sent = this.#textOf(name);
    if (rest !== undefined)
      return this.add({ name: nameLabel, value: this.#validMetricName(sent, this.#textOf(rest)) });
    const last = this.#metric.sent;
    if (last.length !== sent.length || !last.isAt(this.#input, sent.begin))
      this.#metric = { sent, valid: this.#validMetricName(sent, noText) };
    this.add({ name: nameLabel, value: this.#metric.valid });
  }

  /**
   * Encodes the labels added since the last call as a series key. The returned bytes are never
   * overwritten.
   */
  encode(): EncodedLabels {
    if (this.#sorted?.length !== this.#count) this.#sorted = this.#sort();
    this.#count = 0;
    if (this.#encoded.length > encodedBytesMax) this.#encoded = new MessageBuffer();
    const encoded = this.#encoded;
    const begin = encoded.length;
    const labels = this.#hasRepeatedNames ? this.#merged(this.#sorted) : this.#sorted;
    let hash = 0;
    // Unchanged labels that were adjacent in an earlier line are copied from there as one run of
    // bytes.
    let runBegin = 0;
    let runEnd = 0;
    for (const label of labels) {
      if (label.value.length === 0) continue;
      const isEncoded = label.encodedIn === encoded;
      if (!isEncoded || label.begin !== runEnd) {
        encoded.repeat(runBegin, runEnd);
        runBegin = runEnd = label.begin;
      }
      const at = encoded.length + runEnd - runBegin;
      if (isEncoded) {
        runEnd = label.end;
        label.end += at - label.begin;
      } else {
        encoded.label(label.name, label.value);
        label.encodedIn = encoded;
        label.end = encoded.length;
        label.hash = hashWords(encoded.view, at, label.end);
      }
      label.begin = at;
      hash = mix(hash ^ label.hash);
    }
    encoded.repeat(runBegin, runEnd);
    return { bytes: encoded.bytes(begin), hash: hash >>> 2 };
  }

  /**
   * Parses one tag into a label, and returns the offset where the tag ends.
   *
   * @param known - The previous line's label at this position, which is reused if it has the same
   *   name.
   */
  #readTag(known: Label | undefined, begin: number, listEnd: number, dividers: number): number {
    const input = this.#input;
    const tag = known?.tag;
    const hasName = tag !== undefined && this.#isWhole(tag, begin, listEnd, dividers & 0xff);
    const nameEnd = hasName ? begin + tag.length : findEither(input, dividers, begin, listEnd);
    const end = findByWords(input, dividers >>> 8, nameEnd, listEnd);
    const hasValue = nameEnd + 1 < end;
    if (nameEnd === begin || !(hasValue || (nameEnd === end && this.#isPlain))) return end;
    const value = hasValue ? new Text(input, nameEnd + 1, end - nameEnd - 1) : trueValue;
    const label =
      hasName && known !== undefined
        ? this.#keep(known, value)
        : this.#addTag(new Text(input, begin, nameEnd - begin), dividers, value);
    label.sent = new Text(input, begin, end - begin);
    return end;
  }

  /**
   * Whether the input has exactly `text` at offset `begin`, followed by `divider` or the end of the
   * tag list.
   */
  #isWhole(text: Text, begin: number, listEnd: number, divider: number): boolean {
    const end = begin + text.length;
    if (end > listEnd || (end < listEnd && this.#input.getUint8(end) !== divider)) return false;
    return text.isAt(this.#input, begin);
  }

  #keep(label: Label, value: Text): Label {
    if (value !== label.value) label.encodedIn = undefined;
    label.value = value;
    this.#count += 1;
    return label;
  }

  #replace(label: Label): Label {
    this.#labels[this.#count++] = label;
    this.#sorted = undefined;
    return label;
  }

  #addTag(tag: Text, dividers: number, value: Text): Label {
    this.#reserveNames(keyPrefix.length + tag.length);
    const names = this.#names;
    // Leave room for the prefix `key_` or `_`, which a name that starts with a digit or underscore
    // may need.
    let begin = (this.#namesEnd += keyPrefix.length);
    this.#writeValid(tag);
    const end = this.#namesEnd;
    if (isDigit(names[begin])) names[--begin] = underscore;
    if (this.#isPlain && names[begin] === underscore) {
      const isReserved = begin + 1 < end && names[begin + 1] === underscore;
      if (!isReserved) names.set(keyPrefix, (begin -= keyPrefix.length - 1));
    }
    return this.#replace(
      new Label(new Text(this.#namesView, begin, end - begin), value, tag, dividers),
    );
  }

  #validMetricName(name: Text, rest: Text): Text {
    this.#reserveNames(1 + name.length + rest.length);
    // Leave room for the prefix `_`, which a metric name that starts with a digit needs.
    let begin = ++this.#namesEnd;
    this.#writeValid(name);
    this.#writeValid(rest);
    if (isDigit(this.#names[begin])) this.#names[--begin] = underscore;
    return new Text(this.#namesView, begin, this.#namesEnd - begin);
  }

  #writeValid({ view, begin, length }: Text): void {
    const names = this.#names;
    const joinsDashes = !this.#isPlain;
    let to = this.#namesEnd;
    for (let at = begin; at < begin + length; at++) {
      const byte = view.getUint8(at);
      if (joinsDashes && byte === dash && at > begin && view.getUint8(at - 1) === dash) continue;
      const valid = nameBytes[byte] ?? 0;
      if (valid !== 0) names[to++] = valid;
    }
    this.#namesEnd = to;
  }

  /**
   * Makes room for `size` more bytes of sanitised names. If the buffer is full, a new one is
   * started; names written earlier still point into the old buffer.
   */
  #reserveNames(size: number): void {
    if (this.#namesEnd + size <= this.#names.length) return;
    this.#names = new Uint8Array(Math.min(2 * this.#names.length + 512, 65_536) + size);
    this.#namesView = viewOf(this.#names);
    this.#namesEnd = 0;
  }

  /**
   * Sorts the current line's labels by name. Labels with equal names stay in the order they were
   * added.
   */
  #sort(): readonly Label[] {
    const labels = this.#labels.slice(0, this.#count);
    if (labels.length > fewLabels) labels.sort((a, b) => a.name.compare(b.name));
    else sortByInsertion(labels);
    this.#hasRepeatedNames = labels.some((label, index) => haveOneName(label, labels[index + 1]));
    return labels;
  }

  /**
   * Merges labels that have the same name. Under the `plain` tag convention, the values of repeated
   * tags are joined with `;`. Otherwise the label that was added last wins.
   */
  #merged(sorted: readonly Label[]): readonly Label[] {
    const merged: Label[] = [];
    let first = 0;
    for (const [index, last] of sorted.entries()) {
      if (haveOneName(last, sorted[index + 1])) continue;
      const isJoined = index > first && this.#isPlain && last.tag !== undefined;
      merged.push(
        isJoined ? new Label(last.name, joinValues(sorted.slice(first, index + 1))) : last,
      );
      first = index + 1;
    }
    return merged;
  }

  #textOf({ begin, end }: Span): Text {
    return new Text(this.#input, begin, end - begin);
  }
}

function sortByInsertion(labels: Label[]): void {
  for (let index = 1; index < labels.length; index++) {
    const label = labels[index];
    if (label === undefined) break;
    let to = index;
    for (; to > 0; to--) {
      const before = labels[to - 1];
      if (before === undefined || before.name.compare(label.name) <= 0) break;
      labels[to] = before;
    }
    labels[to] = label;
  }
}

function haveOneName({ name }: Label, other: Label | undefined): boolean {
  return name.length === other?.name.length && name.isAt(other.name.view, other.name.begin);
}

/** Joins the labels' values with semicolons, ordered by their original tag names. */
function joinValues(labels: readonly Label[]): Text {
  const sorted = labels.toSorted((a, b) => (a.tag ?? noText).compare(b.tag ?? noText));
  const joined = Buffer.allocUnsafe(labels.reduce((sum, { value }) => sum + value.length + 1, 0));
  let end = 0;
  for (const { value } of sorted) {
    for (let at = 0; at < value.length; at++) joined[end++] = value.view.getUint8(value.begin + at);
    joined[end++] = marks.semicolon;
  }
  return new Text(viewOf(joined), 0, end - 1);
}

/**
 * Returns the offset of the first byte that equals either byte of `pair`, or `end` if there is
 * none.
 */
function findEither(view: DataView, pair: number, begin: number, end: number): number {
  for (let at = begin; at < end; at++) {
    const byte = view.getUint8(at);
    if (byte === pair >>> 8 || byte === (pair & 0xff)) return at;
  }
  return end;
}

/**
 * Returns the offset of the first `byte`, or `end`. Tests four bytes at once (Hacker's Delight,
 * section 6-1).
 */
function findByWords(view: DataView, byte: number, begin: number, end: number): number {
  const pattern = Math.imul(byte, 0x0101_0101);
  let at = begin;
  for (; at + 4 <= end; at += 4) {
    const word = view.getInt32(at, true) ^ pattern;
    const zeros = (word - 0x0101_0101) & ~word & 0x8080_8080;
    if (zeros !== 0) return at + 3 - (Math.clz32(zeros & ~(zeros - 1)) >>> 3);
  }
  while (at < end && view.getUint8(at) !== byte) at++;
  return at;
}

/** Hashes a range of bytes, four at a time. The range must be at least four bytes long. */
function hashWords(view: DataView, begin: number, end: number): number {
  let hash = end - begin;
  for (let at = begin; at < end - 4; at += 4) hash = mix(hash ^ view.getInt32(at, true));
  return mix(hash ^ view.getInt32(end - 4, true));
}

function mix(word: number): number {
  const product = Math.imul(word, 0xcc9e_2d51);
  return product ^ (product >>> 15);
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

function isDigit(byte = 0): boolean {
  return byte >= 0x30 && byte <= 0x39;
}
