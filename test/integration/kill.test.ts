/**
 * Members killed by SIGKILL while clients write: nothing that was acknowledged is lost (B1, B14).
 */
import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { after, before, test } from "node:test";
import { checkLoad } from "../support/check-load.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { leaderOf, metricOf, write } from "../support/cluster-requests.ts";
import { until } from "../support/deadline.ts";
import { Load } from "../support/load.ts";
import type { MemberProcess } from "../support/member-process.ts";

// Members keep so little of the log that one which is behind needs a copy of the state.
const flags = ["--snapshot-count=40", "--snapshot-catchup-entries=10"];
const waitMillis = 120_000;
let cluster: ClusterProcesses;

before(async () => {
  cluster = await ClusterProcesses.start(3, { flags });
});
after(async () => {
  await cluster.close();
});

/** Waits until the member has written its store's file once more. */
async function nextCommit(member: MemberProcess): Promise<void> {
  const commits = () => metricOf(member, "etcd_disk_backend_commit_duration_seconds_count");
  const earlier = await commits();
  await until(waitMillis, "a commit", async () => (await commits()) > earlier || undefined);
}

test("the leader is killed, then all members at once", async () => {
  await using load = new Load("killed", cluster.endpoints);
  await load.acknowledged(20);
  const leader = await leaderOf(cluster);
  await leader.kill();
  await load.acknowledged(20);
  await leader.start();
  await Promise.all(cluster.members.map((member) => member.kill()));
  await cluster.startAll();
  await load.acknowledged(20);
  await load.stop();
  await checkLoad(cluster.endpoints, load);
});

test("a member that was away catches up while others write, also after another kill", async () => {
  await using load = new Load("behind", cluster.endpoints);
  const late = cluster.member(2);
  await late.kill();
  await write([cluster.member(0)], 200, 2_000);
  // A log is cut only up to what the store's file has, and only while entries are applied.
  await Promise.all([cluster.member(0), cluster.member(1)].map(nextCommit));
  await write([cluster.member(0)], 40, 2_000);
  await late.start();
  await late.logged(/installed snapshot/);
  await late.restart();
  await load.stop();
  await checkLoad(cluster.endpoints, load);
  await cluster.member(0).kill();
  assert.ok((await leaderOf(cluster)) !== cluster.member(0), "it is one of a majority again");
  await write([late]);
});

test("a member whose directory was wiped does not come back as an empty one (B16)", async () => {
  const wiped = cluster.member(1);
  await cluster.startAll();
  await wiped.kill();
  await rm(wiped.dataDirectory, { recursive: true });
  wiped.launch();
  assert.equal((await wiped.ended()).code, 1);
  assert.match(wiped.log.at(-1) ?? "", /has started before/);
});
