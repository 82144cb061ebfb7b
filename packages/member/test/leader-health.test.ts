import assert from "node:assert/strict";
import { test } from "node:test";
import { noopLogger } from "@quorate/platform";
import { toMemberId } from "@quorate/raft";
import { LeaderHealth } from "../src/consensus/leader-health.ts";

test("a leader whose writes stall hands over to the least delayed follower, later if that is slow too", () => {
  const voters = [1n, 2n, 3n].map(toMemberId);
  const followers = voters.slice(1).map((id) => ({ id, isRecentlyActive: true }));
  for (const [syncMillis, delaysMillis, expected] of [
    [1_900, [0, 0], undefined],
    [2_000, [1_500, 0], 3n],
    [2_000, [1_000, 1_500], undefined],
    [22_000, [1_000, 1_500], 2n],
  ] as const) {
    let successor: bigint | undefined;
    const context = {
      timing: { electionTicks: 10, tickMillis: 100 },
      storage: { wal: { status: () => ({ syncMillis }) } },
      raft: {
        status: () => ({ configuration: { voters }, leadership: { followers } }),
        transferLeadership: (id: bigint) => (successor = id),
      },
      logger: noopLogger,
    };
    const delayMillisOf = (id: bigint): number => delaysMillis[Number(id) - 2] ?? 0;
    new LeaderHealth(context as never, { delayMillisOf }).tick(0);
    assert.equal(successor, expected, `${syncMillis} ms, ${delaysMillis.join(" and ")} ms`);
  }
});
