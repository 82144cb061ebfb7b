/** Disks that are full or fail under LMDB: a typed error that says why, told once (B3, B5). */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { BackendFailedError } from "@quorate/mvcc";
import { Tmpfs, tmpfsMissing } from "../../../test/support/tmpfs.ts";
import { causeOfFailure } from "../src/backend/cause-of-failure.ts";
import { LmdbEnvironment } from "../src/backend/lmdb-environment.ts";
import { bytes, openLmdb, temporaryDirectory, wholeUnits } from "./support.ts";

test("B3 a failed commit is told once with LMDB's reason and leaves whole units", async () => {
  const directory = await temporaryDirectory();
  const path = join(directory.path, "db");
  const childPath = fileURLToPath(new URL("./failing-writer.ts", import.meta.url));
  const node = [process.execPath, childPath, path];
  const child = spawn("sh", ["-c", 'ulimit -f 4000; exec "$@"', "sh", ...node], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => (output += text));
  const [code] = (await once(child, "close")) as [number | null];
  assert.equal(code, 0, "no promise is unheard");
  const { failures, mark } = JSON.parse(output) as { failures: string[]; mark: number };
  assert.equal(failures.length, 1);
  assert.match(failures[0] ?? "", /File too large|Input\/output error|No space left/);
  assert.equal(mark, 3);
  const backend = await openLmdb(path);
  const unit = wholeUnits(backend, output);
  assert.ok(unit >= 3 && unit < 22, `unit ${unit}`);
  await backend.close();
  await directory.dispose();
});

test("B3 a read that meets a failed commit blames the disk, not the file", async (t) => {
  const directory = await temporaryDirectory();
  const failures: Error[] = [];
  const path = join(directory.path, "db");
  const backend = await openLmdb(path, { onFailure: (error) => failures.push(error) });
  t.mock.method(LmdbEnvironment.prototype, "getVersion", () => {
    throw new Error("Invalid argument: MDB_PANIC: Update of meta page failed");
  });
  const wanted = { code: "backend-failed", message: /^Cannot write to the disk of .*MDB_PANIC/ };
  assert.throws(() => backend.getVersion(2, 0), wanted);
  assert.equal(failures.length, 1);
  await backend.close();
  await directory.dispose();
});

test("B3 a new file that cannot take its place stops the backend", async () => {
  const directory = await temporaryDirectory();
  const path = join(directory.path, "db");
  const failures: Error[] = [];
  const backend = await openLmdb(path, { onFailure: (error) => failures.push(error) });
  backend.put("meta", "a", bytes("1"));
  backend.endUnit();
  await rm(path);
  await mkdir(path);
  await assert.rejects(backend.defragment(), { code: "backend-failed" });
  assert.equal(failures.length, 1);
  assert.throws(() => backend.put("meta", "a", bytes("2")), BackendFailedError);
  await assert.rejects(backend.flush(), BackendFailedError);
  await backend.close();
  await directory.dispose();
});

test("B5 a full disk is named, and what can wait is undone", { skip: tmpfsMissing }, async () => {
  const sizeBytes = 8 * 1024 * 1024;
  using disk = new Tmpfs(sizeBytes);
  const path = join(disk.path, "db");
  const failures: Error[] = [];
  const backend = await openLmdb(path, { onFailure: (error) => failures.push(error) });
  for (let row = 0; row < 2_000; row++) backend.put("meta", `row ${row}`, Buffer.alloc(1_000, row));
  backend.endUnit();
  await backend.flush();
  await disk.fill();
  await assert.rejects(backend.defragment(), { code: "disk-full" });
  await assert.rejects(backend.snapshotTo(`${path}.copy`), { code: "disk-full" });
  assert.ok(!(await readdir(disk.path)).includes("db.defragment"), "half a copy is not left");
  disk.free();
  await rm(`${path}.copy`, { force: true });
  await backend.defragment();
  assert.equal(backend.get("meta", "row 7")?.length, 1_000);
  assert.deepEqual(failures, []);

  // Room for some of a commit's pages: LMDB then speaks of an input/output error.
  await disk.fill();
  disk.resize(sizeBytes + 3 * 4096);
  for (let row = 0; row < 40; row++) backend.put("meta", `more ${row}`, Buffer.alloc(1_000));
  backend.endUnit();
  await assert.rejects(backend.flush(), /No space left on device: \d+ bytes are free/);
  assert.equal(failures.length, 1);
  await backend.close();

  // As after a copy of the data, or once a received state has taken the place of the own one.
  await rm(`${path}-lock`);
  await disk.fill();
  await assert.rejects(openLmdb(path), { message: /Cannot write ".*db-lock": ENOSPC/ });
  disk.free();
  await (await openLmdb(path)).close();
});

test("causeOfFailure says that space is missing where LMDB does not", async () => {
  const inputOutput = new Error("Input/output error");
  const commitError = Promise.reject(inputOutput);
  commitError.catch(() => undefined);
  const late = Object.assign(new Error("Commit failed"), { commitError });
  const mebibyte = 1024 * 1024;
  // The space that is left; undefined: the disk does not answer.
  const cases: readonly (readonly [Error, number | Error | undefined, string])[] = [
    [inputOutput, 4096, "No space left on device: 4096 bytes are free"],
    [inputOutput, mebibyte, "Input/output error"],
    [inputOutput, new Error("no such file"), "Input/output error"],
    [inputOutput, undefined, "Input/output error"],
    [new Error("MDB_PANIC"), 0, "MDB_PANIC"],
    [late, 2 * mebibyte, "Input/output error"],
  ];
  for (const [error, free, wanted] of cases) {
    const scheduler = new SimScheduler();
    const files = {
      freeBytes: (): Promise<number> => {
        if (free === undefined) return new Promise(() => undefined);
        return free instanceof Error ? Promise.reject(free) : Promise.resolve(free);
      },
    };
    const asked = causeOfFailure(error, "/data/db", { files, timers: new SimTimers(scheduler) });
    await scheduler.advanceAndDrain(1_000);
    const cause = await asked;
    assert.equal(cause instanceof Error ? cause.message : cause, wanted, `${free} bytes free`);
  }
});
