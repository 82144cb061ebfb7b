/** Majorities, also of joint configurations, and changes from one configuration to the next. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../test/support/property.ts";
import {
  emptyConfiguration,
  toConfiguration,
  toMemberId,
  type Configuration,
  type MemberId,
} from "@quorate/raft";
import {
  changeConfiguration,
  configurationProblem,
  isJoint,
  leaveJoint,
} from "../src/configuration-change.ts";
import { committedIndex, majoritySize, voteResult } from "../src/quorum.ts";
import { ids } from "./harness/scripted-cluster.ts";

const voter = fc.integer({ min: 1, max: 9 }).map((id) => toMemberId(BigInt(id)));
const members = fc
  .uniqueArray(voter, { maxLength: 7 })
  .map((list) => list.sort((a, b) => Number(a - b)));

/** Voters, possibly joint. */
const voting = fc
  .tuple(members, fc.oneof(fc.constant([]), members))
  .map(([voters, votersOutgoing]): Configuration => ({
    ...emptyConfiguration,
    voters,
    votersOutgoing,
  }));

test("committedIndex is the highest index that a majority of each set has reached", async () => {
  const matches = fc.dictionary(
    fc.integer({ min: 1, max: 9 }).map(String),
    fc.integer({ min: 0, max: 12 }),
  );
  await fc.assert(
    fc.property(voting, matches, (config, match) => {
      const matchOf = (id: MemberId): number => match[String(id)] ?? 0;
      const isReached = (index: number): boolean =>
        [config.voters, config.votersOutgoing].every(
          (set) =>
            set.length === 0 || set.filter((id) => matchOf(id) >= index).length * 2 > set.length,
        );
      const actual = committedIndex(config, matchOf);
      if (config.voters.length + config.votersOutgoing.length === 0) {
        assert.equal(actual, Infinity);
        return;
      }
      assert.ok(isReached(actual), `${actual} is not reached`);
      assert.ok(!isReached(actual + 1), `${actual + 1} is reached as well`);
    }),
    { numRuns: 500, seed: 1 },
  );
});

test("voteResult is final only if no missing vote can change it", async () => {
  const votes = fc.dictionary(fc.integer({ min: 1, max: 9 }).map(String), fc.boolean());
  await fc.assert(
    fc.property(voting, votes, (config, vote) => {
      const voteOf = (id: MemberId): boolean | undefined => vote[String(id)];
      const missing = [...new Set([...config.voters, ...config.votersOutgoing])].filter(
        (id) => voteOf(id) === undefined,
      );
      const outcomes = new Set<boolean>();
      for (let bits = 0; bits < 2 ** missing.length; bits += 1) {
        const isYes = (id: MemberId): boolean =>
          voteOf(id) ?? Math.floor(bits / 2 ** missing.indexOf(id)) % 2 === 1;
        outcomes.add(
          [config.voters, config.votersOutgoing].every(
            (set) => set.length === 0 || set.filter(isYes).length * 2 > set.length,
          ),
        );
      }
      // `lost` may be reported late, if only both sets together cannot be won, but never wrongly.
      const actual = voteResult(config, voteOf);
      if (actual === "won") assert.deepEqual([...outcomes], [true]);
      else if (actual === "lost") assert.deepEqual([...outcomes], [false]);
      else if (config.votersOutgoing.length === 0) assert.equal(outcomes.size, 2);
    }),
    { numRuns: 300, seed: 1 },
  );
});

const memberId = fc.integer({ min: 1, max: 7 }).map((id) => toMemberId(BigInt(id)));
const change = fc.record({
  kind: fc.constantFrom("add-voter", "add-learner", "remove"),
  memberId,
});
const start = fc
  .tuple(
    fc.uniqueArray(memberId, { minLength: 1, maxLength: 5 }),
    fc.uniqueArray(memberId, { maxLength: 3 }),
  )
  .map(([voters, learners]) =>
    toConfiguration(
      voters,
      learners.filter((id) => !voters.includes(id)),
    ),
  );

test("any change keeps the invariants, and consecutive configurations share every quorum", async () => {
  const changes = fc.array(change, { maxLength: 4 });
  await fc.assert(
    fc.property(start, changes, fc.boolean(), (from, list, isJointWanted) => {
      const result = changeConfiguration(from, list, isJointWanted);
      if (result.kind === "invalid") return;
      assert.equal(configurationProblem(result.configuration), undefined);
      assertQuorumsOverlap(from, result.configuration);
      if (!isJoint(result.configuration)) return;
      const left = leaveJoint(result.configuration);
      assert.equal(configurationProblem(left), undefined);
      assertQuorumsOverlap(result.configuration, left);
    }),
    { numRuns: 500, seed: 1 },
  );
});

test("one voter changes in one step, two need a joint phase", () => {
  const from = toConfiguration(ids(1, 2, 3));
  const [two, four] = ids(2, 4);
  assert.ok(two !== undefined && four !== undefined);
  const one = changeConfiguration(from, [{ kind: "add-voter", memberId: four }], false);
  assert.deepEqual(one, { kind: "changed", configuration: toConfiguration(ids(1, 2, 3, 4)) });
  const both = changeConfiguration(
    from,
    [
      { kind: "add-voter", memberId: four },
      { kind: "add-learner", memberId: two },
    ],
    false,
  );
  assert.deepEqual(both, {
    kind: "changed",
    configuration: {
      voters: ids(1, 3, 4),
      votersOutgoing: ids(1, 2, 3),
      learners: [],
      learnersNext: ids(2),
    },
  });
});

test("the last voter and unknown members cannot be removed", () => {
  const from = toConfiguration(ids(1), ids(2));
  const [one, nine] = ids(1, 9);
  assert.ok(one !== undefined && nine !== undefined);
  assert.deepEqual(changeConfiguration(from, [{ kind: "remove", memberId: one }], false), {
    kind: "invalid",
    problem: "no voter would be left",
  });
  assert.deepEqual(changeConfiguration(from, [{ kind: "remove", memberId: nine }], false), {
    kind: "invalid",
    problem: "member 9 is not in the configuration",
  });
});

/** Checks by brute force that two separate groups can never decide, each with its configuration. */
function assertQuorumsOverlap(a: Configuration, b: Configuration): void {
  const all = [...new Set([a, b].flatMap((c) => [...c.voters, ...c.votersOutgoing]))];
  for (let bits = 0; bits < 2 ** all.length; bits += 1) {
    const side = all.filter((_, i) => Math.floor(bits / 2 ** i) % 2 === 1);
    const rest = all.filter((id) => !side.includes(id));
    assert.ok(
      !(isQuorum(a, side) && isQuorum(b, rest)),
      `{${side.join(" ")}} and {${rest.join(" ")}} both decide`,
    );
  }
}

function isQuorum(configuration: Configuration, side: readonly MemberId[]): boolean {
  return [configuration.voters, configuration.votersOutgoing].every(
    (set) =>
      set.length === 0 || set.filter((id) => side.includes(id)).length >= majoritySize(set.length),
  );
}
