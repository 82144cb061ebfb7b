/**
 * Finds the rows that differ only in their replica labels: one series, as each scraper of an HA
 * pair sends it. One of these twins leads, and the others stand by; see `aggregate/standbys.ts`.
 *
 * ```text
 * buckets    hash of the other labels ─► x{r="a"} ─► y{r="a"}      one row of each series
 * rings                                  x{r="a"} ⇄ x{r="b"}       only where there are twins
 * ```
 *
 * The table holds no keys, since rows are compared by their own labels. So a lone scraper's replica
 * label costs 12 bytes a series. Checkpoints hold only which rows stand by, so the order of a ring
 * differs between replicas.
 */
import { usualReplicaLabels } from "@quorate/rules";
import { absent, hashOf, type Interner, viewOf, withRoom } from "./interner.ts";
import { contentOf, fieldEnd, labelTag, type SeriesRef } from "./series-ref.ts";

/** The names as labels begin with them: after their protobuf tag and length. */
const names = usualReplicaLabels.map((name) =>
  Buffer.from([0x0a, name.length, ...Buffer.from(name)]),
);

/** The columns of `#rings`. `next` and `previous` hold a row plus one, or 0 if it has no twin. */
const next = 0;
const previous = 1;
const standing = 2;
const width = 3;

export class Twins {
  readonly #labels: Interner;
  readonly #rows: Interner;
  /** The ids of the replica labels in use. */
  readonly #replicaIds = new Set<number>();
  /** Counts those ids by their low bits, which rules out most other labels at once. */
  readonly #filter = new Int32Array(1_024);
  /** The first row of each bucket, plus one. Each new series adds a bucket (linear hashing). */
  #buckets: Int32Array = new Int32Array(1);
  #bucketCount = 1;
  #seriesCount = 0;
  /** For each row in a bucket, its hash and the bucket's next row plus one. */
  #entries: Int32Array = new Int32Array();
  #rings: Int32Array = new Int32Array();
  /** An exclusive upper bound of the rows that have had a twin. */
  #end = 0;
  readonly #key: Int32Array;
  readonly #keyBytes: DataView;
  #keyLength = 0;

  /** @param maxIds - The most ids that a row can have. */
  constructor(labels: Interner, rows: Interner, maxIds: number) {
    this.#labels = labels;
    this.#rows = rows;
    this.#key = new Int32Array(maxIds + 1);
    this.#keyBytes = viewOf(this.#key);
  }

  /** Whether a row has a twin, or stands by for one that has been removed. */
  has(row: number): boolean {
    return this.standsBy(row) || this.next(row) !== row;
  }

  // Hot: test/bench/aggregator.
  standsBy(row: number): boolean {
    return row < this.#end && this.#rings[width * row + standing] === 1;
  }

  /** The next twin in a circle; the row itself if it has none. */
  next(row: number): number {
    const stored = row < this.#end ? (this.#rings[width * row + next] ?? 0) : 0;
    return stored === 0 ? row : stored - 1;
  }

  /** The twin that a row stands by for; {@link absent} if that has been removed. */
  // Hot: test/bench/aggregator.
  leaderOf(row: number): number {
    const neighbour = this.next(row);
    if (!this.standsBy(neighbour)) return neighbour;
    const listed = this.#find(this.#readKey(row));
    return this.standsBy(listed) ? absent : listed;
  }

  /**
   * The leader of a series that has no row, or {@link absent}.
   * @param tenant - The bytes under which its tenant is interned, if it has one.
   */
  leaderFor(series: SeriesRef, tenant: DataView | undefined): number {
    if (this.#replicaIds.size === 0) return absent;
    const { bytes, end, streamBegin, streamEnd } = series;
    const labels = this.#labels;
    const key = this.#key;
    let length = 1;
    let hasReplica = false;
    for (let at = series.begin; at < end; at = fieldEnd(bytes, at)) {
      if (hasReplicaName(bytes, at)) hasReplica = true;
      else key[length++] = labels.find(bytes, at, fieldEnd(bytes, at));
    }
    if (!hasReplica) return absent;
    if (streamEnd > streamBegin) key[length++] = labels.find(bytes, streamBegin, streamEnd);
    if (tenant !== undefined) key[length++] = labels.find(tenant, 0, tenant.byteLength);
    const listed = this.#find(this.#hashKey(length));
    return this.standsBy(listed) ? absent : listed;
  }

  /** Makes a row the leader of its twins. */
  lead(row: number): void {
    const hash = this.#readKey(row);
    const listed = this.#find(hash);
    this.#unlist(listed, hash);
    this.#list(row, hash);
    this.#set(listed, standing, 1);
    this.#set(row, standing, 0);
  }

  /** Notes that the first row has got a label, or that the last one has lost it. */
  noteLabel(id: number, change: 1 | -1): void {
    if (!hasReplicaName(this.#labels.arena, this.#labels.offsetOf(id))) return;
    if (change === 1) this.#replicaIds.add(id);
    else this.#replicaIds.delete(id);
    const place = id % this.#filter.length;
    this.#filter[place] = (this.#filter[place] ?? 0) + change;
  }

  /** Adds a row whose labels have been noted. It stands by if it has a twin. */
  add(row: number): void {
    if (this.#replicaIds.size === 0) return;
    const hash = this.#readKey(row);
    if (!this.#hasDroppedLabel(row)) return;
    const twin = this.#find(hash);
    if (twin === absent) {
      if (++this.#seriesCount > this.#bucketCount) this.#addBucket();
      return this.#list(row, hash);
    }
    this.#link(row, this.next(twin));
    this.#link(twin, row);
    this.#set(row, standing, 1);
  }

  /** Removes a row, before its labels are. */
  remove(row: number): void {
    if (this.#replicaIds.size === 0) return;
    const hash = this.#readKey(row);
    if (!this.#hasDroppedLabel(row)) return;
    const twin = this.next(row);
    if (this.#find(hash) === row) {
      this.#unlist(row, hash);
      if (twin === row) this.#seriesCount -= 1;
      else this.#list(twin, hash);
    }
    if (twin !== row) this.#link((this.#rings[width * row + previous] ?? 0) - 1, twin);
    if (row < this.#end) this.#rings.fill(0, width * row, width * (row + 1));
  }

  /** A bit for each row that stands by. */
  image(): Uint8Array {
    const bits = new Uint8Array(Math.ceil(this.#end / 8));
    for (let row = 0; row < this.#end; row++)
      if (this.standsBy(row)) bits[row >> 3] = (bits[row >> 3] ?? 0) | (1 << (row & 7));
    return bits;
  }

  /** Gives the rows the roles that they had in an {@link Twins.image}. */
  restore(bits: Uint8Array): void {
    const end = Math.max(this.#end, 8 * bits.length);
    for (let row = 0; row < end; row++) {
      if (((bits[row >> 3] ?? 0) & (1 << (row & 7))) !== 0) this.#set(row, standing, 1);
      else if (this.standsBy(row)) this.lead(row);
    }
  }

  #isReplica(id: number): boolean {
    return this.#filter[id % this.#filter.length] !== 0 && this.#replicaIds.has(id);
  }

  /**
   * Puts the ids of a row's other labels into `#key`, after a 0 that keeps it from being empty.
   * @returns Their hash.
   */
  #readKey(row: number): number {
    const { arena } = this.#rows;
    const begin = this.#rows.offsetOf(row);
    const end = begin + this.#rows.lengthOf(row);
    let length = 1;
    for (let at = begin; at < end; at += 4) {
      const id = arena.getInt32(at, true);
      if (!this.#isReplica(id)) this.#key[length++] = id;
    }
    return this.#hashKey(length);
  }

  #hashKey(length: number): number {
    this.#keyLength = length;
    return hashOf(this.#keyBytes, 0, 4 * length) | 0;
  }

  /** Whether the row that was read into `#key` has a replica label. */
  #hasDroppedLabel(row: number): boolean {
    return 4 * (this.#keyLength - 1) < this.#rows.lengthOf(row);
  }

  #hasKey(row: number): boolean {
    const { arena } = this.#rows;
    const begin = this.#rows.offsetOf(row);
    const end = begin + this.#rows.lengthOf(row);
    let length = 1;
    for (let at = begin; at < end; at += 4) {
      const id = arena.getInt32(at, true);
      if (!this.#isReplica(id) && this.#key[length++] !== id) return false;
    }
    return length === this.#keyLength;
  }

  /** The row that the table lists for `#key`: the leader, if there is one. */
  #find(hash: number): number {
    let row = (this.#buckets[this.#bucketOf(hash)] ?? 0) - 1;
    while (row !== absent && !(this.#entries[2 * row] === hash && this.#hasKey(row)))
      row = this.#after(row);
    return row;
  }

  #after(row: number): number {
    return (this.#entries[2 * row + 1] ?? 0) - 1;
  }

  #bucketOf(hash: number): number {
    const mask = -1 >>> Math.clz32(this.#bucketCount);
    return (hash & mask) < this.#bucketCount ? hash & mask : hash & (mask >> 1);
  }

  #list(row: number, hash: number): void {
    const bucket = this.#bucketOf(hash);
    this.#entries = withRoom(this.#entries, 2 * row + 2);
    this.#entries[2 * row] = hash;
    this.#entries[2 * row + 1] = this.#buckets[bucket] ?? 0;
    this.#buckets[bucket] = row + 1;
  }

  #unlist(row: number, hash: number): void {
    const bucket = this.#bucketOf(hash);
    let before = (this.#buckets[bucket] ?? 0) - 1;
    if (before === row) return void (this.#buckets[bucket] = this.#after(row) + 1);
    while (this.#after(before) !== row) before = this.#after(before);
    this.#entries[2 * before + 1] = this.#after(row) + 1;
  }

  /** Splits the bucket that has held the rows of the next one. */
  #addBucket(): void {
    const split = this.#bucketOf(this.#bucketCount);
    this.#buckets = withRoom(this.#buckets, ++this.#bucketCount);
    let row = (this.#buckets[split] ?? 0) - 1;
    this.#buckets[split] = 0;
    while (row !== absent) {
      const after = this.#after(row);
      this.#list(row, this.#entries[2 * row] ?? 0);
      row = after;
    }
  }

  #link(row: number, twin: number): void {
    this.#set(row, next, twin + 1);
    this.#set(twin, previous, row + 1);
  }

  #set(row: number, column: number, value: number): void {
    this.#end = Math.max(this.#end, row + 1);
    this.#rings = withRoom(this.#rings, width * this.#end);
    this.#rings[width * row + column] = value;
  }
}

/** Whether the bytes at `offset` are a replica label. */
function hasReplicaName(bytes: DataView, offset: number): boolean {
  if (bytes.getUint8(offset) !== labelTag) return false;
  const begin = contentOf(bytes, offset);
  for (const name of names) {
    let at = 0;
    while (at < name.length && bytes.getUint8(begin + at) === name[at]) at++;
    if (at === name.length) return true;
  }
  return false;
}
