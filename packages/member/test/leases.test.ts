/** Leases: when they expire, and how they are renewed on the leader and on other members. */
import { FrameKind } from "@quorate/member";
import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeLeaseGrantRequest } from "@quorate/api";
import { SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { toMemberId } from "@quorate/raft";
import { highOfId, type LeaseRecord, lowOfId } from "@quorate/state-machine";
import { fc } from "../../../test/support/property.ts";
import { noopMemberMeter } from "../../../test/support/noop-member-meter.ts";
import { LeaseRenewal, RenewalBatch } from "../src/leases/lease-renewal.ts";
import { LeaseSchedule } from "../src/leases/lease-schedule.ts";
import { Lessor } from "../src/leases/lessor.ts";
import { encodeSeconds } from "../src/leases/lease-frames.ts";
import { Saturation } from "../src/leases/saturation.ts";
import type { Member } from "../src/member.ts";
import type { MemberTiming } from "../src/member-timing.ts";
import { toProposal } from "../src/proposals/member-proposal.ts";
import { SimCluster } from "./support/sim-cluster.ts";

function record(id: bigint, ttlSeconds: number): LeaseRecord & { isRevoked: boolean } {
  return { id, ttlSeconds, remainingTtlSeconds: 0, isRevoked: false };
}

function renew(schedule: LeaseSchedule, id: bigint, now: number): number | undefined {
  const lease = schedule.find(highOfId(id), lowOfId(id));
  return lease === undefined ? undefined : schedule.renew(lease, now);
}

test("LeaseSchedule expires a lease at its last renewal plus TTL, never earlier", async () => {
  const step = fc.record({
    kind: fc.constantFrom("grant", "renew", "revoke", "wait"),
    id: fc.constantFrom(-3n, -1n, 1n, 2n, 3n),
    amount: fc.integer({ min: 1, max: 9 }),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const schedule = new LeaseSchedule(1e9);
      const deadlines = new Map<bigint, { ttl: number; deadline: number }>();
      let now = 0;
      for (const { kind, id, amount } of steps) {
        const known = deadlines.get(id);
        if (kind === "grant" && known === undefined) {
          schedule.add(record(id, amount), now, 0);
          deadlines.set(id, { ttl: amount * 1_000, deadline: now + amount * 1_000 });
        } else if (kind === "renew") {
          assert.equal(renew(schedule, id, now), known && known.ttl / 1_000);
          if (known !== undefined) known.deadline = now + known.ttl;
        } else if (kind === "revoke") {
          schedule.remove(id);
          deadlines.delete(id);
        } else {
          now += amount * 500;
        }
        const due = new Set(schedule.takeDue(now, 100));
        const expected = [...deadlines].filter(([, { deadline }]) => deadline <= now);
        assert.deepEqual(due, new Set(expected.map(([each]) => each)));
        for (const each of due) {
          schedule.remove(each);
          deadlines.delete(each);
        }
      }
    }),
    { seed: 1 },
  );
});

test("LeaseSchedule does not renew an expiring lease, and returns it again if it still exists", () => {
  const schedule = new LeaseSchedule(7_000);
  schedule.add(record(1n, 2), 0, 1_000);
  schedule.add(record(2n, 9_000_000_000), 0, 0);
  assert.deepEqual(schedule.takeDue(2_999, 100), [], "a change of leader adds to the time");
  assert.deepEqual(schedule.takeDue(3_000, 100), [1n]);
  assert.equal(renew(schedule, 1n, 3_000), undefined);
  assert.deepEqual(schedule.takeDue(9_999, 100), []);
  assert.deepEqual(schedule.takeDue(10_000, 100), [1n]);
  schedule.retryAt([1n, 3n], 10_200);
  assert.deepEqual(schedule.takeDue(10_199, 100), []);
  assert.deepEqual(schedule.takeDue(10_200, 100), [1n], "its expiry was refused");
  schedule.add(record(1n, 1), 10_000, 0);
  assert.equal(renew(schedule, 1n, 10_000), 1, "granted again it starts afresh");
});

test("LeaseSchedule drops revoked leases long before their deadline", () => {
  const schedule = new LeaseSchedule(7_000);
  for (let id = 1n; id <= 1_000n; id += 1n) {
    const lease = record(id, 9_000_000_000);
    schedule.add(lease, 0, 0);
    lease.isRevoked = id % 10n !== 0n;
  }
  // Leases that move while others are removed are found by the next pass.
  for (let turn = 0; turn < 30; turn += 1) schedule.sweep(300);
  assert.equal(schedule.size, 100);
});

test("LeaseSchedule checks a bounded number of renewed leases in one turn", () => {
  const schedule = new LeaseSchedule(7_000);
  for (let id = 1n; id <= 1_000n; id += 1n) schedule.add(record(id, 10), 0, 0);
  for (let id = 1n; id <= 1_000n; id += 1n) renew(schedule, id, 9_000);
  schedule.add(record(1_001n, 10), 0, 0);
  assert.deepEqual(schedule.takeDue(10_000, 100, 400), []);
  assert.equal(schedule.nextCheckAt, 10_000, "some are left to look at");
  const rest = [schedule.takeDue(10_000, 100, 400), schedule.takeDue(10_000, 100, 400)];
  assert.deepEqual(rest.flat(), [1_001n]);
});

function createLessor(leaseScanMillis?: number) {
  const scheduler = new SimScheduler();
  const leases = new Map<bigint, LeaseRecord>();
  const expiries: { readonly ids: readonly bigint[]; readonly term: number }[] = [];
  /** Time that has passed without a timer. */
  const pause = { millis: 0 };
  const timing = {
    electionTicks: 10,
    tickMillis: 100,
    requestTimeoutMillis: 7_000,
    leaseScanMillis,
  };
  const clock = { monotonicMillis: () => scheduler.nowMillis + pause.millis, wallMillis: () => 0 };
  const saturation = new Saturation(
    { clock, timing, remoteLeader: () => undefined, logger: { warn() {}, info() {} } } as never,
    { ask: () => assert.fail() },
    { applyMillis: () => 0, renewalMillis: () => 0 },
  );
  /** Lets time pass with ticks, in which work waits so long. */
  const run = (millis: number, delayMillis = 0): void => {
    for (let left = millis; left > 0; left -= 100) {
      scheduler.advance(100);
      saturation.note(delayMillis);
      saturation.tick(clock.monotonicMillis());
    }
  };
  const lessor = new Lessor(
    {
      ...{ timing, clock, saturation, memberId: toMemberId(1n) },
      state: { leases: Object.assign(leases, { records: () => leases.values() }) },
      timers: new SimTimers(scheduler),
      meter: noopMemberMeter,
    },
    (ids, term) => expiries.push({ ids, term }),
  );
  const grant = (id: bigint, ttlSeconds: number): void => {
    const before = leases.get(id);
    if (before !== undefined) Object.assign(before, { isRevoked: true });
    leases.set(id, record(id, ttlSeconds));
    lessor.handleGrant(id);
  };
  const ask = (id: bigint): string[] => {
    const answers: string[] = [];
    const renewal = new LeaseRenewal(highOfId(id), lowOfId(id), 1, {
      handleRenewed: ({ ttlSeconds }) => answers.push(`ttl ${ttlSeconds}`),
    });
    const batch = new RenewalBatch(
      { handleConfirmed: () => assert.fail("confirmed"), retry: () => answers.push("again") },
      Infinity,
    );
    batch.renewals.push(renewal);
    lessor.renew(batch);
    return answers;
  };
  return { scheduler, leases, lessor, expiries, grant, ask, pause, saturation, run };
}

test("a lease expires at the first scan after its deadline", () => {
  for (const [leaseScanMillis, endMillis] of [
    [undefined, 2_200],
    [500, 2_500],
  ] as const) {
    const { scheduler, lessor, expiries, grant, run } = createLessor(leaseScanMillis);
    lessor.promote(1);
    run(200);
    grant(1n, 2);
    while (expiries.length === 0) run(100);
    assert.equal(scheduler.nowMillis, endMillis);
  }
});

test("leases wait for a saturated leader, as long as a renewal could be on its way", () => {
  for (const [name, standstillMillis, slowMillis, delayMillis, endSeconds] of [
    ["a small delay", 0, 60_000, 200, 10],
    ["a short standstill", 3_000, 0, 0, 14],
    ["a long standstill", 20_000, 0, 0, 38],
    ["a lasting delay", 0, 600_000, 2_000, 13],
    ["a long lasting delay", 0, 600_000, 10_000, 45],
    ["a long delay that ends", 0, 15_000, 10_000, 33],
  ] as const) {
    const { scheduler, lessor, expiries, grant, pause, run } = createLessor();
    lessor.promote(1);
    grant(1n, 10);
    run(8_000);
    pause.millis += standstillMillis;
    while (expiries.length === 0)
      run(100, scheduler.nowMillis < 8_000 + slowMillis ? delayMillis : 0);
    assert.equal(Math.round((scheduler.nowMillis + pause.millis) / 1_000), endSeconds, name);
  }
});

test("a lease that a long delay has held up keeps waiting while shorter delays follow", () => {
  const { lessor, expiries, grant, pause, run } = createLessor();
  lessor.promote(1);
  grant(1n, 10);
  run(8_000);
  pause.millis += 28_000;
  run(28_000, 1_000);
  assert.deepEqual(expiries.splice(0), []);
  run(40_000, 1_000);
  assert.deepEqual(expiries[0]?.ids, [1n]);
});

test("a follower sheds its connections once when it is too late for any request, unless its leader is saturated too", async () => {
  for (const [leaderSeconds, lates, expected] of [
    [0, Array<number>(20).fill(2_000), ""],
    [0, Array<number>(20).fill(8_000), "3"],
    [0, [2_000, 2_000, 8_000, ...Array<number>(12).fill(0), 2_000, 2_000, 8_000], "3, 18"],
    [0, [8_000, 0, 8_000, 0, 8_000, 0, 8_000, 0], "7"],
    [5, [8_000, 8_000, 8_000, 8_000], ""],
    [0, [60_000, 0, 0, 0], ""],
    [0, [900, 900, 900, 900], ""],
  ] as const) {
    let nowMillis = 0;
    let ticks = 0;
    const events: string[] = [];
    const ignore = () => undefined;
    const saturation = new Saturation(
      {
        clock: { monotonicMillis: () => nowMillis },
        timing: { electionTicks: 10, tickMillis: 100, requestTimeoutMillis: 7_000 },
        remoteLeader: () => toMemberId(1n),
        logger: { warn: ignore, info: ignore },
      } as never,
      { ask: () => Promise.resolve({ kind: "ok", payload: encodeSeconds([leaderSeconds]) }) },
      { applyMillis: () => 0, renewalMillis: () => 0 },
    );
    saturation.shedConnections = () => void events.push(String(ticks));
    for (const lateMillis of [0, ...lates]) {
      saturation.tick((nowMillis += 100 + lateMillis));
      ticks += await Promise.resolve(1);
    }
    assert.equal(events.join(", "), expected);
  }
});

test("a saturated follower delays only the leases that may be renewed through it", () => {
  const { lessor, expiries, grant, saturation, run } = createLessor();
  const slow = toMemberId(2n);
  const dead = toMemberId(3n);
  lessor.promote(1);
  for (const id of [1n, 2n, 3n]) grant(id, 10);
  lessor.tryRenew(0, 1, slow);
  lessor.tryRenew(0, 2, dead);
  run(9_000);
  saturation.respond(slow, encodeSeconds([10, 4]));
  run(2_000);
  assert.deepEqual(expiries.splice(0), [{ ids: [2n], term: 1 }]);
  run(3_100);
  assert.deepEqual(expiries[0]?.ids.toSorted(), [1n, 3n]);
});

test("a follower's report holds until its next turn, which may be longer than the last", () => {
  const { lessor, expiries, grant, saturation, run } = createLessor();
  lessor.promote(1);
  grant(1n, 6);
  run(3_800);
  saturation.respond(toMemberId(2n), encodeSeconds([2, 1.4]));
  assert.deepEqual(
    [3_500, 200].map((millis) => (run(millis), expiries.length)),
    [0, 1],
  );
});

test("a lease that is handed over waits only for the member through which it was renewed", () => {
  const { lessor, leases, expiries, saturation, run } = createLessor();
  const slow = toMemberId(2n);
  const well = toMemberId(3n);
  for (const id of [1n, 2n]) leases.set(id, record(id, 10));
  lessor.promote(2);
  lessor.inherit({ idHigh: 0, idLow: 1 }, 1_000, slow);
  lessor.inherit({ idHigh: 0, idLow: 2 }, 1_000, well);
  saturation.respond(slow, encodeSeconds([10, 4]));
  run(3_000);
  assert.deepEqual(expiries, [{ ids: [2n], term: 2 }]);
});

test("a lease is extended when its renewal arrives, before a quorum has confirmed it", () => {
  const { lessor, expiries, grant, run } = createLessor();
  lessor.promote(1);
  for (const id of [1n, 2n]) grant(id, 10);
  run(9_000);
  lessor.extend([{ idHigh: 0, idLow: 1 }]);
  run(2_000);
  assert.deepEqual(expiries, [{ ids: [2n], term: 1 }]);
});

test("Lessor answers the renewal of an expiring lease when it is granted again or leadership is lost", () => {
  for (const isDemoted of [false, true]) {
    const { scheduler, lessor, expiries, grant, ask } = createLessor();
    lessor.promote(3);
    grant(1n, 2);
    scheduler.advance(2_100);
    assert.deepEqual(expiries, [{ ids: [1n], term: 3 }]);
    const answers = ask(1n);
    assert.deepEqual(answers, [], "nobody knows yet");
    if (isDemoted) lessor.demote();
    else {
      // One entry revokes the lease and grants the id again.
      grant(1n, 5);
      lessor.handleRevocations();
    }
    assert.deepEqual(answers, [isDemoted ? "again" : "ttl 5"]);
    if (isDemoted) scheduler.advance(60_000);
    assert.equal(expiries.length, 1);
  }
});

test("Lessor expires 10,000 leases of one moment within a quarter of a second, 1,000 an entry", () => {
  const { scheduler, lessor, expiries, grant } = createLessor();
  lessor.promote(3);
  for (let id = 1n; id <= 10_000n; id += 1n) grant(id, 2);
  scheduler.advance(2_250);
  const sizes = expiries.map(({ ids }) => ids.length);
  assert.deepEqual(sizes, Array<number>(10).fill(1_000));
  assert.equal(new Set(expiries.flatMap(({ ids }) => ids)).size, 10_000);
});

test("a new leader's Lessor schedules leases in several turns, with full TTL and an election timeout", () => {
  const { scheduler, leases, lessor, expiries, ask } = createLessor();
  const count = 25_000n;
  for (let id = 1n; id <= count; id += 1n) leases.set(id, record(id, 10));
  lessor.promote(4);
  lessor.demote();
  scheduler.advance(0);
  assert.equal(lessor.deadlineMillis(count), undefined, "it leads no more");
  lessor.promote(5);
  assert.equal(lessor.deadlineMillis(1n), 11_000);
  assert.equal(lessor.deadlineMillis(count), undefined, "not all in one turn");
  assert.deepEqual(ask(count - 1n), ["ttl 10"], "the last is renewed before it is reached");
  scheduler.advance(0);
  assert.equal(lessor.deadlineMillis(count), 11_000, "turns follow by themselves");
  assert.equal(lessor.deadlineMillis(count - 1n), 10_000, "a renewal is not taken over again");
  scheduler.advance(9_999);
  assert.deepEqual(expiries, [], "nothing ends early");
  scheduler.advance(6_000);
  assert.equal(BigInt(new Set(expiries.flatMap(({ ids }) => ids)).size), count);
});

/** A cluster with a leader, another member, and leases 1 to `count` of ten seconds. */
async function startCluster(count: number, timing: Partial<MemberTiming> = {}) {
  const cluster = await SimCluster.started(7, timing);
  const { leader, follower } = cluster.roles();
  for (let id = 1n; id <= count; id += 1n) {
    const message = { id, ttl: 10 };
    const bytes = encodeLeaseGrantRequest(message);
    leader.propose(toProposal({ kind: "lease-grant", message }, bytes, () => undefined));
  }
  await cluster.advance(1_000);
  assert.equal(follower.state.leases.size, count);
  return { cluster, leader, follower };
}

function renewAll(member: Member, ids: readonly bigint[]): (number | undefined)[] {
  const answers: (number | undefined)[] = [];
  const owner = { handleRenewed: ({ ttlSeconds }: LeaseRenewal) => void answers.push(ttlSeconds) };
  for (const id of ids) {
    member.leases.renew(new LeaseRenewal(highOfId(id), lowOfId(id), 1, owner));
  }
  return answers;
}

test("a follower forwards a turn's renewals in one message; leases without one expire", async () => {
  const { cluster, leader, follower } = await startCluster(500);
  const before = cluster.network.framesOf(FrameKind.request);
  const ids = Array.from({ length: 501 }, (_, index) => BigInt(index + 1));
  const answers = renewAll(follower, ids);
  await cluster.advance(1_000);
  assert.deepEqual(answers, [...Array<number>(500).fill(10), 0]);
  assert.equal(cluster.network.framesOf(FrameKind.request), before + 1);
  for (let second = 0; second < 20; second += 1) {
    renewAll(follower, [1n, 3n]);
    await cluster.advance(1_000);
  }
  assert.equal(leader.state.leases.size, 2);
  assert.ok(leader.state.leases.has(1n) && leader.state.leases.has(3n));
});

test("renewals beyond the bound are tried again", async () => {
  const { cluster, leader } = await startCluster(1);
  const ids = Array<bigint>(200_500).fill(1n);
  const answers = renewAll(leader, ids);
  await cluster.advance(40);
  assert.ok(answers.length > 0 && answers.length <= 200_000, `${answers.length} at first`);
  await cluster.advance(1_000);
  assert.deepEqual(answers, Array<number>(ids.length).fill(10));
});

test("a renewal that a leader took and lost is repeated", async () => {
  const { cluster, leader, follower } = await startCluster(1);
  cluster.isolate(leader);
  const there = renewAll(leader, [1n]);
  const here = renewAll(follower, [1n]);
  await cluster.advance(6_000);
  assert.deepEqual(here, [10], "the next leader answers");
  await cluster.advance(6_000);
  assert.deepEqual(there, [undefined], "a leader without a quorum never does");
});

test("with checkpoints, a new leader goes on from the time that was left, unless a renewal followed", async () => {
  const { cluster, leader, follower } = await startCluster(3, { leaseCheckpointMillis: 2_000 });
  await cluster.advance(5_000);
  const answers = [renewAll(leader, [2n]), renewAll(follower, [3n])];
  while (answers.flat().length < 2) await cluster.advance(1);
  assert.deepEqual(answers, [[10], [10]]);
  cluster.isolate(leader);
  await cluster.advance(9_900);
  assert.deepEqual(
    [...follower.state.leases.records()].map(({ id }) => id),
    [2n, 3n],
  );
});
