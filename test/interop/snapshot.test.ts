/** Snapshots that etcd's tools save: of this store for etcd, and the other way round. */
import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { connect, op, type Client } from "@quorate/client";
import { ChildProgram, type ProgramEnd } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { startStore } from "../support/store.ts";

const scratch = await mkdtemp(join(tmpdir(), "quorate-snapshot-"));
after(() => rm(scratch, { recursive: true }));

async function etcdctl(...args: readonly string[]): Promise<string> {
  const environment = { ETCDCTL_API: "3" };
  const program = new ChildProgram("/usr/bin/etcdctl", args, {
    environment,
    timeoutMillis: 120_000,
  });
  const { code, stdout, stderr } = await program.end();
  assert.equal(code, 0, stderr);
  return stdout;
}

/** Everything that a client can read of each key, up to a revision. */
async function contentOf(client: Client, revision: number): Promise<readonly string[]> {
  const { kvs } = await client.getAll({ prefix: "" }, { revision });
  return kvs.map((pair) =>
    [
      pair.keyText(),
      pair.text(),
      pair.createRevision,
      pair.modRevision,
      pair.version,
      pair.lease,
    ].join(),
  );
}

/** @returns The only lease. */
async function fill(client: Client): Promise<bigint> {
  const { id } = await client.lease.grant(6_000);
  await client.put("leased", "yes", { lease: id });
  await client.put("long", "x".repeat(300_000));
  for (const value of ["1", "2", "3"]) await client.put("changed", value);
  await client.put("deleted", "soon");
  await client.delete("deleted");
  await client.compact(5);
  await client.auth.userAdd({ name: "ann", password: "secret" });
  return id;
}

test("a snapshot that was saved during writes is restored by etcd", async () => {
  const file = join(scratch, "saved.db");
  const store = await startStore("quorate");
  const client = connect({ endpoints: store.endpoints });
  const id = await fill(client);
  let isSaving = true;
  const writing = Array.from({ length: 20 }, async (_, writer) => {
    for (let count = 0; isSaving; count += 1)
      await client.put(`${writer}/${count % 500}`, `${count}`);
  });
  await new Promise((resolve) => setTimeout(resolve, 500));
  await etcdctl(`--endpoints=${store.endpoints.join()}`, "snapshot", "save", file);
  isSaving = false;
  await Promise.all(writing);
  const directory = join(scratch, "restored");
  await etcdctl("snapshot", "restore", file, "--data-dir", directory);
  const restored = await startStore("etcd", 1, {
    flags: ["--name=default", `--data-dir=${directory}`],
  });
  const other = connect({ endpoints: restored.endpoints });
  const { revision } = await other.getAll({ prefix: "leased" });
  const content = await contentOf(other, revision);
  assert.ok(content.length > 4);
  assert.deepEqual(content, await contentOf(client, revision));
  assert.deepEqual(await other.lease.list(), [id]);
  assert.deepEqual((await other.auth.userList({})).users, ["ann"]);
  client.close();
  other.close();
  await Promise.all([store.close(), restored.close()]);
});

async function restore(from: string, to: string, ...flags: readonly string[]): Promise<ProgramEnd> {
  const args = ["snapshot", "restore", from, `--data-dir=${join(scratch, to)}`, ...flags];
  return await ChildProgram.run("node_modules/.bin/quoratectl", args, { timeoutMillis: 120_000 });
}

test("a member saves backups by itself, copies them, and keeps the last of them", async () => {
  const folder = join(scratch, "backups");
  const flags = [`--backup-dir=${folder}`, "--backup-interval=1s", "--backup-count=2"];
  const copy = join(scratch, "copy.db");
  flags.push(`--backup-command=cp "$1" ${copy}.part && mv ${copy}.part ${copy}`);
  const store = await startStore("quorate", 1, { flags });
  const client = connect({ endpoints: store.endpoints });
  await client.put("a", "1");
  const names = new Set<string>();
  const kept = await until(120_000, "the fourth backup", async () => {
    const found = (await readdir(folder).catch(() => [])).filter((name) => name.endsWith(".db"));
    for (const name of found) names.add(name);
    return names.size > 3 && found.length === 2 ? found : undefined;
  });
  assert.deepEqual(kept.sort(), [...names].sort().slice(-2));
  await until(120_000, "a copy", () => readFile(copy).catch(() => undefined));
  client.close();
  // It would go on replacing them.
  await store.close();
  const last =
    (await readdir(folder))
      .filter((name) => name.endsWith(".db"))
      .sort()
      .at(-1) ?? "";
  const { code, stdout } = await restore(join(folder, last), "from-backup");
  assert.deepEqual([code, stdout.startsWith("Restored 1 version of keys")], [0, true]);
});

test("a snapshot of etcd is restored, or refused if it is damaged", async () => {
  const file = join(scratch, "etcd.db");
  const store = await startStore("etcd");
  const client = connect({ endpoints: store.endpoints });
  const id = await fill(client);
  // So many that the database has branch pages.
  for (let first = 0; first < 10_000; first += 100) {
    const puts = Array.from({ length: 100 }, (_, at) => op.put(`many/${first + at}`, "x"));
    await client
      .txn()
      .then(...puts)
      .commit();
  }
  const { revision } = await client.getAll({ prefix: "leased" });
  await etcdctl(`--endpoints=${store.endpoints.join()}`, "snapshot", "save", file);
  const { code, stdout } = await restore(file, "same", "--bump-revision=0");
  assert.equal(code, 0);
  assert.match(stdout, /^Restored 100\d\d versions of keys and 1 lease to ".*\/same"\.\n/);
  const restored = await startStore("quorate", 1, {
    flags: [`--data-dir=${join(scratch, "same")}`],
  });
  const other = connect({ endpoints: restored.endpoints });
  assert.deepEqual(await contentOf(other, revision), await contentOf(client, revision));
  assert.deepEqual(await other.lease.list(), [id]);
  assert.deepEqual((await other.auth.userList({})).users, ["ann"]);
  assert.equal((await other.put("next", "1")).revision, revision + 1);
  await restored.close();

  const asEtcdutl = ["--mark-compacted", "--initial-memory-map-size=0", "--timeout=5s", "-wsimple"];
  assert.equal((await restore(file, "ahead", "--bump-revision=1000", ...asEtcdutl)).code, 0);
  const ahead = await startStore("quorate", 1, { flags: [`--data-dir=${join(scratch, "ahead")}`] });
  const later = connect({ endpoints: ahead.endpoints });
  assert.equal((await later.put("next", "1")).revision, revision + 1_001);
  assert.equal((await later.get("changed"))?.text(), "3");
  await assert.rejects(later.get("changed", { revision }), { code: "compacted" });

  const bytes = await readFile(file);
  const damaged = join(scratch, "damaged.db");
  const problems = [
    [
      Buffer.concat([bytes.subarray(0, 9_000), Buffer.of(1), bytes.subarray(9_001)]),
      "it is damaged",
    ],
    [bytes.subarray(0, -100), "it is cut off, or no snapshot"],
    [bytes.subarray(0, -32), "it has no checksum"],
    [Buffer.alloc(0), "it is cut off, or no snapshot"],
  ] as const;
  for (const [content, problem] of problems) {
    await writeFile(damaged, content);
    const { code, stderr } = await restore(damaged, "nothing");
    assert.deepEqual([code, stderr.includes(`Cannot restore "${damaged}": ${problem}`)], [3, true]);
  }
  const { stderr } = await restore(file, "same");
  assert.match(stderr, /^Cannot restore to ".*\/same": expected an empty directory\n$/);
  for (const each of [client, other, later]) each.close();
  await store.member(0).stop();
  const database = join(store.member(0).dataDirectory, "member/snap/db");
  const copied = await restore(database, "copied", "--skip-hash-check", "--bump-revision=0");
  assert.equal(copied.stdout, stdout.replace("/same", "/copied"));
  await Promise.all([store.close(), ahead.close()]);
});
