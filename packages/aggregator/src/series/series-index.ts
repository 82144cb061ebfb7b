/**
 * Maps each input series to a row number. Each label is stored once, however many series have it,
 * and a series is stored as the ids of its labels:
 *
 * ```text
 * labels    0 __name__="up"   1 job="a"   2 pod="1"   3 pod="2"
 * rows      0: 0 1 2          1: 0 1 3
 * ```
 *
 * The stream and the tenant of a series are stored as if they were further labels.
 */
import {
  absent,
  type Blocks,
  copyBytes,
  Interner,
  type InternerImage,
  viewOf,
  withRoom,
} from "./interner.ts";
import { Namesakes } from "./namesakes.ts";
import { fieldEnd, labelTag, SeriesRef, textOf } from "./series-ref.ts";
import { Twins } from "./twins.ts";

/** A snapshot of all series of a {@link SeriesIndex}, as a checkpoint saves them. */
export interface IndexImage<Places = Int32Array> {
  readonly labels: InternerImage<Places>;
  readonly rows: InternerImage<Places>;
}

/** The largest total size of the labels of one series; far more than real series need. */
export const maxLabelBytes: number = 64 * 1024;

/** The size limit of an interner's arena, whose offsets must fit in 31 bits. */
const maxArenaBytes = 2 ** 30 - 2 * maxLabelBytes;
/** The prefix that marks a tenant among the interned labels. No protobuf field begins with 0. */
const tenantMark = "\0\0\0\0";
const groupKey = viewOf(new Int32Array(maxLabelBytes / 8 + 2));

/** Finds the row number of an input series by its labels, and the labels by the row number. */
export class SeriesIndex {
  /**
   * Counts the labels that were removed. When it changes, label ids cached elsewhere may be out of
   * date.
   */
  removedLabels = 0;
  /**
   * Counts the rows that needed a lookup of each label, which takes twice as long as a right guess.
   */
  searchedRows = 0;
  readonly twins: Twins;
  readonly #labels: Interner;
  readonly #rows: Interner;
  readonly #namesakes = new Namesakes();
  /** The number of series that use each label, by label id. */
  #uses: Int32Array;
  /**
   * The label ids of the series that was looked up last. The next series usually shares most of
   * them.
   */
  readonly #ids = new Int32Array(maxLabelBytes / 8 + 2);
  /** The number of valid ids in `#ids`; `absent` if one of the labels was unknown. */
  #idCount = absent;
  #labelCount = 0;
  readonly #idBytes = viewOf(this.#ids);
  #tenant = { name: "", bytes: viewOf(new Uint8Array()) };
  /**
   * The row found last. Senders tend to repeat their order of series, so the row after it is tried
   * first.
   */
  #lastRow = absent;
  #guesses = false;
  readonly #read = new SeriesRef();

  constructor(image?: IndexImage) {
    this.#labels = new Interner(image?.labels);
    this.#rows = new Interner(image?.rows);
    this.twins = new Twins(this.#labels, this.#rows, this.#ids.length);
    this.#uses = new Int32Array(this.#labels.end);
    for (let row = 0; row < this.#rows.end; row++) this.#countUses(row, 1);
  }

  get size(): number {
    return this.#rows.size;
  }

  /** An exclusive upper bound of the row numbers in use. */
  get end(): number {
    return this.#rows.end;
  }

  /** Whether there is no room for the labels of another series. */
  get isFull(): boolean {
    return Math.max(this.#labels.sizeBytes, this.#rows.sizeBytes) > maxArenaBytes;
  }

  /** The used share of the room for labels, from 0 to 1. */
  get fullness(): number {
    return Math.max(this.#labels.sizeBytes, this.#rows.sizeBytes) / maxArenaBytes;
  }

  has(row: number): boolean {
    return this.#rows.lengthOf(row) > 0;
  }

  /** Whether any series has this label. */
  hasLabel(bytes: DataView, begin: number, end: number): boolean {
    return this.#labels.find(bytes, begin, end) !== absent;
  }

  /**
   * Looks up a series with at most {@link maxLabelBytes} of labels.
   *
   * @param hint - The row to try first.
   * @returns Its row, or {@link absent}.
   */
  find(series: SeriesRef, hint: number = absent): number {
    const guess = hint === absent && this.#guesses ? this.#lastRow + 1 : hint;
    if (guess !== absent && this.#isIn(guess, series)) return (this.#lastRow = guess);
    const row = this.#search(series);
    this.#guesses = row === this.#lastRow + 1;
    if (row === absent) return absent;
    this.#lastRow = row;
    this.searchedRows += 1;
    return row;
  }

  /** The row that leads the twins of a series without a row, or {@link absent}. */
  findTwin(series: SeriesRef): number {
    const { tenant } = series;
    return this.twins.leaderFor(series, tenant === "" ? undefined : this.#marked(tenant));
  }

  /** The next of the rows that differ from `row` only in their streams, in a circle. */
  nextNamesake(row: number): number {
    return this.#namesakes.next(row);
  }

  /**
   * The label ids of the series that {@link SeriesIndex.find} has just failed to find, in the order
   * of its labels. Undefined if the series has a label that no other series has.
   */
  get missedLabels(): Int32Array | undefined {
    return this.#idCount === absent ? undefined : this.#ids;
  }

  /** The number of labels in {@link SeriesIndex.missedLabels}, not counting stream and tenant. */
  get missedLabelCount(): number {
    return this.#labelCount;
  }

  /** Adds the series that {@link SeriesIndex.find} has just failed to find. @returns Its row. */
  add(series: SeriesRef): number {
    const rows = this.#rows;
    const row =
      this.#idCount === absent
        ? rows.add(this.#idBytes, 0, 4 * this.#readIds(series, true))
        : rows.add(this.#idBytes, 0, 4 * this.#idCount, rows.searchedHash);
    this.#idCount = absent;
    this.#uses = withRoom(this.#uses, this.#labels.end);
    this.#countUses(row, 1);
    return row;
  }

  remove(row: number): void {
    this.#countUses(row, -1);
    this.#rows.remove(row);
  }

  /**
   * Writes the ids of selected labels of a row to `into`, followed by the id of its tenant if it
   * has one.
   *
   * @param keeps - Says for each label of the series, by position, whether it is selected.
   * @returns The index after the last id written.
   */
  project(
    row: number,
    keeps: readonly boolean[],
    hasTenant: boolean,
    into: Int32Array,
    begin: number,
  ): number {
    const { arena } = this.#rows;
    const offset = this.#rows.offsetOf(row);
    let end = begin;
    for (let place = 0; place < keeps.length; place++)
      if (keeps[place] === true) into[end++] = arena.getInt32(offset + 4 * place, true);
    if (hasTenant) into[end++] = arena.getInt32(offset + this.#rows.lengthOf(row) - 4, true);
    return end;
  }

  /** Copies the bytes of a row's label at position `place`. @returns The end offset of the copy. */
  copyLabel(row: number, place: number, to: DataView, offset: number): number {
    const labels = this.#labels;
    const id = this.#rows.arena.getInt32(this.#rows.offsetOf(row) + 4 * place, true);
    const begin = labels.offsetOf(id);
    return copyBytes(labels.arena, begin, begin + labels.lengthOf(id), to, offset);
  }

  /** The labels, stream and tenant of a row. The next call overwrites the returned object. */
  read(row: number): SeriesRef {
    const labels = this.#labels;
    const series = this.#read;
    if (series.bytes.byteLength === 0) series.bytes = viewOf(new Uint8Array(2 * maxLabelBytes));
    series.end = series.streamBegin = series.streamEnd = 0;
    series.tenant = "";
    const begin = this.#rows.offsetOf(row);
    for (let at = begin; at < begin + this.#rows.lengthOf(row); at += 4) {
      const id = this.#rows.arena.getInt32(at, true);
      const from = labels.offsetOf(id);
      const to = from + labels.lengthOf(id);
      const tag = labels.arena.getUint8(from);
      if (tag === labelTag)
        series.end = copyBytes(labels.arena, from, to, series.bytes, series.end);
      else if (tag === 0) series.tenant = textOf(labels.arena, from + tenantMark.length, to);
      else {
        series.streamBegin = series.end;
        series.streamEnd = copyBytes(labels.arena, from, to, series.bytes, series.end);
      }
    }
    return series;
  }

  /** A snapshot of the series, which new ones do not affect. */
  image(): IndexImage<Blocks> {
    return { labels: this.#labels.image(), rows: this.#rows.image() };
  }

  #search(series: SeriesRef): number {
    if (series.ignoresStream) {
      const count = this.#readIds(series, false, false);
      if (count === absent) return (this.#idCount = absent);
      const row = this.#namesakes.find(this.#idBytes, 4 * count);
      if (row !== absent) return row;
    }
    const count = (this.#idCount = this.#readIds(series, false));
    return count === absent ? absent : this.#rows.find(this.#idBytes, 0, 4 * count);
  }

  /**
   * Whether a row holds exactly this series. Faster than a lookup: no hash, and sequential reads.
   */
  // Hot: test/bench/aggregator.
  #isIn(row: number, series: SeriesRef): boolean {
    const { bytes, begin, end, streamBegin, streamEnd, tenant } = series;
    const labels = this.#labels;
    const { arena } = this.#rows;
    let place = this.#rows.offsetOf(row);
    const lastPlace = place + this.#rows.lengthOf(row);
    for (let at = begin; at < end; place += 4) {
      if (place === lastPlace) return false;
      // An encoded label includes its length, so bytes that match are a whole label and not a
      // prefix.
      const id = arena.getInt32(place, true);
      const next = at + labels.lengthOf(id);
      if (next > end || !labels.equals(id, bytes, at, next)) return false;
      at = next;
    }
    if (streamEnd > streamBegin) {
      if (place === lastPlace) return false;
      const fits = series.ignoresStream
        ? this.#namesakes.next(row) !== absent
        : labels.equals(arena.getInt32(place, true), bytes, streamBegin, streamEnd);
      if (!fits) return false;
      place += 4;
    }
    if (tenant === "") return place === lastPlace;
    const marked = this.#marked(tenant);
    const isLast = place + 4 === lastPlace;
    return isLast && labels.equals(arena.getInt32(place, true), marked, 0, marked.byteLength);
  }

  /** Encodes a tenant as the bytes under which it is interned among the labels. */
  #marked(tenant: string): DataView {
    if (tenant !== this.#tenant.name) {
      this.#tenant = { name: tenant, bytes: viewOf(Buffer.from(tenantMark + tenant, "latin1")) };
    }
    return this.#tenant.bytes;
  }

  /**
   * Puts the label ids of a series into `#ids`. Unknown labels are interned if `adds` is true.
   *
   * @returns The number of ids; {@link absent} if a label is unknown and was not added.
   */
  // Hot: test/bench/aggregator.
  #readIds(
    series: SeriesRef,
    adds: boolean,
    withStream = series.streamEnd > series.streamBegin,
  ): number {
    const { bytes, end, streamBegin, streamEnd, tenant } = series;
    let count = 0;
    for (let at = series.begin; at < end;) {
      const next = fieldEnd(bytes, at);
      if (!this.#readId(count++, bytes, at, next, adds)) return absent;
      at = next;
    }
    this.#labelCount = count;
    if (withStream && !this.#readId(count++, bytes, streamBegin, streamEnd, adds)) {
      return absent;
    }
    if (tenant === "") return count;
    const marked = this.#marked(tenant);
    return this.#readId(count++, marked, 0, marked.byteLength, adds) ? count : absent;
  }

  #readId(place: number, bytes: DataView, begin: number, end: number, adds: boolean): boolean {
    const labels = this.#labels;
    if (labels.equals(this.#ids[place] ?? 0, bytes, begin, end)) return true;
    const id = labels.find(bytes, begin, end);
    if (id === absent && !adds) return false;
    this.#ids[place] = id === absent ? labels.add(bytes, begin, end) : id;
    return true;
  }

  /**
   * Adds a row to its namesakes or removes it, if it has a stream. Its ids lie from `begin` to
   * `end`.
   */
  #group(row: number, begin: number, end: number, change: 1 | -1): void {
    const place = end - (this.#tagAt(end - 4) === 0 ? 8 : 4);
    if (place <= begin || this.#tagAt(place) === labelTag) return;
    const { arena } = this.#rows;
    let length = copyBytes(arena, begin, place, groupKey, 0);
    if (place + 4 < end) length = copyBytes(arena, place + 4, end, groupKey, length);
    if (change === 1) this.#namesakes.add(groupKey, length, row);
    else this.#namesakes.remove(groupKey, length, row);
  }

  /** The first byte of the label, stream or tenant whose id is at `place` among the rows. */
  #tagAt(place: number): number {
    return this.#labels.arena.getUint8(
      this.#labels.offsetOf(this.#rows.arena.getInt32(place, true)),
    );
  }

  #countUses(row: number, change: 1 | -1): void {
    const { arena } = this.#rows;
    const begin = this.#rows.offsetOf(row);
    const end = begin + this.#rows.lengthOf(row);
    if (begin === end) return;
    this.#group(row, begin, end, change);
    if (change === -1) this.twins.remove(row);
    for (let at = begin; at < end; at += 4) {
      const id = arena.getInt32(at, true);
      const uses = (this.#uses[id] ?? 0) + change;
      this.#uses[id] = uses;
      if (uses === (change === 1 ? 1 : 0)) this.twins.noteLabel(id, change);
      if (uses > 0) continue;
      this.#labels.remove(id);
      this.removedLabels += 1;
    }
    if (change === 1) this.twins.add(row);
  }
}
