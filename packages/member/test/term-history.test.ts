import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeMessage, toLogIndex, toTerm, type Entry } from "@quorate/raft";
import { fc } from "../../../test/support/property.ts";
import { TermHistory } from "../src/consensus/term-history.ts";
import { FrameKind } from "../src/frame-kind.ts";
import { isUnusableData, LastCopyError } from "../src/index.ts";
import { SimCluster } from "./support/sim-cluster.ts";

/**
 * A log such as "1 2 2a": each word is a term and the data of an entry, and "-" is a compacted one.
 */
function historyOf(log: string, uncommitted = 0): TermHistory {
  const entries = log.split(" ").flatMap((word, at): Entry[] => {
    if (word === "-") return [];
    const term = toTerm(parseInt(word));
    const data = Buffer.from(word.replace(/^\d+/, ""));
    return [{ index: toLogIndex(at + 1), term, kind: "normal", data }];
  });
  const history = new TermHistory();
  history.addAppended(entries);
  history.addCommitted(entries.slice(0, entries.length - uncommitted));
  return history;
}

test("TermHistory.divergesFrom tells two logs from two views of one", () => {
  const rows: readonly (readonly [string, TermHistory, TermHistory, boolean])[] = [
    ["one is behind", historyOf("1 2 2a"), historyOf("1 2 2a 2b 4 4c"), false],
    ["an entry of two terms", historyOf("1 2 2a 2b"), historyOf("1 2 2a 3"), true],
    ["a later term comes first", historyOf("- - 5"), historyOf("- - - - 3"), true],
    ["a term is used again", historyOf("1 2 2a"), historyOf("1 2 2b 2c"), true],
    ["the same before the commit", historyOf("1 2 2a"), historyOf("1 2 2b", 2), true],
    ["a term begins elsewhere", historyOf("1 2 2a 3 3"), historyOf("1 2 2a 2 3"), true],
    ["an uncommitted end", historyOf("1 2 2a 2b", 1), historyOf("1 2 2a 3 3c"), false],
    ["other entries were seen first", historyOf("1 2 2a 2b"), historyOf("- - - 2b"), false],
    ["first members in another order", historyOf("1a 2"), historyOf("1b 2"), false],
    ["a restored member was never led", historyOf("1 1"), historyOf("1 2 2a"), false],
    ["a restored cluster was", historyOf("1 1 2"), historyOf("1 2 2a"), true],
  ];
  for (const [name, one, other, isDiverged] of rows) {
    assert.deepEqual(
      [one.divergesFrom(other), other.divergesFrom(one)],
      [isDiverged, isDiverged],
      name,
    );
  }
});

test("views of one log never diverge, whatever they lack or take from each other", async () => {
  const view = fc.tuple(fc.nat(30), fc.nat(30));
  const steps = fc.array(fc.tuple(fc.nat(1), fc.constantFrom("", "a", "b")), { minLength: 30 });
  await fc.assert(
    fc.property(steps, fc.tuple(view, view, view), (all, views) => {
      let term = 1;
      const words = all.map(([step, data]) => `${(term += step)}${data}`);
      const [one, other, third] = views.map(([begin, length]) =>
        historyOf(
          words.map((word, at) => (at < begin || at > begin + length ? "-" : word)).join(" "),
        ),
      );
      assert.ok(one && other && third);
      one.prepend(other);
      assert.ok(!one.divergesFrom(third) && !one.divergesFrom(historyOf(words.join(" "))));
    }),
    { seed: 1, numRuns: 200 },
  );
});

test("TermHistory.prepend takes the past of its own log, and not that of another", () => {
  const lost = historyOf("1 2 2a 2b");
  const own = historyOf("- - - - - 3d");
  own.prepend(historyOf("1 2 2a 4"));
  assert.equal(own.divergesFrom(lost), false);
  own.prepend(historyOf("1 2 2a 3 3c"));
  assert.equal(own.divergesFrom(lost), true);
  assert.equal(own.divergesFrom(historyOf("1 2 2a 3 3x")), true);
});

test("TermHistory.decode reads what was encoded, and nothing that is damaged", () => {
  const text = historyOf("1 2 2a 3").encode();
  assert.equal(TermHistory.decode(text)?.encode(), text);
  for (const damaged of ["", text.slice(0, -3), text.replace('"last":3', '"last":7')]) {
    assert.equal(TermHistory.decode(damaged), undefined, damaged);
  }
});

test("a member stops as the last copy when a leader that sent no history contradicts its log", async () => {
  const cluster = await SimCluster.started();
  const { leader, follower } = cluster.roles();
  const { commitIndex } = follower.status().log;
  const term = toTerm(leader.term + 1);
  const message = Buffer.concat(
    encodeMessage({
      ...{ kind: "append", from: leader.memberId, to: follower.memberId, term, entries: [] },
      ...{ previousIndex: commitIndex, previousTerm: term, commit: commitIndex },
    }),
  );
  const frame = Buffer.concat([Buffer.alloc(4), message]);
  frame.writeUInt32LE(message.length);
  cluster.network.deliver(leader.memberId, follower.memberId, FrameKind.raft, frame);
  await assert.rejects(
    cluster.advance(1),
    ({ cause }: Error) => cause instanceof LastCopyError && !isUnusableData(cause),
  );
});

test("a leader ignores a peer that has more of the leader's own term, which is used again", async () => {
  const cluster = new SimCluster(1);
  const [keeper, ...majority] = cluster.nodes;
  assert.ok(keeper);
  await cluster.startAll();
  const images = majority.map(({ files }) => files.image());
  await cluster.advance(3_000);
  const { term } = cluster.roles().leader;
  await cluster.settled(cluster.write(keeper));
  await cluster.advance(1_000);
  for (const node of cluster.nodes) node.crash(false);
  for (const [at, node] of majority.entries()) {
    node.files.restore(images[at] ?? assert.fail());
    await cluster.whileTimePasses(node.start());
  }
  await cluster.advance(6_000);
  assert.equal(cluster.leader()?.term, term);
  await cluster.whileTimePasses(keeper.start());
  await cluster.advance(3_000);
  cluster.write(cluster.roles().leaderNode);
  await assert.rejects(cluster.advance(100));
  assert.deepEqual(cluster.ended(), [`${keeper.id} LastCopyError`]);
});

for (const hasWritten of [false, true]) {
  const outcome = hasWritten ? "stops the last copy if it has written" : "is stale if it has not";
  test(`a majority that was put back while its leader was cut off ${outcome}`, async () => {
    const cluster = await SimCluster.started();
    const { leader, leaderNode, followerNode } = cluster.roles();
    const majority = cluster.nodes.filter((node) => node !== leaderNode);
    const images = majority.map(({ files }) => files.image());
    for (let count = 0; count < 9; count += 1) await cluster.settled(cluster.write(leaderNode));
    cluster.isolate(leader);
    for (const node of majority) node.crash(false);
    for (const [at, { files }] of majority.entries()) files.restore(images[at] ?? assert.fail());
    await cluster.startAll();
    if (hasWritten) await cluster.settled(cluster.write(followerNode));
    cluster.network.healAll();
    await assert.rejects(cluster.advance(3_000));
    assert.deepEqual(
      cluster.ended(),
      hasWritten
        ? [`${leaderNode.id} LastCopyError`]
        : majority.map(({ id }) => `${id} StaleDirectoryError`),
    );
  });
}
