import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "@quorate/mvcc";
import { noopLogger } from "@quorate/platform";
import { SimFileSystem, SimScheduler, SimTimers } from "@quorate/platform/sim";
import { StateMachine } from "@quorate/state-machine";
import { ScheduledBackups } from "../src/scheduled-backups.ts";
import { readerOf } from "./snapshot-setting.ts";

const hour = 3_600_000;
const start = Date.parse("2030-01-01T00:00:00Z");
const nameAt = (hours: number): string => `one-2030-01-01T0${hours}-00-00Z.db`;

/** A member that saves a backup every hour and keeps two, in a directory with these files. */
async function startBackups(names: readonly string[]) {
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
  const meter = {
    intervalSeconds: { set: (value: number) => (seen.intervalSeconds = value) },
    lastSuccessSeconds: { set: (value: number) => (seen.lastSuccess = value * 1000) },
    failures: { add: () => (seen.failures += 1) },
  };
  const logger = { ...noopLogger, warn: () => (seen.warnings += 1) };
  const readIndex = (listener: (failure: "no-leader" | undefined) => void) => listener(undefined);
  const member = {
    state,
    term: 2,
    isRestoring: false,
    hasJoined: true,
    isQuarantined: false,
    readIndex,
  };
  const options = { directory: "/backups", intervalMillis: hour, count: 2 };
  const runtime = { clock, timers, logger, fileSystem, meter };
  const backups = new ScheduledBackups(options, "one", member, runtime);
  return { backups, fileSystem, member, seen, pass: (ms: number) => scheduler.advanceAndDrain(ms) };
}

test("backups go on beside a file from the future, and unfinished ones are deleted", async () => {
  const others = ["one-2031-01-01T00-00-00Z.db", "one-b-2029-01-01T00-00-00Z.db.part"];
  const { fileSystem, seen, pass } = await startBackups([
    ...others,
    "one-2029-01-01T00-00-00Z.db.part",
  ]);
  await pass(2.5 * hour);
  assert.deepEqual(fileSystem.names("/backups"), [nameAt(1), nameAt(2), ...others]);
  assert.deepEqual(seen, {
    intervalSeconds: 3_600,
    lastSuccess: start + 2 * hour,
    failures: 0,
    warnings: 3,
  });
});

test("after a restart the last backup counts", async () => {
  const { fileSystem, seen, pass } = await startBackups(["one-2029-12-31T23-30-00Z.db"]);
  await pass(0.25 * hour);
  assert.deepEqual([seen.lastSuccess, fileSystem.names("/backups").length], [start - hour / 2, 1]);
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
  assert.deepEqual(fileSystem.names("/backups"), [nameAt(0), nameAt(1)]);
  fileSystem.setFaultPolicy(() => undefined);
  await pass(60_000);
  assert.deepEqual([seen.failures, seen.lastSuccess], [2, start + 2 * hour + 120_000]);
});

test("a quarantined member saves no backup", async () => {
  const { fileSystem, member, seen, pass } = await startBackups([]);
  member.isQuarantined = true;
  await pass(1);
  assert.deepEqual([seen.failures, fileSystem.names("/backups")], [1, []]);
});

test("a member that is cut off counts failures, and keeps its old backups", async () => {
  const { fileSystem, member, seen, pass } = await startBackups([nameAt(0)]);
  member.readIndex = (listener) => listener("no-leader");
  await pass(3 * hour);
  assert.deepEqual(fileSystem.names("/backups"), [nameAt(0)]);
  assert.ok(seen.failures > 0);
});
