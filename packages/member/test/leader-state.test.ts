import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock, SimScheduler } from "../../../test/support/sim/index.ts";
import { RecordingLogger } from "../../../test/support/platform/index.ts";
import { toMemberId } from "@quorate/raft";
import { noopMemberMeter } from "../../../test/support/noop-member-meter.ts";
import { LeaderState } from "../src/consensus/leader-state.ts";

const two = toMemberId(2n);

test("LeaderState logs once that there is no leader, and when there is one again", () => {
  const scheduler = new SimScheduler();
  const clock = new SimClock(scheduler);
  const logger = new RecordingLogger();
  const timing = { electionTicks: 10, tickMillis: 100 };
  const reach = { votersTotal: 3, unreachable: ["two", "three"] };
  const leaderState = new LeaderState(
    { clock, logger, meter: noopMemberMeter, timing },
    () => reach,
  );
  const tickFor = (seconds: number): void => {
    for (let tick = 0; tick < seconds * 10; tick += 1) {
      scheduler.advance(100);
      leaderState.tick(clock.monotonicMillis());
    }
  };
  const logged = (): readonly string[] => {
    const lines = logger.records.splice(0).map(({ level, message }) => `${level} ${message}`);
    return lines.filter((line) => line !== "info leader changed");
  };
  tickFor(2);
  assert.deepEqual(logged(), [], "elections take their time");
  tickFor(60);
  assert.deepEqual(logged(), ["warn no leader: 1 of 3 members reachable"]);
  leaderState.handleLeader({ role: "follower", leader: two }, 2);
  tickFor(60);
  assert.deepEqual(logged(), ["info there is a leader again"]);
  leaderState.handleLeader({ role: "follower", leader: undefined }, 2);
  tickFor(60);
  assert.deepEqual(logged(), ["warn no leader: 1 of 3 members reachable"]);
});
