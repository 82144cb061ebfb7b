/** Members that differ are found out (P8). The simulation shows that equal ones never are. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { AlarmType } from "@quorate/api";
import { computeClusterId, type LeaseTable } from "@quorate/state-machine";
import { findReference, foundersOf } from "../src/comparison/find-reference.ts";
import type { Member } from "../src/member.ts";
import { SimCluster } from "./support/sim-cluster.ts";

const never = { isInitial: false, periodMillis: 0, afterCompactionMillis: 0 };

function putBehindTheLog({ state: { store } }: Member, value: string): void {
  const txn = store.beginWrite();
  txn.put("key", Buffer.from(value), 0n);
  txn.end();
  store.backend.endUnit();
}

function membersOf(cluster: SimCluster): Member[] {
  return cluster.nodes.flatMap(({ member }) => member ?? []);
}

function findings(cluster: SimCluster) {
  const members = membersOf(cluster);
  const alarms = members[0]?.state.alarms.list(AlarmType.CORRUPT) ?? [];
  return {
    quarantined: members.filter((member) => member.isQuarantined).map(({ memberId }) => memberId),
    overruled: members.filter((member) => member.isOverruled).map(({ memberId }) => memberId),
    alarmed: alarms.map(({ memberId }) => memberId),
  };
}

const damages: Record<string, (member: Member, all: readonly Member[]) => void> = {
  value: (member, all) => all.forEach((each) => putBehindTheLog(each, each === member ? "a" : "b")),
  lease: ({ state }) => (state.leases as LeaseTable).grant(7n, 1_000),
  user: ({ state }) => state.store.backend.put("authUsers", "ann", Buffer.from("\n\x03ann")),
  member: ({ state }) => state.store.backend.put("members", "r\0\0\0\0\0\0\0\x09", Buffer.of()),
};

for (const [part, damage] of Object.entries(damages))
  test(`a leader with another ${part} is quarantined, and another member leads`, async () => {
    const corruptionCheck = { ...never, periodMillis: 5_000 };
    const cluster = await SimCluster.started(1, { corruptionCheck });
    const { leader } = cluster.roles();
    damage(leader, membersOf(cluster));
    await cluster.advance(7_000);
    const ids = [leader.memberId];
    assert.deepEqual(findings(cluster), { quarantined: ids, overruled: ids, alarmed: ids });
    assert.notEqual(cluster.leader() ?? leader, leader);
  });

test("a member is found out at its start, and stays quarantined when it starts alone", async () => {
  const cluster = await SimCluster.started(1, { corruptionCheck: { ...never, isInitial: true } });
  await cluster.advance(2_000);
  const { follower, followerNode } = cluster.roles();
  putBehindTheLog(follower, "a");
  await cluster.advance(10_000);
  assert.deepEqual(findings(cluster).quarantined, []);
  await cluster.whileTimePasses(followerNode.close());
  await cluster.startAll();
  await cluster.advance(3_000);
  assert.deepEqual(findings(cluster).quarantined, [followerNode.id]);
  await cluster.close();
  const { isQuarantined, isOverruled } = await cluster.whileTimePasses(followerNode.start());
  assert.deepEqual({ isQuarantined, isOverruled }, { isQuarantined: true, isOverruled: false });
});

test("two members that differ both stop, until a third breaks the tie", async () => {
  const corruptionCheck = { isInitial: true, periodMillis: 20_000, afterCompactionMillis: 0 };
  const cluster = await SimCluster.started(1, { corruptionCheck });
  await cluster.advance(2_000);
  damages["value"]?.(membersOf(cluster)[0] as Member, membersOf(cluster));
  await cluster.whileTimePasses(cluster.nodes[2]?.close() ?? Promise.resolve());
  await cluster.advance(35_000);
  assert.deepEqual(findings(cluster).quarantined, [11n, 22n]);
  assert.deepEqual(findings(cluster).overruled, []);
  await cluster.startAll();
  await cluster.advance(4_000);
  assert.deepEqual(findings(cluster).quarantined, [11n]);
  assert.deepEqual(findings(cluster).overruled, [11n]);
});

test("findReference follows the majority, unless only newcomers are behind a founder", () => {
  // Members count from 1; each is written as its revision and a letter for its hash.
  const cases: [states: string, founders: bigint[], right: bigint[]][] = [
    ["5a 5a 5a", [], [1n, 2n, 3n]],
    ["5a 5a 5b", [3n], [1n, 2n]],
    ["5a 5a 2b", [3n], [1n, 2n]],
    ["5a 5a 9b", [1n, 2n, 3n], [1n, 2n]],
    ["9a 2b 2b", [1n], [1n]],
    ["9a 2b 2b", [], []],
    ["9a 2b", [1n], [1n]],
    ["9a 2b", [1n, 2n], []],
    ["9a 2b", [2n], []],
    ["5a 5b", [1n], []],
    ["5a 5b 5c", [1n, 2n, 3n], []],
  ];
  for (const [states, founders, right] of cases) {
    const digests = states.split(" ").map((keys, at) => ({
      id: BigInt(at + 1),
      digest: { ...equalParts, keys, revision: Number(keys[0]) },
    }));
    const ids = findReference(digests, () => founders).map(({ id }) => id);
    assert.deepEqual(ids, right, `${states}, founded by ${founders.join()}`);
  }
});

const equalParts = {
  index: 1,
  authRevision: 1,
  keyCount: 1,
  leases: "",
  users: "",
  membership: "",
};

test("foundersOf finds the first members among those of all times", () => {
  assert.deepEqual(foundersOf(computeClusterId([9n, 4n]), [2n, 4n, 7n, 9n]), [4n, 9n]);
});
