import assert from "node:assert/strict";
import { test } from "node:test";
import { compare, type Felt, isPerfect } from "./compare.ts";

const felt = (fields: Partial<Felt> = {}): Felt => {
  return { shares: {}, hosts: {}, gone: {}, lost: [], blamed: [], blind: [], ...fields };
};
const share = (percent: number): Felt => felt({ shares: { "proxy reads": percent } });
const gone = (seconds: number, isGone = true, ttlSeconds = 5): Felt =>
  felt({ gone: { lock: { seconds, isGone, ttlSeconds } } });
const lost = felt({ lost: ["lock"] });
const blamed = felt({ blamed: ["c1"] });
const blamedWith = (percent: number, host = "c1"): Felt => {
  return { ...share(percent), hosts: { "proxy reads": host }, blamed: ["c1"] };
};
const blind = felt({ blind: ["the doctor saw nothing"] });
const stuck = { stuck: "never ready" };

for (const [what, subject, peer, fails] of [
  ["a share 11 points lower", share(79), share(90), true],
  ["a share 10 points lower", share(80), share(90), false],
  ["a dead lock that stays over twice as long", gone(31), gone(15), true],
  ["a dead lock that stays twice as long", gone(30), gone(15), false],
  ["a dead lock that stays 11 s longer", gone(16), gone(5), true],
  ["a dead lock that stays three times as long, but only 10 s longer", gone(15), gone(5), false],
  ["a dead lock that stays 10 s beyond its TTL", gone(25, true, 15), gone(5, true, 15), false],
  ["a dead lock that stays 11 s beyond its TTL", gone(26, true, 15), gone(5, true, 15), true],
  ["a dead lock that never goes", gone(60, false), gone(15), true],
  ["a dead lock that never goes on either", gone(90, false), gone(40, false), false],
  ["a loss where the other has none", lost, felt(), true],
  ["a loss on both", lost, lost, false],
  ["blame where the other has none", blamed, felt(), true],
  ["blame of a client that gets under half on both", blamedWith(45), share(49), false],
  ["blame of a client that gets half on the other", blamedWith(45), share(50), true],
  ["blame of a client that gets half on the subject", blamedWith(50), share(10), true],
  ["blame beside another host's client that gets little", blamedWith(20, "c2"), share(20), true],
  ["blame on both", blamed, blamed, false],
  ["a subject that alone does not get going", stuck, felt(), true],
  ["a subject that gets going no more than the other", stuck, stuck, false],
  ["a loss beside a play that does not get going", lost, stuck, false],
  ["a witness that saw nothing of the subject", blind, felt(), true],
  ["a witness that saw nothing of the other", felt(), blind, true],
] as const) {
  test(`the comparison ${fails ? "rejects" : "accepts"} ${what}`, () => {
    assert.equal(compare(subject, { peer }).length, fails ? 1 : 0);
  });
}

test("a day fails if the subject is worse than either peer", () => {
  assert.deepEqual(compare(share(50), { etcd: share(50), "last release": share(100) }), [
    "worse than last release: 50 % of proxy reads succeed, against 100 %",
  ]);
});

test("any flaw that users feel calls for a comparison", () => {
  for (const outcome of [share(95), gone(20)]) assert.ok(isPerfect(outcome));
  for (const outcome of [share(94), gone(21), gone(5, false), lost, blamed, blind, stuck])
    assert.ok(!isPerfect(outcome));
});
