/**
 * Reads a database file of bbolt; `bolt-writer.ts` explains its form.
 *
 * Only the two heads have checksums, so everything else that is known about a file is checked: each
 * page carries its own number and is used once, its elements lie one after the other, and keys
 * ascend within the bounds that the branches give. Time and memory are linear in the file's size.
 */
import type { FileHandle } from "@quorate/platform";
import { fnv1a } from "./bolt-writer.ts";

const headerSize = 16;
const elementSize = 16;
const metaSize = 64;
const magic = 0xed0cdaed;
const formatVersion = 2;
const branchPage = 0x01;
const leafPage = 0x02;
const bucketFlag = 1;
/** More levels than a file can have. */
const maxDepth = 64;
/** A page with its overflow. It holds at least two rows, and bbolt allows no row of 2 GiB. */
const maxPageBytes = 2 ** 31 - 1;

/** The file is no database of etcd, or it is damaged. */
export class BoltError extends Error {
  override readonly name = "BoltError";
}

/** The error for a damaged file. */
export function damaged(what: string, cause?: unknown): BoltError {
  return new BoltError(`it is damaged: ${what}`, { cause });
}

/**
 * The formats in which backups get packed, with the offset and the hex digits of their signatures.
 */
const packings = [
  ["gzip", 0, "1f8b"],
  ["zstd", 0, "28b52ffd"],
  ["xz", 0, "fd377a585a00"],
  ["bzip2", 0, "425a68"],
  ["lz4", 0, "04224d18"],
  ["zip", 0, "504b0304"],
  ["7z", 0, "377abcaf271c"],
  ["tar", 257, "7573746172"],
] as const;

/** @throws {@link BoltError} if the file is an archive or compressed. */
export function refusePacked(file: Pick<FileHandle, "readSync">): void {
  const head = Buffer.alloc(512);
  file.readSync(head, 0);
  if (head.readUInt32LE(headerSize) === magic) return;
  const [name] = packings.find(([, at, hex]) => head.toString("hex", at).startsWith(hex)) ?? [];
  if (name !== undefined) throw new BoltError(`it is packed with ${name}: unpack it first`);
}

/** A row with its key; both are views into a page. */
export type BoltRow = readonly [key: Buffer, value: Buffer];

/** Reads a bbolt database file. All methods throw {@link BoltError}. */
export class BoltReader {
  /** Of all pages, used or free. */
  readonly sizeBytes: number;
  readonly #file: Pick<FileHandle, "readSync">;
  readonly #pageSize: number;
  /** 1 for each page that was read. */
  readonly #used: Uint8Array;
  readonly #buckets = new Map<string, Buffer>();

  /** @param file - Stays the caller's to close. */
  constructor(file: Pick<FileHandle, "readSync">, sizeBytes: number) {
    this.#file = file;
    refusePacked(file);
    const head = this.#read(0, Math.min(sizeBytes, headerSize + metaSize));
    if (head.length < headerSize + metaSize || head.readUInt32LE(headerSize) !== magic)
      throw new BoltError("it is no database of etcd");
    // bbolt falls back to the other head, but that may be the state before the last commit.
    const first = metaOf(head, 0);
    const second = metaOf(this.#read(first.pageSize, headerSize + metaSize), 1);
    const { root, pages } = second.transaction > first.transaction ? second : first;
    this.#pageSize = first.pageSize;
    if (pages * first.pageSize > sizeBytes)
      throw new BoltError(`it is cut off: it has ${sizeBytes} of ${pages * first.pageSize} bytes`);
    this.sizeBytes = pages * first.pageSize;
    this.#used = new Uint8Array(pages);
    for (const { key, value, flags } of this.#leaves(this.#page(root))) {
      if (flags !== bucketFlag || value.length < headerSize) throw damaged("a bucket is invalid");
      this.#buckets.set(key.toString("latin1"), value);
    }
  }

  /** The names of all buckets, in order. */
  get buckets(): readonly string[] {
    return [...this.#buckets.keys()];
  }

  /** The rows of a bucket, in the order of their keys. Each bucket can be read once. */
  *rows(bucket: string): Generator<BoltRow> {
    const head = this.#buckets.get(bucket);
    if (head === undefined) throw damaged(`bucket "${bucket}" is missing`);
    const root = Number(head.readBigUInt64LE());
    // A small bucket has no page of its own: its rows follow here.
    const page = root === 0 ? head.subarray(headerSize) : this.#page(root);
    for (const { key, value, flags } of this.#leaves(page)) {
      if (flags !== 0) throw damaged(`bucket "${bucket}" has an element that is no row`);
      yield [key, value];
    }
  }

  /** The elements of all leaves of a tree. */
  *#leaves(root: Buffer): Generator<Element> {
    const path = [elementsOf(root, true)];
    /** The last key seen, in a branch or a leaf. A branch's key may come again below it. */
    let last: Element | undefined;
    for (let level = path.at(-1); level !== undefined; level = path.at(-1)) {
      const next = level.next();
      if (next.done === true) {
        path.pop();
        continue;
      }
      const element = next.value;
      const order = last === undefined ? 1 : Buffer.compare(element.key, last.key);
      if (order < 0 || (order === 0 && last?.child === undefined))
        throw damaged("its keys are out of order");
      last = element;
      if (element.child === undefined) yield element;
      else if (path.length >= maxDepth) throw damaged(`it has more than ${maxDepth} levels`);
      else path.push(elementsOf(this.#page(element.child), false));
    }
  }

  #page(id: number): Buffer {
    const used = this.#used;
    if (id < 2 || id >= used.length) throw damaged(`it has no page ${id}`);
    const position = id * this.#pageSize;
    const page = this.#read(position, this.#pageSize);
    const own = page.readBigUInt64LE();
    if (own !== BigInt(id)) throw damaged(`page ${id} says that it is page ${own}`);
    const count = page.readUInt32LE(12) + 1;
    if (id + count > used.length || count * this.#pageSize > maxPageBytes)
      throw damaged(`page ${id} is too long`);
    if (used.subarray(id, id + count).includes(1)) throw damaged(`page ${id} is used twice`);
    used.fill(1, id, id + count);
    return count === 1 ? page : this.#read(position, count * this.#pageSize);
  }

  #read(position: number, length: number): Buffer {
    const bytes = Buffer.alloc(length);
    for (let done = 0; done < length;) {
      const count = this.#file.readSync(bytes.subarray(done), position + done);
      if (count === 0) throw new BoltError("it is cut off");
      done += count;
    }
    return bytes;
  }
}

interface Element {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly flags: number;
  /** The page that an element of a branch leads to. */
  readonly child: number | undefined;
}

function* elementsOf(page: Buffer, isRoot: boolean): Generator<Element, void> {
  if (page.length < headerSize) throw damaged("a bucket is too short");
  const fail = (what: string): BoltError => damaged(`page ${page.readBigUInt64LE()} ${what}`);
  const type = page.readUInt16LE(8);
  const count = page.readUInt16LE(10);
  const isLeaf = type === leafPage;
  if (!isLeaf && type !== branchPage) throw fail("is neither leaf nor branch");
  if (count === 0 && !(isLeaf && isRoot)) throw fail("is empty");
  let begin = headerSize + count * elementSize;
  if (begin > page.length) throw fail("has too many elements");
  for (let at = headerSize; at < headerSize + count * elementSize; at += elementSize) {
    const place = isLeaf ? at + 4 : at;
    const middle = begin + page.readUInt32LE(place + 4);
    const end = middle + (isLeaf ? page.readUInt32LE(at + 12) : 0);
    if (at + page.readUInt32LE(place) !== begin || middle === begin || end > page.length)
      throw fail("has an element with a wrong position or length");
    yield {
      key: page.subarray(begin, middle),
      value: page.subarray(middle, end),
      flags: isLeaf ? page.readUInt32LE(at) : 0,
      child: isLeaf ? undefined : Number(page.readBigUInt64LE(at + 8)),
    };
    begin = end;
  }
  // Pages are padded with zeros. Anything else means that a count or the last length has shrunk.
  if (
    page.subarray(begin, count === 0 ? undefined : begin + elementSize).some((byte) => byte !== 0)
  )
    throw fail("has data after its last element");
}

interface Meta {
  readonly pageSize: number;
  readonly root: number;
  /** Pages in the file. */
  readonly pages: number;
  readonly transaction: bigint;
}

function metaOf(page: Buffer, id: number): Meta {
  const meta = page.subarray(headerSize);
  if (meta.readUInt32LE(0) !== magic || meta.readBigUInt64LE(56) !== fnv1a(meta.subarray(0, 56)))
    throw damaged(`the checksum of meta page ${id} does not match`);
  const version = meta.readUInt32LE(4);
  if (version !== formatVersion)
    throw new BoltError(`it has bbolt's format ${version}, expected ${formatVersion}`);
  const pageSize = meta.readUInt32LE(8);
  if (pageSize < 512 || pageSize > 2 ** 24) throw damaged(`its page size is ${pageSize}`);
  return {
    pageSize,
    root: Number(meta.readBigUInt64LE(16)),
    pages: Number(meta.readBigUInt64LE(40)),
    transaction: meta.readBigUInt64LE(48),
  };
}
