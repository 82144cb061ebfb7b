/**
 * Rows that change on the disk (B7): no read hands them out, whoever reads; what is lost is missed;
 * copies are verified before they go anywhere.
 */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { SimClock, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { bucketNames, MvccStore, type Backend, type BucketName } from "@quorate/mvcc";
import { LmdbEnvironment } from "../src/backend/lmdb-environment.ts";
import { copyBorrowed } from "../src/borrowed.ts";
import { revisionKey } from "../src/revision-key.ts";
import { WatchRecorder } from "./watch-recorder.ts";
import { bytes, openLmdb, openStore, put, temporaryDirectory } from "./support.ts";

/** Changes what is stored for a row: value and checksum. Undefined: the row is gone. */
type Damage = (stored: Buffer, other: Buffer) => Uint8Array | undefined;

const flipBit: Damage = (stored) => {
  stored[2] = (stored[2] ?? 0) ^ 4;
  return stored;
};

const damages: Readonly<Record<string, Damage>> = {
  "a bit of the value": flipBit,
  "a cut value": (stored) => stored.subarray(0, stored.length - 1),
  "a value shorter than a checksum": () => bytes("abc"),
  "nothing left": () => bytes(""),
  "the value of another row": (_stored, other) => other,
};

for (const bucket of ["key", "lease", "meta"] as const) {
  test(`B7 damage in bucket ${bucket} is found by who reads it`, async () => {
    for (const [title, damage] of Object.entries(damages)) {
      await using database = await Database.create();
      await database.damage(bucket, bucket === "key" ? revisionKey(3, 0, false) : "row b", damage);
      const problem = await database.open().then(readAll, (error: unknown) => error);
      assert.ok(problem instanceof Error && "code" in problem, title);
      assert.equal(problem.code, "store-corrupt", title);
      assert.match(problem.message, /^Cannot read database ".+db": .*; remove this member/);
      assert.match(problem.message, bucket === "key" ? /version 3\.0/ : /bucket "\w+"/, title);
      assert.ok(!/secret/.test(problem.message), "no value is told (S8)");
      // Small buckets are read through at the start, where nobody needs to be told.
      assert.deepEqual(database.failures, bucket === "key" ? [problem] : []);
    }
  });
}

test("B7 a store misses rows that are gone when it opens", async () => {
  for (const [main, wanted] of [
    [3, /version 2\.0 is followed by 4\.0/],
    [2, /version 1\.-1 is followed by 3\.0/],
  ] as const) {
    await using database = await Database.create();
    await database.damage("key", revisionKey(main, 0, false), () => undefined);
    await assert.rejects(openStore(await database.open()), wanted);
  }
});

test("B7 readers and writers miss rows that are gone while the store is open", async () => {
  await using database = await Database.create();
  const backend = await database.open();
  const store = await openStore(backend);
  backend.delete("key", revisionKey(3, 0, false));
  backend.endUnit();
  assert.throws(() => store.range({ key: "key 3" }), /version 3\.0 has no row/);
  assert.equal(database.failures.length, 1);
  assert.throws(() => put(store, "key", "value"), { code: "store-corrupt" });
  store.close();
});

test("B7 W3 a watcher that reads the log misses a revision that is gone", async () => {
  await using database = await Database.create();
  const backend = await database.open();
  const scheduler = new SimScheduler();
  const timers = new SimTimers(scheduler);
  const clock = new SimClock(scheduler);
  const store = await MvccStore.open({}, { backend, timers, clock });
  store.openWatchStream(new WatchRecorder()).watch({
    key: "\0",
    rangeEnd: "\0",
    startRevision: 2,
  });
  backend.delete("key", revisionKey(4, 0, false));
  backend.endUnit();
  assert.throws(() => {
    while (scheduler.step());
  }, /version 3\.0 is followed by 5\.0/);
  assert.equal(database.failures.length, 1);
  store.close();
});

test("B7 a copy of a damaged database is not made", async () => {
  await using database = await Database.create();
  await database.damage("key", revisionKey(3, 0, false), flipBit);
  const backend = await database.open();
  await assert.rejects(backend.snapshotTo(database.copy), { code: "store-corrupt" });
  assert.equal(database.failures.length, 1, "the damage is this member's own");
});

test("B7 a damaged copy is refused, the file and the receiver unharmed", async () => {
  await using database = await Database.create();
  const backend = await database.open();
  const { copy } = database;
  await backend.snapshotTo(copy);
  // As it is received: with a checksum of the stream behind it.
  const whole = Buffer.concat([await readFile(copy), Buffer.alloc(32, 7)]);
  await writeFile(copy, whole);
  await backend.verifyCopy(copy);
  assert.deepEqual(await readFile(copy), whole);
  await writeFile(copy, whole.subarray(0, whole.length - 32));
  await damageRow(copy, "key", revisionKey(3, 0, false), flipBit);
  await assert.rejects(backend.verifyCopy(copy), { code: "store-corrupt" });
  await assert.rejects(backend.verifyCopy(`${copy}.none`), { code: "backend-failed" });
  assert.deepEqual(database.failures, []);
  assert.equal(readAll(backend), undefined);
});

/** Reads every row in every way; returns the first error. */
function readAll(backend: Backend): unknown {
  try {
    for (let main = 2; main <= 5; main++) backend.getVersion(main, 0);
    for (const bucket of bucketNames) {
      const keys: string[] = [];
      backend.scan(bucket, { begin: "", reusesBuffer: true }, (key) => keys.push(key) > 0);
      for (const key of keys) backend.get(bucket, key);
    }
    return undefined;
  } catch (error) {
    return error;
  }
}

/** Changes a row behind the backend's back. */
async function damageRow(
  path: string,
  bucket: BucketName,
  key: string,
  damage: Damage,
): Promise<void> {
  const environment = new LmdbEnvironment(path);
  const stored = (of: string): Buffer => {
    const lent = environment.get(bucket, of);
    assert.ok(lent, `there is row "${of}" in bucket ${bucket}`);
    return Buffer.from(copyBorrowed(lent, lent.length));
  };
  const other = bucket === "key" ? revisionKey(4, 0, false) : "row a";
  const damaged = damage(stored(key), stored(other));
  await environment.batch(() => {
    if (damaged === undefined) environment.remove(bucket, key);
    else environment.put(bucket, key, damaged);
  });
  await environment.close();
}

/** A closed database with four versions, and two rows in the buckets `lease` and `meta`. */
class Database implements AsyncDisposable {
  readonly failures: Error[] = [];
  readonly copy: string;
  readonly #directory: Awaited<ReturnType<typeof temporaryDirectory>>;
  readonly #path: string;
  #backend: Backend | undefined;

  private constructor(directory: Awaited<ReturnType<typeof temporaryDirectory>>) {
    this.#directory = directory;
    this.#path = join(directory.path, "db");
    this.copy = join(directory.path, "copy");
  }

  static async create(): Promise<Database> {
    const database = new Database(await temporaryDirectory());
    const backend = await openLmdb(database.#path);
    const store = await openStore(backend);
    for (let main = 2; main <= 5; main++) put(store, `key ${main}`, `secret ${main}`);
    for (const bucket of ["lease", "meta"] as const) {
      for (const key of ["row a", "row b"]) backend.put(bucket, key, bytes("secret"));
    }
    backend.endUnit(1);
    store.close();
    await backend.close();
    return database;
  }

  async open(): Promise<Backend> {
    const onFailure = (error: Error): void => void this.failures.push(error);
    this.#backend = await openLmdb(this.#path, { onFailure, maxCacheBytes: 0 });
    return this.#backend;
  }

  damage(bucket: BucketName, key: string, damage: Damage): Promise<void> {
    return damageRow(this.#path, bucket, key, damage);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#backend?.close();
    await this.#directory.dispose();
  }
}
