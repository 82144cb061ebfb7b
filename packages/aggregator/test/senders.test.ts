/**
 * What the leader's records of entrances and senders make of their messages, as seen in the closing
 * of windows.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { closingOf } from "../src/decide/closing.ts";
import { type Backoff, backoffs } from "../src/model/backoff.ts";
import { Deliveries } from "../src/pipeline/deliveries.ts";
import { Senders } from "../src/pipeline/senders.ts";
import { SteadyClock } from "../src/pipeline/steady-clock.ts";

const start = 1_800_000_000;

/** A number for each second of a run, by the name of a sender or an entrance. */
type Course = Readonly<Record<string, (second: number) => number>>;

const sound: Course = { a: () => 0 };

/** A leader with a lateness of 10 s, whose wall clock is off by `wrongBy` seconds. */
function createLeader(wrongBy = 0, backoff?: Backoff) {
  const clock = { now: 0, wrongBy };
  const steady = new SteadyClock({
    monotonicMillis: () => clock.now * 1_000,
    wallMillis: () => (start + clock.now + clock.wrongBy) * 1_000,
  });
  const own = new Senders(10_000, steady);
  const deliveries = new Deliveries({ latenessMillis: 10_000 });
  const { watermarks } = own;
  const note = (newestMillis: number, source: string, oldestMillis = Infinity): void => {
    const leader = { at: own.now, receivedMillis: 0, watermarks: watermarks.save() };
    deliveries.apply({ ...leader, newestMillis, source, oldestMillis });
  };
  const seen = { closedMillis: -Infinity, reason: "", early: 0 };
  /**
   * Advances time. Each sender writes a sample a second that is ahead by its number, and each
   * entrance states how long it has held a request.
   * @returns By how many seconds closing was behind the true time: at least, and in the end.
   */
  const run = (seconds: number, senders: Course, entrances = sound) => {
    const lags = Array.from({ length: seconds }, (_, second) => {
      const sentMillis = 1_000 * ++clock.now;
      for (const [name, heldOf] of Object.entries(entrances))
        watermarks.hear({
          entrance: `${name}/1`,
          sentMillis,
          heldMillis: 1_000 * heldOf(second),
          backoff,
        });
      for (const [source, aheadOf] of Object.entries(senders)) {
        const newestMillis = (start + clock.now + aheadOf(second)) * 1_000;
        steady.observe(newestMillis, 1);
        note(newestMillis, source);
      }
      const view = {
        ...{ ...watermarks.view(), clockMillis: steady.wallMillis(), latenessMillis: 10_000 },
        senders: deliveries.view(own.now, seen.closedMillis, watermarks),
      };
      const { untilMillis, reason = "" } = closingOf(view);
      const early = start + clock.now - closingOf(view, Infinity).untilMillis / 1_000;
      Object.assign(seen, {
        reason,
        early,
        closedMillis: Math.max(seen.closedMillis, untilMillis),
      });
      return start + clock.now - untilMillis / 1_000;
    });
    return [Math.min(...lags), lags.at(-1)];
  };
  return { clock, run, seen, note, own, deliveries, watermarks };
}

/** A process with the right time that goes on from a leader's log, some seconds later. */
function restart(
  { clock, deliveries: { known } }: ReturnType<typeof createLeader>,
  seconds: number,
  backoff?: Backoff,
) {
  const next = createLeader(0, backoff);
  next.clock.now = clock.now + seconds;
  next.deliveries.known = known;
  next.own.lead({ deliveries: next.deliveries, receivedMillis: 0, closedMillis: 0 });
  return next;
}

test("after an outage, windows wait for senders to back off and catch up, and complete ones only briefly", () => {
  const { clock, run, seen } = createLeader();
  assert.deepEqual(run(20, sound), [10, 10]);
  clock.now += 300;
  assert.deepEqual([run(6, sound), seen.early], [[311, 316], 316]);
  assert.deepEqual([run(59, sound), seen.early], [[317, 375], 10]);
  // A sender has come as far as the oldest of its recent requests, which is up to 12 s old.
  assert.deepEqual(run(100, { ...sound, b: (second) => -300 + 2 * second }), [135, 136]);
  assert.equal(seen.reason, "b catches up");
  assert.deepEqual(run(3, { ...sound, b: () => 0 }), [10, 10]);
});

test("a second outage extends the wait for the senders of the first", () => {
  const { clock, run } = createLeader();
  run(20, sound);
  clock.now += 60;
  run(2, sound);
  run(100, {}, {});
  assert.deepEqual(run(1, sound), [173, 173]);
});

test("even complete windows wait for the backoff of vmagent and the collector, also if only one entrance has died", () => {
  for (const [backoff, afterOutage, afterDeath] of [
    [undefined, 6, 10],
    [backoffs.vmagent, 24, 22],
    [backoffs.collector, 38, 32],
  ] as const) {
    const { clock, run, seen } = createLeader(0, backoff);
    const waited = (): number => (run(1, sound), seen.early > 10 ? 1 + waited() : 0);
    run(20, sound);
    clock.now += 19;
    assert.equal(waited(), afterOutage);
    run(60, sound, { ...sound, b: () => 0 });
    assert.equal(waited(), afterDeath);
  }
});

test("a replica without a watermark is waited for when it dies, only if slow senders write to another replica", () => {
  for (const [backoff, replica, seconds] of [
    [backoffs.collector, "a", 32],
    [backoffs.collector, "not the router", 0],
    [undefined, "a", 0],
  ] as const) {
    const { run, seen, watermarks } = createLeader(0, backoff);
    const waited = (): number => (run(1, sound), seen.early > 10 ? 1 + waited() : 0);
    run(20, sound);
    watermarks.lose("b", [replica]);
    assert.equal(waited(), seconds);
  }
});

test("requests may hang at an entrance while it is silent, unless it returns or has stopped cleanly", () => {
  const { run, watermarks, clock } = createLeader();
  const both = { ...sound, b: () => 0 };
  run(20, sound, both);
  run(2, sound);
  assert.equal(watermarks.failedAgoMillis, 0);
  run(1, sound, both);
  assert.equal(watermarks.failedAgoMillis, Infinity);
  const sentMillis = 1_000 * clock.now;
  watermarks.hear({ entrance: "b/1", sentMillis, heldMillis: 0, isStopping: true });
  for (const seconds of [2, 20]) {
    run(seconds, sound);
    assert.equal(watermarks.failedAgoMillis, Infinity);
  }
  run(1, sound, both);
  run(31, sound);
  assert.equal(watermarks.failedAgoMillis, 20_000);
  assert.equal(watermarks.retryMillis, 50_000);
  run(60, sound);
  assert.equal(watermarks.retryMillis, 0);
});

test("a restart with a clock that is ahead does not make live entrances look silent", () => {
  const before = createLeader(-60, backoffs.collector);
  before.run(20, { a: () => -60 });
  assert.equal(restart(before, 1, backoffs.collector).run(75, sound)[1], 10);
});

test("a message that was held up or overtaken does not count as fresh", () => {
  const { run, watermarks, clock } = createLeader();
  run(20, sound, { ...sound, b: () => 0 });
  run(4, sound);
  for (const ago of [3, 20])
    watermarks.hear({ entrance: "b/1", sentMillis: 1_000 * (clock.now - ago), heldMillis: 0 });
  assert.equal(Math.round(run(1, sound).at(-1) ?? 0), 14);
});

test("a new leader waits for the entrances of its predecessor, whether it has followed that or restarts", () => {
  const former = createLeader();
  const follower = createLeader();
  former.run(20, sound, { ...sound, b: () => 3 });
  follower.clock.now = 20;
  follower.watermarks.adopt(JSON.parse(JSON.stringify(former.watermarks.save())));
  assert.equal(restart(former, 3_600).run(60, {}, {}).at(-1), 3_673);
  for (const next of [follower, restart(former, 0)]) {
    assert.deepEqual([next.run(10, sound), next.seen.reason], [[14, 23], "b is silent"]);
    assert.deepEqual(next.run(1, sound), [10, 10]);
  }
});

test("a leader that restarts waits for senders even if its clock was ahead before", () => {
  const former = createLeader(3_600);
  former.run(20, sound);
  assert.deepEqual(restart(former, 30).run(5, sound), [41, 45]);
});

test("a leader that restarts goes on waiting for senders that are silent", () => {
  const former = createLeader();
  former.run(70, sound);
  assert.equal(restart(former, 3_600).run(200, {}).at(-1), 3_810);
});

test("after an earlier release has stopped in the middle of a backlog, nothing closes until senders have retried", () => {
  const { own, deliveries, run } = createLeader();
  own.lead({
    deliveries,
    receivedMillis: (start - 3) * 1_000,
    closedMillis: (start - 100) * 1_000,
  });
  assert.deepEqual(run(4, sound), [101, 104]);
});

test("a sender that falls behind is waited for as long as it is the only one, or the fault is ours", () => {
  const slow = (second: number): number => -second / 2;
  const alone = createLeader();
  const beside = createLeader();
  const overloaded = createLeader();
  for (const { run } of [alone, beside, overloaded]) run(20, sound);
  assert.deepEqual(
    [alone.run(2_001, { a: slow }).at(-1), alone.seen.reason],
    [1_010, "all senders are behind"],
  );
  assert.equal(beside.run(61, { ...sound, b: slow }).at(-1), 10);
  assert.equal(overloaded.run(201, { ...sound, b: slow }, { a: () => 2 }).at(-1), 115.5);
});

test("windows wait for the slowest queue of a sender that is behind, however far that trails", () => {
  const { run, clock, note, own, deliveries } = createLeader();
  run(20, sound);
  clock.now += 100;
  note((start + 25) * 1_000, "a");
  note((start + 65) * 1_000, "a");
  run(1, {}, {});
  const ours = { blockedAgoMillis: Infinity, overloadedAgoMillis: Infinity };
  assert.deepEqual(deliveries.view(own.now, 0, ours).backlogs, [
    { source: "a", reachedMillis: (start + 25) * 1_000 },
  ]);
  run(3, sound);
  const count = (mayPause: boolean) => deliveries.view(own.now, 0, ours, mayPause).backlogs.length;
  assert.deepEqual([count(true), count(false)], [1, 0], "once another queue is on time");
});

test("a late sender that has fallen silent is not awaited anew after an outage", () => {
  const { clock, note, own, deliveries } = createLeader();
  note((start - 20) * 1_000, "a");
  clock.now += 40;
  const count = (blockedAgoMillis: number) =>
    deliveries.view(own.now, 0, { blockedAgoMillis, overloadedAgoMillis: Infinity }).backlogs
      .length;
  assert.deepEqual([count(0), count(7_000)], [1, 0]);
});

test("no window waits for a backlog of closed windows, and its sender is named for half a minute", () => {
  const { run, own, deliveries } = createLeader();
  run(20, sound);
  for (let behind = 1_800; behind >= 900; behind -= 3)
    assert.deepEqual(run(1, { ...sound, b: () => -behind }), [10, 10]);
  run(30, { b: () => 0 });
  assert.deepEqual(deliveries.lateSenders(own.now), [{ sender: "b", behindSeconds: 900 }]);
  run(1, sound);
  assert.deepEqual(deliveries.lateSenders(own.now), []);
});

test("while all senders are silent, windows wait for twenty latenesses", () => {
  const { run } = createLeader();
  run(70, sound);
  assert.deepEqual(run(60, {}), [10, 70]);
  assert.deepEqual(run(30, { a: (second) => Math.min(0, -60 + 3 * second) }).at(-1), 10);
  assert.equal(run(200, {}).at(-1), 210);
  assert.equal(run(1, {}).at(-1), 10);
});

test("one long pause, as in a failover, does not hide the next silence", () => {
  const { run } = createLeader();
  for (const pause of [...Array.from({ length: 20 }, () => 4), 7, 4]) {
    run(pause - 1, {});
    run(1, sound);
  }
  assert.deepEqual(run(12, {}), [10, 22]);
});

test("a new series gets somewhat more time than recent samples have needed, once that is known", () => {
  const { clock, note, own, deliveries } = createLeader();
  const after = (seconds: number): number => {
    clock.now += seconds;
    note((start + clock.now) * 1_000, "a", (start + clock.now - 1) * 1_000);
    return deliveries.delayMillis(own.now);
  };
  assert.deepEqual([after(0), after(39), after(1)], [Infinity, Infinity, 1_700]);
});

test("a sender with a wrong clock neither delays windows nor closes them early", () => {
  const { run } = createLeader();
  run(20, sound);
  const senders = { ...sound, behind: (second: number) => -300 - (second % 5), ahead: () => 500 };
  for (let second = 0; second < 60; second++) assert.deepEqual(run(1, senders), [10, 10]);
});

test("a step of our clock is not followed while senders disagree", () => {
  const { clock, run } = createLeader();
  run(20, sound);
  for (clock.wrongBy of [3_660, -3_660, 0]) assert.deepEqual(run(1_000, sound), [10, 10]);
});

test("a clock that is wrong from the start closes no window early, and its correction is followed", () => {
  for (const [wrongBy, lag] of [
    [3_600, 10],
    [-200, 210],
  ] as const) {
    const { clock, run } = createLeader(wrongBy);
    assert.deepEqual(run(60, sound), [lag, lag]);
    clock.wrongBy = 0;
    assert.deepEqual(run(20, sound), [10, 10]);
  }
});
