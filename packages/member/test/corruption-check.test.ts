/** Members that differ are found out (P8). The simulation shows that equal ones never are. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { AlarmType } from "@quorate/api";
import { computeClusterId, type LeaseTable } from "@quorate/state-machine";
import type { Digest } from "../src/comparison/digest.ts";
import { findReference } from "../src/comparison/find-reference.ts";
import { foundersOf, hasRestoredData } from "../src/comparison/restore-evidence.ts";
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
  "old version": (member, all) => {
    damages["value"]?.(member, all);
    for (const each of all) putBehindTheLog(each, "c");
  },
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

test("a changed version is found out after the compaction that removes it", async () => {
  const corruptionCheck = { ...never, afterCompactionMillis: 1_000 };
  const cluster = await SimCluster.started(1, { corruptionCheck });
  const { follower } = cluster.roles();
  damages["old version"]?.(follower, membersOf(cluster));
  for (const { state } of membersOf(cluster)) {
    void state.store.scheduleCompaction(state.store.currentRevision);
    state.store.backend.endUnit();
  }
  await cluster.advance(3_000);
  const ids = [follower.memberId];
  assert.deepEqual(findings(cluster), { quarantined: ids, overruled: ids, alarmed: ids });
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

test("two members that differ both stop, until a third that missed the comparison breaks the tie", async () => {
  const corruptionCheck = { ...never, periodMillis: 20_000 };
  const cluster = await SimCluster.started(1, { corruptionCheck });
  await cluster.advance(12_500);
  const { leader, followerNode: third } = cluster.roles();
  const two = membersOf(cluster).filter((member) => member !== third.member);
  damages["value"]?.(leader, membersOf(cluster));
  // It applies the marker, but nobody hears its digest, and it does not hash again after a restart.
  for (const { memberId } of two) cluster.network.cut(third.id, memberId);
  await cluster.advance(1_500);
  await cluster.whileTimePasses(third.close());
  await cluster.advance(8_000);
  const ids = two.map(({ memberId }) => memberId);
  assert.deepEqual(findings(cluster), { quarantined: ids, overruled: [], alarmed: ids });
  cluster.network.healAll();
  await cluster.startAll();
  await cluster.advance(4_000);
  const { quarantined, overruled } = findings(cluster);
  assert.deepEqual([quarantined, overruled], [[leader.memberId], [leader.memberId]]);
});

const plain: Digest = {
  ...{ index: 1, revision: 1, authRevision: 1, keyCount: 1, oldestKeys: [] },
  ...{ keys: "", leases: "", users: "", membership: "" },
};

/** The verdict as `right | differing`. Members count from 1; the first three are the voters. */
function verdictOf(digests: readonly Digest[], founders: readonly number[] = []): string {
  const { reference, differing } = findReference(
    digests.map((digest, at) => ({ id: BigInt(at + 1), digest })),
    {
      findFounders: () => founders.map(BigInt),
      isQuorum: (group) => group.filter(({ id }) => id <= 3n).length >= 2,
    },
  );
  return [reference, differing].map((group) => group.map(({ id }) => id).join("")).join("|");
}

test("findReference follows the majority, unless it lacks what a founder has restored", () => {
  // A member is written as its revision and a letter for its hash; "r" has a restored key.
  const cases: [states: string, founders: number[], verdict: string][] = [
    ["5a 5a 5a", [], "123|"],
    ["5a 5a 5b", [3], "12|3"],
    ["5a 5a 2b", [3], "12|3"],
    ["9a 5b 5b", [1], "23|1"],
    ["9a 5b 5b", [], "23|1"],
    ["5a 5b 5b 5a 5a", [1], "23|145"],
    ["9a 5b", [1], "|12"],
    ["5a 5b 5c", [1, 2, 3], "|123"],
    ["9r 2b 2b", [1], "1|23"],
    ["9r 2b 2b", [], "|123"],
    ["5a 5a 9r", [1, 2, 3], "12|3"],
    ["9r 2b", [1], "1|2"],
    ["9r 2b", [1, 2], "|12"],
    ["9r 2b", [2], "|12"],
  ];
  for (const [states, founders, verdict] of cases) {
    const digests = states.split(" ").map((keys): Digest => {
      const oldestKeys = [[2, keys.endsWith("r") ? 7 : 8] as const];
      return { ...plain, keys, revision: Number(keys[0]), oldestKeys };
    });
    assert.equal(verdictOf(digests, founders), verdict, `${states}, founded by ${founders.join()}`);
  }
});

test("findReference compares each hash of history among the members that have it", () => {
  // A member is written as a letter for its readable history, and one for a compaction.
  const cases: [hashes: string, verdict: string][] = [
    ["ax a -", "123|"],
    ["a b a", "13|2"],
    ["a a b - -", "12|3"],
    ["a b -", "|12"],
    ["ax ax ay", "12|3"],
    ["ax ay", "|12"],
    ["ax ay a", "123|"],
  ];
  for (const [hashes, verdict] of cases) {
    const digests = hashes.split(" ").map(([history = "", compaction]): Digest => {
      if (history === "-") return plain;
      return { ...plain, history: { history, ...(compaction !== undefined && { compaction }) } };
    });
    assert.equal(verdictOf(digests), verdict, hashes);
  }
});

test("hasRestoredData tells a restore from damage that put a member ahead", () => {
  /** `a2 b40 @100`: keys with the revisions that created them, and the store's revision. */
  const digestOf = (text: string): Digest => {
    const [keys = "", revision] = text.split("@");
    const oldestKeys = [...keys.matchAll(/([a-z])(\d+)/g)].map(
      ([, name = "", created]) => [Number(created), name.charCodeAt(0)] as const,
    );
    return { ...plain, revision: Number(revision), keyCount: oldestKeys.length, oldestKeys };
  };
  const cases: [what: string, own: string, other: string, isRestored: boolean][] = [
    ["nothing was written since the restore", "a2 b40 @100", "@1", true],
    ["the backup had only young keys", "a90 x101 @105", "x2 @6", true],
    ["the restored keys were written again", "a2 b40 @102", "b2 a3 @3", true],
    ["the first key was created alike", "a2 b40 @100", "a2 @2", true],
    ["a lost key was created again", "a2 b40 x101 @101", "a2 b40 x70 @100", false],
    ["the only key was", "x3 @3", "x2 @2", false],
    ["the oldest key was, and more followed", "b3 c4 a9 y10 z11 @11", "a2 b3 c4 @8", false],
    ["a deleted key came back", "a2 b3 c4 @9", "a2 b3 @6", false],
  ];
  for (const [what, own, other, isRestored] of cases)
    assert.equal(hasRestoredData(digestOf(own), digestOf(other)), isRestored, what);
  assert.ok(hasRestoredData({ ...plain, authRevision: 5 }, plain), "the backup had only users");
  assert.ok(!hasRestoredData({ ...plain, authRevision: 5 }, { ...plain, authRevision: 4 }));
});

test("foundersOf finds the first members among those of all times", () => {
  assert.deepEqual(foundersOf(computeClusterId([9n, 4n]), [2n, 4n, 7n, 9n]), [4n, 9n]);
});
