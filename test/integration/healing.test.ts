/**
 * Real members that lose their data return with unchanged settings: by `--join`, or by one command.
 */
import assert from "node:assert/strict";
import { cp, mkdir, readdir, rm, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { LmdbBackend } from "@quorate/mvcc";
import { NodeTimers } from "@quorate/platform";
import { quoratectl } from "../../packages/ctl/test/host.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";
import type { MemberProcess } from "../support/member-process.ts";
import { stepsOf } from "../support/steps.ts";

const waitMillis = 120_000;

async function use<Result>(
  member: MemberProcess,
  work: (client: ReturnType<typeof connect>) => Promise<Result>,
): Promise<Result> {
  const client = connect({ endpoints: [member.endpoint], defaultDeadlineMillis: 5_000 });
  try {
    return await until(waitMillis, `${member.name} to serve`, () =>
      work(client).catch(() => undefined),
    );
  } finally {
    client.close();
  }
}

async function idOf(member: MemberProcess): Promise<bigint | undefined> {
  return (
    await use(member, (client) => client.get("owner").then(() => client.maintenance.status({})))
  ).header?.memberId;
}

/**
 * Waits until the member has another id, and checks that the cluster is whole and accepts writes.
 */
async function expectReplaced(member: MemberProcess, oldId: bigint | undefined): Promise<void> {
  await until(waitMillis, "a new id", async () => (await idOf(member)) !== oldId || undefined);
  await use(member, (client) => client.put("written", "again"));
  const { members } = await use(member, ({ cluster }) =>
    cluster.memberList({ linearizable: true }),
  );
  assert.deepEqual(members.map(({ name }) => name).sort(), ["m0", "m1", "m2"]);
  const pair = await use(member, (client) => client.get("owner"));
  assert.equal(Buffer.from(pair?.value ?? []).toString(), "ann");
}

async function copiesOf({ dataDirectory }: MemberProcess): Promise<number> {
  return (await readdir(dataDirectory)).filter((name) => name.startsWith("old-")).length;
}

/** Changes a value in a stopped member's database, with valid checksums. */
async function changeOwner({ dataDirectory }: MemberProcess): Promise<void> {
  const path = join(dataDirectory, "member/snap/db");
  const backend = await LmdbBackend.open(path, {}, { timers: new NodeTimers() });
  const rows: (readonly [string, string])[] = [];
  backend.scan(
    "key",
    { begin: "" },
    (key, row) => rows.push([key, Buffer.from(row).toString("latin1")]) > 0,
  );
  for (const [key, row] of rows)
    backend.put("key", key, Buffer.from(row.replace("ann", "bob"), "latin1"));
  backend.endUnit();
  await backend.close();
}

test("with --join, a member returns by itself", async (t) => {
  const step = stepsOf(t);
  await using cluster = await ClusterProcesses.start(3, { isJoining: true });
  const first = cluster.member(0);
  const second = cluster.member(1);
  const third = cluster.member(2);
  await use(first, (client) => client.put("owner", "ann"));

  await step("from a lost disk, but only with the right token", async () => {
    const id = await idOf(first);
    await first.kill();
    await rm(first.dataDirectory, { recursive: true });
    const wrong = join(cluster.directory, "wrong-token");
    await writeFile(wrong, "another cluster's secret");
    first.launch({ flags: ["--join-token-file", wrong] });
    await first.logged(/waiting to join.*it has another token/);
    await first.restart();
    await expectReplaced(first, id);
  });

  await step("while a newcomer that never started has a place", async () => {
    const id = await idOf(third);
    const peerUrls = ["http://127.0.0.1:1"];
    const { member } = await use(first, ({ cluster }) => cluster.memberAdd({ peerUrls }));
    await third.kill();
    await rm(third.dataDirectory, { recursive: true });
    await third.start();
    await use(first, ({ cluster }) => cluster.memberRemove({ id: member?.id ?? 0n }));
    await expectReplaced(third, id);
  });

  await step("from quarantine, and keeps its old data", async () => {
    const id = await idOf(second);
    await second.stop();
    await changeOwner(second);
    second.launch();
    await expectReplaced(second, id);
    assert.equal(await copiesOf(second), 1);
  });

  await step("from a directory that cannot be opened", async () => {
    for (const damage of [
      () => rm(join(third.dataDirectory, "member/wal"), { recursive: true }),
      () => truncate(join(third.dataDirectory, "member/snap/db"), 5_000),
    ]) {
      const id = await idOf(third);
      await third.kill();
      await damage();
      await third.start();
      await expectReplaced(third, id);
    }
  });

  await step("once the others have a majority again", async () => {
    const id = await idOf(third);
    await third.kill();
    await rm(join(third.dataDirectory, "member/wal"), { recursive: true });
    await second.kill();
    third.launch();
    await third.logged(/waiting for a majority of the other members/);
    await second.start();
    await expectReplaced(third, id);
  });

  await step("from an old copy of its directory", async () => {
    const id = await idOf(first);
    const copy = join(cluster.directory, "copy");
    await first.stop();
    await cp(first.dataDirectory, copy, { recursive: true });
    await first.start();
    // With the third member stopped, the second has the first one's acknowledgement for certain.
    await third.stop();
    await use(second, (client) => client.put("newer", "than the copy"));
    await third.start();
    await first.kill();
    await rm(first.dataDirectory, { recursive: true });
    await cp(copy, first.dataDirectory, { recursive: true });
    first.launch();
    await expectReplaced(first, id);
  });

  await step("but not under another name and address", async () => {
    await first.stop();
    first.launch({ flags: ["--name=copy", "--initial-advertise-peer-urls=http://127.0.0.2:2380"] });
    await first.logged(/holds the data of member .*m0/);
    await first.ended();
    await first.start();
  });

  await step("but not after an operator has removed it", async () => {
    const remove = ["member", "remove", "m2", "--endpoints", first.endpoint];
    await until(waitMillis, "the removal", async () => {
      return (await quoratectl(remove)).code === 0 || !third.isRunning || undefined;
    });
    assert.equal((await third.ended()).code, 0);
    third.launch();
    await third.logged(/was removed from the cluster/);
    await third.ended();
    assert.equal(await copiesOf(third), 3);
  });
});

test("member replace needs no other settings", async (t) => {
  const step = stepsOf(t);
  await using cluster = await ClusterProcesses.start(3);
  const first = cluster.member(0);
  const second = cluster.member(1);
  const third = cluster.member(2);
  await use(first, (client) => client.put("owner", "ann"));
  const replace = (...words: string[]): ReturnType<typeof quoratectl> =>
    quoratectl(["member", "replace", ...words, "--endpoints", cluster.endpoints.join()]);

  await step("for a lost disk, while no other member can be replaced", async () => {
    const id = await idOf(third);
    await third.kill();
    await rm(third.dataDirectory, { recursive: true });
    assert.match((await replace("m1")).stderr, /1 other voters respond, and 2 are needed/);
    assert.equal((await replace("m2", "--wait", "0s")).code, 0);
    await third.start();
    await expectReplaced(third, id);
  });

  await step(
    "for a quarantined member, whose alarm ends, even beside three old copies",
    async () => {
      for (const at of [1, 2, 3]) await mkdir(join(second.dataDirectory, `old-${at}`));
      const id = await idOf(second);
      await second.stop();
      await changeOwner(second);
      second.launch();
      await use(first, async ({ maintenance }) => (await maintenance.alarm({})).alarms[0]);
      // On a busy machine it may stop before its successor is added; a supervisor starts it again.
      const supervisor = setInterval(() => second.isRunning || second.launch(), 500);
      const { code, stderr } = await replace("m1").finally(() => clearInterval(supervisor));
      assert.equal(code, 0, stderr);
      await expectReplaced(second, id);
      assert.equal(await copiesOf(second), 4);
    },
  );
});
