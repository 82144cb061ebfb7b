/** Whether real members recover from a full store, which depends on their settings. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Client, connect } from "@quorate/client";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";

const waitMillis = 120_000;
const quotaBytes = 4 * 1024 * 1024;
const quota = `--quota-backend-bytes=${quotaBytes}`;
const large = "x".repeat(256 * 1024);

/** Fills the store with keys that no compaction frees. */
async function fill(client: Client): Promise<void> {
  await assert.rejects(async () => {
    for (let count = 0; count < 1_000; count += 1) await client.put(`large/${count}`, large);
  }, /space exceeded/);
}

/** Deletes those keys one by one, which the doctor does not report. */
async function empty(client: Client): Promise<void> {
  const { kvs } = await client.range({ prefix: "large/" }, { keysOnly: true });
  for (const { key } of kvs) await client.delete(key);
}

async function untilWritable(client: Client): Promise<void> {
  await until(waitMillis, "a write", () => client.put("small", "x").catch(() => undefined));
}

test("three members with automatic compaction shrink their files, and accept writes again", async () => {
  const flags = [quota, "--auto-compaction-retention=1s"];
  await using cluster = await ClusterProcesses.start(3, { flags, electionMillis: 5_000 });
  await using client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: waitMillis });
  await client.put("kept", "value");
  await fill(client);
  for (const member of cluster.members) await member.logged(/half of the quota or more is in use/);
  await empty(client);
  await untilWritable(client);
  for (const { endpoint } of cluster.members) {
    await until(waitMillis, `a small file at ${endpoint}`, async () => {
      const { dbSize } = await client.maintenance.status({}, { endpoint });
      return dbSize < quotaBytes / 2 || undefined;
    });
  }
  assert.equal((await client.get("kept"))?.text(), "value");
});

test("a member with etcd's defaults stays full, and recovers once it starts with automatic compaction", async () => {
  await using cluster = await ClusterProcesses.start(1, { flags: [quota] });
  await using client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: waitMillis });
  const member = cluster.member(0);
  await fill(client);
  await empty(client);
  await client.compact((await client.range("any")).revision, { physical: true });
  await assert.rejects(client.put("small", "x"), /space exceeded/);
  await member.stop();
  assert.doesNotMatch(member.log.join("\n"), /reclaim|starting defragment/);
  await member.start({ flags: ["--auto-compaction-retention=1h"] });
  await untilWritable(client);
});

test("a member waits for a large deletion, also after a restart", async () => {
  const flags = [quota, "--auto-compaction-retention=1h"];
  await using cluster = await ClusterProcesses.start(1, { flags });
  await using client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: waitMillis });
  const member = cluster.member(0);
  await Promise.all(Array.from({ length: 100 }, (_, index) => client.put(`config/${index}`, "x")));
  await fill(client);
  await empty(client);
  const { revision } = await client.delete({ prefix: "config/" });
  await client.compact(revision - 1, { physical: true });
  const reason = new RegExp(`still reports the deletion in revision ${revision}`);
  await member.logged(reason);
  await member.stop();
  await member.start();
  await member.logged(reason);
  await assert.rejects(client.put("small", "x"), /space exceeded/);
  assert.equal((await client.range({ prefix: "config/" }, { revision: revision - 1 })).count, 100);
});
