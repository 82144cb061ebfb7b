import assert from "node:assert/strict";
import { test } from "node:test";
import { noopLogger } from "@quorate/platform";
import { SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import {
  decodeMessage,
  RaftNode,
  toConfiguration,
  toLogIndex,
  toMemberId,
  toTerm,
  type Message,
} from "@quorate/raft";
import { RaftDriver } from "../src/consensus/raft-driver.ts";
import { transportTo } from "./support/peer-transport.ts";

const one = toMemberId(1n);
const two = toMemberId(2n);
const three = toMemberId(3n);

/** A driver of member 1 whose disk and network are moved by hand. */
class Bench {
  readonly scheduler = new SimScheduler();
  readonly raft: RaftNode;
  readonly driver: RaftDriver;
  readonly pending: (() => void)[] = [];
  readonly committed: number[] = [];
  readonly sent: Message[] = [];
  /** Size of each frame. */
  readonly sentBytes: number[] = [];

  constructor(
    voters: readonly ReturnType<typeof toMemberId>[],
    options: Partial<ConstructorParameters<typeof RaftNode>[0]> = {},
  ) {
    const configuration = toConfiguration(voters);
    this.raft = new RaftNode(
      { id: one, random: { nextInt: () => 0 }, preVote: false, deferCommits: true, ...options },
      {
        hardState: { term: toTerm(0), votedFor: undefined, commit: toLogIndex(0) },
        compacted: { index: toLogIndex(0), term: toTerm(0), configuration },
        entries: [],
        applied: toLogIndex(0),
      },
    );
    this.driver = new RaftDriver(
      this.raft,
      {
        append: (_append, onDurable) => this.pending.push(() => onDurable(undefined)),
        tick: () => undefined,
      },
      transportTo((_to, _kind, frame) => this.#take(frame)),
      {
        onSoftState: () => undefined,
        onCommitted: (entries) => this.committed.push(...entries.map(({ index }) => index)),
        onSnapshot: () => undefined,
        onReadState: () => undefined,
        onReadAbandoned: () => undefined,
        onSnapshotWanted: () => undefined,
        onPersisted: () => this.driver.drain(),
        onLogFailure: () => undefined,
      },
      { logger: noopLogger, timers: new SimTimers(this.scheduler) },
    );
  }

  /** The disk completes all writes. */
  sync(): void {
    while (this.pending.length > 0) this.pending.shift()?.();
  }

  propose(bytes = 1): number {
    const result = this.raft.propose(new Uint8Array(bytes));
    assert.ok(result.kind === "accepted");
    this.driver.drain();
    return result.index;
  }

  /** A member acknowledges the log through `index`. */
  acknowledge(index: number, from: typeof two = two): void {
    this.raft.step({
      ...{ kind: "append-response", from, to: one, term: this.raft.term },
      ...{ index: toLogIndex(index), isRejected: false },
      ...{ hintIndex: toLogIndex(0), hintTerm: toTerm(0) },
    });
    this.driver.drain();
  }

  /** Member 1 leads three members, and all of them know what is committed. */
  lead(): void {
    this.raft.campaign();
    this.driver.drain();
    this.sync();
    this.raft.step({
      ...{ kind: "vote-response", from: two, to: one, term: this.raft.term },
      ...{ isPreVote: false, isRejected: false },
    });
    this.driver.drain();
    this.sync();
    this.acknowledge(1);
    this.acknowledge(1, three);
    this.scheduler.advance(10);
    assert.deepEqual(this.takeCommits(), ["2: 1", "3: 1"]);
  }

  takeCommits(): string[] {
    const commits = this.sent.filter((message) => message.kind === "commit");
    this.sent.length = 0;
    return commits.map(({ to, commit }) => `${to}: ${commit}`);
  }

  #take(frame: Buffer): void {
    this.sentBytes.push(frame.length);
    for (let at = 0; at < frame.length;) {
      const length = frame.readUInt32LE(at);
      this.sent.push(decodeMessage(frame.subarray(at + 4, at + 4 + length)));
      at += 4 + length;
    }
  }
}

test("RaftDriver commits nothing before its append is durable", () => {
  const { raft, driver, pending, committed } = new Bench([one]);
  raft.campaign();
  driver.drain();
  while (pending.length > 0) pending.shift()?.();
  const before = committed.length;
  assert.equal(raft.propose(Uint8Array.of(1)).kind, "accepted");
  driver.drain();
  assert.equal(pending.length, 1, "the entry is on its way to the disk");
  // A read needs no disk. Completing its Ready must not complete that of the entry.
  assert.equal(raft.readIndex(1).kind, "accepted");
  driver.drain();
  driver.drain();
  assert.equal(committed.length, before, "nothing is committed before the disk has it");
  pending.shift()?.();
  assert.equal(committed.length, before + 1);
});

test("RaftDriver sends a deferred commit soon if no append carries it", () => {
  const bench = new Bench([one, two, three]);
  bench.lead();
  // Under load each append carries what was committed before it.
  for (let count = 0; count < 5; count += 1) {
    const index = bench.propose();
    bench.sync();
    bench.acknowledge(index);
    assert.deepEqual(bench.takeCommits(), []);
    bench.scheduler.advance(0.4);
  }
  bench.scheduler.advance(2);
  assert.deepEqual(bench.takeCommits(), ["2: 6", "3: 6"]);
  bench.scheduler.advance(10);
  assert.deepEqual(bench.takeCommits(), []);
  assert.equal(bench.scheduler.pending, 0, "nothing is held, no timer runs");
  const last = bench.propose();
  bench.sync();
  bench.acknowledge(last);
  bench.driver.close();
  bench.scheduler.advance(10);
  assert.deepEqual(bench.takeCommits(), []);
});

test("RaftDriver sends a deferred commit soon although commits continue without appends", () => {
  const bench = new Bench([one, two, three]);
  bench.lead();
  for (let index = 2; index <= 31; index += 1) assert.equal(bench.propose(), index);
  bench.sync();
  bench.takeCommits();
  let toTwo = 1;
  let toThree = 1;
  for (let index = 2; index <= 31; index += 1) {
    bench.acknowledge(index);
    bench.scheduler.advance(0.4);
    for (const commit of bench.takeCommits()) {
      const [to, known] = commit.split(": ").map(Number);
      if (to === 2) toTwo = known ?? 0;
      else toThree = known ?? 0;
    }
    // The follower knows what was committed 2 ms ago.
    assert.ok(Math.min(toTwo, toThree) >= index - 5, `committed ${index}, told 3 of ${toThree}`);
  }
});

test("RaftDriver sends commits soon to a follower whose window is full while others continue", () => {
  const bench = new Bench([one, two, three], { maxInflightAppends: 2 });
  bench.lead();
  const told: string[] = [];
  let index = bench.propose();
  for (let count = 0; count < 20; count += 1) {
    // Member 2 keeps up; member 3 receives the first entries and acknowledges none.
    bench.sync();
    const next = bench.propose();
    bench.acknowledge(index);
    index = next;
    bench.scheduler.advance(0.4);
    for (const commit of bench.takeCommits()) if (commit.startsWith("3")) told.push(commit);
    if (count === 6) assert.deepEqual(told, ["3: 3"], "within 2 ms of its commit");
  }
  assert.deepEqual(told, ["3: 3"], "once: it can use no more than it has");
});

test("a leader looks for lost appends once after each heartbeat, not after each read round", () => {
  const bench = new Bench([one, two, three]);
  bench.lead();
  bench.propose();
  const appendsAfterEcho = (): number => {
    const { term } = bench.raft;
    bench.sent.length = 0;
    bench.raft.step({ kind: "heartbeat-response", from: two, to: one, term, readRound: 0 });
    bench.driver.drain();
    return bench.sent.filter(({ kind }) => kind === "append").length;
  };
  assert.deepEqual([appendsAfterEcho(), appendsAfterEcho()], [1, 0]);
  bench.driver.tick();
  assert.equal(appendsAfterEcho(), 1);
});

test("RaftDriver sends missing entries in frames of moderate size", () => {
  const entryBytes = 100_000;
  const bench = new Bench([one, two, three], { maxAppendBytes: entryBytes });
  bench.lead();
  bench.raft.reportUnreachable(three);
  for (let count = 0; count < 50; count += 1) bench.acknowledge(bench.propose(entryBytes));
  bench.sync();
  bench.sent.length = 0;
  bench.sentBytes.length = 0;
  bench.acknowledge(2, three);
  assert.equal(bench.sent.length, 49, "all of it at once");
  assert.ok(Math.max(...bench.sentBytes) < 400_000, `frames of ${bench.sentBytes.join()} bytes`);
});
