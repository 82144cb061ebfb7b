/**
 * A restarted member does not vote twice and does not help to elect a leader that lacks what it has
 * lost itself. A member whose data directory has gone back in time learns this from the members to
 * which it had acknowledged something.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  RaftNode,
  toConfiguration,
  toLogIndex,
  toMemberId,
  toTerm,
  type Message,
  type AcknowledgedState,
  type Standing,
} from "@quorate/raft";
import {
  bytesOf,
  clusterOf,
  ids,
  plain,
  type ScriptedCluster,
} from "./harness/scripted-cluster.ts";
import { ScriptedDisk } from "./harness/scripted-disk.ts";

const electionTicks = 10;
/** Enough for another member to notice that its leader is gone, and to be elected. */
const cautiousTicks = 3 * electionTicks;
const own = toMemberId(1n);

/** A term, and the last entry of a log. */
function standing(term: number, lastTerm = 0, lastIndex = 0): Standing {
  return { term: toTerm(term), last: { term: toTerm(lastTerm), index: toLogIndex(lastIndex) } };
}

/** The report of a member to which nothing was acknowledged. */
function nothingAcknowledged(witness: Standing): AcknowledgedState {
  const term = toTerm(0);
  const index = toLogIndex(0);
  const terms = { term, votedTerm: term, acceptedTerm: term };
  return { ...terms, acceptedIndex: index, committedIndex: index, witness };
}

/** Member 1 of so many, restarted in a term with an empty log; the one after them is a learner. */
function restarted(voterCount: number, term: number, preVote = false): RaftNode {
  const voters = Array.from({ length: voterCount }, (_, at) => at + 1);
  const configuration = toConfiguration(ids(...voters), ids(voterCount + 1));
  const index = toLogIndex(0);
  return new RaftNode(
    {
      id: own,
      electionTimeoutTicks: electionTicks,
      random: { nextInt: () => 0 },
      recoveryTicks: electionTicks,
      preVote,
      checkQuorum: true,
    },
    {
      hardState: { term: toTerm(term), votedFor: undefined, commit: index },
      compacted: { index, term: toTerm(0), configuration },
      entries: [],
      applied: index,
    },
  );
}

/** What a node sends now. */
function sent(node: RaftNode): readonly Message[] {
  const ready = node.ready();
  node.persisted(ready);
  return [...ready.messages, ...ready.messagesAfterPersist];
}

function tick(node: RaftNode, count: number): void {
  for (let ticks = 0; ticks < count; ticks += 1) node.tick();
}

/** A candidate asks for a vote. */
function ask(node: RaftNode, term: number, last: Standing["last"], isPreVote = false): void {
  const head = { kind: "vote", from: toMemberId(2n), to: own, term: toTerm(term) } as const;
  const log = { lastIndex: last.index, lastTerm: last.term };
  node.step({ ...head, ...log, isPreVote, isLeaderTransfer: false });
}

/** What the candidate hears: undefined for no answer. */
function answer(node: RaftNode): "yes" | "no" | undefined {
  const answered = sent(node).find(({ kind }) => kind === "vote-response");
  if (answered?.kind !== "vote-response") return undefined;
  return answered.isRejected ? "no" : "yes";
}

function answerTo(...question: Parameters<typeof ask>): ReturnType<typeof answer> {
  ask(...question);
  return answer(question[0]);
}

/** The leader of a term says that it is there. */
function lead(node: RaftNode, term: number): void {
  const head = { kind: "heartbeat", from: toMemberId(3n), to: own, term: toTerm(term) } as const;
  node.step({ ...head, commit: toLogIndex(0), readRound: 1 });
}

test("a restarted member waits for one of each majority it may have voted with", () => {
  /** Ticks until it campaigns, when so many others have reported. */
  const recoveringTicks = (voters: number, heard: number): number => {
    const node = restarted(voters, 3);
    for (let other = 2; other < 2 + heard; other += 1) {
      node.handleAcknowledgedState(toMemberId(BigInt(other)), nothingAcknowledged(standing(3)));
    }
    // An expedited election at the start does not shorten the time for reports either.
    node.expediteElection();
    for (let ticks = 0; ticks < 100; ticks += 1) {
      node.campaign();
      if (node.status().role === "candidate") return ticks;
      node.tick();
    }
    return Infinity;
  };
  const once = electionTicks;
  const twice = 2 * electionTicks;
  const expected = [
    { voters: 2, ticksByHeard: [twice, 0] },
    { voters: 3, ticksByHeard: [twice, once, 0] },
    { voters: 4, ticksByHeard: [twice, twice, 0, 0] },
    { voters: 5, ticksByHeard: [twice, twice, once, 0, 0] },
  ];
  const found = expected.map(({ voters, ticksByHeard }) => ({
    voters,
    ticksByHeard: ticksByHeard.map((_, heard) => recoveringTicks(voters, heard)),
  }));
  assert.deepEqual(found, expected);
});

test("while recovering it follows a leader, but acknowledges nothing", () => {
  const node = restarted(3, 3);
  assert.equal(answerTo(node, 4, standing(0, 3, 9).last), undefined);
  tick(node, electionTicks);
  assert.deepEqual(sent(node), []);
  const zero = { previousIndex: toLogIndex(0), previousTerm: toTerm(0), commit: toLogIndex(0) };
  const head = { kind: "append", from: toMemberId(2n), to: own, term: toTerm(4) } as const;
  const entry = { index: toLogIndex(1), term: toTerm(4), data: bytesOf("x") };
  const append: Message = { ...head, ...zero, entries: [{ ...entry, kind: "normal" }] };
  const heartbeat: Message = { ...head, kind: "heartbeat", commit: toLogIndex(0), readRound: 7 };
  const answers = (): readonly unknown[] => {
    node.step(append);
    node.step(heartbeat);
    const read = node.readIndex(1).kind;
    return [read, ...sent(node).map((each) => ("readRound" in each ? each.readRound : each.kind))];
  };
  assert.deepEqual(answers(), ["dropped", 0]);
  node.handleAcknowledgedState(toMemberId(2n), nothingAcknowledged(standing(4)));
  node.handleAcknowledgedState(toMemberId(3n), nothingAcknowledged(standing(4)));
  assert.deepEqual(answers(), ["accepted", 7, "read-index", "append-response"]);
});

test("it does not vote in a term that others have reported", () => {
  for (const { term, witness, next } of [
    { term: 3, witness: 5, next: 6 },
    { term: 5, witness: 5, next: 6 },
    { term: 5, witness: 3, next: 6 },
  ]) {
    const node = restarted(2, term);
    node.handleAcknowledgedState(toMemberId(2n), nothingAcknowledged(standing(witness)));
    const { last } = standing(0, 1, 9);
    assert.equal(answerTo(node, next - 1, last), "no", "its vote of that may be counted already");
    assert.equal(answerTo(node, next, last), "yes");
  }
});

test("a leader that has lost a committed entry votes for no member that lacks it", () => {
  const short = standing(3, 3, 5);
  const long = standing(3, 3, 7);
  const node = restarted(3, 3);
  // One of them has entries that the other never got.
  node.handleAcknowledgedState(toMemberId(2n), nothingAcknowledged(short));
  node.handleAcknowledgedState(toMemberId(3n), nothingAcknowledged(long));
  assert.equal(answerTo(node, 4, short.last), "no");
  node.campaign();
  assert.equal(node.status().role, "follower", "nor does it lead itself");
  assert.equal(answerTo(node, 5, long.last), "yes");
});

test("it does not wait for ever for the member with the longest log", () => {
  const node = restarted(3, 3);
  const short = standing(3, 3, 5);
  const long = standing(3, 3, 7);
  node.handleAcknowledgedState(toMemberId(2n), nothingAcknowledged(short));
  node.handleAcknowledgedState(toMemberId(3n), nothingAcknowledged(long));
  tick(node, cautiousTicks - 1);
  assert.equal(answerTo(node, 4, short.last), "no");
  tick(node, 1);
  // It has campaigned in term 5 itself.
  assert.equal(answerTo(node, 6, short.last), "yes");
});

test("the latest report of a member counts, even if its log has become shorter", () => {
  const node = restarted(3, 3);
  const short = standing(3, 3, 5);
  const long = standing(3, 3, 7);
  for (const report of [long, short]) {
    for (const other of [2n, 3n])
      node.handleAcknowledgedState(toMemberId(other), nothingAcknowledged(report));
  }
  assert.equal(answerTo(node, 4, short.last), "yes");
});

test("a pre-vote request that came too early is answered as soon as possible", () => {
  const node = restarted(3, 3, true);
  const short = standing(3, 3, 5);
  const long = standing(3, 3, 7);
  assert.equal(answerTo(node, 4, short.last, true), undefined, "it is recovering");
  node.handleAcknowledgedState(toMemberId(2n), nothingAcknowledged(short));
  node.handleAcknowledgedState(toMemberId(3n), nothingAcknowledged(long));
  assert.equal(answer(node), undefined, "another member has a longer log");
  tick(node, cautiousTicks - 1);
  assert.equal(answer(node), undefined);
  tick(node, 1);
  assert.equal(answer(node), "yes");
});

test("it does not wait for the log of a learner, which cannot lead", () => {
  const node = restarted(3, 3);
  const short = standing(3, 3, 5);
  const long = standing(3, 3, 7);
  for (const other of [2n, 3n])
    node.handleAcknowledgedState(toMemberId(other), nothingAcknowledged(short));
  node.handleAcknowledgedState(toMemberId(4n), nothingAcknowledged(long));
  assert.equal(answerTo(node, 4, short.last), "yes");
});

test("a later term in a report does not depose the leader", () => {
  const node = restarted(3, 5);
  lead(node, 5);
  for (const other of [2n, 3n]) {
    node.handleAcknowledgedState(toMemberId(other), nothingAcknowledged(standing(6)));
  }
  sent(node);
  lead(node, 5);
  assert.deepEqual(
    sent(node).map(({ kind, term }) => ({ kind, term })),
    [{ kind: "heartbeat-response", term: 5 }],
  );
  tick(node, electionTicks);
  assert.equal(node.status().role, "candidate");
  assert.equal(node.term, 7, "a vote of term 6 may be counted already");
});

/** What `member` has lost, according to the report of `witness`. */
function judge(cluster: ScriptedCluster, member: number, witness: number): string | undefined {
  const state = cluster.node(witness).acknowledgedStateOf(toMemberId(BigInt(member)));
  return cluster.node(member).handleAcknowledgedState(toMemberId(BigInt(witness)), state);
}

function copyOf(cluster: ScriptedCluster, id: number): ScriptedDisk {
  const { hardState, compacted, entries } = cluster.member(id).disk;
  const copy = new ScriptedDisk(hardState, compacted);
  copy.entries = [...entries];
  return copy;
}

function putBack(cluster: ScriptedCluster, id: number, copy: ScriptedDisk): void {
  const member = cluster.member(id);
  member.disk.hardState = copy.hardState;
  member.disk.entries = [...copy.entries];
  member.appliedIndex = Math.min(member.appliedIndex, copy.entries.length);
  member.restart();
}

test("a leader knows that a follower's log has lost what it acknowledged", () => {
  const cluster = clusterOf(3, plain);
  cluster.elect(1);
  const copy = copyOf(cluster, 3);
  cluster.propose(1, "a");
  cluster.stabilize();
  assert.equal(judge(cluster, 3, 1), undefined);
  putBack(cluster, 3, copy);
  assert.equal(judge(cluster, 3, 1), "its log ends at 1 and it has acknowledged 2");
  assert.equal(judge(cluster, 3, 2), undefined, "nothing was acknowledged to 2");
});

test("entries that are not committed count while the term lasts", () => {
  const cluster = clusterOf(5, plain);
  cluster.elect(1);
  const copy = copyOf(cluster, 2);
  cluster.isolate(3, 4, 5);
  cluster.propose(1, "a");
  cluster.stabilize(1, 2);
  assert.equal(cluster.node(1).status().log.commitIndex, 1);
  putBack(cluster, 2, copy);
  assert.equal(judge(cluster, 2, 1), "its log ends at 1 and it has acknowledged 2");
});

test("what a later leader has cut off is not missed, what is committed is", () => {
  const cluster = clusterOf(5, plain);
  cluster.elect(1);
  cluster.propose(1, "committed");
  cluster.stabilize();
  const copy = copyOf(cluster, 2);
  cluster.isolate(3, 4, 5);
  for (const text of ["b", "c", "d"]) cluster.propose(1, text);
  cluster.stabilize(1, 2);
  cluster.heal();
  cluster.isolate(1);
  cluster.tick(3, 40);
  cluster.stabilize();
  assert.equal(cluster.node(3).status().role, "leader");
  assert.equal(cluster.node(2).status().log.lastIndex, 3, "three entries were cut off, one came");
  assert.equal(judge(cluster, 2, 1), undefined);
  copy.entries = copy.entries.slice(0, 1);
  copy.hardState = { ...cluster.member(2).disk.hardState, commit: toLogIndex(0) };
  putBack(cluster, 2, copy);
  assert.match(judge(cluster, 2, 1) ?? "", /has acknowledged 2/);
});

test("a lost vote and a lost term are found by the report of the member that got the vote", () => {
  const cluster = clusterOf(3, plain);
  const copy = copyOf(cluster, 2);
  cluster.elect(1);
  const { hardState } = cluster.member(2).disk;
  assert.equal(hardState.votedFor, toMemberId(1n));
  putBack(cluster, 2, copy);
  assert.equal(judge(cluster, 2, 1), "it is in term 0 and was in term 1");
  copy.hardState = { ...hardState, votedFor: undefined };
  copy.entries = [...cluster.member(1).disk.entries];
  putBack(cluster, 2, copy);
  assert.equal(judge(cluster, 2, 1), "it has forgotten its vote of term 1");
});

test("a new member has acknowledged nothing, so nothing is missing", () => {
  const cluster = clusterOf(1, plain);
  const newcomer = cluster.add(toMemberId(2n), toConfiguration([]));
  const none = toTerm(0);
  const index = toLogIndex(0);
  const nothing = { term: none, votedTerm: none, acceptedTerm: none };
  const indexes = { acceptedIndex: index, committedIndex: index };
  const witness = { term: toTerm(7), last: { term: toTerm(7), index: toLogIndex(9) } };
  const state = { ...nothing, ...indexes, witness };
  assert.equal(newcomer.node.handleAcknowledgedState(toMemberId(1n), state), undefined);
});
