/** Which files LMDB is given: damaged ones, cut ones and those of others are refused (B7). */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, test } from "node:test";
import { fc } from "../../../test/support/property.ts";
import { bucketNames, metaKeys, type Backend } from "@quorate/mvcc";
import { LmdbEnvironment } from "../src/backend/lmdb-environment.ts";
import { checkStructure, type LmdbStructure } from "../src/backend/pages/structure.ts";
import { revisionKey } from "../src/revision-key.ts";
import { bytes, openLmdb, stageVersion, temporaryDirectory, text } from "./support.ts";

const directory = await temporaryDirectory();
after(directory.dispose);
const pageBytes = 4096;
let files = 0;

/** A name that no file had: LMDB knows files by their inode, which may be given out again. */
function newPath(): string {
  return join(directory.path, `db${files++}`);
}

/** Checks the bytes of a file; throws what is found. */
function structureOf(file: Buffer): Promise<LmdbStructure> {
  return checkStructure(
    (target, position) => Promise.resolve(file.copy(target, 0, position, position + target.length)),
    file.length,
    (what) => {
      throw new Error(what);
    },
  );
}

/** What is in all buckets. */
function contentOf(backend: Backend): string {
  const hash = createHash("sha1");
  for (const bucket of bucketNames) {
    backend.scan(bucket, { begin: "" }, (key, value) => {
      hash.update(`${bucket} ${key} ${value.length} `, "latin1").update(value);
      return true;
    });
  }
  return hash.digest("hex");
}

/** What a sound file holds, and held before its last commit: damage may hide the last meta page. */
const contents: string[] = [];
const sound = await createSound();

/** Values of several pages, three branches, names, and free pages in a record. */
async function createSound(): Promise<Buffer> {
  const path = newPath();
  const backend = await openLmdb(path);
  for (let main = 1; main <= 6_000; main++) stageVersion(backend, main, 0, 200);
  for (let row = 0; row < 150; row++) {
    backend.put("lease", String(row).padStart(500, "k"), Buffer.alloc(300, row));
  }
  for (let row = 0; row < 20; row++) backend.put("auth", `row ${row}`, Buffer.alloc(9_000, row));
  backend.endUnit();
  await backend.defragment();
  contents.push(contentOf(backend));
  stageVersion(backend, 6_001, 0, 20);
  backend.endUnit();
  await backend.flush();
  contents.push(contentOf(backend));
  await backend.close();
  return readFile(path);
}

/** A file that is about to be damaged. */
class Damaged {
  readonly bytes: Buffer = Buffer.from(sound);

  /** Where the meta page in force begins. */
  get meta(): number {
    const first = this.bytes.readBigUInt64LE(152);
    const second = this.bytes.readBigUInt64LE(4096 + 152);
    return second > first ? pageBytes : 0;
  }

  /** Root of the list of free pages. */
  get freeLeaf(): number {
    return Number(this.bytes.readBigUInt64LE(this.meta + 88)) * pageBytes;
  }

  /** The leaf with the records of all trees. */
  get names(): number {
    return Number(this.bytes.readBigUInt64LE(this.meta + 136)) * pageBytes;
  }

  /** Record of the tree of bucket `key`. */
  get keyTree(): number {
    for (let node = 0; node < 8; node++) {
      const at = this.node(this.names, node);
      const size = this.bytes.readUInt16LE(at + 6);
      if (this.bytes.toString("latin1", at + 8, at + 8 + size) === "key.1\0") return at + 8 + size;
    }
    throw new Error("there is no bucket key");
  }

  /** Root of the tree of bucket `key`. */
  get branch(): number {
    return Number(this.bytes.readBigUInt64LE(this.keyTree + 40)) * pageBytes;
  }

  /** Child of a branch. */
  child(branch: number, node: number): number {
    const at = this.node(branch, node);
    return (this.bytes.readUInt32LE(at) + this.bytes.readUInt16LE(at + 4) * 2 ** 32) * pageBytes;
  }

  get leaf(): number {
    let at = this.branch;
    for (let depth = this.bytes.readUInt16LE(this.keyTree + 6); depth > 1; depth--) {
      at = this.child(at, 1);
    }
    return at;
  }

  /** Where a node begins. */
  node(page: number, node: number): number {
    return page + 24 + this.bytes.readUInt16LE(page + 24 + node * 2);
  }

  /** First page of a value that has several. */
  get overflow(): number {
    for (let page = sound.length - pageBytes; page > 0; page -= pageBytes) {
      const isHead = this.bytes.readUInt16LE(page + 18) === 4;
      if (isHead && this.bytes.readBigUInt64LE(page) === BigInt(page / pageBytes)) return page;
    }
    throw new Error("there is no large value");
  }

  add16(at: number, value: number): void {
    this.bytes.writeUInt16LE(this.bytes.readUInt16LE(at) + value, at);
  }

  add64(at: number, value: bigint): void {
    this.bytes.writeBigUInt64LE(BigInt.asUintN(64, this.bytes.readBigUInt64LE(at) + value), at);
  }
}

const damages: readonly (readonly [string, RegExp, (damaged: Damaged) => void])[] = [
  ["the second magic number", /meta page 1: its magic/, (d) => d.add16(4096 + 24, 1)],
  [
    "a far transaction",
    /meta pages are of transactions \d+ and \d+/,
    (d) => d.add64(d.meta + 152, 1024n),
  ],
  ["a transaction of the wrong parity", /the odd one second/, (d) => d.add64(d.meta + 152, 1n)],
  ["flags of the free list", /free pages has flags 0xc/, (d) => d.add16(d.meta + 52, 4)],
  ["flags of the names", /names has flags 2/, (d) => d.add16(d.meta + 100, 2)],
  [
    "too far a last page",
    /page \d+: it is missing, the file is cut short/,
    (d) => d.add64(d.meta + 144, 4096n),
  ],
  [
    "no root of the names",
    /page [01]: it describes a tree of depth 1/,
    (d) => d.bytes.fill(255, d.meta + 136, d.meta + 144),
  ],
  [
    "the depth of a tree",
    /its flags are 0x2, wanted 0x1|tree of depth/,
    (d) => d.add16(d.keyTree + 6, 1),
  ],
  ["flags of a tree", /the tree of node \d has flags 4/, (d) => d.add16(d.keyTree + 4, 4)],
  [
    "the rows of a tree",
    /it describes a tree of 60\d+ rows, there are 60/,
    (d) => d.add64(d.keyTree + 32, 1n),
  ],
  [
    "a name's flags",
    /node 0 is not the record of a tree/,
    (d) => d.add16(d.node(d.names, 0) + 4, -2),
  ],
  [
    "names out of order",
    /node \d is out of order/,
    (d) => d.bytes.fill("x", d.node(d.names, 2) + 8, d.node(d.names, 2) + 9),
  ],
  ["the number of a branch", /its number is/, (d) => d.add64(d.branch, 1n)],
  [
    "a child out of range",
    /it leads to page 16777\d+, the last one is/,
    (d) => d.add16(d.node(d.branch, 1) + 3, 1),
  ],
  [
    "a child twice",
    /leads to page \d+, which is in use|out of order/,
    (d) => d.bytes.copy(d.bytes, d.node(d.branch, 1), d.node(d.branch, 0), d.node(d.branch, 0) + 6),
  ],
  [
    "a key of a branch",
    /its keys are not those that page \d+ says/,
    (d) => d.add16(d.node(d.branch, 1) + 8 + 7, 1),
  ],
  [
    "one child",
    /bounds|no node at|it has one child/,
    (d) => d.bytes.writeUInt16LE(2, d.branch + 20),
  ],
  ["the flags of a leaf", /its flags are 0x22, wanted 0x2/, (d) => d.add16(d.leaf + 18, 0x20)],
  [
    "a transaction to come",
    /it is of transaction 1000\d+, the last one was/,
    (d) => d.add64(d.leaf + 8, 1_000_000n),
  ],
  ["an odd bound", /its bounds are/, (d) => d.add16(d.leaf + 20, 1)],
  ["no nodes", /it is empty/, (d) => d.bytes.writeUInt16LE(0, d.leaf + 20)],
  ["a node too few", /its nodes|there is no node at/, (d) => d.add16(d.leaf + 20, -2)],
  [
    "an offset beyond the page",
    /node 1 is said to be at/,
    (d) => d.bytes.writeUInt16LE(4090, d.leaf + 26),
  ],
  [
    "two nodes in one place",
    /node 1 is at the place of another/,
    (d) => d.bytes.copy(d.bytes, d.leaf + 26, d.leaf + 24, d.leaf + 26),
  ],
  [
    "the size of a key",
    /node 0 has a key of 0 bytes/,
    (d) => d.bytes.writeUInt16LE(0, d.node(d.leaf, 0) + 6),
  ],
  [
    "the size of a value",
    /overlap|no node at|beyond the page/,
    (d) => d.add16(d.node(d.leaf, 0), 2),
  ],
  ["a huge value", /node 0 reaches beyond the page/, (d) => d.add16(d.node(d.leaf, 0) + 2, 1)],
  ["a row that should be a tree", /node 0 is not a row/, (d) => d.add16(d.node(d.leaf, 0) + 4, 2)],
  [
    "a row that has several values",
    /node 0 has flags 0x4/,
    (d) => d.add16(d.node(d.leaf, 0) + 4, 4),
  ],
  [
    "the pages of a value",
    /it has 4 pages, wanted 3|not the first of a value of 3/,
    (d) => d.add16(d.overflow + 20, 1),
  ],
  [
    "a free page that is in use",
    /it lists|which is (in use|free)/,
    (d) => d.add64(firstWord(d), 1n),
  ],
  [
    "a run of free pages too long",
    /it lists \d+ free pages|no first page/,
    (d) => d.bytes.writeBigInt64LE(-5000n, firstWord(d)),
  ],
  [
    "more free pages than there is room for",
    /record of \d+ free pages says that 5\d\d/,
    (d) => d.add64(firstWord(d) - 8, 500n),
  ],
];

/** The first word of a record of free pages, behind its number of words. */
function firstWord(damaged: Damaged): number {
  return damaged.node(damaged.freeLeaf, 0) + 8 + 8 + 8;
}

for (const [what, message, damage] of damages) {
  test(`B7 checkStructure finds ${what}`, async () => {
    const damaged = new Damaged();
    damage(damaged);
    assert.ok(!damaged.bytes.equals(sound), "something is damaged");
    await assert.rejects(structureOf(damaged.bytes), message);
  });
}

test("B7 LmdbBackend.open refuses a damaged file and leaves it as it was", async () => {
  const damaged = new Damaged();
  damaged.add64(damaged.branch, 1n);
  const path = newPath();
  await writeFile(path, damaged.bytes);
  await assert.rejects(openLmdb(path), {
    code: "store-corrupt",
    message: /^Cannot read database ".*": its structure is damaged: .*; remove this member/,
  });
  assert.ok((await readFile(path)).equals(damaged.bytes));
});

test("B7 a flipped bit that is let pass ends nothing and falsifies nothing", async () => {
  const flip = fc.tuple(fc.nat(sound.length / pageBytes - 1), fc.nat(167), fc.nat(7));
  let opened = 0;
  const property = fc.property(flip, async ([page, offset, bit]) => {
    const damaged = Buffer.from(sound);
    const at = page * pageBytes + offset;
    damaged[at] = (damaged[at] ?? 0) ^ (1 << bit);
    if (!(await structureOf(damaged).then(Boolean, () => false))) return;
    const path = newPath();
    await writeFile(path, damaged);
    const backend = await openLmdb(path, { maxCacheBytes: 0 }).catch((error: unknown) => {
      assert.equal(Reflect.get(Object(error), "code"), "store-corrupt");
    });
    if (backend === undefined) return;
    opened++;
    try {
      assert.ok(contents.includes(contentOf(backend)));
    } catch (error) {
      assert.equal(Reflect.get(Object(error), "code"), "store-corrupt");
    }
    await backend.close();
  });
  await fc.assert(property, { numRuns: 30, seed: 1 });
  assert.ok(opened > 0, `${opened} files were opened`);
});

test("no sound file is refused, and no page is lost, whatever happens to it", async () => {
  const step = fc.record({
    kind: fc.constantFrom("add", "add", "remove", "defragment", "install", "restart"),
    count: fc.nat(300),
    keyBytes: fc.constantFrom(4, 500, 1_900),
    size: fc.constantFrom(0, 100, 2_020, 4_060, 9_000, 70_000),
  });
  const property = fc.property(fc.array(step, { maxLength: 12 }), async (steps) => {
    const path = newPath();
    const options = { maxCommitRows: 100, maxFeedRows: 50, maxCacheBytes: 0 };
    let backend = await openLmdb(path, options);
    let first = 1;
    let last = 0;
    for (const { kind, count, keyBytes, size } of steps) {
      if (kind === "add") {
        for (let at = 0; at < count; at++) stageVersion(backend, ++last, 0, size % 9_001);
        for (let at = 0; at < count; at += 5) {
          backend.put("lease", String(at).padStart(keyBytes, "k"), Buffer.alloc(size, at));
        }
      } else if (kind === "remove") {
        for (let at = 0; at < count && first <= last; at++) {
          backend.delete("key", revisionKey(first++, 0, false));
          backend.delete("lease", String(at).padStart(keyBytes, "k"));
        }
      }
      backend.endUnit();
      await backend.flush();
      const content = contentOf(backend);
      if (kind === "defragment") await backend.defragment();
      else if (kind === "install") {
        await backend.snapshotTo(`${path}.copy`);
        await backend.replaceWith(`${path}.copy`);
      } else if (kind === "restart") {
        await backend.close();
        backend = await openLmdb(path, options);
      }
      assert.equal((await structureOf(await readFile(path))).lostPages, 0, `after ${kind}`);
      assert.equal(contentOf(backend), content, `after ${kind}`);
    }
    await backend.close();
  });
  await fc.assert(property, { numRuns: 5, seed: 1 });
});

// What is written first to a compact copy once ended the process in LMDB.
test("LmdbBackend: the first commit of a compact copy may free any number of pages", async () => {
  for (const way of ["defragmentation", "install", "start on a copy"]) {
    for (const rows of [0, 100, 1000]) {
      const path = newPath();
      let backend = await openLmdb(path, { maxCacheBytes: 0 });
      for (let main = 1; main <= rows; main++) stageVersion(backend, main, 0, 3000);
      backend.endUnit();
      if (way === "defragmentation") await backend.defragment();
      else await backend.snapshotTo(`${path}.copy`);
      if (way === "install") await backend.replaceWith(`${path}.copy`);
      if (way === "start on a copy") {
        await backend.close();
        backend = await openLmdb(`${path}.copy`, { maxCacheBytes: 0 });
      }
      assert.equal(backend.get("meta", metaKeys.freeListStart), undefined);
      for (let main = 2; main <= rows; main++) backend.delete("key", revisionKey(main, 0, false));
      backend.endUnit();
      await backend.flush();
      backend.put("meta", "a", bytes("1"));
      backend.endUnit();
      await backend.flush();
      assert.equal(backend.rowCount("key"), Math.min(rows, 1));
      await backend.close();
    }
  }
});

test("LmdbBackend.open finishes what a crash left of the first commits of a copy", async () => {
  const path = newPath();
  const backend = await openLmdb(path);
  backend.put("meta", "a", bytes("1"));
  backend.endUnit();
  await backend.snapshotTo(`${path}.copy`);
  await backend.close();
  const copy = new LmdbEnvironment(`${path}.copy`);
  await copy.batch(() => {
    copy.put("meta", metaKeys.freeListStart, Uint8Array.of(1));
  });
  await copy.close();
  const reopened = await openLmdb(`${path}.copy`);
  assert.equal(reopened.get("meta", metaKeys.freeListStart), undefined);
  assert.equal(text(reopened.get("meta", "a")), "1");
  await reopened.close();
});

test("B7 LmdbBackend.open refuses what is no database of this format", async () => {
  const bbolt = Buffer.alloc(4096);
  bbolt.writeUInt32LE(0xed0cdaed, 16);
  const changed = (change: (file: Buffer) => void): Buffer => {
    const file = Buffer.from(sound);
    change(file);
    return file;
  };
  const foreign = "backend-foreign-file";
  const failed = "backend-failed";
  const cases: readonly (readonly [Buffer, string, RegExp])[] = [
    [bbolt, foreign, /bbolt database, as etcd writes it/],
    [bytes("# my notes\nnothing here\n"), foreign, /it holds text, wanted an LMDB environment/],
    [bytes(`SQLite format 3\0${"and more, ".repeat(8)}`), foreign, /SQLite/],
    [Buffer.alloc(8192), foreign, /zeros/],
    [Buffer.alloc(8192, 0xfe), foreign, /unknown data|text/],
    ...[64, 200, 4096, 4300, 8192, 12_288, sound.length / 2].map(
      (length) => [sound.subarray(0, length), failed, /it is cut short/] as const,
    ),
    [changed((file) => file.writeUInt32LE(3, 28)), failed, /its format version is 3, expected 2/],
    ...[0, 2048, 4097, 8192].map(
      (size) =>
        [changed((file) => file.writeUInt32LE(size, 48)), failed, /its page size is \d+/] as const,
    ),
    [changed(renameBucket), failed, /of the buckets of format 1 there are .*damaged/],
  ];
  for (const [content, code, message] of cases) {
    const path = newPath();
    await writeFile(path, content);
    await assert.rejects(openLmdb(path), { code, message }, String(message));
  }
  await assert.rejects(openLmdb(directory.path), { code: foreign });
});

function renameBucket(file: Buffer): void {
  for (let at = file.indexOf("meta.1"); at >= 0; at = file.indexOf("meta.1", at + 1)) {
    file[at + 4] = 0x30;
  }
}

test("B7 a file may have bytes behind its last page", async () => {
  const path = newPath();
  await writeFile(path, Buffer.concat([sound, Buffer.alloc(32, 7)]));
  await (await openLmdb(path)).close();
});
