/**
 * Bits that flip in the database of a member that runs (B7): no answer is wrong, the member ends
 * before it passes the damage on, and a new one takes its place.
 */
import assert from "node:assert/strict";
import { open, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { AlarmRequestAlarmAction, AlarmType } from "@quorate/api";
import { connect, EtcdError } from "@quorate/client";
import { SeededRandom } from "../support/sim/index.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { leaderOf, statusOf, write } from "../support/cluster-requests.ts";
import { until } from "../support/deadline.ts";
import type { MemberProcess } from "../support/member-process.ts";

const flags = ["--snapshot-count=40", "--snapshot-catchup-entries=10"];
const waitMillis = 120_000;
const damaged = /Cannot read database .*does not match its checksum; remove this/;
/** Where LMDB believes a damaged page it may follow it anywhere, or find that it cannot. */
const damageSignals: readonly unknown[] = ["SIGSEGV", "SIGBUS", "SIGABRT"];

/** Flips a bit at each of these places, as a disk does. */
async function flip(path: string, places: readonly number[]): Promise<void> {
  const file = await open(path, "r+");
  for (const at of places) {
    const { buffer } = await file.read(Buffer.alloc(1), 0, 1, at);
    await file.write(Uint8Array.of((buffer[0] ?? 0) ^ 1), 0, 1, at);
  }
  await file.close();
}

/** All values of a member; undefined when it does not answer. */
async function valuesOf(member: MemberProcess): Promise<readonly string[] | undefined> {
  await using client = connect({ endpoints: [member.endpoint] });
  try {
    const { kvs } = await client.getAll({ prefix: "written/" }, { deadlineMillis: 10_000 });
    return kvs.map((kv) => `${kv.keyText()} ${kv.modRevision} ${kv.text()}`);
  } catch (error) {
    if (error instanceof EtcdError) return undefined;
    throw error;
  }
}

/** What an operator does with a damaged member: a new one at the same address, from nothing. */
async function replace(
  cluster: ClusterProcesses,
  member: MemberProcess,
  id: bigint,
): Promise<void> {
  await member.kill();
  const others = cluster.members.filter((each) => each !== member);
  await using client = connect({ endpoints: others.map(({ endpoint }) => endpoint) });
  // A change is refused until all members that are left have been connected for a while.
  const untilAccepted = (change: () => Promise<unknown>): Promise<boolean> =>
    until(waitMillis, "a healthy cluster", async () => {
      return change().then(
        () => true,
        () => undefined,
      );
    });
  await untilAccepted(() => client.cluster.memberRemove({ id }));
  // A comparison of hashes may have found the damage first. Its alarm blocks all writes.
  for (const { memberId, alarm } of (await client.maintenance.alarm({})).alarms) {
    assert.deepEqual({ memberId, alarm }, { memberId: id, alarm: AlarmType.CORRUPT });
    await client.maintenance.alarm({ action: AlarmRequestAlarmAction.DEACTIVATE, memberId, alarm });
  }
  await write(others);
  const peerUrls = [`http://${member.host}:${member.peerPort}`];
  await untilAccepted(() => client.cluster.memberAdd({ peerUrls }));
  await rm(member.dataDirectory, { recursive: true });
  await member.start({ flags: ["--initial-cluster-state=existing"] });
}

test("a leader with a damaged value does not send it to a member that is behind", async () => {
  await using cluster = await ClusterProcesses.start(3, { flags });
  const leader = await leaderOf(cluster);
  const id = (await statusOf(leader)).header?.memberId ?? 0n;
  const [behind, other] = cluster.members.filter((member) => member !== leader);
  assert.ok(behind && other);
  await behind.kill();
  await write([leader], 200, 200);
  const path = join(leader.dataDirectory, "member/snap/db");
  // A commit that has read the page before would write it as it was: the file has to hold still.
  let bytes = Buffer.of();
  await until(waitMillis, "the last value in the database", async () => {
    const before = bytes;
    bytes = await readFile(path);
    return bytes.equals(before) && bytes.includes("199 199 ") ? true : undefined;
  });
  const places: number[] = [];
  for (let at = bytes.indexOf("157 157 "); at >= 0; at = bytes.indexOf("157 157 ", at + 1)) {
    places.push(at);
  }
  assert.ok(places.length > 0);
  await flip(path, places);
  behind.launch();
  assert.equal((await leader.ended()).code, 1);
  const reason = leader.log.find((line) => line.includes("cannot go on safely")) ?? "";
  assert.match(reason.replaceAll("\\", ""), damaged);
  await behind.logged(/ready to serve client requests/);
  await replace(cluster, leader, id);
  assert.deepEqual(await valuesOf(leader), await valuesOf(other));
});

test("any page of a member that serves is damaged: it answers right, or ends", async () => {
  const seed = BigInt(Date.now());
  console.log(`seed ${seed}`);
  const random = new SeededRandom(seed);
  await using cluster = await ClusterProcesses.start(3, { flags });
  const [member, ...others] = cluster.members;
  assert.ok(member);
  await write(others, 200, 200);
  for (let round = 0; round < 20; round += 1) {
    const id = (await statusOf(member)).header?.memberId ?? 0n;
    const path = join(member.dataDirectory, "member/snap/db");
    const { length } = await readFile(path);
    const places = Array.from({ length: 6 }, () => random.nextInt(length));
    await flip(path, places);
    const right = await valuesOf(others[0] ?? member);
    const told = await valuesOf(member);
    if (told !== undefined) assert.deepEqual(told, right);
    const { signal } = await member.kill();
    if (signal === "SIGKILL") {
      member.launch();
      const isReady = await member.logged(/ready to serve client requests/).then(
        () => true,
        () => false,
      );
      if (isReady) {
        assert.deepEqual(await valuesOf(member), right);
        continue;
      }
      assert.match(member.log.at(-1) ?? "", /Cannot (read|open|commit to) (the )?database/);
    } else {
      const reason: string | undefined = member.log.find((line) =>
        line.includes("cannot go on safely"),
      );
      assert.ok(damageSignals.includes(signal) || reason !== undefined, member.log.join("\n"));
    }
    await replace(cluster, member, id);
  }
});
