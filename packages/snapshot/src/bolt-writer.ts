/**
 * Writes a database file of bbolt, the library that etcd stores everything with.
 *
 * A file is a list of pages of 4 KiB. Rows lie in leaf pages, in the order of their keys; branch
 * pages lead to them. When all rows come in order, the tree is built from the bottom up:
 *
 *     page 0, 1   which page is the root; known last
 *     page 2      no page is free
 *     page 3      a = 1, b = 2
 *     page 4      c = 3                  the next leaf, when page 3 is full
 *     page 5      a: page 3, c: page 4   the branch above both is the root of the bucket
 *     page 6      key: bucket at page 5  the root of all buckets
 */
import type { SnapshotRow } from "@quorate/mvcc";

const pageSize = 4096;
const headerSize = 16;
const elementSize = 16;

const branchPage = 0x01;
const leafPage = 0x02;
const metaPage = 0x04;
const freelistPage = 0x10;

const rowFlags = 0;
const bucketFlags = 1;

/** A page, by its least key. */
interface Child {
  readonly key: string;
  readonly page: number;
}

/** The children on one level of a tree that have no branch yet. */
interface Level {
  readonly children: Child[];
  /** Size of a branch above all of them. */
  size: number;
}

/**
 * Builds the pages of a file. Call `bucket` and `add` in the order of keys, and `finish` at the
 * end. It keeps one page for each level of the tree, and the pages that were not taken yet.
 */
export class BoltWriter {
  readonly #isDryRun: boolean;
  #nextPage = 2;
  readonly #buckets = new Map<string, number>();
  #name: string | undefined;
  /** The levels of branch pages, from the parents of leaves upwards. */
  #levels: Level[] = [];
  /** The elements of the open leaf, and their values one after the other. */
  #elements: { readonly key: string; readonly valueBytes: number }[] = [];
  readonly #values = new Bytes();
  #leafSize = headerSize;
  readonly #pages = new Bytes();

  /**
   * @param isDryRun - Only find out where the pages would be: no value is read, no page is made.
   */
  constructor(isDryRun = false) {
    this.#isDryRun = isDryRun;
    this.#addPage(freelistPage, 0, headerSize);
  }

  /** Size of the file so far. */
  get sizeBytes(): number {
    return this.#nextPage * pageSize;
  }

  /** Begins a bucket. */
  bucket(name: string): void {
    this.#endBucket();
    this.#name = name;
  }

  /** Adds a row to the bucket. */
  add(row: SnapshotRow): void {
    const { key, valueBytes } = row;
    const size = elementSize + key.length + valueBytes;
    if (this.#elements.length > 0 && this.#leafSize + size > pageSize) this.#endLeaf();
    this.#elements.push({ key, valueBytes });
    this.#leafSize += size;
    if (!this.#isDryRun) this.#values.grow(valueBytes).set(row.value());
  }

  /**
   * Takes the pages that are complete, borrowed until the next call. They belong after what was
   * taken before, from page 2 on.
   */
  take(): Buffer {
    return this.#pages.take();
  }

  /** Completes the last pages, to be taken once more. @returns The first two pages of the file. */
  finish(): Buffer {
    this.#endBucket();
    for (const [name, root] of [...this.#buckets].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
      const value = Buffer.alloc(16);
      value.writeBigUInt64LE(BigInt(root));
      this.add(rowOf(name, value));
    }
    const root = this.#endTree();
    return Buffer.concat([0, 1].map((id) => metaOf(id, root, this.#nextPage)));
  }

  #endBucket(): void {
    if (this.#name !== undefined) this.#buckets.set(this.#name, this.#endTree());
    this.#name = undefined;
  }

  #endLeaf(): void {
    const elements = this.#elements;
    const child = { key: elements[0]?.key ?? "", page: this.#nextPage };
    const page = this.#addPage(leafPage, elements.length, this.#leafSize);
    if (page !== undefined) {
      const values = this.#values.take();
      let place = headerSize;
      let at = headerSize + elements.length * elementSize;
      let valueAt = 0;
      for (const { key, valueBytes } of elements) {
        // Outside of all buckets, the elements are the buckets.
        page.writeUInt32LE(this.#name === undefined ? bucketFlags : rowFlags, place);
        page.writeUInt32LE(at - place, place + 4);
        page.writeUInt32LE(key.length, place + 8);
        page.writeUInt32LE(valueBytes, place + 12);
        at += page.write(key, at, "latin1");
        at += values.copy(page, at, valueAt, valueAt + valueBytes);
        valueAt += valueBytes;
        place += elementSize;
      }
    }
    this.#elements = [];
    this.#leafSize = headerSize;
    this.#addChild(0, child);
  }

  /** bbolt ends its process at a branch with one child, so two are always left for the next. */
  #addChild(height: number, child: Child): void {
    const level = (this.#levels[height] ??= { children: [], size: headerSize });
    level.children.push(child);
    level.size += elementSize + child.key.length;
    if (level.size <= pageSize || level.children.length < 4) return;
    const full = level.children.splice(0, level.children.length - 2);
    level.size = branchSize(level.children);
    this.#addBranch(height, full);
  }

  #addBranch(height: number, children: readonly Child[]): void {
    const branch = { key: children[0]?.key ?? "", page: this.#nextPage };
    const page = this.#addPage(branchPage, children.length, branchSize(children));
    if (page !== undefined) {
      let place = headerSize;
      let at = headerSize + children.length * elementSize;
      for (const child of children) {
        page.writeUInt32LE(at - place, place);
        page.writeUInt32LE(child.key.length, place + 4);
        page.writeUIntLE(child.page, place + 8, 6);
        at += page.write(child.key, at, "latin1");
        place += elementSize;
      }
    }
    this.#addChild(height + 1, branch);
  }

  /** Completes the branches above the leaves. @returns The page of the root, which is the last. */
  #endTree(): number {
    if (this.#elements.length > 0 || this.#levels.length === 0) this.#endLeaf();
    let root = 0;
    // Each branch adds a child to the level above, which the loop comes to next.
    for (const [height, { children }] of this.#levels.entries()) {
      if (children.length > 1) this.#addBranch(height, children);
      else root = children[0]?.page ?? 0;
    }
    this.#levels = [];
    return root;
  }

  /**
   * Adds a page of zeros with its head. Others that belong to it follow if its content is longer.
   *
   * @returns Undefined in a dry run.
   */
  #addPage(type: number, count: number, size: number): Buffer | undefined {
    const pages = Math.ceil(size / pageSize);
    const id = this.#nextPage;
    this.#nextPage += pages;
    if (this.#isDryRun) return undefined;
    return writeHeader(this.#pages.grow(pages * pageSize).fill(0), { id, type, count });
  }
}

/** A row whose value is at hand. */
export function rowOf(key: string, value: Uint8Array): SnapshotRow {
  return { key, valueBytes: value.length, value: () => value };
}

/** Bytes that are added to at the end, in memory that is used again once they are taken. */
class Bytes {
  #memory = Buffer.allocUnsafeSlow(pageSize);
  #length = 0;

  /** @returns The added bytes, to be written to. */
  grow(count: number): Buffer {
    const begin = this.#length;
    this.#length += count;
    if (this.#length > this.#memory.length) {
      const larger = Buffer.allocUnsafeSlow(2 * this.#length);
      this.#memory.copy(larger, 0, 0, begin);
      this.#memory = larger;
    }
    return this.#memory.subarray(begin, this.#length);
  }

  take(): Buffer {
    const bytes = this.#memory.subarray(0, this.#length);
    this.#length = 0;
    return bytes;
  }
}

function branchSize(children: readonly Child[]): number {
  return children.reduce((size, { key }) => size + elementSize + key.length, headerSize);
}

function writeHeader(
  page: Buffer,
  header: { readonly id: number; readonly type: number; readonly count: number },
): Buffer {
  page.writeUIntLE(header.id, 0, 6);
  page.writeUInt16LE(header.type, 8);
  page.writeUInt16LE(header.count, 10);
  page.writeUInt32LE(page.length / pageSize - 1, 12);
  return page;
}

/** One of two such pages: bbolt takes the one with the greater transaction. */
function metaOf(id: number, root: number, pages: number): Buffer {
  const bytes = writeHeader(Buffer.alloc(pageSize), { id, type: metaPage, count: 0 });
  const meta = bytes.subarray(headerSize);
  meta.writeUInt32LE(0xed0cdaed, 0);
  meta.writeUInt32LE(2, 4);
  meta.writeUInt32LE(pageSize, 8);
  meta.writeBigUInt64LE(BigInt(root), 16);
  meta.writeBigUInt64LE(2n, 32); // The page of free pages.
  meta.writeBigUInt64LE(BigInt(pages), 40);
  meta.writeBigUInt64LE(BigInt(id), 48);
  meta.writeBigUInt64LE(fnv1a(meta.subarray(0, 56)), 56);
  return bytes;
}

/** The checksum of these pages: FNV-1a of 64 bits. */
export function fnv1a(bytes: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return hash;
}
