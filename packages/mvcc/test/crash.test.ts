/** What is left when a process or the power ends in the middle of a backend's work. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, rmSync } from "node:fs";
import { copyFile, open, readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { NodeFileSystem, NodeTimers, type FileSystem } from "@quorate/platform";
import { SeededRandom, SimFileSystem, type SimFault } from "../../../test/support/sim/index.ts";
import { BackendFailedError, LmdbBackend, MemoryBackend, type Backend } from "@quorate/mvcc";
import { straceMissing } from "../../../test/support/strace.ts";
import { openLmdb, stageUnits, temporaryDirectory, wholeUnits } from "./support.ts";

const childPath = fileURLToPath(new URL("./unit-writer.ts", import.meta.url));
const childCommand = [process.execPath, childPath];

test("C25 C37 kill -9 leaves whole units, at least up to the durable mark", async () => {
  const directory = await temporaryDirectory();
  const path = join(directory.path, "db");
  let last = 0;
  for (const marks of [2, 10]) {
    const [node = "", ...command] = childCommand;
    const child = spawn(node, [...command, path, String(last + 1)], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    let output = "";
    child.stdout.setEncoding("latin1").on("data", (text: string) => {
      output += text;
      if (output.split("\n").length > marks) child.kill("SIGKILL");
    });
    await once(child, "close");
    const durable = Number(output.trim().split("\n").at(-1));
    // The copy is opened, so that the next process finds the file as the dead one left it.
    await copyFile(path, `${path}.${marks}`);
    const backend = await openLmdb(`${path}.${marks}`);
    last = wholeUnits(backend, "after kill -9");
    assert.ok(last >= durable, `unit ${last} is there, durable was said to be ${durable}`);
    await backend.close();
  }
  await directory.dispose();
});

// The kernel's order of events: a page cache outlives kill -9, so only this shows a missing sync.
test("C37 no mark is told before a sync has come back", { skip: straceMissing }, async () => {
  const directory = await temporaryDirectory();
  const path = join(directory.path, "db");
  const trace = `${path}.trace`;
  const told = `${path}.told`;
  // The file is there, so that nothing but commits is synced.
  await (await openLmdb(path)).close();
  const output = await open(told, "w");
  const calls = ["-e", "trace=fdatasync,write", "-e", "inject=fdatasync:delay_enter=50000"];
  const flags = ["-f", "-qq", "-y", "-e", "signal=none", ...calls, "-P", path, "-P", told];
  const marksMax = 3;
  const command = [...flags, "-o", trace, ...childCommand, path, "1", String(marksMax)];
  await once(spawn("strace", command, { stdio: ["ignore", output.fd, "inherit"] }), "close");
  await output.close();
  const lines = (await readFile(trace, "utf8")).trim().split("\n");
  let synced = 0;
  let marks = 0;
  for (const line of lines) {
    // A call during which another one is seen ends in a line of its own, "resumed".
    if (/fdatasync.* = 0 \(DELAYED\)$/.test(line)) synced++;
    const mark = /"(\d+)\\n"/.exec(line)?.[1];
    if (mark === undefined) continue;
    marks++;
    // The feed is so narrow that each unit is a transaction with a sync of its own.
    assert.ok(Number(mark) <= synced, `unit ${mark}, ${synced} syncs:\n${lines.join("\n")}`);
  }
  assert.equal(marks, marksMax);
  await directory.dispose();
});

/** What a backend does while crashes strike, and the units that may be left. */
interface CrashCase {
  readonly title: string;
  /** Sets the case up, before any crash. */
  prepare(backend: Backend, copy: string): Promise<void>;
  /** Every file operation in here is a place for a crash. */
  run(backend: Backend, copy: string): Promise<unknown>;
  isAllowed(unit: number, durableMark: number): boolean;
  /** Units that some crash must have left, so that crashes did strike where they matter. */
  readonly reached: readonly number[];
}

const cases: readonly CrashCase[] = [
  {
    title: "C25 a commit of several transactions leaves a beginning of its units",
    prepare: async (backend) => {
      stageUnits(backend, 1, 6);
      await backend.flush();
    },
    run: async (backend) => {
      stageUnits(backend, 7, 12);
      await backend.flush();
    },
    isAllowed: (unit, mark) => unit >= Math.max(mark, 6) && unit <= 12,
    reached: [12],
  },
  {
    title: "C26 a copy and a defragmentation leave everything",
    prepare: async (backend) => {
      stageUnits(backend, 1, 9);
      await backend.flush();
    },
    run: async (backend, copy) => {
      const work = [backend.snapshotTo(copy), backend.defragment()];
      stageUnits(backend, 10, 11);
      await Promise.all(work);
      await backend.flush();
    },
    isAllowed: (unit, mark) => unit >= Math.max(mark, 9) && unit <= 11,
    reached: [11],
  },
  {
    title: "B2 an install leaves the old content or the new",
    prepare: async (backend, copy) => {
      stageUnits(backend, 1, 3);
      await backend.snapshotTo(copy);
      stageUnits(backend, 4, 9);
      await backend.flush();
    },
    run: (backend, copy) => backend.replaceWith(copy),
    isAllowed: (unit) => unit === 3 || unit === 9,
    reached: [3, 9],
  },
];

/** What a crash left. */
interface CrashSite {
  readonly label: string;
  /** What the dead process had been promised. */
  readonly durableMark: number;
  open(): Promise<Backend>;
  /** Names in the directory. */
  list(): Promise<readonly string[]>;
}

/** Small groups, so that a commit is several transactions. */
const options = { maxCommitRows: 1_000, maxFeedRows: 4, maxCacheBytes: 0 };

/** Another thread may just be removing a file that was listed: then it is copied without it. */
function copyDirectory(from: string, to: string): void {
  for (;;) {
    try {
      cpSync(from, to, { recursive: true });
      return;
    } catch (error) {
      if (!(error instanceof Error && "code" in error && error.code === "ENOENT")) throw error;
      rmSync(to, { recursive: true, force: true });
    }
  }
}

/** A copy of the directory at each file operation: the page cache outlives a killed process. */
async function* lmdbCrashes(work: CrashCase): AsyncGenerator<CrashSite> {
  const directory = await temporaryDirectory();
  const real = new NodeFileSystem();
  const live = join(directory.path, "live");
  mkdirSync(live);
  const sites: CrashSite[] = [];
  let watched: Backend | undefined;
  const keepSite = (label: string): void => {
    if (watched === undefined) return;
    const path = join(directory.path, `at ${sites.length}`);
    copyDirectory(live, path);
    const durableMark = watched.durableMark();
    sites.push({ label, durableMark, open: () => openAt(path), list: () => real.list(path) });
  };
  const fileSystem = new Proxy<FileSystem>(real, {
    get: (_target, name: keyof FileSystem) => {
      return (...given: unknown[]): unknown => {
        keepSite(`${name} ${String(given[0])}`);
        return Reflect.apply(real[name], real, given);
      };
    },
  });
  const openAt = (path: string): Promise<Backend> =>
    LmdbBackend.open(join(path, "db"), options, { timers: new NodeTimers(), fileSystem });
  const backend = await openAt(live);
  await work.prepare(backend, join(live, "copy"));
  watched = backend;
  await work.run(backend, join(live, "copy"));
  keepSite("the end");
  watched = undefined;
  await backend.close();
  yield* sites;
  await directory.dispose();
}

/** The power is cut: the simulated disk loses what was not synced, or a part of it. */
async function* memoryCrashes(work: CrashCase): AsyncGenerator<CrashSite> {
  for (let at = 1, isOver = false; !isOver; at++) {
    const { backend, files, open: reopen } = await openDisk(BigInt(at));
    await work.prepare(backend, "/data/copy");
    const end = files.operations + at;
    let label = "the end";
    files.setFaultPolicy(({ sequence, kind, path }): SimFault | undefined => {
      // What the dead process would still do on names does not reach the disk either.
      if (sequence > end) return { kind: "error", errno: "EIO" };
      if (sequence < end) return undefined;
      label = `${kind} ${path}`;
      return { kind: "crash", when: "before", damage: "random" };
    });
    await work.run(backend, "/data/copy").catch(() => undefined);
    files.setFaultPolicy(undefined);
    isOver = label === "the end";
    const durableMark = backend.durableMark();
    files.crash();
    yield { label, durableMark, open: reopen, list: () => files.list("/data") };
  }
}

const benches = { LmdbBackend: lmdbCrashes, "MemoryBackend.open": memoryCrashes };

for (const [name, crashes] of Object.entries(benches)) {
  for (const work of cases) {
    test(`${name}: crash at every file operation: ${work.title}`, async () => {
      const seen = new Set<number>();
      for await (const site of crashes(work)) {
        const unit = await checkSite(site);
        const { label, durableMark } = site;
        assert.ok(
          work.isAllowed(unit, durableMark),
          `unit ${unit} at mark ${durableMark} ${label}`,
        );
        seen.add(unit);
      }
      for (const unit of work.reached) assert.ok(seen.has(unit), `no crash left unit ${unit}`);
    });
  }
}

/** Opens what is left, checks it, writes to it, opens it again. */
async function checkSite(site: CrashSite): Promise<number> {
  const backend = await site.open();
  const unit = wholeUnits(backend, site.label);
  const leftOvers = (await site.list()).filter((name) => name.includes("defragment"));
  assert.deepEqual(leftOvers, [], site.label);
  stageUnits(backend, unit + 1, unit + 3);
  await backend.flush();
  assert.equal(backend.durableMark(), unit + 3);
  await backend.close();
  const again = await site.open();
  assert.equal(wholeUnits(again, site.label), unit + 3);
  await again.close();
  return unit;
}

const faults: Readonly<Record<string, SimFault>> = {
  "an input/output error": { kind: "error", errno: "EIO" },
  "a short write": { kind: "short-write", bytes: 20, errno: "ENOSPC" },
};

for (const [name, fault] of Object.entries(faults)) {
  test(`B3 ${name} at any operation of a commit stops the backend and loses nothing`, async () => {
    let failed = 0;
    for (let at = 1, isOver = false; !isOver; at++) {
      const { files, backend, failures, open: reopen } = await openDisk(BigInt(at));
      stageUnits(backend, 1, 3);
      await backend.flush();
      stageUnits(backend, 4, 12);
      const end = files.operations + at;
      let isStruck = false;
      files.setFaultPolicy(({ sequence, kind }) => {
        if (sequence !== end || (fault.kind === "short-write" && kind !== "write"))
          return undefined;
        isStruck = true;
        return fault;
      });
      const problem = await backend.flush().catch((error: unknown) => error);
      isOver = files.operations < end;
      files.setFaultPolicy(undefined);
      if (isStruck) {
        failed++;
        assert.ok(problem instanceof BackendFailedError);
        assert.deepEqual(failures, [problem], "reported once");
        assert.throws(() => backend.put("meta", "a", new Uint8Array()), BackendFailedError);
        await assert.rejects(backend.flush(), BackendFailedError);
      }
      const mark = backend.durableMark();
      await backend.close();
      files.crash();
      const reopened = await reopen();
      const unit = wholeUnits(reopened, `at operation ${at}`);
      assert.ok(unit >= mark && unit <= 12, `unit ${unit}, mark ${mark}, operation ${at}`);
      await reopened.close();
    }
    assert.ok(failed > 0);
  });
}

async function openDisk(seed: bigint): Promise<{
  readonly files: SimFileSystem;
  readonly backend: Backend;
  readonly failures: readonly Error[];
  readonly open: () => Promise<Backend>;
}> {
  const files = new SimFileSystem({ random: new SeededRandom(seed) });
  await files.makeDirectory("/data");
  await files.syncDirectory("/");
  const failures: Error[] = [];
  const openAgain = (): Promise<Backend> =>
    MemoryBackend.open(
      "/data/db",
      { ...options, onFailure: (error) => failures.push(error) },
      { timers: new NodeTimers(), fileSystem: files },
    );
  return { files, backend: await openAgain(), failures, open: openAgain };
}
