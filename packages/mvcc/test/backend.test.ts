/** Rules that every backend obeys, and what only LMDB's can do. */
import assert from "node:assert/strict";
import { copyFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { fc } from "../../../test/support/property.ts";
import { NodeFileSystem, NodeTimers } from "@quorate/platform";
import { SeededRandom, SimFileSystem } from "../../../test/support/sim/index.ts";
import { bucketNames, MemoryBackend, type Backend, type BucketName } from "@quorate/mvcc";
import { checksumBytes } from "../src/backend/row-checksum.ts";
import { LmdbEnvironment } from "../src/backend/lmdb-environment.ts";
import { copyBorrowed } from "../src/borrowed.ts";
import { revisionKey } from "../src/revision-key.ts";
import {
  bytes,
  nextTurn,
  openLmdb,
  pause,
  stageVersion,
  temporaryDirectory,
  text,
} from "./support.ts";

/** An empty place for one backend. */
interface Bench {
  /** Path for a copy. */
  readonly copy: string;
  open(): Promise<Backend>;
  /** Opens what a crash leaves of `backend`. */
  crash(backend: Backend): Promise<Backend>;
  dispose(): Promise<void>;
}

/** Small groups, so that a commit is several transactions. */
const options = { maxCommitRows: 12, maxFeedRows: 3, maxCacheBytes: 3 * 64 * 1024 };

const benches: Readonly<Record<string, () => Promise<Bench>>> = {
  LmdbBackend: async () => {
    const directory = await temporaryDirectory();
    let life = 0;
    const path = (): string => join(directory.path, `db${life}`);
    return {
      copy: join(directory.path, "copy"),
      open: () => openLmdb(path(), options),
      crash: async (backend) => {
        // What the file holds now is what a killed process leaves behind.
        const before = path();
        life++;
        await copyFile(before, path());
        await backend.close();
        return openLmdb(path(), options);
      },
      dispose: directory.dispose,
    };
  },
  MemoryBackend: async () => {
    const directory = await temporaryDirectory();
    return {
      copy: join(directory.path, "copy"),
      open: () => Promise.resolve(new MemoryBackend({ fileSystem: new NodeFileSystem() })),
      crash: (backend) => {
        assert.ok(backend instanceof MemoryBackend);
        return Promise.resolve(backend.crash());
      },
      dispose: directory.dispose,
    };
  },
  "MemoryBackend.open": async () => {
    const fileSystem = new SimFileSystem({ random: new SeededRandom(1n) });
    await fileSystem.makeDirectory("/data");
    await fileSystem.syncDirectory("/");
    const open = (): Promise<Backend> =>
      MemoryBackend.open("/data/db", options, { timers: new NodeTimers(), fileSystem });
    return {
      copy: "/data/copy",
      open,
      crash: (backend) => {
        fileSystem.crash();
        // The dead process closes nothing: its handles are dead.
        void backend.close().catch(() => undefined);
        return open();
      },
      dispose: () => Promise.resolve(),
    };
  },
};

/** Declares a test for every backend; `run` returns the backend that is open at its end. */
function everyBackend(
  title: string,
  run: (backend: Backend, bench: Bench) => Promise<Backend>,
): void {
  for (const [name, createBench] of Object.entries(benches)) {
    test(`${name}: ${title}`, async () => {
      const bench = await createBench();
      const last = await run(await bench.open(), bench);
      await last.close();
      await bench.dispose();
    });
  }
}

everyBackend("a row keeps all bytes of key and value", async (backend, bench) => {
  const everyByte = String.fromCharCode(...Array.from({ length: 256 }, (_, byte) => byte));
  const large = Buffer.alloc(3 * 1024 * 1024, 0xa5);
  backend.put("authUsers", everyByte, bytes(""));
  backend.put("authUsers", "\0", bytes(everyByte));
  backend.put("authUsers", "large", large);
  backend.endUnit();
  await backend.flush();
  const reopened = await bench.crash(backend);
  assert.equal(reopened.get("authUsers", everyByte)?.length, 0);
  assert.equal(text(reopened.get("authUsers", "\0")), everyByte);
  assert.ok(large.equals(reopened.get("authUsers", "large") ?? bytes("")));
  return reopened;
});

everyBackend("a value handed out outlives later reads and writes", async (backend) => {
  const kept: Uint8Array[] = [];
  const sizeOf = (main: number): number => (main % 50 === 0 ? 200_000 : main * 7);
  for (let main = 2; main < 110; main++) {
    stageVersion(backend, main, 0, sizeOf(main));
    backend.put("meta", "newest", Buffer.alloc(sizeOf(main), main));
    backend.endUnit(main);
    if (main % 40 === 0) await backend.flush();
    const value = main % 2 === 0 ? backend.getVersion(main, 0) : backend.get("meta", "newest");
    kept.push(value ?? bytes(""));
  }
  await backend.flush();
  for (const [at, value] of kept.entries()) {
    const main = at + 2;
    assert.ok(Buffer.alloc(sizeOf(main), main).equals(value), `row of ${main}`);
  }
  return backend;
});

everyBackend("a scan is half-open, ordered by bytes, and stops when told", async (backend) => {
  for (const key of ["b", "a", "\xff", "a\0", "B", "c"]) backend.put("alarm", key, bytes(key));
  backend.endUnit();
  await backend.flush();
  backend.put("alarm", "aa", bytes("aa"));
  assert.deepEqual(keysOf(backend, "alarm"), ["B", "a", "a\0", "aa", "b", "c", "\xff"]);
  assert.deepEqual(keysOf(backend, "alarm", "a\0", "c"), ["a\0", "aa", "b"]);
  const seen: string[] = [];
  backend.scan("alarm", { begin: "a" }, (key) => seen.push(key) < 2);
  assert.deepEqual(seen, ["a", "a\0"]);
  return backend;
});

everyBackend("C37 a crash leaves what was flushed, and whole units", async (backend, bench) => {
  for (const unit of [1, 2]) {
    backend.put("meta", "appliedIndex", bytes(String(unit)));
    backend.put("key", `row ${unit}`, bytes("1"));
    backend.endUnit(unit);
    assert.equal(backend.durableMark(), unit - 1);
    if (unit === 1) await backend.flush();
  }
  assert.equal(backend.durableMark(), 1);
  const survivor = await bench.crash(backend);
  const index = text(survivor.get("meta", "appliedIndex"));
  assert.deepEqual(keysOf(survivor, "key"), index === "2" ? ["row 1", "row 2"] : ["row 1"]);
  return survivor;
});

everyBackend("a copy holds whole units, and replaces everything", async (backend, bench) => {
  const write = (unit: number): void => {
    backend.put("meta", "unit", bytes(String(unit)));
    backend.put("key", `row ${unit}`, bytes("1"));
    backend.endUnit(unit);
  };
  write(1);
  const copying = backend.snapshotTo(bench.copy);
  write(2);
  const { mark } = await copying;
  assert.equal(text(backend.get("meta", "unit")), "2");
  await backend.flush();
  write(3);
  await backend.replaceWith(bench.copy);
  assert.equal(text(backend.get("meta", "unit")), String(mark));
  assert.deepEqual(keysOf(backend, "key"), mark === 1 ? ["row 1"] : ["row 1", "row 2"]);
  return backend;
});

everyBackend("defragmenting lets reads and writes go on", async (backend, bench) => {
  for (let row = 0; row < 500; row++) backend.put("key", `k${row}`, Buffer.alloc(1000, row));
  backend.endUnit(1);
  await backend.flush();
  for (let row = 10; row < 500; row++) backend.delete("key", `k${row}`);
  backend.endUnit(2);
  await backend.flush();
  const before = backend.sizeBytes;
  const state = { isOver: false };
  const defragmenting = backend.defragment().finally(() => {
    state.isOver = true;
  });
  let turns = 0;
  while (!state.isOver) {
    assert.equal(backend.get("key", "k3")?.[0], 3);
    backend.put("meta", "turn", bytes(String(++turns)));
    backend.endUnit(turns + 2);
    await pause();
  }
  await defragmenting;
  assert.ok(backend.sizeBytes <= before + 100, `${backend.sizeBytes} of ${before}`);
  await backend.flush();
  const survivor = await bench.crash(backend);
  assert.equal(keysOf(survivor, "key").length, 10);
  assert.equal(text(survivor.get("meta", "turn")), String(turns));
  return survivor;
});

everyBackend("C26 maintenance of every kind runs together", async (backend, bench) => {
  for (let row = 0; row < 200; row++) backend.put("key", `k${row}`, bytes(`v${row}`));
  backend.endUnit(1);
  await Promise.all([
    backend.defragment(),
    backend.snapshotTo(`${bench.copy}1`),
    backend.defragment(),
    backend.snapshotTo(`${bench.copy}2`),
    backend.flush(),
  ]);
  await backend.replaceWith(`${bench.copy}2`);
  assert.equal(keysOf(backend, "key").length, 200);
  return backend;
});

everyBackend("a closed backend refuses writes with a typed error", async (backend) => {
  await backend.close();
  assert.throws(() => backend.put("meta", "a", bytes("1")), { code: "backend-closed" });
  return backend;
});

const step = fc.record({
  kind: fc.constantFrom(
    ...(["next version", "next version", "same revision", "any version"] as const),
    ...(["put", "put", "put", "delete", "delete"] as const),
    ...(["flush", "turn", "crash", "copy", "install", "defragment"] as const),
  ),
  key: fc.oneof(fc.stringMatching(/^[a-c\0]{1,3}$/), fc.constant("k".repeat(1978))),
  main: fc.nat(40),
  sub: fc.nat(2),
  isTombstone: fc.boolean(),
  size: fc.constantFrom(0, 1, 300, 9_000, 70_000),
});
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

for (const [name, createBench] of Object.entries(benches)) {
  test(`${name} agrees with a plain map, whatever is done to it`, async () => {
    const property = fc.property(fc.array(step, { maxLength: 50 }), async (steps) => {
      const bench = await createBench();
      const compared = new ComparedBackend(await bench.open(), bench);
      for (const each of steps) await compared.take(each);
      await compared.backend.close();
      await bench.dispose();
    });
    await fc.assert(property, { numRuns: 10, seed: 1 });
  });
}

/** Takes each step on a backend and on a map of its rows, and compares them. */
class ComparedBackend {
  backend: Backend;
  readonly #bench: Bench;
  #rows = new Map<string, Buffer>();
  #copied: Map<string, Buffer> | undefined;
  #main = 40;
  #sub = 0;
  #fill = 0;

  constructor(backend: Backend, bench: Bench) {
    this.backend = backend;
    this.#bench = bench;
  }

  async take(one: Step): Promise<void> {
    const { main, sub, size, isTombstone, key } = one;
    this.#fill++;
    if (one.kind === "next version") this.#stage(++this.#main, (this.#sub = 0), one);
    else if (one.kind === "same revision") this.#stage(this.#main, ++this.#sub, one);
    else if (one.kind === "any version") this.#stage(main, sub, one);
    else if (one.kind === "put") {
      this.backend.put("lease", key, Buffer.alloc(size, this.#fill));
      this.#rows.set(`lease ${key}`, Buffer.alloc(size, this.#fill));
    } else if (one.kind === "delete") {
      const version = revisionKey(main, sub, isTombstone);
      this.backend.delete("lease", key);
      this.backend.delete("key", version);
      this.#rows.delete(`lease ${key}`);
      this.#rows.delete(`key ${version}`);
    }
    this.backend.endUnit();
    await this.#maintain(one.kind);
    this.#compare(JSON.stringify(one));
  }

  #stage(main: number, sub: number, { isTombstone, size }: Step): void {
    stageVersion(this.backend, main, sub, size, { isTombstone, fill: this.#fill });
    this.#rows.set(`key ${revisionKey(main, sub, isTombstone)}`, Buffer.alloc(size, this.#fill));
  }

  async #maintain(kind: Step["kind"]): Promise<void> {
    if (kind === "flush") await this.backend.flush();
    else if (kind === "turn") await nextTurn();
    else if (kind === "defragment") await this.backend.defragment();
    else if (kind === "crash") {
      await this.backend.flush();
      this.backend = await this.#bench.crash(this.backend);
    } else if (kind === "copy") {
      await this.backend.snapshotTo(this.#bench.copy);
      this.#copied = new Map(this.#rows);
    } else if (kind === "install" && this.#copied !== undefined) {
      await this.backend.replaceWith(this.#bench.copy);
      this.#rows = this.#copied;
      this.#copied = undefined;
    }
  }

  /**
   * Compares the rows by scan and one by one, as reads of single rows may be served from memory.
   */
  #compare(after: string): void {
    const found: string[] = [];
    for (const bucket of bucketNames) {
      this.backend.scan(bucket, { begin: "" }, (key, value) => {
        const wanted =
          this.#rows.get(`${bucket} ${key}`) ?? assert.fail(`row ${key} after ${after}`);
        assert.ok(wanted.equals(value), `row ${bucket} ${key} after ${after}`);
        assert.ok(wanted.equals(this.backend.get(bucket, key) ?? bytes("none")), after);
        return found.push(`${bucket} ${key}`) > 0;
      });
    }
    assert.deepEqual(found.sort(), [...this.#rows.keys()].sort(), `after ${after}`);
    for (const main of [1, 7, 40, 41, 42, 43]) {
      for (const sub of [0, 1, 2]) {
        const value = this.backend.getVersion(main, sub);
        const wanted = this.#rows.get(`key ${revisionKey(main, sub, false)}`);
        assert.equal(value === undefined, wanted === undefined, `${main}.${sub} after ${after}`);
        assert.ok(value === undefined || wanted?.equals(value), `${main}.${sub} after ${after}`);
      }
    }
  }
}

test(
  "LmdbBackend commits after the interval and at the size bound",
  { timeout: 60_000 },
  async () => {
    const directory = await temporaryDirectory();
    const backend = await openLmdb(join(directory.path, "db"), {
      commitIntervalMillis: 1,
      maxCommitRows: 10,
    });
    for (const rows of [1, 100]) {
      for (let row = 0; row < rows; row++) backend.put("meta", `row ${row}`, bytes("1"));
      backend.endUnit(rows);
      while (backend.durableMark() < rows) await pause();
    }
    await backend.close();
    await directory.dispose();
  },
);

test("LmdbBackend.defragment gives space back", async () => {
  const directory = await temporaryDirectory();
  const backend = await openLmdb(join(directory.path, "db"));
  for (let row = 0; row < 2000; row++) backend.put("key", `row ${row}`, Buffer.alloc(1024, row));
  backend.endUnit();
  await backend.flush();
  for (let row = 0; row < 1990; row++) backend.delete("key", `row ${row}`);
  backend.endUnit();
  await backend.flush();
  assert.ok(backend.sizeBytes > 2_000_000, `allocated ${backend.sizeBytes}`);
  assert.ok(backend.sizeInUseBytes < 200_000, `in use ${backend.sizeInUseBytes}`);
  await backend.defragment();
  assert.ok(backend.sizeBytes < 300_000, `allocated ${backend.sizeBytes}`);
  await backend.close();
  await directory.dispose();
});

test("LmdbBackend.defragment keeps the database if the disk has lost the copy", async (t) => {
  const directory = await temporaryDirectory();
  const backend = await openLmdb(join(directory.path, "db"));
  backend.put("key", "row", bytes("kept"));
  backend.endUnit();
  t.mock.method(LmdbEnvironment.prototype, "copyTo", (path: string) => writeFile(path, ""));
  await assert.rejects(backend.defragment(), { code: "backend-failed", message: /is empty/ });
  assert.equal(backend.rowCount("key"), 1);
  await backend.close();
  await directory.dispose();
});

test("LmdbBackend.defragment does not leave it to LMDB to free the old file", async (t) => {
  const directory = await temporaryDirectory();
  const path = join(directory.path, "db");
  const backend = await openLmdb(path);
  const { close } = LmdbEnvironment.prototype;
  const { open } = NodeFileSystem.prototype;
  const closers: string[] = [];
  t.mock.method(LmdbEnvironment.prototype, "close", async function (this: LmdbEnvironment) {
    await close.call(this);
    if (this.path === path) closers.push("LMDB");
  });
  t.mock.method(
    NodeFileSystem.prototype,
    "open",
    async function (this: NodeFileSystem, name: string, mode: "read") {
      const file = await open.call(this, name, mode);
      return name === path ? { close: () => (closers.push("a thread"), file.close()) } : file;
    },
  );
  await backend.defragment();
  assert.deepEqual(closers, ["LMDB", "a thread"]);
  await backend.close();
  await directory.dispose();
});

test("C25 LmdbBackend: a reader of the file sees whole units", { timeout: 60_000 }, async () => {
  const directory = await temporaryDirectory();
  const path = join(directory.path, "db");
  const backend = await openLmdb(path, { maxFeedRows: 1 });
  const reader = new LmdbEnvironment(path);
  const check = (): void => {
    reader.refresh();
    const stored = reader.get("meta", "appliedIndex");
    const applied = stored && copyBorrowed(stored, stored.length - checksumBytes);
    const index = Number(text(applied) ?? "0");
    for (const bucket of ["key", "lease"] as const) {
      const rows = reader.rows(bucket, "\0", undefined);
      let count = 0;
      while (rows.next().done !== true) count++;
      assert.equal(count, index * 2, `rows of ${bucket} at applied index ${index}`);
    }
  };
  for (let unit = 1; unit <= 60; unit++) {
    for (const row of [0, 1]) {
      backend.put("lease", `${unit}.${row}`, Buffer.alloc(2000));
      stageVersion(backend, unit, row, 2000);
    }
    backend.put("meta", "appliedIndex", bytes(String(unit)));
    backend.endUnit(unit);
    if (unit % 30 !== 0) continue;
    const flushing = backend.flush();
    while (backend.durableMark() < unit) {
      check();
      await pause();
    }
    await flushing;
    check();
  }
  await reader.close();
  await backend.close();
  await directory.dispose();
});

test("LmdbBackend.getVersion keeps rows in memory that are read again", async () => {
  const directory = await temporaryDirectory();
  const backend = await openLmdb(join(directory.path, "db"), { maxCacheBytes: 3 * 64 * 1024 });
  const sizeOf = (main: number): number => (main % 7 === 0 ? 9_000 : 800);
  for (let main = 2; main < 1_000; main++) stageVersion(backend, main, 0, sizeOf(main));
  backend.endUnit();
  await backend.flush();
  const read = (main: number): Uint8Array => backend.getVersion(main, 0) ?? bytes("");
  for (let round = 0; round < 3; round++) {
    for (let main = 2; main < 1_000; main++) {
      assert.ok(Buffer.alloc(sizeOf(main), main).equals(read(main)), `row of ${main}`);
    }
  }
  // The first read misses, the second one admits the row.
  read(15);
  read(15);
  assert.equal(read(15), read(15), "the same object");
  backend.delete("key", revisionKey(15, 0, false));
  assert.equal(backend.getVersion(15, 0), undefined);
  backend.endUnit();
  await backend.flush();
  assert.equal(backend.getVersion(15, 0), undefined);
  await backend.close();
  await directory.dispose();
});

function keysOf(backend: Backend, bucket: BucketName, begin = "", end?: string): readonly string[] {
  const keys: string[] = [];
  backend.scan(bucket, end === undefined ? { begin } : { begin, end }, (key) => keys.push(key) > 0);
  return keys;
}
