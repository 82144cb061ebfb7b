/**
 * Writes a database file of bbolt, the library that etcd stores everything with.
 *
 * A file is a list of pages of 4 KiB. Rows lie in leaf pages, in the order of their keys; branch
 * pages lead to them. When all rows come in order, the tree is built from the bottom up:
 *
 *     page 0, 1   which page is the root; written last
 *     page 2      no page is free
 *     page 3      a = 1, b = 2
 *     page 4      c = 3                  the next leaf, when page 3 is full
 *     page 5      a: page 3, c: page 4   the branch above both is the root of the bucket
 *     page 6      key: bucket at page 5  the root of all buckets
 */
const pageSize = 4096;
const headerSize = 16;
const elementSize = 16;

const branchPage = 0x01;
const leafPage = 0x02;
const metaPage = 0x04;
const freelistPage = 0x10;

/** A row, or a bucket within its parent. */
interface Element {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** 1 for a bucket. */
  readonly flags: number;
}

/** A page, by its least key. */
interface Child {
  readonly key: Uint8Array;
  readonly page: number;
}

/** See the head of the file. Call `bucket` and `add` in the order of bytes, `finish` at the end. */
export class BoltWriter {
  /** Of the next page. */
  #next = 3;
  readonly #buckets = new Map<string, number>();
  #name: string | undefined;
  #elements: Element[] = [];
  #size = headerSize;
  #leaves: Child[] = [];
  #pages: Buffer[] = [emptyFreelist()];

  /** Begins a bucket. */
  bucket(name: string): void {
    this.#endBucket();
    this.#name = name;
  }

  /** Adds a row to the bucket; both arrays must stay as they are until the next `take`. */
  add(key: Uint8Array, value: Uint8Array): void {
    this.#addElement({ key, value, flags: 0 });
  }

  /** Bytes that `take` would return. */
  get pendingBytes(): number {
    return this.#pages.reduce((sum, page) => sum + page.length, 0);
  }

  /** Takes the pages that are complete. They belong after what was taken before, from page 2 on. */
  take(): Buffer {
    const pages = Buffer.concat(this.#pages);
    this.#pages = [];
    return pages;
  }

  /** Completes the last pages, to be taken once more. @returns The first two pages of the file. */
  finish(): Buffer {
    this.#endBucket();
    const names = [...this.#buckets].toSorted(([a], [b]) => (a < b ? -1 : 1));
    for (const [name, root] of names) {
      const value = Buffer.alloc(16);
      value.writeBigUInt64LE(BigInt(root));
      this.#addElement({ key: Buffer.from(name), value, flags: 1 });
    }
    const root = this.#endTree();
    return Buffer.concat([0, 1].map((id) => metaOf(id, root, this.#next)));
  }

  #addElement(element: Element): void {
    const size = elementSize + element.key.length + element.value.length;
    if (this.#elements.length > 0 && this.#size + size > pageSize) this.#endLeaf();
    this.#elements.push(element);
    this.#size += size;
  }

  #endBucket(): void {
    if (this.#name !== undefined) this.#buckets.set(this.#name, this.#endTree());
    this.#name = undefined;
  }

  #endLeaf(): void {
    const elements = this.#elements;
    const page = this.#openPage(leafPage, elements.length, this.#size);
    let at = headerSize + elements.length * elementSize;
    for (const [index, { key, value, flags }] of elements.entries()) {
      const place = headerSize + index * elementSize;
      page.bytes.writeUInt32LE(flags, place);
      page.bytes.writeUInt32LE(at - place, place + 4);
      page.bytes.writeUInt32LE(key.length, place + 8);
      page.bytes.writeUInt32LE(value.length, place + 12);
      page.bytes.set(key, at);
      page.bytes.set(value, at + key.length);
      at += key.length + value.length;
    }
    this.#leaves.push({ key: Buffer.from(elements[0]?.key ?? []), page: page.id });
    this.#elements = [];
    this.#size = headerSize;
  }

  /** Builds the branches above the leaves. @returns The page of the root. */
  #endTree(): number {
    if (this.#elements.length > 0 || this.#leaves.length === 0) this.#endLeaf();
    let level = this.#leaves;
    this.#leaves = [];
    while (level.length > 1) level = this.#addBranches(level);
    return level[0]?.page ?? 0;
  }

  #addBranches(children: readonly Child[]): Child[] {
    const parents: Child[] = [];
    for (let begin = 0; begin < children.length;) {
      let [end, size] = [begin, headerSize];
      for (; end < children.length; end += 1) {
        const next = elementSize + (children[end]?.key.length ?? 0);
        // A branch has at least two children, however long their keys are.
        if (end - begin >= 2 && size + next > pageSize) break;
        size += next;
      }
      const group = children.slice(begin, end);
      const page = this.#openPage(branchPage, group.length, size);
      let at = headerSize + group.length * elementSize;
      for (const [index, child] of group.entries()) {
        const place = headerSize + index * elementSize;
        page.bytes.writeUInt32LE(at - place, place);
        page.bytes.writeUInt32LE(child.key.length, place + 4);
        page.bytes.writeBigUInt64LE(BigInt(child.page), place + 8);
        page.bytes.set(child.key, at);
        at += child.key.length;
      }
      parents.push({ key: group[0]?.key ?? new Uint8Array(), page: page.id });
      begin = end;
    }
    return parents;
  }

  /** A page is followed by others that belong to it when its content is longer. */
  #openPage(
    type: number,
    count: number,
    size: number,
  ): { readonly id: number; readonly bytes: Buffer } {
    const pages = Math.ceil(size / pageSize);
    const id = this.#next;
    this.#next += pages;
    const bytes = pageOf({ id, type, count, overflow: pages - 1 });
    this.#pages.push(bytes);
    return { id, bytes };
  }
}

function pageOf(header: {
  readonly id: number;
  readonly type: number;
  readonly count: number;
  readonly overflow: number;
}): Buffer {
  const bytes = Buffer.alloc((header.overflow + 1) * pageSize);
  bytes.writeBigUInt64LE(BigInt(header.id));
  bytes.writeUInt16LE(header.type, 8);
  bytes.writeUInt16LE(header.count, 10);
  bytes.writeUInt32LE(header.overflow, 12);
  return bytes;
}

function emptyFreelist(): Buffer {
  return pageOf({ id: 2, type: freelistPage, count: 0, overflow: 0 });
}

/** One of two such pages: bbolt takes the one with the greater transaction. */
function metaOf(id: number, root: number, pages: number): Buffer {
  const bytes = pageOf({ id, type: metaPage, count: 0, overflow: 0 });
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
