/** Whole members in one process, on virtual time. */
import { FrameKind } from "@quorate/member";
import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { encodeMessage, toLogIndex } from "@quorate/raft";
import type { Member } from "../src/member.ts";
import type { MemberChangeEnd, WantedMemberChange } from "../src/membership/membership.ts";
import { StaleDirectoryError } from "../src/consensus/stale-data-check.ts";
import { ListenedRead, type ReadFailure } from "../src/reads/read-queue.ts";
import { Ticker } from "../src/consensus/ticker.ts";
import { SimCluster, type SimWrite } from "./support/sim-cluster.ts";
import type { SimNode } from "./support/sim-node.ts";

/** Returns the times at which a member ticks, in virtual milliseconds. */
function ticksOf(tickMillis: number, seed: number, ticks: number, isLed: boolean): number[] {
  const scheduler = new SimScheduler();
  const times: number[] = [];
  const ticker = new Ticker(tickMillis, {
    timers: new SimTimers(scheduler),
    random: new SeededRandom(BigInt(seed)),
    isLed: () => isLed,
    onTick: () => times.push(scheduler.nowMillis),
  });
  ticker.start();
  while (times.length < ticks) scheduler.step();
  ticker.close();
  scheduler.advance(10 * tickMillis);
  assert.equal(times.length, ticks, "ticked after its end");
  return times;
}

test("Ticker ticks at equal intervals under a leader, and at random ones without", () => {
  assert.deepEqual(ticksOf(100, 1, 5, true), [100, 200, 300, 400, 500]);
  assert.deepEqual(ticksOf(1, 1, 3, false), [1, 2, 3], "one millisecond is the shortest");
  const times = ticksOf(100, 1, 10_000, false);
  const distances = times.map((time, at) => time - (times[at - 1] ?? 0));
  assert.deepEqual([Math.min(...distances), Math.max(...distances)], [50, 149]);
  const mean = (times.at(-1) ?? 0) / times.length;
  assert.ok(Math.abs(mean - 100) < 2, `${mean} ms is the mean`);
});

async function write(cluster: SimCluster, node: SimNode, count: number): Promise<void> {
  for (let index = 0; index < count; index += 1) {
    const { value, outcome } = await cluster.settled(cluster.write(node));
    assert.equal(typeof outcome, "object", `${value} is acknowledged`);
  }
}

test("a follower that loses all its connections resends what it forwarded", async () => {
  for (let seed = 1; seed <= 4; seed += 1) {
    const cluster = await SimCluster.started(seed);
    const { leaderNode, followerNode } = cluster.roles();
    const writes = Array.from({ length: 5 }, () => cluster.write(followerNode));
    // The frame is on its way when the connections break, the leader's first.
    await cluster.advance(0);
    cluster.network.reset(followerNode.id, leaderNode.id);
    for (const { id } of cluster.nodes) cluster.network.reset(followerNode.id, id);
    await cluster.advance(1_000);
    for (const { outcome } of writes) {
      assert.equal(typeof outcome, "object", `seed ${seed}: no outcome long before the time-out`);
    }
    cluster.check();
  }
});

test("each request in a long sequence has its own timeout", async () => {
  const cluster = await SimCluster.started(1, { requestTimeoutMillis: 1_000 });
  const { leaderNode } = cluster.roles();
  const writes: SimWrite[] = [];
  const until = cluster.scheduler.nowMillis + 3_000;
  // A request made at the end of the turn of a response may find the next flush scheduled already.
  const again = (): void => {
    if (cluster.scheduler.nowMillis >= until) return;
    writes.push(cluster.write(leaderNode, () => void Promise.resolve().then(again)));
  };
  again();
  await cluster.advance(4_000);
  assert.ok(writes.length > 100, `${writes.length} writes`);
  assert.ok(writes.every(({ outcome }) => typeof outcome === "object"));
});

test("a restarted member never shows an older state than before", async () => {
  const cluster = await SimCluster.started();
  const { leaderNode, follower, followerNode } = cluster.roles();
  const revisions: number[] = [];
  const failures: ReadFailure[] = [];
  const read = (member: Member): void => {
    const listened = new ListenedRead((failure) => {
      if (failure === undefined) revisions.push(member.state.store.currentRevision);
      else failures.push(failure);
    });
    member.readSerializable(listened);
  };
  read(follower);
  assert.equal(revisions.length, 1, "at once where its log holds nothing that is not applied");
  // It stops after it has applied more than its log records as committed.
  for (let count = 0; count < 5; count += 1) {
    const before = follower.state.store.currentRevision;
    cluster.write(leaderNode);
    while (follower.state.store.currentRevision === before) await cluster.advance(1);
  }
  const shown = follower.state.store.currentRevision;
  followerNode.crash(false);
  cluster.isolate(follower);
  const member = await cluster.whileTimePasses(followerNode.start());
  const restored = member.state.store.currentRevision;
  assert.ok(restored < shown, `it lags behind: ${restored} of ${shown}`);
  read(member);
  await cluster.advance(1_000);
  assert.equal(revisions.length, 1, "alone it cannot know what it had shown");
  cluster.network.healAll();
  await cluster.advance(5_000);
  read(member);
  assert.equal(revisions.length + failures.length, 3);
  assert.ok(revisions.length > 1);
  for (const revision of revisions.slice(1)) assert.ok(revision >= shown, `${revision}, ${shown}`);
});

async function assertFoundStale(cluster: SimCluster, words: RegExp): Promise<void> {
  await assert.rejects(cluster.advance(2_000), ({ cause }: Error) => {
    assert.ok(cause instanceof StaleDirectoryError, String(cause));
    assert.match(cause.message, words);
    return true;
  });
}

test("a follower with an older data directory stops and says why", async () => {
  const cluster = await SimCluster.started(3);
  const { leaderNode, followerNode } = cluster.roles();
  const image = followerNode.files.image();
  await write(cluster, leaderNode, 5);
  followerNode.crash(false);
  followerNode.files.restore(image);
  await cluster.whileTimePasses(followerNode.start());
  await assertFoundStale(cluster, /is older than what it has promised/);
});

test("a follower that lacks entries which a heartbeat mentions stops and says why", async () => {
  const cluster = await SimCluster.started(4);
  const { leaderNode, follower, followerNode } = cluster.roles();
  const { term, log } = follower.status();
  const from = leaderNode.id;
  const to = followerNode.id;
  const commit = toLogIndex(log.lastIndex + 1);
  const heartbeat = { kind: "heartbeat", from, to, term, commit, readRound: 1 } as const;
  const body = Buffer.concat(encodeMessage(heartbeat));
  const head = Buffer.alloc(4);
  head.writeUInt32LE(body.length, 0);
  cluster.network.deliver(from, to, FrameKind.raft, Buffer.concat([head, body]));
  await assertFoundStale(cluster, /is older than what it has promised to member .*: its log ends/);
});

test("members that restart with all their data are not stopped, and soon have a leader", async () => {
  const cluster = await SimCluster.started();
  for (const node of [...cluster.nodes]) {
    node.crash(true);
    await cluster.whileTimePasses(node.start());
    await cluster.advance(6_000);
    await write(cluster, cluster.roles().leaderNode, 2);
  }
  for (const node of cluster.nodes) node.crash(true);
  await cluster.startAll();
  await cluster.advance(3_000);
  await write(cluster, cluster.roles().leaderNode, 1);
  await cluster.advance(1_000);
  cluster.check();
});

const learner = { kind: "add", peerUrls: ["http://10.0.0.44:2380"], isLearner: true } as const;

/** The outcome of a change of members in one word. */
async function change(
  cluster: SimCluster,
  member: Member,
  wanted: WantedMemberChange,
): Promise<string> {
  const end = await cluster.whileTimePasses(
    new Promise<MemberChangeEnd>((resolve) => member.changeMembers(wanted, resolve)),
  );
  if (end.kind === "changed") return "changed";
  return end.kind === "refused" ? end.error.code : end.failure.reason;
}

test("changes that etcd refuses are refused by every member, and have no effect", async () => {
  const cluster = await SimCluster.started();
  const { leader, follower } = cluster.roles();
  const refusals: readonly (readonly [WantedMemberChange, string])[] = [
    [{ kind: "add", peerUrls: [], isLearner: false }, "invalid-member-urls"],
    [{ kind: "add", peerUrls: ["http://10.0.0.11:2380"], isLearner: true }, "peer-url-exists"],
    [{ kind: "remove", id: 4_242n }, "member-not-found"],
    [{ kind: "remove", id: 1n << 64n }, "member-not-found"],
    [{ kind: "promote", id: 11n }, "member-not-learner"],
    [{ kind: "update", id: 11n, peerUrls: ["http://10.0.0.22:2380"] }, "peer-url-exists"],
  ];
  for (const member of [leader, follower]) {
    for (const [wanted, code] of refusals) {
      assert.equal(await change(cluster, member, wanted), code, wanted.kind);
    }
  }
  assert.equal(leader.state.members.members.length, 3);
});

test("a learner that is far behind receives the state, and is promoted once it has caught up", async () => {
  const cluster = await SimCluster.started(4);
  const { leader, leaderNode, follower } = cluster.roles();
  // More entries than the log keeps.
  await write(cluster, leaderNode, 100);
  assert.equal(await change(cluster, follower, learner), "changed");
  const { id = 0n } = follower.state.members.members.find((each) => each.isLearner) ?? {};
  assert.deepEqual(follower.state.members.get(id)?.peerUrls, learner.peerUrls);
  const second = { ...learner, peerUrls: ["http://10.0.0.55:2380"] };
  assert.equal(await change(cluster, follower, second), "too-many-learners");
  assert.equal(await change(cluster, follower, { kind: "promote", id }), "learner-not-ready");
  const node = await cluster.join(id);
  await cluster.advance(10_000);
  assert.ok(cluster.network.snapshotsInto(node.id) > 0);
  assert.equal(await change(cluster, follower, { kind: "promote", id }), "changed");
  assert.equal(leader.status().configuration.voters.length, 4);
  // Followers learn of the last commit a moment later.
  await cluster.advance(100);
  assert.equal(node.member?.isLearner, false);
  cluster.check();
});

test("the log keeps what a follower that is away still needs, and little once it has it", async () => {
  const timing = { snapshotCount: 1_000, catchupEntries: 1_000, logBytesMax: 64 * 1024 };
  const cluster = await SimCluster.started(6, timing);
  const { leader, leaderNode, follower, followerNode } = cluster.roles();
  const { appliedIndex } = follower.state;
  cluster.isolate(follower);
  await write(cluster, leaderNode, 200);
  assert.ok(leader.status().log.compactedIndex <= appliedIndex);
  cluster.network.healAll();
  await write(cluster, leaderNode, 100);
  await cluster.advance(1_000);
  assert.equal(cluster.network.snapshotsInto(followerNode.id), 0);
  assert.ok(leader.status().log.compactedIndex > appliedIndex);
  assert.ok(leader.status().log.bytes < 8 * 1024, `${leader.status().log.bytes} bytes`);
  cluster.check();
});

test("a leader drops entries from memory before its store has them, but not from disk", async () => {
  const timing = { snapshotCount: 1_000, catchupEntries: 1_000, logBytesMax: 64 * 1024 };
  const cluster = await SimCluster.started(6, timing);
  const { leader, leaderNode } = cluster.roles();
  await write(cluster, leaderNode, 40);
  const { durableIndex } = leader.state;
  assert.ok(leader.status().log.compactedIndex > durableIndex);
  assert.ok((leaderNode.wal?.status().snapshotIndex ?? Infinity) <= durableIndex);
});

test("a member has joined once it has its cluster's state; after a restart, from the beginning", async () => {
  const cluster = await SimCluster.started(5);
  const { leader, leaderNode } = cluster.roles();
  // More entries than the log keeps.
  await write(cluster, leaderNode, 100);
  assert.equal(await change(cluster, leader, learner), "changed");
  const { id = 0n } = leader.state.members.members.find((each) => each.isLearner) ?? {};
  const node = await cluster.join(id);
  const { member } = node;
  assert.ok(member);
  const revision = leader.state.store.currentRevision;
  const hasJoined = (): boolean => member.hasJoined;
  assert.equal(hasJoined(), false, "it is empty");
  while (!hasJoined()) {
    assert.ok(cluster.scheduler.nowMillis < 120_000, "it never joins");
    cluster.publishAll();
    await cluster.advance(100);
  }
  assert.ok(member.state.store.currentRevision >= revision, "it lacks entries");
  cluster.isolate(member);
  await cluster.advance(1_000);
  node.crash(false);
  const restarted = await cluster.whileTimePasses(node.start());
  assert.equal(restarted.hasJoined, true, "what it has is as good as before");
});

for (const [how, writes, comparisons] of [
  ["a snapshot", 100, 0],
  ["the log", 0, 1],
] as const)
  test(`a member that joins by ${how} makes the leader hash its data ${comparisons} times`, async (context) => {
    const corruptionCheck = { isInitial: true, periodMillis: 0, afterCompactionMillis: 0 };
    const cluster = await SimCluster.started(5, {
      corruptionCheck,
      ...(writes === 0 && { snapshotCount: 10_000, catchupEntries: 5_000 }),
    });
    const { leader, leaderNode } = cluster.roles();
    await write(cluster, leaderNode, writes);
    await cluster.advance(2_000);
    assert.equal(await change(cluster, leader, learner), "changed");
    const digests = context.mock.method(leader.state, "beginDigest");
    const node = await cluster.join(
      leader.state.members.members.find((each) => each.isLearner)?.id ?? 0n,
    );
    await cluster.advance(3_000);
    cluster.publishAll();
    await cluster.advance(3_000);
    assert.equal(node.member?.hasJoined, true);
    assert.equal(cluster.network.snapshotsInto(node.id), 1 - comparisons);
    assert.equal(digests.mock.callCount(), comparisons);
  });

test("a new voter has joined only once it votes", async () => {
  const cluster = await SimCluster.started(5);
  const { leader } = cluster.roles();
  await cluster.advance(6_000);
  assert.equal(await change(cluster, leader, { ...learner, isLearner: false }), "changed");
  const [id = 0n] = leader.state.members.awaitedVoters;
  const member = (await cluster.join(id)).member ?? assert.fail("it does not run");
  while (!member.hasJoined) {
    assert.ok(cluster.scheduler.nowMillis < 120_000, "it never joins");
    cluster.publishAll();
    await cluster.advance(5);
  }
  assert.ok(member.status().configuration.voters.includes(member.memberId));
});

test("a new voter counts in a majority once it has answered at its address", async () => {
  const cluster = await SimCluster.started(6);
  const { leader, leaderNode } = cluster.roles();
  for (const node of cluster.nodes) {
    if (node === leaderNode) continue;
    assert.equal(await change(cluster, leader, { kind: "remove", id: node.id }), "changed");
    await node.close();
  }
  const add = { kind: "add", peerUrls: ["http://10.0.0.55:2380"], isLearner: false } as const;
  const idOf = (url: string): bigint => {
    const added = leaderNode.member?.state.members.members.find(
      ({ peerUrls }) => peerUrls[0] === url,
    );
    assert.equal(added?.isLearner, false, "it was not added as a learner");
    return added.id;
  };
  const mistyped = { ...add, peerUrls: ["http://10.0.0.5:2380"] };
  assert.equal(await change(cluster, leader, mistyped), "changed");
  await write(cluster, leaderNode, 5);
  leaderNode.crash(true);
  await cluster.whileTimePasses(leaderNode.start());
  await cluster.advance(3_000);
  const member = leaderNode.member ?? assert.fail("it does not run");
  await write(cluster, leaderNode, 5);
  const id = idOf("http://10.0.0.5:2380");
  assert.equal(await change(cluster, member, { kind: "remove", id }), "changed");
  assert.equal(await change(cluster, member, add), "changed");
  const node = await cluster.join(idOf("http://10.0.0.55:2380"));
  await cluster.advance(5_000);
  assert.deepEqual(member.status().configuration.voters, [leaderNode.id, node.id].sort());
  await write(cluster, node, 5);
});

test("one member of a lost cluster continues alone with its data", async () => {
  const cluster = await SimCluster.started(7);
  const { leader, leaderNode, followerNode } = cluster.roles();
  // More than the log keeps, and a voter that never came.
  await write(cluster, leaderNode, 50);
  const add = { kind: "add", peerUrls: ["http://10.0.0.5:2380"], isLearner: false } as const;
  assert.equal(await change(cluster, leader, add), "changed");
  const written = cluster.write(leaderNode);
  await cluster.settled(written);
  const { currentRevision } = leader.state.store;
  for (const node of cluster.nodes) node.crash(true);
  const member = await cluster.whileTimePasses(followerNode.start(true));
  await cluster.advance(1_000);
  assert.deepEqual(member.status().configuration.voters, [followerNode.id]);
  assert.equal(member.state.members.members.length, 1);
  assert.ok(member.state.store.currentRevision >= currentRevision, "it lacks what was promised");
  await write(cluster, followerNode, 5);
  followerNode.crash(true);
  // With and without the setting.
  for (const isForced of [true, false]) {
    await cluster.whileTimePasses(followerNode.start(isForced));
    await write(cluster, followerNode, 5);
    followerNode.crash(true);
  }
});

test("a leader that removes itself responds, and the others continue", async () => {
  const cluster = await SimCluster.started();
  const { leader, leaderNode } = cluster.roles();
  assert.equal(await change(cluster, leader, { kind: "remove", id: leader.memberId }), "changed");
  await cluster.advance(100);
  assert.equal(leaderNode.isRemoved, true);
  await leaderNode.close();
  await cluster.advance(5_000);
  await write(cluster, cluster.roles().leaderNode, 1);
});

test("a member that was away when it was removed does not disturb the others", async () => {
  const cluster = await SimCluster.started();
  const { leader, followerNode } = cluster.roles();
  followerNode.crash(false);
  await cluster.advance(1_000);
  assert.equal(await change(cluster, leader, { kind: "remove", id: followerNode.id }), "changed");
  const { term } = leader;
  await cluster.whileTimePasses(followerNode.start());
  await cluster.advance(20_000);
  assert.deepEqual([leader.isLeader, leader.term], [true, term]);
});

test("without a leader a change of members times out, and certainly has no effect", async () => {
  const cluster = await SimCluster.started();
  const { follower } = cluster.roles();
  for (const node of cluster.nodes) if (node.member !== follower) node.crash(false);
  await cluster.advance(6_000);
  const ends: MemberChangeEnd[] = [];
  follower.changeMembers({ kind: "remove", id: 11n }, (end) => ends.push(end));
  await cluster.advance(7_100);
  const [end] = ends;
  assert.ok(end?.kind === "failed");
  assert.deepEqual([end.failure.reason, end.failure.isUnknown], ["no-leader", false]);
});
