import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock, SimScheduler } from "../../../test/support/sim/index.ts";
import { toMemberId } from "@quorate/raft";
import { PeerDirectory } from "../src/membership/peer-directory.ts";
import type { PeerAddress } from "../src/peer-transport.ts";

test("a stranger is dialled where it said, also after connections that say nothing", () => {
  let dialled: readonly PeerAddress[] = [];
  const members = {
    ...{ members: [], removedIds: [], awaitedVoters: new Set<bigint>() },
    ...{ get: () => undefined, isRemoved: () => false },
    configuration: { voters: [], votersOutgoing: [], learners: [], learnersNext: [] },
  };
  const directory = new PeerDirectory({
    memberId: toMemberId(1n),
    state: { members },
    clock: new SimClock(new SimScheduler()),
    timing: { electionTicks: 5, tickMillis: 100 },
    transport: {
      connectedSince: () => undefined,
      setPeers: (peers) => {
        dialled = peers;
      },
    },
  });
  const leader = { memberId: toMemberId(2n), peerUrls: ["http://10.0.0.2:2380"] };
  directory.admit(leader.memberId, leader.peerUrls);
  directory.admit(leader.memberId, []);
  assert.deepEqual(dialled, [leader]);
});
