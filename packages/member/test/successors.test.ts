/** The choice of the follower to which a leader hands over. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type RaftStatus, toMemberId } from "@quorate/raft";
import { rankSuccessors } from "../src/consensus/successors.ts";
import { SimCluster } from "./support/sim-cluster.ts";

test("a leader prefers the follower that has reported the shorter delay", async (t) => {
  const cluster = await SimCluster.started();
  t.after(() => cluster.close());
  const { leader, follower } = cluster.roles();
  const other = cluster.nodes.find(
    ({ member }) => member !== leader && member !== follower,
  )?.member;
  assert.ok(other);
  assert.deepEqual(follower.successors(), []);
  for (const [slow, quick, delayMillis] of [
    [follower, other, 500],
    [other, follower, 1_000],
  ] as const) {
    for (let tick = 0; tick < 30; tick += 1) {
      slow.saturation.note(delayMillis);
      await cluster.advance(100);
    }
    assert.deepEqual(leader.successors(), [quick.memberId, slow.memberId]);
  }
});

test("successors are active voters; a longer log comes first, and one that needs a snapshot last", () => {
  const followers = [
    { state: "snapshot", matchIndex: 0 },
    { matchIndex: 7 },
    { matchIndex: 8 },
    { isRecentlyActive: false },
    { isLearner: true },
  ].map((given, at) => {
    const usual = { state: "replicate", matchIndex: 9, isRecentlyActive: true, isLearner: false };
    return { id: toMemberId(BigInt(at + 1)), ...usual, ...given };
  });
  const voters = followers.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
  const status = { configuration: { voters }, leadership: { followers } } as unknown as RaftStatus;
  const delayMillisOf = (id: bigint): number => (id === 1n ? 0 : 500);
  assert.deepEqual(rankSuccessors(status, { delayMillisOf }), [3n, 2n, 1n]);
});
