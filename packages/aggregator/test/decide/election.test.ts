import assert from "node:assert/strict";
import { test } from "node:test";
import { type Action, type ElectionView, nextAction } from "../../src/decide/election.ts";

/** The replica b follows a, and both are in sync. */
const usual: ElectionView = {
  ...{ replica: "b/1", set: { leader: "a/1", members: ["a/1", "b/1"] }, running: ["a/1", "b/1"] },
  ...{ isLeaderLost: false, wasStoreSilent: false, aloneMillis: 0, hasClaimed: false },
  log: { origin: "own", isEarlier: false, isIdle: true, isBehind: false },
};
const log = (more: Partial<ElectionView["log"]>) => ({ log: { ...usual.log, ...more } });
const ledBy = (leader: string, ...members: string[]) => ({
  set: { leader, members: [leader, ...members] },
});
const dropped = (leader: string, former: string) => ({
  set: { leader, members: [leader], former: [former] },
});
const outOfSync = {
  kind: "wait",
  obstacle: "this replica is out of sync, and waits for a",
} as const;
const alone = { running: ["b/1"] };
const empty = log({ origin: "empty" });
const fresh = { set: undefined };
const [wait, claim] = [{ kind: "wait" }, { kind: "claim", followers: [] }] as const;
const waitsForState = { ...wait, obstacle: "this instance waits for the state of another replica" };
const beginsEmpty = { ...claim, isEmpty: true } as const;

// prettier-ignore
const table: readonly (readonly [string, Partial<ElectionView>, Action])[] = [
  ["the leader lives", {}, wait],
  ["the leader is lost", { isLeaderLost: true }, claim],
  ["the leader's key has gone", alone, claim],
  ["its key has gone with the store", { ...alone, wasStoreSilent: true }, wait],
  ["a third member runs", { ...ledBy("a/1", "b/1", "c/1"), running: ["b/1", "c/1"] }, { ...claim, followers: ["c/1"] }],
  ["it is offered the term", { set: { leader: "b/1", members: ["a/1", "b/1"], isOffered: true } }, { ...claim, followers: ["a/1"] }],
  ["it led before a restart", ledBy("b/1", "a/1"), { kind: "offer", successor: "a/1" }],
  ["it led, and its follower is down", { ...ledBy("b/1", "a/1"), ...alone }, { ...claim, followers: ["a/1"] }],
  ["it is out of sync, and the leader hangs", { ...ledBy("a/1"), isLeaderLost: true }, wait],
  ["it is out of sync for good", { ...ledBy("a/1"), ...alone, aloneMillis: 1e9 }, outOfSync],
  ["it is empty, and the leader has just gone", { ...ledBy("a/1"), ...alone, ...empty }, waitsForState],
  ["it is empty, and the leader has long gone", { ...ledBy("a/1"), ...alone, ...empty, aloneMillis: 60_000 }, beginsEmpty],
  ["it was the only member, and is wiped", { ...ledBy("b/0"), ...alone, ...empty }, beginsEmpty],
  ["it was dropped, and the only member is wiped", { ...dropped("a/1", "b/1"), running: ["a/2", "b/1"] }, claim],
  ["it was dropped a window before that", { ...dropped("a/1", "b/1"), running: ["a/2", "b/1"], ...log({ isBehind: true }) }, outOfSync],
  ["it was dropped, and the only member is down", { ...dropped("a/1", "b/1"), ...alone, aloneMillis: 1e9 }, outOfSync],
  ["it has dropped its partner, and is wiped", { ...dropped("b/0", "a/1"), ...alone, ...empty }, waitsForState],
  ["that partner stays away", { ...dropped("b/0", "a/1"), ...alone, ...empty, aloneMillis: 60_000 }, beginsEmpty],
  ["that partner is wiped too", { ...dropped("b/0", "a/1"), running: ["a/2", "b/1"], ...empty }, beginsEmpty],
  ["it is the only member, with an old disk", { ...ledBy("b/1"), ...alone, ...log({ isBehind: true }) }, { kind: "clear" }],
  ["it seems behind during a checkpoint", { ...ledBy("b/1"), ...alone, ...log({ isBehind: true, isIdle: false }) }, claim],
  ["the shard set is new", { ...fresh, ...empty }, claim],
  ["it was in sync before the first placement", { ...fresh, ...log({ origin: "other" }), past: { wasInSync: true, hasHeir: true } }, claim],
  ["its partner was, and it was not", { ...fresh, ...log({ origin: "other" }), past: { wasInSync: false, hasHeir: true } }, waitsForState],
  ["neither was", { ...fresh, ...log({ origin: "other" }), past: { wasInSync: false, hasHeir: false } }, { kind: "clear" }],
  ["the placement did not list it", { ...fresh, ...log({ origin: "unplaced" }) }, claim],
  ["it has led alone as an earlier release, after a downgrade", { ...ledBy("b/0"), ...alone, ...log({ isEarlier: true }) }, claim],
  ["it is upgraded while the upgraded leader is down", { ...ledBy("a/1"), ...alone, ...log({ isEarlier: true, isBehind: true }) }, outOfSync],
];

for (const [name, given, expected] of table)
  test(`nextAction: ${name}`, () => assert.deepEqual(nextAction({ ...usual, ...given }), expected));
