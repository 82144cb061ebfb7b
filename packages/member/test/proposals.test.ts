/** Requests on their way into the log, from the member that received them to the leader. */
import { FrameKind } from "@quorate/member";
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { SeededRandom } from "../../../test/support/sim/index.ts";
import { testDataDirectory } from "../../../test/support/platform/index.ts";
import { RaftNode, toConfiguration, toLogIndex, toMemberId, toTerm } from "@quorate/raft";
import type { MemberId } from "@quorate/raft";
import {
  BatchReader,
  decodeBatch,
  encodeBatch,
  joinBatches,
  type RequestOutcome,
} from "@quorate/state-machine";
import { noopMemberMeter } from "../../../test/support/noop-member-meter.ts";
import { defaultMemberLimits, type MemberLimits } from "../src/member-timing.ts";
import {
  decodeForward,
  decodeForwardRefusal,
  encodeForward,
  encodeForwardRefusal,
} from "../src/proposals/forward.ts";
import { EntryPacing } from "../src/proposals/entry-pacing.ts";
import { toProposal, type MemberProposal } from "../src/proposals/member-proposal.ts";
import { ProposalRouter } from "../src/proposals/proposal-router.ts";
import {
  notQueued,
  ProposalQueue,
  type Proposal,
  type ProposalBatch,
} from "../src/proposals/proposal-queue.ts";
import { transportTo } from "./support/peer-transport.ts";
import { playSteps } from "./support/play-steps.ts";

interface Letter extends Proposal<string> {
  readonly name: string;
}

function queueOptions(requestTimeoutMillis: number, limits: Partial<MemberLimits>) {
  return {
    memberId: 7n,
    timing: { requestTimeoutMillis },
    limits: { ...defaultMemberLimits, ...limits },
    meter: noopMemberMeter,
  };
}

testDataDirectory(join(import.meta.dirname, "testdata/proposal-queue"), () => {
  const events: string[] = [];
  const bounds = { proposalsMax: 4, proposalBytesMax: 100, batchBytesMax: 20, batchRequestsMax: 3 };
  const queue = new ProposalQueue<Letter, string>(queueOptions(1_000, bounds), 1);
  const taken = new Map<string, ProposalBatch<Letter>>();
  const dataOf = (id: string): Uint8Array => taken.get(id)?.data ?? assert.fail(`no batch ${id}`);
  let now = 0;
  /** Applies the data of a log entry as a state machine would. */
  const apply = (data: Uint8Array): void => {
    const reader = new BatchReader(data);
    while (reader.nextBatch()) {
      const batch = queue.find(reader, data);
      reader.skipRequests();
      if (batch === undefined) events.push("decode the bytes");
      else {
        const outcomes = batch.requests.map(({ name }) => `done ${name}`);
        queue.settle(batch, ["of another", ...outcomes], 1);
      }
    }
  };
  const steps: Readonly<Record<string, (first: string, second: string) => void>> = {
    add: (name, size) => {
      queue.add(now, {
        ...{ name, kind: "put", authRevision: 0, bytes: Buffer.alloc(Number(size), name) },
        sequence: notQueued,
        settle: (outcome) => events.push(`${name}: ${outcome}`),
        fail: ({ reason, isUnknown }) =>
          events.push(`${name}: ${reason}${isUnknown ? " unknown" : ""}`),
      });
    },
    take: (term) => {
      const batch = queue.takeBatch(Number(term));
      if (batch === undefined) {
        events.push("nothing waits");
        return;
      }
      taken.set(String(batch.batchId), batch);
      const requests = decodeBatch(batch.data).map(
        ({ sequence, bytes }) => `${sequence}=${String.fromCharCode(bytes[0] ?? 0)}`,
      );
      events.push(`batch ${batch.batchId}: ${requests.join(" ")}`);
    },
    "give-back": (id) => queue.giveBack(Number(id)),
    "begin-term": (term) => queue.beginTerm(Number(term)),
    apply: (id) => apply(dataOf(id)),
    "apply-copy": (id) => apply(Uint8Array.from(dataOf(id))),
    "apply-joined": (first, second) => apply(joinBatches([dataOf(first), dataOf(second)])),
    "apply-altered": (id) => apply(Uint8Array.from([...dataOf(id).subarray(0, -1), 0x21])),
    restored: () => queue.handleRestored(),
    stop: () => queue.close(),
    advance: (millis) => queue.tick((now += Number(millis))),
  };
  return ({ input }) =>
    `${playSteps(input, steps, events)}requests=${queue.size} bytes=${queue.pendingBytes}`;
});

test("a stuck ProposalQueue does not keep whole socket buffers for small requests", () => {
  const queue = new ProposalQueue<Proposal<string>, string>(queueOptions(7_000, {}), 1);
  const add = (now: number, size: number): Uint8Array => {
    const chunk = Buffer.allocUnsafeSlow(65_536).fill(7);
    const bytes = queue.detachFromBuffer(chunk.subarray(100, 100 + size));
    assert.ok(bytes.length === size && bytes.every((byte) => byte === 7));
    const calls = { settle: () => undefined, fail: () => undefined };
    queue.add(now, { kind: "put", authRevision: 0, bytes, sequence: notQueued, ...calls });
    return bytes;
  };
  for (let now = 0; now < 1_000; now += 100) {
    queue.tick(now);
    assert.equal(add(now, 300).buffer.byteLength, 65_536, "a queue that moves copies nothing");
    queue.settle(queue.takeBatch(1) ?? assert.fail(), ["done"], 0);
  }
  for (let now = 1_000; now < 2_000; now += 100) {
    queue.tick(now);
    const held = add(now, 300).buffer.byteLength;
    if (now > 1_300) assert.equal(held, 300, `at ${now} ms`);
  }
  assert.equal(add(2_000, 9_000).buffer.byteLength, 65_536, "large ones waste little");
});

const self = toMemberId(1n);
const other = toMemberId(2n);
const third = toMemberId(3n);
const session = 77;
const follows = { isSelf: false, other };
const leads = { isSelf: true, other: undefined };

/** The parts of a member through which requests enter the log; it leads if it is alone. */
function createPump(voters: readonly MemberId[] = [self, other, third]) {
  const sent: { readonly to: bigint; readonly kind: number; readonly payload: Buffer }[] = [];
  const transport = transportTo((to, kind, payload) => sent.push({ to, kind, payload }));
  const options = queueOptions(1_000, { batchBytesMax: 800, batchRequestsMax: 10 });
  const queue = new ProposalQueue<MemberProposal, RequestOutcome>(
    { ...options, memberId: self },
    1,
  );
  const start = toLogIndex(1);
  const raft = new RaftNode(
    { id: self, random: new SeededRandom(1n), maxUncommittedBytes: 1_000 },
    {
      hardState: { term: toTerm(3), votedFor: undefined, commit: start },
      compacted: { index: start, term: toTerm(1), configuration: toConfiguration(voters) },
      ...{ entries: [], applied: start },
    },
  );
  if (voters.length === 1) raft.campaign();
  else follow(raft, raft.term);
  const random = { nextInt: () => session };
  const { limits } = options;
  // All entries are applied at once, so that none has to wait for the one before it.
  const state = { appliedIndex: Number.POSITIVE_INFINITY };
  const clock = { wallMillis: () => 0, monotonicMillis: () => 0 };
  const pump = new ProposalRouter({ raft, transport, limits, state, clock, random }, queue);
  const { forwards } = pump;
  const add = (size: number): void => {
    const request = { kind: "cluster-version", message: { version: "3.7.0" } } as const;
    queue.add(
      0,
      toProposal(request, Buffer.alloc(size), () => undefined),
    );
  };
  /** Numbers of the batches that were forwarded since the last call. */
  const sentIds = (): (number | undefined)[] =>
    sent.splice(0).map(({ payload }) => decodeForward(payload)?.forwardId);
  return { pump, queue, forwards, raft, state, sent, add, sentIds };
}

/** Receives a heartbeat from the leader of a term. */
function follow(raft: RaftNode, term: number): void {
  const heartbeat = { kind: "heartbeat", commit: toLogIndex(1), readRound: 0 } as const;
  raft.step({ ...heartbeat, from: other, to: self, term: toTerm(term) });
}

/** Does what consensus asks for, as if the disk were infinitely fast. */
function settle(raft: RaftNode): number {
  let entries = 0;
  while (raft.hasReady()) {
    const ready = raft.ready();
    entries += ready.entries.filter(({ data }) => data.length > 0).length;
    raft.persisted(ready);
  }
  return entries;
}

/** A forwarded batch with one request of so many bytes. */
function forwardFrame(term: number, forwardId: number, size = 5): Buffer {
  const bytes = Buffer.alloc(size);
  const batch = encodeBatch(other, [{ sequence: forwardId, kind: "put", authRevision: 0, bytes }]);
  return Buffer.concat(encodeForward({ term, session: 1, forwardId, batch }));
}

test("EntryPacing lets requests share an entry, unless the members are far apart", () => {
  const pacing = new EntryPacing();
  let now = 0;
  let proposed = 0;
  /** An entry is proposed, written, and applied after so long. */
  const applyAfter = (millis: number): boolean => {
    proposed += 1;
    pacing.handleProposed(toLogIndex(proposed));
    const hasWaited = pacing.mustWait(proposed - 1, now);
    now += millis;
    assert.equal(pacing.mustWait(proposed, now), false, "an applied entry holds nobody up");
    return hasWaited;
  };
  assert.equal(applyAfter(0.3), true);
  pacing.tick();
  assert.equal(applyAfter(30), true);
  assert.equal(applyAfter(0.5), true);
  pacing.tick();
  assert.equal(applyAfter(30), true, "a single slow entry says nothing about the distance");
  pacing.tick();
  assert.equal(applyAfter(30), false);
  pacing.tick();
  pacing.tick();
  assert.equal(applyAfter(0.3), false, "without entries nothing new is known");
  pacing.tick();
  assert.equal(applyAfter(0.3), true);
});

test("ProposalRouter does not wait for an entry that was lost with the leadership", () => {
  const { pump, queue, forwards, raft, state, add } = createPump([self]);
  settle(raft);
  state.appliedIndex = 0;
  for (const isWaiting of [false, true]) {
    add(10);
    pump.run(leads, false);
    assert.equal(queue.hasWaiting, isWaiting);
  }
  forwards.handleForward(other, forwardFrame(raft.term, 1), raft.term);
  pump.run(leads, false);
  assert.equal(pump.hasWaiting, true, "or nobody would come back to it once the entry is applied");
  pump.handleLeader();
  pump.run(leads, false);
  assert.equal(queue.hasWaiting, false);
});

test("ProposalRouter has a follower told of a commit at once, unless more requests wait", () => {
  const { pump, forwards, raft, add } = createPump([self]);
  const told: number[] = [];
  raft.expectCommit = (member, index) => {
    assert.equal(member, other);
    told.push(index);
  };
  settle(raft);
  const proposeForwarded = (forwardId: number): void => {
    forwards.handleForward(other, forwardFrame(raft.term, forwardId), raft.term);
    pump.run(leads, false);
  };
  const { lastIndex } = raft.status().log;
  proposeForwarded(1);
  pump.run(leads, true);
  assert.deepEqual(told, [lastIndex + 1]);
  proposeForwarded(2);
  add(10);
  pump.run(leads, true);
  assert.deepEqual(told, [lastIndex + 1], "the next entry will tell it");
  pump.run(leads, false);
  pump.run(leads, false);
  assert.deepEqual(told, [lastIndex + 1, lastIndex + 2]);
});

test("ProposalRouter forwards a refused batch again, but not before the next tick", () => {
  const { pump, queue, sent, add } = createPump();
  add(10);
  pump.run(follows, false);
  const forward = decodeForward(sent[0]?.payload ?? assert.fail()) ?? assert.fail();
  pump.handleRefusal(encodeForwardRefusal({ ...forward, session: session + 1, isCertain: true }));
  assert.equal(queue.hasWaiting, false, "a refusal of an earlier life of the process counts not");
  pump.handleRefusal(encodeForwardRefusal({ ...forward, isCertain: true }));
  pump.run(follows, false);
  assert.equal(sent.length, 1, "refused frames are not sent back and forth at wire speed");
  pump.tick();
  pump.run(follows, false);
  assert.equal(sent.length, 2);
});

test("ProposalRouter resends on a new connection what the old one may have lost", () => {
  const { pump, queue, add, sentIds } = createPump();
  for (let count = 0; count < 3; count += 1) {
    add(700);
    pump.run(follows, false);
  }
  assert.deepEqual(sentIds(), [1, 2, 3]);
  pump.handleConnected(third);
  pump.run(follows, false);
  assert.deepEqual(sentIds(), [], "another member's connection has lost nothing of it");
  queue.giveBack(2);
  pump.handleConnected(other);
  // Also when another member reconnects, and there was no leader for a moment.
  pump.handleConnected(third);
  pump.run({ isSelf: false, other: undefined }, false);
  assert.deepEqual(sentIds(), [], "who does not lead is told nothing");
  pump.run(follows, false);
  assert.deepEqual(sentIds(), [1, 3, 4], "under their numbers, before newer ones");
  pump.run(follows, false);
  assert.deepEqual(sentIds(), [], "once a connection");
});

test("ProposalRouter ignores an uncertain refusal of a batch that it has sent twice", () => {
  const { pump, queue, sent, add } = createPump();
  add(700);
  pump.run(follows, false);
  pump.handleConnected(other);
  pump.run(follows, false);
  add(700);
  pump.run(follows, false);
  const [first, again, second] = sent.map(({ payload }) => decodeForward(payload));
  assert.ok(first && again && second);
  assert.equal(first.forwardId, again.forwardId);
  // The first frame arrived, the leader stepped down and refused the second.
  pump.handleRefusal(encodeForwardRefusal({ ...again, isCertain: false }));
  assert.equal(queue.hasWaiting, false, "it may be in the log");
  pump.handleRefusal(encodeForwardRefusal({ ...second, isCertain: false }));
  assert.equal(queue.hasWaiting, true, "what was sent once and refused is in no log");
  queue.takeBatch(3);
  pump.handleRefusal(encodeForwardRefusal({ ...again, isCertain: true }));
  assert.equal(queue.hasWaiting, true, "the leader of its term saw it for the first time");
});

test("a batch that a leader had no room for is proposed again, although it was sent twice", () => {
  const follower = createPump();
  const leader = createPump([self]);
  settle(leader.raft);
  const { term } = leader.raft;
  follow(follower.raft, term);
  for (let count = 0; count < 1_500; count += 1) {
    follower.add(700);
    follower.pump.run(follows, false);
  }
  // The connection broke before anything of it arrived; the next one brings it all at once.
  follower.sent.length = 0;
  follower.pump.handleConnected(other);
  follower.pump.run(follows, false);
  assert.equal(follower.sent.length, 1_500);
  let entered = 0;
  for (let round = 0; round < 3; round += 1) {
    for (const { payload } of follower.sent.splice(0)) {
      leader.forwards.handleForward(self, payload, term);
    }
    for (const { payload } of leader.sent.splice(0)) follower.pump.handleRefusal(payload);
    while (leader.forwards.hasWaiting) {
      leader.pump.run(leads, false);
      entered += settle(leader.raft);
    }
    follower.pump.tick();
    follower.pump.run(follows, false);
  }
  assert.equal(entered, 1_500, "each of them once");
});

test("ProposalRouter keeps an entry that a full backlog does not accept", () => {
  const { pump, queue, forwards, raft, sent, add } = createPump([self]);
  settle(raft);
  for (let count = 0; count < 3; count += 1) {
    add(700);
    pump.run(leads, false);
  }
  forwards.handleForward(other, forwardFrame(raft.term, 1), raft.term);
  pump.run(leads, false);
  assert.deepEqual(sent, [], "nothing is refused while this member leads");
  let entries = 0;
  for (let turn = 0; turn < 5; turn += 1) {
    entries += settle(raft);
    pump.run(leads, false);
  }
  assert.equal(entries, 3, "two of the own batches, then the third one with the forwarded one");
  assert.equal(forwards.hasWaiting || queue.hasWaiting, false);
});

test("ForwardedBatches marks refusals as certain only if the batch can be in no log", () => {
  const { forwards, raft, sent } = createPump([self]);
  const { term } = raft;
  const forward = (frame: Buffer): void => forwards.handleForward(other, frame, term);
  const refusals = (): unknown[] =>
    sent.splice(0).map(({ kind, payload }) => {
      assert.equal(kind, FrameKind.forwardRefused);
      const { forwardId, isCertain } = decodeForwardRefusal(payload) ?? assert.fail();
      return [forwardId, isCertain];
    });
  forward(forwardFrame(term - 1, 1));
  assert.deepEqual(refusals(), [[1, false]], "another term: an earlier frame may have entered");
  forward(forwardFrame(term, 2));
  forward(forwardFrame(term, 3, 65 * 1024 * 1024));
  assert.deepEqual(refusals(), [[3, true]], "no room");
  forward(forwardFrame(term, 3));
  assert.deepEqual(refusals(), [], "and a later frame of it does not enter either");
  const batch = Buffer.from("no batch");
  forward(Buffer.concat(encodeForward({ term, session: 1, forwardId: 4, batch })));
  assert.deepEqual(refusals(), [[4, true]], "malformed");
  forwards.refuse();
  assert.deepEqual(refusals(), [[2, true]], "what waits was never proposed");
  forward(forwardFrame(term, 5));
  forwards.join(undefined, term + 1);
  assert.deepEqual(refusals(), [[5, true]], "nor is it when the term is over");
});

test("ForwardedBatches takes each batch once, whatever is resent and whenever it arrives", () => {
  const random = new SeededRandom(5n);
  for (let round = 0; round < 100; round += 1) {
    const { forwards, raft } = createPump([self]);
    const frames = Array.from({ length: 8 }, (_, at) => forwardFrame(raft.term, at + 1));
    // The old connection delivers the first frames, some of them after the new one has started. The
    // new one delivers all frames without an outcome, and newer ones.
    const lost = random.nextInt(6);
    const streams = [frames.slice(0, lost), frames.slice(random.nextInt(lost + 1))];
    const before = random.nextInt(lost + 1);
    const settled = frames.length - (streams[1]?.length ?? 0);
    const first = streams[0]?.splice(0, Math.max(before, settled)) ?? [];
    for (const frame of first) forwards.handleForward(other, frame, raft.term);
    while (streams.some((stream) => stream.length > 0)) {
      const frame = streams[random.nextInt(2)]?.shift();
      if (frame !== undefined) forwards.handleForward(other, frame, raft.term);
    }
    const joined = forwards.join(undefined, raft.term) ?? assert.fail();
    const sequences = decodeBatch(joined).map(({ sequence }) => sequence);
    assert.deepEqual(sequences, [1, 2, 3, 4, 5, 6, 7, 8]);
  }
});
