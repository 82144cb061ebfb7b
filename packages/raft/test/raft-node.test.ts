/** Limits, flow control and rejected input of a node. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../test/support/property.ts";
import {
  defaultRaftOptions,
  RaftOptionsError,
  resolveRaftOptions,
  toLogIndex,
  toMemberId,
  toTerm,
  type MemberId,
  type RaftOptions,
  type RaftStatus,
} from "@quorate/raft";
import { Inflights } from "../src/inflights.ts";
import { Progress } from "../src/progress.ts";
import { bytesOf, clusterOf, ids } from "./harness/scripted-cluster.ts";

const id = toMemberId(1n);
const random = { nextInt: (): number => 0 };

test("resolveRaftOptions fills in defaults", () => {
  const resolved = resolveRaftOptions({ id, random, electionTimeoutTicks: 20 });
  const ticks = { electionTimeoutTicks: 20, readTimeoutTicks: 20 };
  assert.deepEqual(resolved, { ...defaultRaftOptions, id, random, ...ticks });
});

test("resolveRaftOptions names all problems at once", () => {
  const bad: RaftOptions = {
    id: 0n as MemberId,
    random,
    heartbeatTicks: 5,
    electionTimeoutTicks: 5,
    maxAppendBytes: 1.5,
    maxInflightAppends: 0,
    maxInflightBytes: Number.NaN,
    maxPendingReads: -1,
  };
  assert.throws(
    () => resolveRaftOptions(bad),
    (error) => {
      assert.ok(error instanceof RaftOptionsError);
      assert.equal(error.code, "invalid-options");
      assert.deepEqual(error.problems, [
        "id is 0, expected an unsigned 64-bit integer above 0",
        "electionTimeoutTicks is 5, expected more than heartbeatTicks (5)",
        "maxAppendBytes is 1.5, expected an integer in [1, 1125899906842624]",
        "maxInflightAppends is 0, expected an integer in [1, 65536]",
        "maxInflightBytes is NaN, expected an integer in [1, 1125899906842624]",
        "maxPendingReads is -1, expected an integer in [1, 4294967296]",
      ]);
      return true;
    },
  );
});

test("the byte limit allows at least one message", () => {
  assert.throws(
    () => resolveRaftOptions({ id, random, maxAppendBytes: 100, maxInflightBytes: 99 }),
    /maxInflightBytes is 99, expected at least maxAppendBytes \(100\)/,
  );
});

test("Inflights counts messages and bytes, and frees what is acknowledged", async () => {
  const step = fc.oneof(
    fc.record({ add: fc.integer({ min: 1, max: 3 }), bytes: fc.nat(50) }),
    fc.record({ free: fc.nat(8) }),
  );
  await fc.assert(
    fc.property(fc.array(step), fc.integer({ min: 1, max: 4 }), (steps, maxCount) => {
      const inflights = new Inflights(maxCount, 100);
      let model: { index: number; bytes: number }[] = [];
      let last = 0;
      let acknowledged = 0;
      for (const each of steps) {
        if ("add" in each) {
          last += each.add;
          inflights.add(last, each.bytes);
          model.push({ index: last, bytes: each.bytes });
        } else {
          acknowledged += each.free;
          inflights.freeThrough(acknowledged);
          const through = acknowledged;
          model = model.filter((message) => message.index > through);
        }
        const bytes = model.reduce((sum, message) => sum + message.bytes, 0);
        assert.deepEqual([inflights.count, inflights.bytes], [model.length, bytes]);
        assert.equal(inflights.isFull, model.length >= maxCount || bytes >= 100);
      }
    }),
    { seed: 1 },
  );
});

test("Progress: match never decreases and stays below next, whatever the responses", async () => {
  const step = fc.oneof(
    fc.record({ kind: fc.constant("accept"), index: fc.nat(20) }),
    fc.record({ kind: fc.constant("reject"), index: fc.nat(20), hint: fc.nat(20) }),
    fc.record({ kind: fc.constantFrom("probe", "replicate"), index: fc.nat(20) }),
    fc.record({ kind: fc.constant("snapshot"), index: fc.nat(20) }),
  );
  await fc.assert(
    fc.property(fc.array(step), (steps) => {
      const progress = new Progress(5, { maxCount: 256, maxBytes: 1e9 });
      for (const each of steps) {
        const { match } = progress;
        if (each.kind === "accept") progress.accepted(each.index);
        else if (each.kind === "reject") progress.rejected(each.index, each.hint);
        else if (each.kind === "probe") progress.becomeProbe();
        else if (each.kind === "replicate") progress.becomeReplicate();
        else if (each.index >= match) progress.becomeSnapshot(each.index);
        assert.ok(progress.match >= match, "match goes back");
        assert.ok(progress.next > progress.match, "next is not above match");
      }
    }),
    { seed: 1 },
  );
});

function followerOf(status: RaftStatus, id: number): { state: string; inflightAppends: number } {
  const follower = status.leadership?.followers.find((each) => each.id === BigInt(id));
  assert.ok(follower !== undefined);
  return follower;
}

test("an unreachable follower is probed with one message at a time", () => {
  const cluster = clusterOf(3);
  cluster.elect(1);
  cluster.takeTrace();
  cluster.isolate(3);
  cluster.node(1).reportUnreachable(toMemberId(3n));
  for (let i = 0; i < 5; i += 1) {
    cluster.propose(1, "x");
    cluster.stabilize();
  }
  assert.equal(followerOf(cluster.node(1).status(), 3).state, "probe");
  const sent = cluster.takeTrace().match(/1->3 term 1 append/g) ?? [];
  assert.equal(sent.length, 1);
});

test("reads beyond maxPendingReads are dropped, on the leader and on a follower", () => {
  const cluster = clusterOf(3, { maxPendingReads: 2 });
  cluster.elect(1);
  for (const id of [1, 2]) {
    assert.equal(cluster.node(id).readIndex(1).kind, "accepted");
    assert.equal(cluster.node(id).readIndex(2).kind, "accepted");
    assert.deepEqual(cluster.node(id).readIndex(3), { kind: "dropped", reason: "too-many-reads" });
  }
});

test("a forwarded read is returned as abandoned if its request or response is lost", () => {
  const cluster = clusterOf(3);
  cluster.elect(1);
  cluster.cut.add("2>1");
  cluster.node(2).readIndex(7);
  for (let i = 0; i < 10; i += 1) {
    for (const id of [1, 2, 3]) cluster.tick(id, 1);
    cluster.stabilize();
  }
  assert.deepEqual(cluster.member(2).abandonedReads, [7]);
  assert.equal(cluster.node(2).status().leader, 1n, "though the leader is still there");
});

test("without a leader, reads and proposals are dropped", () => {
  const cluster = clusterOf(3);
  const node = cluster.node(1);
  const dropped = { kind: "dropped", reason: "no-leader" };
  assert.deepEqual(node.readIndex(1), dropped);
  assert.deepEqual(node.propose(bytesOf("x")), dropped);
  assert.deepEqual(node.proposeConfiguration([], bytesOf("")), dropped);
  assert.deepEqual(node.transferLeadership(toMemberId(2n)), dropped);
  cluster.elect(2);
  assert.deepEqual(node.propose(bytesOf("x")), { kind: "dropped", reason: "not-leader" });
});

test("committedEntries are limited in bytes, but have at least one entry", () => {
  const cluster = clusterOf(1, { maxCommittedBytes: 60 });
  cluster.elect(1);
  for (const text of ["a".repeat(500), "b", "c", "d"]) cluster.propose(1, text);
  const { node } = cluster.member(1);
  const sizes: number[] = [];
  while (node.hasReady()) {
    const ready = node.ready();
    node.persisted(ready);
    if (ready.committedEntries.length > 0) sizes.push(ready.committedEntries.length);
  }
  assert.deepEqual(sizes, [1, 2, 1]);
});

test("compact keeps the base's term, the configuration and the count of bytes", () => {
  const cluster = clusterOf(1);
  cluster.elect(1);
  for (const text of ["a", "bb", "ccc"]) cluster.propose(1, text);
  cluster.stabilize();
  const node = cluster.node(1);
  node.compact(toLogIndex(3));
  const { log, configuration } = node.status();
  assert.deepEqual([log.compactedIndex, log.lastIndex, log.bytes], [3, 4, 3 + 24]);
  assert.deepEqual(configuration.voters, ids(1));
  assert.deepEqual(node.markAt(toLogIndex(3)).term, 1);
  assert.throws(() => node.compact(toLogIndex(5)), /only applied entries/);
});

test("Readys must be persisted in order, each once", () => {
  const cluster = clusterOf(1);
  const node = cluster.node(1);
  node.campaign();
  const first = node.ready();
  const second = node.ready();
  assert.throws(() => node.persisted(second), /in their order/);
  assert.ok(first.isSyncRequired && !second.isSyncRequired);
});

test("an election does not time out while its candidate or its voter writes the new term", () => {
  const cluster = clusterOf(2);
  for (const id of [1, 2]) cluster.member(id).isDiskSlow = true;
  cluster.node(1).campaign();
  for (const id of [1, 2]) {
    cluster.stabilize();
    for (let tick = 0; tick < 100; tick++) cluster.node(id).tick();
    cluster.stabilize();
    cluster.persist(id);
  }
  cluster.stabilize();
  assert.equal(cluster.node(1).status().role, "leader");
});

test("a transfer outlasts two slow syncs of its target: that of the last entry, and that of the new term", () => {
  const cluster = clusterOf(3, { electionTimeoutTicks: 10 });
  cluster.elect(1);
  cluster.member(2).isDiskSlow = true;
  cluster.propose(1, "a");
  cluster.node(1).transferLeadership(cluster.node(2).status().id);
  for (const _ of ["entry", "term"]) {
    cluster.stabilize();
    for (let tick = 0; tick < 7; tick++) cluster.node(1).tick();
    cluster.propose(1, "b");
    cluster.stabilize();
    cluster.persist(2);
  }
  cluster.stabilize();
  assert.equal(cluster.node(2).status().role, "leader");
});

test("a leader whose own disk hangs accepts only a limited backlog, even if others commit", () => {
  const cluster = clusterOf(3, { maxUncommittedBytes: 1_000 });
  cluster.elect(1);
  cluster.member(1).isDiskSlow = true;
  let accepted = 0;
  while (accepted < 100 && cluster.propose(1, "x".repeat(100)).kind === "accepted") {
    accepted += 1;
    cluster.stabilize();
  }
  assert.equal(cluster.node(1).status().log.uncommittedBytes, 0);
  assert.equal(accepted, 8);
  cluster.persist(1);
  assert.equal(cluster.propose(1, "x").kind, "accepted");
});

test("a leader knows which followers still need a deferred commit", () => {
  const cluster = clusterOf(3, { deferCommits: true });
  cluster.elect(1);
  cluster.propose(1, "a");
  cluster.stabilize();
  const node = cluster.node(1);
  assert.deepEqual([node.deferredCommit, node.holdsCommit(2)], [2, true]);
  node.flushCommit();
  cluster.stabilize();
  assert.deepEqual([node.deferredCommit, node.holdsCommit(2)], [0, false]);
  assert.deepEqual([cluster.node(2).deferredCommit, cluster.node(2).holdsCommit(2)], [0, false]);
});

test("a late append of compacted entries is answered with the commit index", () => {
  const cluster = clusterOf(3);
  cluster.elect(1);
  for (const text of ["a", "b"]) cluster.propose(1, text);
  cluster.process(1);
  const late = cluster.inFlight.filter(({ to }) => to === 2n);
  cluster.stabilize();
  cluster.node(2).compact(toLogIndex(3));
  cluster.takeTrace();
  for (const message of late) cluster.step(message);
  cluster.process(2);
  assert.match(cluster.takeTrace(), /2->1 term 1 append accepted through 3/);
});

test("a follower does not accept an append of a later term among its compacted entries", () => {
  const cluster = clusterOf(3);
  cluster.elect(1);
  for (const text of ["a", "b"]) cluster.propose(1, text);
  cluster.stabilize();
  const node = cluster.node(2);
  node.compact(toLogIndex(3));
  const first = toTerm(1);
  const later = toTerm(5);
  const entry = { kind: "normal", index: toLogIndex(2), term: later, data: bytesOf("") } as const;
  for (const rest of [
    { previousTerm: later, entries: [] },
    { previousTerm: first, entries: [entry] },
  ]) {
    const head = { kind: "append", from: toMemberId(3n), to: toMemberId(2n), term: later } as const;
    const append = { ...head, previousIndex: toLogIndex(1), commit: toLogIndex(1), ...rest };
    assert.throws(() => node.step(append), /lacks a committed entry/);
  }
});

test("a pre-vote of an earlier term is rejected, so that the candidate learns the current term", () => {
  const cluster = clusterOf(3, { preVote: true, checkQuorum: false });
  cluster.node(3).campaign();
  cluster.process(3);
  const asked = cluster.inFlight.filter(({ to }) => to === 1n);
  cluster.drop();
  cluster.elect(1);
  cluster.elect(2);
  cluster.takeTrace();
  for (const message of asked) cluster.step(message);
  cluster.process(1);
  assert.match(cluster.takeTrace(), /1->3 term 2 pre-vote refused/);
});
