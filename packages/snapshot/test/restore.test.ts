import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  chown,
  lstat,
  mkdir,
  mkdtemp,
  readdir,
  rm,
  stat,
  symlink,
  writeFile,
} from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { gzipSync } from "node:zlib";
import { forceNewCluster } from "@quorate/member";
import { NodeTimers } from "@quorate/platform";
import { loadOptions } from "@quorate/server";
import { inspectSnapshot, newMemberOf, restoreSnapshot } from "@quorate/snapshot";
import { importEtcdDatabase } from "../src/etcd-import.ts";
import {
  databaseOf,
  Disk,
  putAt,
  readerOf,
  revisionKey,
  usualBuckets,
} from "./snapshot-setting.ts";

const page = 4_096;
const text = (value: string): Buffer => Buffer.from(value);

function changed(change: (file: Buffer) => unknown): Buffer {
  const file = databaseOf();
  change(file);
  return file;
}

test("N3: a restored log begins compacted, after an entry that an empty member lacks", async () => {
  const disk = new Disk();
  assert.deepEqual(await disk.restore(databaseOf()), { revision: 61, versions: 60, leases: 1 });
  const storage = await forceNewCluster(await disk.open());
  const { compacted, entries, applied } = storage.raftState;
  assert.deepEqual([compacted.index, applied, entries], [2, 2, []]);
  assert.deepEqual(compacted.configuration.voters, [storage.memberId]);
  await storage.close();
});

for (const hasRun of [false, true]) {
  test(`N3: the log that bcf8506 restored is compacted at the ${hasRun ? "next" : "first"} start`, async () => {
    const disk = new Disk();
    const old = await disk.open();
    await importEtcdDatabase(readerOf(databaseOf()), old.backend, new NodeTimers(), {});
    if (hasRun) {
      const configuration = { ...old.state.members.configuration };
      old.state.apply({
        kind: "configuration",
        index: 1,
        term: 1,
        configuration,
        context: text(""),
      });
    }
    await old.close();
    const storage = await disk.open();
    assert.equal(storage.raftState.compacted.index, 1);
    assert.equal(storage.state.store.currentRevision, 61);
    await storage.close();
  });
}

test("a damaged database is refused with the reason, and leaves nothing", async () => {
  // Pages 3 to 5 are the leaves of bucket "key", page 6 is their branch, and page 10 has the user.
  const cases: readonly (readonly [Buffer, RegExp])[] = [
    [text("SQLite format 3".padEnd(page)), /it is no database of etcd/],
    [databaseOf().subarray(0, -page), /it is cut off/],
    [changed((file) => file.fill(1, 32, 33)), /checksum of meta page 0/],
    [changed((file) => file.fill(1, page + 32, page + 33)), /checksum of meta page 1/],
    [changed((file) => file.fill(0, 5 * page, 6 * page)), /page 5 says that it is page 0/],
    [changed((file) => file.writeUInt16LE(6, 10 * page + 28)), /page 10 has data after/],
    [changed((file) => file.fill(0, 5 * page + 10, 6 * page)), /page 5 is empty/],
    [changed((file) => file.writeUInt16LE(65_535, 5 * page + 10)), /page 5 has too many/],
    [changed((file) => file.writeUInt32LE(2 ** 31, 5 * page + 12)), /page 5 is too long/],
    [changed((file) => file.writeUInt32LE(2 ** 31, 5 * page + 28)), /wrong position or length/],
    [changed((file) => file.writeUInt32LE(6, 6 * page + 24)), /page 6 is used twice/],
    [changed((file) => file.writeUInt32LE(999, 6 * page + 24)), /it has no page 999/],
    [changed((file) => file.write("z", file.lastIndexOf("lease") + 4)), /"lease" is missing/],
    [databaseOf({ key: [putAt(3), putAt(2)] }), /versions are missing/],
    [databaseOf({ key: [putAt(2), putAt(2)] }), /out of order/],
    [databaseOf({ key: [[revisionKey(2), putAt(3)[1]]] }), /a row of revision 2 is invalid/],
    [databaseOf({ lease: [] }), /1 of its keys have a lease that does not exist/],
    [databaseOf({ auth: [[text("authEnablec"), Buffer.of(1)]] }), /bucket "auth" is invalid/],
    [databaseOf({ authUsers: [[text("ann"), usualBuckets.authUsers[0][1]]] }), /"authUsers"/],
    [databaseOf({ meta: [[text("storageVersion"), text("3.8.0")]] }), /expected 3.7 or older/],
  ];
  for (const [file, message] of cases) {
    const disk = new Disk();
    await assert.rejects(disk.restore(file), { name: "RestoreError", message });
    assert.deepEqual(await disk.files.list("/data").catch(() => []), [], String(message));
  }
});

test("the empty row that etcdutl's --bump-revision leaves is no key", async () => {
  const restored = await new Disk().restore(
    databaseOf({
      key: [putAt(2), [revisionKey(1_000), text("")], putAt(1_001)],
      meta: [[text("finishedCompactRev"), revisionKey(1_000)]],
    }),
  );
  assert.deepEqual(restored, { revision: 1_001, versions: 2, leases: 1 });
});

test("no member starts on a restore that was killed, and the next restore goes ahead", async () => {
  const disk = new Disk();
  await (await disk.open({ dataDirectory: "/data/restoring", walDirectory: undefined })).close();
  await assert.rejects(disk.open(), /a restore into it has not finished/);
  const lock = await disk.files.lock("/data/restoring/lock");
  await assert.rejects(disk.restore(databaseOf()), /another restore is using it/);
  await lock?.release();
  assert.equal((await disk.restore(databaseOf())).versions, 60);
  assert.deepEqual(disk.files.names("/data"), ["member"]);
  await assert.rejects(disk.restore(databaseOf()), /expected an empty directory/);
});

async function scratchOf(context: TestContext): Promise<string> {
  const scratch = await mkdtemp(join(tmpdir(), "quorate-restore-"));
  context.after(() => rm(scratch, { recursive: true }));
  return scratch;
}

async function restoreFile(scratch: string, file: Buffer, flags: readonly string[]): Promise<void> {
  const snapshotPath = join(scratch, "backup.db");
  await writeFile(snapshotPath, file);
  const loaded = await loadOptions(flags, {});
  assert.equal(loaded.kind, "run");
  await restoreSnapshot({ snapshotPath, server: loaded.options, isChecksumSkipped: true });
}

test("a packed backup is refused with the name of its format", async (context) => {
  const scratch = await scratchOf(context);
  const snapshotPath = join(scratch, "backup.db");
  await writeFile(snapshotPath, databaseOf());
  // The size of a tar file is that of a database without a checksum.
  const files = {
    gzip: gzipSync(databaseOf()),
    tar: execFileSync("tar", ["-cf", "-", "-C", scratch, "backup.db"]),
    zstd: Buffer.from("28b52ffd0458010000", "hex"),
    zip: text("PK\x03\x04"),
  };
  const loaded = await loadOptions([`--data-dir=${join(scratch, "data")}`], {});
  assert.equal(loaded.kind, "run");
  for (const [name, file] of Object.entries(files)) {
    const message = new RegExp(`it is packed with ${name}: unpack it first`);
    await writeFile(snapshotPath, file);
    await assert.rejects(inspectSnapshot(snapshotPath), message);
    for (const isChecksumSkipped of [false, true]) {
      const restored = restoreSnapshot({ snapshotPath, server: loaded.options, isChecksumSkipped });
      await assert.rejects(restored, message);
    }
  }
});

test("a link to a new volume stays, with the volume's mode and owner", async (context) => {
  const scratch = await scratchOf(context);
  const volume = join(scratch, "volume");
  const link = join(scratch, "link");
  await mkdir(join(volume, "lost+found"), { recursive: true, mode: 0o750 });
  if (process.geteuid?.() === 0) await chown(volume, 4_321, 4_321);
  await symlink(volume, link);
  const before = await stat(volume);
  await restoreFile(scratch, databaseOf(), [`--data-dir=${link}`]);
  const { ino, mode, uid } = await stat(volume);
  assert.deepEqual([ino, mode, uid], [before.ino, before.mode, before.uid]);
  assert.ok((await lstat(link)).isSymbolicLink());
  assert.deepEqual(await readdir(volume), ["lost+found", "member"]);
  for (const name of await readdir(join(volume, "member"), { recursive: true }))
    assert.equal((await stat(join(volume, "member", name))).uid, uid, name);
});

test("the log goes to --wal-dir, and a failed restore leaves none there", async (context) => {
  const scratch = await scratchOf(context);
  for (const [at, name] of ["log", "data-1/log", "data-2/member/wal"].entries()) {
    const log = join(scratch, name);
    const flags = [`--data-dir=${join(scratch, `data-${at}`)}`, `--wal-dir=${log}`];
    await assert.rejects(restoreFile(scratch, databaseOf({ lease: [] }), flags), /damaged/);
    await restoreFile(scratch, databaseOf(), flags);
    assert.ok(
      (await readdir(log)).some((file) => file.endsWith(".wal")),
      name,
    );
  }
});

test("the flags of a restore describe the member that starts with them", async () => {
  const cases: readonly Readonly<Record<string, string>>[] = [
    {},
    { name: "a", "wal-dir": "log", "initial-cluster-token": "", "initial-cluster": "" },
    {
      name: "b",
      "data-dir": "data",
      "initial-cluster": "a=http://a:1, b=http://b:1,b=http://c:1,",
    },
    { "initial-advertise-peer-urls": "http://a:1, http://b:1," },
    { "data-dir": "~/data" },
    { "initial-advertise-peer-urls": "a:1" },
    { "initial-cluster": "http://a:1" },
    { name: "a=b" },
    { name: "" },
  ];
  for (const flags of cases) {
    const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const loaded = await loadOptions(words, {});
    const own = newMemberOf(flags);
    assert.equal(loaded.kind, typeof own === "string" ? "invalid" : "run", words.join(" "));
    if (typeof own === "string" || loaded.kind !== "run") continue;
    const { cluster, member } = loaded.options;
    assert.deepEqual(
      [
        { ...cluster, ...own.cluster },
        { ...member, ...own.member },
      ],
      [cluster, member],
    );
  }
});
