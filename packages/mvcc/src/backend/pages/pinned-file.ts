/**
 * Reads the trees of one transaction from an LMDB file, while later transactions are written to it.
 * LMDB never overwrites a page that an open read transaction can reach, and the caller holds one.
 *
 * Pages are read from the file and not through LMDB's map, where they would stay resident.
 *
 * A compact copy is the reachable pages, numbered anew. Each comes after those that it leads to, so
 * their new numbers are known when it is written, and the tree of names is last:
 *
 *     file    2 free   3 names ─► 7   4 free   5 leaf   6 leaf   7 branch ─► 6, 5
 *     copy    2 leaf   3 leaf   4 branch ─► 2, 3   5 names ─► 4
 *
 * Source: `mdb_env_copyfd1` in LMDB's `mdb.c`, which can only write a file.
 */
import type { FileHandle } from "@quorate/platform";
import { keyFromBytes, type Key } from "../../key.ts";
import type { SnapshotRow } from "../backend.ts";
import {
  compactHead,
  maxDepth,
  maxPageBytes,
  metaLayout,
  metaPages,
  pageHeadBytes,
  pageKinds,
  pickMeta,
  readTree,
  type LmdbMeta,
  type TreeRecord,
  treeRootOffset,
} from "./lmdb-meta.ts";
import { LmdbPage, nodeFlags, writeUint64 } from "./lmdb-page.ts";
import type { RefusePage } from "./page-map.ts";
import { PageReader } from "./page-reader.ts";
import type { Refuse } from "./structure.ts";

/** Sees each row on its way into a copy, with the name of its tree. The value is borrowed. */
export type RowCheck = (tree: string, key: Key, value: Uint8Array) => void;

const chunkBytes = 256 * 1024;

/**
 * The newest transaction of a file, at the time when this is made. No commit may be under way then.
 */
export class PinnedFile {
  /** Size of the compact copy. */
  readonly sizeBytes: number;
  readonly #file: Pick<FileHandle, "readSync">;
  readonly #refuse: RefusePage;
  readonly #meta: LmdbMeta;
  /** The meta pages of the copy. */
  readonly #head: Buffer;
  readonly #trees = new Map<string, TreeRecord>();

  constructor(file: Pick<FileHandle, "readSync">, refuse: Refuse) {
    this.#file = file;
    this.#refuse = (page, what) => refuse(`its structure is damaged: page ${page}: ${what}`);
    const head = Buffer.alloc(maxPageBytes + metaLayout.end);
    const meta = pickMeta(head.subarray(0, file.readSync(head, 0)));
    this.#meta = typeof meta === "string" ? refuse(`its structure is damaged: ${meta}`) : meta;
    let pages = metaPages + this.#meta.mainTree.pages;
    for (const row of this.#walk(this.#meta.mainTree, this.#newReader()).rows()) {
      const record = recordOf(row.value());
      this.#trees.set(row.key, record);
      pages += record.pages;
    }
    this.#head = compactHead(head, this.#meta, pages);
    this.sizeBytes = pages * this.#meta.pageBytes;
  }

  /** The rows of a tree, in order. */
  rows(tree: string): Iterable<SnapshotRow> {
    const record = this.#trees.get(tree) ?? this.#refuse(0, "the name of a tree is missing");
    return this.#walk(record, this.#newReader()).rows();
  }

  /** The bytes of a compact copy. Each chunk is borrowed until the next is asked for. */
  *chunks(check: RowCheck): Generator<Uint8Array> {
    const { mainTree, pageBytes } = this.#meta;
    const reader = this.#newReader();
    const copy = new Copy(this.#head, pageBytes);
    const copyTree: CopyTree = (name, record) =>
      this.#walk(record, reader).copy(copy, (key, value) => check(name, key, value), copyTree);
    yield* copyTree("", mainTree);
    yield* copy.takeRest();
    const copiedBytes = copy.nextPage * pageBytes;
    if (copiedBytes === this.sizeBytes) return;
    throw new Error(`its trees have ${copiedBytes} bytes, and their records say ${this.sizeBytes}`);
  }

  #newReader(): PageReader {
    return new PageReader(this.#file, this.#meta.pageBytes, this.#refuse);
  }

  #walk(record: TreeRecord, reader: PageReader): TreeWalk {
    return new TreeWalk(record, reader, this.#meta);
  }
}

/** Copies a tree. Yields chunks; returns the new number of its root. */
type CopyTree = (name: string, record: TreeRecord) => Generator<Uint8Array, number | undefined>;

/** One walk through one tree. */
class TreeWalk {
  readonly #record: TreeRecord;
  readonly #reader: PageReader;
  readonly #meta: LmdbMeta;
  /** The pages from the root to the current leaf, each with memory of its own. */
  readonly #path: LmdbPage[] = [];
  #rows = 0;
  #lastKey: Key = "";

  constructor(record: TreeRecord, reader: PageReader, meta: LmdbMeta) {
    this.#record = record;
    this.#reader = reader;
    this.#meta = meta;
    if (record.depth > maxDepth) reader.refuse(0, `a tree has depth ${record.depth}`);
  }

  *rows(): Generator<SnapshotRow> {
    const { root } = this.#record;
    for (const leaf of root === undefined ? [] : this.#leaves(root, 1)) {
      for (let node = 0; node < leaf.nodeCount; node++) {
        const key = this.#nextKey(leaf, node);
        yield { key, valueBytes: leaf.valueBytes(node), value: () => this.#value(leaf, node) };
      }
    }
    this.#checkCount();
  }

  *copy(
    copy: Copy,
    check: (key: Key, value: Uint8Array) => void,
    copyTree: CopyTree,
  ): Generator<Uint8Array, number | undefined> {
    const { root } = this.#record;
    if (root !== undefined)
      yield* this.#copyBelow(this.#read(root, 1), 1, { copy, check, copyTree });
    this.#checkCount();
    return root === undefined ? undefined : copy.nextPage - 1;
  }

  *#leaves(number: number, level: number): Generator<LmdbPage> {
    const page = this.#read(number, level);
    if (level === this.#record.depth) yield page;
    else {
      for (let node = 0; node < page.nodeCount; node++) {
        yield* this.#leaves(page.child(node), level + 1);
      }
    }
  }

  /** Copies what a page leads to, and then the page. */
  *#copyBelow(page: LmdbPage, level: number, to: CopyTarget): Generator<Uint8Array> {
    const { copy, check, copyTree } = to;
    const isLeaf = level === this.#record.depth;
    for (let node = 0; node < page.nodeCount; node++) {
      if (!isLeaf) {
        yield* this.#copyBelow(this.#read(page.child(node), level + 1), level + 1, to);
        page.setChild(node, copy.nextPage - 1);
        continue;
      }
      const key = this.#nextKey(page, node);
      const flags = page.flags(node);
      if (flags === nodeFlags.subtree) {
        const root = yield* copyTree(key, recordOf(page.value(node)));
        if (root !== undefined) writeUint64(page.value(node), treeRootOffset, root);
      } else check(key, this.#value(page, node));
      if (flags !== nodeFlags.overflow) continue;
      const { first, count } = page.place(node);
      page.setPlace(node, copy.nextPage);
      yield* copy.add(this.#reader.read(first, count));
    }
    yield* copy.add(page.bytes);
  }

  #read(number: number, level: number): LmdbPage {
    const { pageBytes, transaction } = this.#meta;
    const page = (this.#path[level] ??= new LmdbPage(pageBytes, transaction));
    const bytes = page.bytes.length > 0 ? page.bytes : Buffer.allocUnsafeSlow(pageBytes);
    bytes.set(this.#reader.read(number, 1));
    page.moveTo(bytes, 0, number);
    const problem = page.problem(level === this.#record.depth ? pageKinds.leaf : pageKinds.branch);
    return problem === undefined ? page : this.#reader.refuse(number, problem);
  }

  /** The key of the next row. Keys must ascend, so damaged pages cannot lead in a circle. */
  #nextKey(leaf: LmdbPage, node: number): Key {
    const key = keyFromBytes(leaf.key(node));
    if (key <= this.#lastKey) this.#reader.refuse(leaf.number, `node ${node} is out of order`);
    this.#lastKey = key;
    this.#rows++;
    return key;
  }

  #value(leaf: LmdbPage, node: number): Buffer {
    if (leaf.flags(node) !== nodeFlags.overflow) return leaf.value(node);
    const { first, count } = leaf.place(node);
    const end = pageHeadBytes + leaf.valueBytes(node);
    if (end > count * this.#meta.pageBytes || first + count > this.#meta.lastPage + 1) {
      this.#reader.refuse(
        leaf.number,
        `node ${node} has its value in ${count} pages from ${first}`,
      );
    }
    return this.#reader.read(first, count).subarray(pageHeadBytes, end);
  }

  #checkCount(): void {
    const { entries, root = 0 } = this.#record;
    if (this.#rows === entries) return;
    this.#reader.refuse(root, `its tree has ${this.#rows} rows, wanted ${entries}`);
  }
}

interface CopyTarget {
  readonly copy: Copy;
  readonly check: (key: Key, value: Uint8Array) => void;
  readonly copyTree: CopyTree;
}

/** Numbers the pages of a copy, and collects them in chunks. */
class Copy {
  nextPage: number = metaPages;
  readonly #pageBytes: number;
  readonly #chunk = Buffer.allocUnsafeSlow(chunkBytes);
  #length: number;

  constructor(head: Buffer, pageBytes: number) {
    this.#pageBytes = pageBytes;
    this.#length = head.copy(this.#chunk);
  }

  /** Adds a page, or the pages of a large value, and writes its new number into it. */
  *add(pages: Buffer): Generator<Uint8Array> {
    writeUint64(pages, 0, this.nextPage);
    this.nextPage += pages.length / this.#pageBytes;
    for (let at = 0; at < pages.length;) {
      const copied = pages.copy(this.#chunk, this.#length, at);
      at += copied;
      this.#length += copied;
      if (this.#length === chunkBytes) yield* this.takeRest();
    }
  }

  *takeRest(): Generator<Uint8Array> {
    if (this.#length > 0) yield this.#chunk.subarray(0, this.#length);
    this.#length = 0;
  }
}

function recordOf(value: Uint8Array): TreeRecord {
  return readTree(new DataView(value.buffer, value.byteOffset, value.length), 0);
}
