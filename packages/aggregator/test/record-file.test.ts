import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { SimFileSystem } from "../../../test/support/sim/index.ts";
import { readRecords, RecordWriter } from "../src/storage/record-file.ts";

test("a large record is written in steps, and read like any other", async () => {
  const files = new SimFileSystem();
  const writer = await RecordWriter.create(files, "/records");
  const large = [randomBytes(3), randomBytes(9 << 20)];
  const small = [randomBytes(5)];
  assert.ok([...writer.appendInSteps(large)].length > 2);
  assert.equal([...writer.appendInSteps(small)].length, 0);
  const expected = [large, small].map((parts) => Buffer.concat(parts));
  for await (const record of readRecords(files, "/records"))
    assert.ok(expected.shift()?.equals(record));
  assert.equal(expected.length, 0);
});
