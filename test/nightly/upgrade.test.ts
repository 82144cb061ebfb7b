/**
 * A cluster of the previous release is upgraded one member at a time, while clients write. Earlier
 * releases are refused, and are upgraded with all members stopped (M6, P8).
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { rm, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { promisify } from "node:util";
import { connect } from "@quorate/client";
import { checkLoad } from "../support/check-load.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { statusOf, write } from "../support/cluster-requests.ts";
import { until } from "../support/deadline.ts";
import { buildRelease } from "../support/earlier-release.ts";
import { Load } from "../support/load.ts";
import type { MemberProcess } from "../support/member-process.ts";

/** Starts a member as the program of an earlier release, in place of this one. */
function as(programs: string) {
  return { wrapper: ["sh", "-c", `shift 2; exec "$0" "$@"`, `${programs}/quorate`] };
}

/** Before 0.2.0, and 0.4.0, the last whose members can be told from those of 0.6.0. */
for (const commit of ["c800079", "bcf8506", "4647693e"])
  test(`members of ${commit} are refused, and an upgrade with all stopped loses nothing`, async () => {
    const earlier = as(await buildRelease(commit));
    await using cluster = await ClusterProcesses.create(3, { flags: ["--snapshot-count=200"] });
    await Promise.all(cluster.members.map((member) => member.start(earlier)));
    await using load = new Load("upgraded", cluster.endpoints);
    await load.acknowledged(20);

    const first = cluster.member(0);
    await first.stop();
    // It becomes ready only when the others have been upgraded.
    const started = first.start();
    await first.logged(/refused member m1 .* a rolling upgrade goes from the previous release/);
    await load.acknowledged(20);
    const others = cluster.members.slice(1);
    await Promise.all(others.map((member) => member.stop()));
    await Promise.all([started, ...others.map((member) => member.start())]);
    await load.acknowledged(20);
    await cluster.member(2).logged(/members have the same data.*"members":3/);

    await load.stop();
    await checkLoad(cluster.endpoints, load);
    assert.deepEqual((await statusOf(first)).errors, []);
  });

test("a rolling upgrade from 0.6.0, all the way back, and up again loses nothing", async () => {
  const earlier = as(await buildRelease("d54901d7"));
  await using cluster = await ClusterProcesses.create(3, { flags: ["--snapshot-count=200"] });
  await Promise.all(cluster.members.map((member) => member.start(earlier)));
  await using load = new Load("upgraded", cluster.endpoints);
  for (const release of [{}, earlier, {}]) {
    for (const member of cluster.members) {
      await member.stop();
      await load.acknowledged(20);
      await member.start(release);
      await load.acknowledged(20);
    }
    await cluster.member(2).logged(/members have the same data.*"members":3/);
  }

  await load.stop();
  await checkLoad(cluster.endpoints, load);
  assert.deepEqual((await statusOf(cluster.member(0))).errors, []);
});

test("newcomers that bcf8506 left without the restored data stop, though they are the majority", async () => {
  const programs = await buildRelease("bcf8506");
  await using cluster = await ClusterProcesses.create(3);
  const [restored, ...newcomers] = [cluster.member(0), cluster.member(1), cluster.member(2)];
  const urlOf = ({ host, peerPort }: MemberProcess): string => `http://${host}:${peerPort}`;
  const clusterOf = (count: number): string => {
    const entries = cluster.members.slice(0, count).map((each) => `${each.name}=${urlOf(each)}`);
    return `--initial-cluster=${entries.join()}`;
  };
  const alone = { ...as(programs), flags: [clusterOf(1)] };
  await using client = connect({ endpoints: [restored.endpoint] });
  await restored.start(alone);
  await write([restored], 10);
  const backup = `${cluster.directory}/backup.db`;
  await writeFile(backup, client.snapshot());
  await restored.stop();
  await rm(restored.dataDirectory, { recursive: true });
  await promisify(execFile)(`${programs}/quoratectl`, [
    ...["snapshot", "restore", backup, "--data-dir", restored.dataDirectory, "--name", "m0"],
    ...[clusterOf(1), "--initial-advertise-peer-urls", urlOf(restored)],
  ]);
  await restored.start(alone);
  for (const [at, member] of newcomers.entries()) {
    const add = () => client.cluster.memberAdd({ peerUrls: [urlOf(member)] });
    await until(120_000, "a new member", () => add().catch(() => undefined));
    const flags = [clusterOf(at + 2), "--initial-cluster-state=existing"];
    await member.start({ ...as(programs), flags });
  }

  await Promise.all(cluster.members.map((member) => member.stop()));
  await Promise.all(cluster.members.map((member) => member.start()));
  await restored.logged(/members m\d .*, m\d .* have other data than m0 .*"remedy"/);
  for (const member of newcomers) {
    await member.logged(/other data than m0/);
    await using own = connect({ endpoints: [member.endpoint] });
    await assert.rejects(own.get("written/1", { deadlineMillis: 2_000 }), /data differ/);
    const id = (await statusOf(member)).header?.memberId ?? 0n;
    await until(120_000, "a removal", () =>
      client.cluster.memberRemove({ id }).catch(() => undefined),
    );
  }
  await assert.rejects(client.put("a", ""), /corrupt cluster/);
  for (const alarm of (await client.maintenance.alarm({})).alarms)
    await client.maintenance.alarm({ ...alarm, action: 2 });
  await client.put("a", "");
  assert.notEqual(await client.get("written/1"), undefined);
});
