import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { MemoryBackend } from "@quorate/mvcc";
import { noopLogger } from "@quorate/platform";
import { SimFileSystem, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { StateMachine } from "@quorate/state-machine";
import { until } from "../../../test/support/deadline.ts";
import { findNewestBackup } from "../src/backup-files.ts";
import { ScheduledBackups } from "../src/scheduled-backups.ts";
import { readerOf } from "./snapshot-setting.ts";

const hour = 3_600_000;
const start = Date.parse("2030-01-01T00:00:00Z");
const nameAt = (hours: number): string => `one-2030-01-01T0${hours}-00-00Z.db`;

const listed = (files: SimFileSystem) => files.names("/backups").filter((name) => name[0] !== ".");

/** A member that saves a backup every hour and keeps two, in a directory with these files. */
async function startBackups(names: readonly string[], command?: string) {
  const scheduler = new SimScheduler();
  const timers = new SimTimers(scheduler);
  const now = (): number => scheduler.nowMillis;
  const clock = { monotonicMillis: now, wallMillis: () => start + now() };
  const fileSystem = new SimFileSystem();
  await fileSystem.makeDirectory("/backups");
  await fileSystem.syncDirectory("/");
  for (const name of names) await (await fileSystem.open(`/backups/${name}`, "create")).close();
  const state = await StateMachine.open({}, { backend: new MemoryBackend(), timers, clock });
  const seen = { intervalSeconds: 0, lastSuccess: 0, failures: 0, warnings: 0 };
  const runs = { failures: 0, failing: 0, errors: [] as unknown[] };
  const meter = {
    intervalSeconds: { set: (value: number) => (seen.intervalSeconds = value) },
    lastSuccessSeconds: { set: (value: number) => (seen.lastSuccess = value * 1000) },
    failures: { add: () => (seen.failures += 1) },
    command: {
      failures: { add: () => (runs.failures += 1) },
      failing: { set: (value: number) => (runs.failing = value) },
    },
  };
  const logger = {
    ...noopLogger,
    warn: () => (seen.warnings += 1),
    error: (_message: string, fields?: object) => runs.errors.push(fields),
  };
  const readIndex = (listener: (failure: "no-leader" | undefined) => void) => listener(undefined);
  const member = {
    state,
    term: 2,
    isRestoring: false,
    hasJoined: true,
    isQuarantined: false,
    readIndex,
  };
  const options = {
    directory: "/backups",
    intervalMillis: hour,
    count: 2,
    command: command === undefined ? undefined : { text: command, timeoutMillis: 9 * hour },
  };
  const runtime = { clock, timers, logger, fileSystem, meter };
  const backups = new ScheduledBackups(options, "one", member, runtime);
  return {
    backups,
    fileSystem,
    member,
    seen,
    runs,
    restart: (text?: string) =>
      new ScheduledBackups(
        { ...options, command: text === undefined ? undefined : { text, timeoutMillis: hour } },
        "one",
        member,
        runtime,
      ),
    pass: (ms: number) => scheduler.advanceAndDrain(ms),
  };
}

test("backups go on beside a file from the future, and unfinished ones are deleted", async () => {
  const others = ["one-2031-01-01T00-00-00Z.db", "one-b-2029-01-01T00-00-00Z.db.part"];
  const { fileSystem, seen, pass } = await startBackups([
    ...others,
    "one-2029-01-01T00-00-00Z.db.part",
  ]);
  await pass(2.5 * hour);
  assert.deepEqual(listed(fileSystem), [nameAt(1), nameAt(2), ...others]);
  assert.deepEqual(seen, {
    intervalSeconds: 3_600,
    lastSuccess: start + 2 * hour,
    failures: 0,
    warnings: 3,
  });
});

test("one more backup is saved when authentication is enabled", async () => {
  const { fileSystem, member, pass } = await startBackups([]);
  await pass(90_000);
  Object.defineProperty(member.state.auth, "isEnabled", { value: true });
  await pass(hour / 2);
  assert.deepEqual(listed(fileSystem), [nameAt(0), "one-2030-01-01T00-02-00Z.db"]);
});

test("the backups of a new cluster begin at once, and do not displace those of the lost one", async () => {
  const { fileSystem, member, pass } = await startBackups([]);
  await pass(1.5 * hour);
  Object.assign(member, { clusterId: 7n });
  await pass(3 * hour);
  const aside = "before-2030-01-01T01-31-00Z";
  const own = ["one-2030-01-01T02-31-00Z.db", "one-2030-01-01T03-31-00Z.db"];
  assert.deepEqual(listed(fileSystem), [aside, ...own]);
  assert.deepEqual(fileSystem.names(`/backups/${aside}`), [nameAt(0), nameAt(1)]);
});

test("a backup of other data does not overwrite one of the same second", async () => {
  const { backups, fileSystem, member, pass, restart } = await startBackups([]);
  await pass(200);
  await backups.close();
  Object.assign(member, { clusterId: 7n });
  restart();
  await pass(1_000);
  const aside = "before-2030-01-01T00-00-01Z";
  assert.deepEqual(listed(fileSystem), [aside, "one-2030-01-01T00-00-01Z.db"]);
  assert.deepEqual(fileSystem.names(`/backups/${aside}`), [nameAt(0)]);
});

/** Saves a backup at each of two revisions, and cuts the power at a step of the second. */
async function cutPowerAt(step: number, revisions: readonly [number, number]) {
  const setting = await startBackups([]);
  const { backups, fileSystem, member, seen, pass } = setting;
  const setRevision = (value: number) =>
    Object.defineProperty(member.state.store, "currentRevision", { value, configurable: true });
  setRevision(revisions[0]);
  await pass(hour - 1);
  setRevision(revisions[1]);
  const cut = fileSystem.operations + step;
  fileSystem.setFaultPolicy(() =>
    fileSystem.operations > cut ? { kind: "error", errno: "EIO" } : undefined,
  );
  await pass(2);
  await backups.close();
  fileSystem.setFaultPolicy(undefined);
  fileSystem.crash("keep-all");
  return { ...setting, setRevision, wasCut: seen.failures > 0 };
}

const movedAside = (files: SimFileSystem) =>
  listed(files)
    .filter((name) => name.startsWith("before-"))
    .flatMap((name) => files.names(`/backups/${name}`));

for (const { what, revisions, next, kept } of [
  { what: "a backup of newer data is kept", revisions: [1, 9], next: 1, kept: [0, 1] },
  { what: "the backup before a rollback is kept", revisions: [9, 1], next: 1, kept: [0] },
  { what: "backups of the same data are not moved aside", revisions: [1, 9], next: 9, kept: [] },
] as const) {
  test(`wherever the power fails during a backup, ${what}`, async () => {
    for (let step = 0, wasCut = true; wasCut; step += 1) {
      const setting = await cutPowerAt(step, revisions);
      const { fileSystem, setRevision, restart, pass } = setting;
      const isSaved = listed(fileSystem).includes(nameAt(1));
      const newest = await findNewestBackup(fileSystem, "/backups", "one");
      setRevision(next);
      restart();
      await pass(3.5 * hour);
      if (isSaved) assert.deepEqual(movedAside(fileSystem), kept.map(nameAt), `step ${step}`);
      assert.equal(newest?.revision, revisions[isSaved ? 1 : 0], `step ${step}`);
      const left = listed(fileSystem).filter((name) => name.startsWith("one-"));
      assert.equal(left.length, 2, `step ${step}: ${left.join()}`);
      ({ wasCut } = setting);
    }
  });
}

test("a member that was renamed finds its backups", async () => {
  const { fileSystem, pass } = await startBackups([]);
  await pass(1.5 * hour);
  assert.equal((await findNewestBackup(fileSystem, "/backups", "renamed"))?.file, nameAt(1));
});

test("after a restart the last backup counts", async () => {
  const { fileSystem, seen, pass } = await startBackups(["one-2029-12-31T23-30-00Z.db"]);
  await pass(0.25 * hour);
  assert.deepEqual([seen.lastSuccess, listed(fileSystem).length], [start - hour / 2, 1]);
});

test("a backup has a storage version and survives a power cut", async () => {
  const { fileSystem, pass } = await startBackups([]);
  await pass(1);
  fileSystem.crash("drop-all");
  const file = Buffer.from(fileSystem.contents(`/backups/${nameAt(0)}`));
  const version = [...readerOf(file).rows("meta")].find(([key]) => `${key}` === "storageVersion");
  assert.equal(version?.[1].toString(), "3.7.0");
});

test("a failure is counted, deletes nothing, and is tried again after a minute", async () => {
  const { fileSystem, seen, pass } = await startBackups([]);
  await pass(1.5 * hour);
  fileSystem.setFaultPolicy(({ kind }) =>
    kind === "write" ? { kind: "error", errno: "ENOSPC" } : undefined,
  );
  await pass(0.5 * hour + 90_000);
  assert.deepEqual([seen.failures, seen.lastSuccess], [2, start + hour]);
  assert.deepEqual(listed(fileSystem), [nameAt(0), nameAt(1)]);
  fileSystem.setFaultPolicy(() => undefined);
  await pass(60_000);
  assert.deepEqual([seen.failures, seen.lastSuccess], [2, start + 2 * hour + 120_000]);
});

test("a quarantined member saves no backup", async () => {
  const { fileSystem, member, seen, pass } = await startBackups([]);
  member.isQuarantined = true;
  await pass(1);
  assert.deepEqual([seen.failures, listed(fileSystem)], [1, []]);
});

test("a member that is cut off counts failures, and keeps its old backups", async () => {
  const { fileSystem, member, seen, pass } = await startBackups([nameAt(0)]);
  member.readIndex = (listener) => listener("no-leader");
  await pass(3 * hour);
  assert.deepEqual(listed(fileSystem), [nameAt(0)]);
  assert.ok(seen.failures > 0);
});

test("a backup that would fill its disk is not begun", async () => {
  const { fileSystem, runs, pass } = await startBackups([]);
  fileSystem.freeBytes = () => Promise.resolve(10_000);
  await pass(1);
  assert.match(JSON.stringify(runs.errors), /has 10000 free bytes, wanted \d+/);
  assert.deepEqual(listed(fileSystem), []);
});

function eventually(what: string, holds: () => boolean): Promise<unknown> {
  return until(120_000, what, () => Promise.resolve(holds() || undefined));
}

test("a failed command is logged with its output, counted, and run again", async (context) => {
  const directory = mkdtempSync(join(tmpdir(), "quorate-backups-"));
  context.after(() => rmSync(directory, { recursive: true }));
  const command = `test -e ${directory}/up || { echo "no route for $1"; exit 7; }`;
  const { fileSystem, runs, pass } = await startBackups([], command);
  await pass(1);
  await eventually("the failure", () => runs.failures > 0);
  const path = `/backups/${nameAt(0)}`;
  const logged = { path, problem: "it exited with status 7", output: `no route for ${path}` };
  assert.deepEqual(runs, { failures: 1, failing: 1, errors: [logged] });
  assert.deepEqual(listed(fileSystem), [nameAt(0), `${nameAt(0)}.pending`]);
  writeFileSync(join(directory, "up"), "");
  await pass(61_000);
  await eventually("the success", () => listed(fileSystem).length === 1);
  assert.deepEqual([runs.failures, runs.failing], [1, 0]);
});

test("a new command runs on the newest backup at once, and a known one does not run again", async () => {
  for (const [before, hours] of [
    [undefined, 0],
    ["true", 1],
  ] as const) {
    const { backups, fileSystem, runs, restart, pass } = await startBackups([], before);
    await pass(1);
    await eventually("the backup", () => listed(fileSystem).join() === nameAt(0));
    await backups.close();
    const restarted = restart("false");
    await pass(hours * hour + 1);
    await eventually("the failure", () => runs.failures > 0);
    await restarted.close();
    assert.equal(Object(runs.errors[0]).path, `/backups/${nameAt(hours)}`);
  }
});

test("a command goes on after a restart, holds up no backup, and keeps its file", async (context) => {
  const directory = mkdtempSync(join(tmpdir(), "quorate-backups-"));
  context.after(() => rmSync(directory, { recursive: true }));
  const command = `cd ${directory}; basename "$1" >> runs; until test -e go; do sleep 0.05; done`;
  const files = [nameAt(0), `${nameAt(0)}.pending`];
  const { backups, fileSystem, pass } = await startBackups(files, command);
  await pass(3.5 * hour);
  const kept = [0, 2, 3].map(nameAt);
  assert.deepEqual(
    listed(fileSystem),
    kept.flatMap((name) => [name, `${name}.pending`]),
  );
  writeFileSync(join(directory, "go"), "");
  await eventually("all runs", () => listed(fileSystem).length === kept.length);
  const ran = readFileSync(join(directory, "runs"), "utf8").trim().split("\n");
  assert.deepEqual(ran, [0, 3, 2].map(nameAt));
  await pass(hour);
  await backups.close();
  assert.deepEqual(
    listed(fileSystem).filter((name) => name.endsWith(".db")),
    [3, 4].map(nameAt),
  );
});
