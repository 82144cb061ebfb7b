/** Clusters of earlier releases are upgraded one member at a time, while clients write (M6, P8). */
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

for (const commit of ["c800079", "bcf8506"])
  test(`a rolling upgrade from ${commit}, and one member back, loses nothing`, async () => {
    const earlier = as(await buildRelease(commit));
    await using cluster = await ClusterProcesses.create(3, { flags: ["--snapshot-count=200"] });
    await Promise.all(cluster.members.map((member) => member.start(earlier)));
    await using load = new Load("upgraded", cluster.endpoints);
    await using client = connect({ endpoints: [cluster.member(0).endpoint] });
    const restart = async (member: MemberProcess, options = {}): Promise<void> => {
      await member.stop();
      await load.acknowledged(20);
      await member.start(options);
      await load.acknowledged(20);
    };
    const addRole = () => client.auth.roleAdd({ name: "web" }, { deadlineMillis: 60_000 });

    await restart(cluster.member(0));
    await assert.rejects(addRole(), /runs an older release/);
    await restart(cluster.member(1));
    await cluster.member(0).logged(/members have the same data.*"members":2/);
    await restart(cluster.member(2));
    await cluster.member(2).logged(/members have the same data.*"members":3/);

    await restart(cluster.member(2), earlier);
    await assert.rejects(addRole(), /member m2 runs an older release/);
    // The older member applies the entry with which this start has the members compared.
    await restart(cluster.member(1));
    await restart(cluster.member(2));
    await cluster.member(2).logged(/members have the same data.*"members":3/);
    await addRole();

    await load.stop();
    await checkLoad(cluster.endpoints, load);
    assert.deepEqual((await statusOf(cluster.member(0))).errors, []);
  });

for (const commit of ["4647693e", "bdfbae34", "d54901d7"])
  test(`a rolling upgrade from ${commit}, all the way back, and up again loses nothing`, async () => {
    const earlier = as(await buildRelease(commit));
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

  for (const member of cluster.members) {
    await member.stop();
    await member.start();
  }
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
