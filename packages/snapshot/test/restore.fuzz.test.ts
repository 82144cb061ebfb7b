/** A database without a checksum is restored whole or refused, in linear time and memory (S11). */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { damage, fuzz, fuzzDamage } from "../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../test/support/growth.ts";
import { BoltError } from "../src/bolt-reader.ts";
import { fnv1a } from "../src/bolt-writer.ts";
import { RestoreError } from "../src/restore-directory.ts";
import { databaseOf, Disk, putAt, readerOf, usualBuckets } from "./snapshot-setting.ts";

const page = 4_096;
const whole = databaseOf();

/** Most of a file is values and padding, so half of the damage goes to the heads of pages. */
const damages = fc
  .oneof(
    fuzzDamage,
    fc
      .tuple(fuzzDamage, fc.nat(whole.length / page - 1), fc.nat(100))
      .map(([how, id, offset]) => ({ ...how, at: id * page + offset })),
  )
  .filter((how) => !emptiesBucket(damage(whole, how)));

/** A bucket of one page that keeps its number and type and loses all else is a valid empty one. */
function emptiesBucket(file: Buffer): boolean {
  const rest = (bytes: Buffer, id: number): Buffer =>
    bytes.subarray(id * page + 9, (id + 1) * page);
  return [7, 9, 10, 11].some((id) => rest(file, id).equals(Buffer.alloc(page - 9)));
}

/**
 * Reads all buckets, as a restore does. A bucket that names the page of a later one shows only
 * there.
 */
function rowCountsOf(file: Buffer): readonly number[] {
  const reader = readerOf(file);
  return Object.keys(usualBuckets).map((bucket) => [...reader.rows(bucket)].length);
}

fuzz("BoltReader yields every row or refuses", { inputs: damages, runs: 3_000 }, (how) => {
  try {
    const expected = Object.values(usualBuckets).map((rows) => rows.length);
    assert.deepEqual(rowCountsOf(damage(whole, how)), expected);
  } catch (error) {
    if (!(error instanceof BoltError)) throw error;
  }
});

test("a bucket that names the page of another is refused", async () => {
  const file = Buffer.from(whole);
  file[whole.lastIndexOf("meta") + "meta".length] = 9;
  assert.throws(() => rowCountsOf(file), /page 9 is used twice/);
  await assert.rejects(new Disk().restore(file), RestoreError);
});

fuzz("a restore is whole or refused", { inputs: damages, runs: 60 }, async (how) => {
  const file = damage(whole, how);
  const disk = new Disk();
  const restored = await disk.restore(file).catch((error: unknown) => {
    if (!(error instanceof RestoreError)) throw error;
  });
  if (restored === undefined) {
    assert.deepEqual(await disk.files.list("/data").catch(() => []), []);
    return;
  }
  assert.deepEqual(restored, { revision: 61, versions: 60, leases: 1 });
  const storage = await disk.open();
  await using _ = { [Symbol.asyncDispose]: () => storage.close() };
  assert.ok(storage.state.leases.has(7n));
  for (const bucket of ["key", "auth", "authUsers", "authRoles"] as const) {
    for (const [key, row] of usualBuckets[bucket]) {
      // Nothing can tell a damaged value from another value: it must be what the file has.
      const at = whole.indexOf(Buffer.concat([key, row])) + key.length;
      const found = storage.backend.get(bucket, Buffer.from(key).toString("latin1"));
      assert.ok(found !== undefined && file.subarray(at, at + row.length).equals(found), bucket);
    }
  }
});

/**
 * A database whose pages from 2 on are branches, each leading to the pages that `children` names.
 */
function branches(size: number, children: (id: number) => readonly number[]): Buffer {
  const file = Buffer.alloc(size);
  whole.copy(file, 0, 0, 2 * page);
  for (const meta of [16, page + 16]) {
    file.writeBigUInt64LE(2n, meta + 16);
    file.writeBigUInt64LE(BigInt(size / page), meta + 40);
    file.writeBigUInt64LE(fnv1a(file.subarray(meta, meta + 56)), meta + 56);
  }
  for (let id = 2; id < size / page; id += 1) {
    const bytes = file.subarray(id * page);
    const ids = children(id);
    bytes.writeUInt32LE(id);
    bytes.writeUInt16LE(1, 8);
    bytes.writeUInt16LE(ids.length, 10);
    for (const [index, child] of ids.entries()) {
      const at = 16 + index * 16;
      const keyAt = 16 + ids.length * 16 + index;
      bytes.writeUInt32LE(keyAt - at, at);
      bytes.writeUInt32LE(1, at + 4);
      bytes.writeUInt32LE(child, at + 8);
      bytes.writeUInt8(1, keyAt);
    }
  }
  return file;
}

const many = <Row>(count: number, make: (at: number) => Row): Row[] =>
  Array.from({ length: Math.floor(count) }, (_, at) => make(at));

growsLinearly("a restore takes linear time and memory", {
  shapes: {
    "one very long value": (size) => databaseOf({ key: [putAt(2, "x".repeat(size))] }),
    "one very long name": (size) => databaseOf({ ["x".repeat(size)]: [] }),
    "very many tiny keys": (size) =>
      databaseOf({ key: many(size / 60, (at) => putAt(at + 2, "")) }),
    "very many buckets": (size) =>
      databaseOf(Object.fromEntries(many(size / page, (at) => [`bucket ${at}`, []]))),
    "very deep branches": (size) => branches(size, (id) => [id + 1]),
    "a cycle of pages": (size) => branches(size, (id) => [2 + ((id - 1) % 10)]),
    "pages that many branches share": (size) => branches(size, (id) => many(200, () => id + 1)),
    "pages that all claim the rest of the file": (size) => {
      const file = branches(size, (id) => [id + 1]);
      for (let id = 2; id < size / page; id += 1)
        file.writeUInt32LE(size / page - id - 1, id * page + 12);
      return file;
    },
  },
  read: (file) => new Disk().restore(file),
  isRefusal: (error) => error instanceof RestoreError && error.cause instanceof BoltError,
});
