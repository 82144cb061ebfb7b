/**
 * Disks that fail or hang: a member that cannot trust its disk ends at once with a reason,
 * the others serve, and nothing that was acknowledged is missing (B3 to B5, B11, P4).
 */
import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { checkLoad } from "../support/check-load.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { leaderOf, metricOf, write } from "../support/cluster-requests.ts";
import { Load } from "../support/load.ts";
import type { MemberProcess } from "../support/member-process.ts";
import { AttachedStrace, straceWrapper } from "../support/strace.ts";
import { assertServes } from "./service.ts";

const flags = ["--backend-batch-interval=50ms", "--wal-segment-bytes=1048576"];
const servingMaxMillis = 3_000;

type File = "log" | "log directory" | "database";

/** What Node and what LMDB says of them. */
const errorTexts = {
  EIO: /EIO|Input\/output error/,
  ENOSPC: /ENOSPC|No space left/,
  EROFS: /EROFS|Read-only file system/,
} as const;

/** Calls that fail from the n-th on; each ends a member that serves. */
const fatalErrors: readonly (readonly [string, File, keyof typeof errorTexts, string])[] = [
  ["fdatasync", "log", "EIO", "2"],
  ["pwrite64", "log", "ENOSPC", "6"],
  ["pwrite64", "log", "EROFS", "9+"],
  // Not the first, which is in the start. One comes with each new log file, in any thread.
  ["fsync", "log directory", "EIO", "2+"],
  ["fdatasync", "database", "EIO", "2"],
  ["pwrite64,writev,pwritev", "database", "ENOSPC", "4+"],
];

/** Each keeps a member from starting. */
const startErrors: typeof fatalErrors = [
  ["pread64,read", "log", "EIO", "1+"],
  ["pread64", "database", "EIO", "1+"],
  ["openat", "log", "EIO", "1+"],
  ["fsync", "log directory", "EIO", "1"],
];

async function pathOf({ dataDirectory }: MemberProcess, file: File): Promise<string> {
  const wal = join(dataDirectory, "member/wal");
  if (file === "database") return join(dataDirectory, "member/snap/db");
  if (file === "log directory") return wal;
  const names = (await readdir(wal)).filter((name) => name.endsWith(".wal"));
  return join(wal, names.sort().at(-1) ?? "");
}

/** Writes large values until the member has ended, or `path` is no longer that of `file`. */
async function writeTo(member: MemberProcess, file: File, path: string): Promise<void> {
  await using client = connect({ endpoints: [member.endpoint] });
  for (let key = 0; member.isRunning && (await pathOf(member, file)) === path; key += 1) {
    const value = "x".repeat(100_000);
    await client.put(`large/${key % 9}`, value, { deadlineMillis: 2_000 }).catch(() => undefined);
  }
}

/** LMDB tells a read that comes first only that the commit has failed, not why. */
function reasonFor(file: File, error: keyof typeof errorTexts): RegExp {
  const text = errorTexts[error];
  return file === "database" ? RegExp(`${text.source}|Cannot write to the disk .*MDB_PANIC`) : text;
}

async function assertEndedWith(member: MemberProcess, reason: RegExp): Promise<void> {
  const { code, signal } = await member.ended();
  const log = member.log.slice(-5).join("\n");
  assert.match(member.log.find((line) => line.includes("cannot go on safely")) ?? "", reason, log);
  assert.equal(code, 1, `${code} ${signal}\n${log}`);
}

for (const size of [1, 3]) {
  test(`errors end one member of ${size}`, async () => {
    await using cluster = await ClusterProcesses.start(size, { flags });
    await using load = new Load("errors", cluster.endpoints);
    for (const [at, [call, file, error, when]] of fatalErrors.entries()) {
      const member = cluster.member(at % size);
      // A segment may be full before the call that is to fail. The next ones are larger.
      while (member.isRunning) {
        await member.stop();
        const path = await pathOf(member, file);
        member.launch({
          wrapper: straceWrapper({ call, paths: [path], when, what: `error=${error}` }),
          flags: file === "log" ? ["--wal-segment-bytes=67108864"] : [],
        });
        await writeTo(member, file, path);
      }
      await assertEndedWith(member, reasonFor(file, error));
      const others = cluster.members.filter((each) => each !== member);
      await assertServes(others, servingMaxMillis);
      await member.start();
      await load.acknowledged(5);
    }
    await load.stop();
    await checkLoad(cluster.endpoints, load);
  });
}

test("errors keep a member from starting, and are named", async () => {
  await using cluster = await ClusterProcesses.start(1, { flags });
  const member = cluster.member(0);
  for (const [call, file, error, when] of startErrors) {
    await write([member], 10);
    await member.stop();
    const paths = [await pathOf(member, file)];
    member.launch({ wrapper: straceWrapper({ call, paths, when, what: `error=${error}` }) });
    assert.equal((await member.ended()).code, 1, `${call} of ${file}`);
    assert.match(member.log.at(-1) ?? "", /^quorate: Cannot /);
    assert.match(member.log.at(-1) ?? "", errorTexts[error]);
    await member.start();
  }
});

test("a leader whose disk hangs hands over; a slow follower holds nobody up (B11)", async () => {
  await using cluster = await ClusterProcesses.start(3, { flags });
  await using load = new Load("slow", cluster.endpoints);
  await load.acknowledged(20);
  const slow = await leaderOf(cluster);
  const others = cluster.members.filter((member) => member !== slow);
  const injection = { call: "fdatasync", paths: [await pathOf(slow, "log")], when: "1+" };
  const what = "delay_enter=4000000";
  await using hanging = await AttachedStrace.attach(slow.pid ?? 0, { ...injection, what });
  await slow.logged(/disk is stuck; handing leadership over/);
  await assertServes(others, 5_000);
  assert.notEqual(await leaderOf(cluster), slow);
  await using client = connect({ endpoints: others.map(({ endpoint }) => endpoint) });
  const end = performance.now() + 10_000;
  while (performance.now() < end) {
    const begin = performance.now();
    await client.put("probe", "1", { deadlineMillis: 20_000 });
    const took = performance.now() - begin;
    assert.ok(took < 1_000, `a write took ${took} ms while a follower was slow`);
  }
  const seconds = await metricOf(slow, "etcd_disk_wal_fsync_duration_seconds_sum");
  assert.ok(seconds > 4, `its disk was slow: ${seconds} s of syncs`);
  await hanging[Symbol.asyncDispose]();
  await load.stop();
  await checkLoad(cluster.endpoints, load);
});
