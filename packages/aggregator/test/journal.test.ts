import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { test } from "node:test";
import { NodeFileSystem, NodeTimers, noopLogger } from "@quorate/platform";
import { Journal } from "../src/storage/journal.ts";

test("a large checkpoint is read to its end although the next one replaces it", async (context) => {
  const directory = mkdtempSync(join(tmpdir(), "quorate-journal-"));
  const journal = await Journal.open(new NodeFileSystem(), directory, noopLogger);
  context.after(async () => {
    await journal.close();
    rmSync(directory, { recursive: true });
  });
  const part = { part: "order", seed: 1, entries: randomBytes(4 << 20) };
  const save = async (count: number) => {
    await journal.rotate();
    await journal.save(Readable.from(Array(count).fill(part)), new NodeTimers());
  };
  await save(4);
  let count = 0;
  for await (const _ of journal.checkpointRecords()) if (++count === 1) await save(1);
  assert.equal(count, 4);
});
