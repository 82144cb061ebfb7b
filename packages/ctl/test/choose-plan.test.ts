import assert from "node:assert/strict";
import { test } from "node:test";
import { planRecovery, type Wish } from "../../member/src/recovery/plan.ts";
import type { DataReport, Report } from "../../member/src/recovery/report.ts";
import { choosePlan } from "../src/recover/choose-plan.ts";

function member(name: string, data: Partial<DataReport> = {}): Report {
  return {
    ...{ name, standby: undefined, isOrdered: false, backup: undefined, failure: "" },
    data: {
      ...{ clusterId: "a", generation: 0, isUnstarted: false, voters: 3, isVoter: true },
      ...{ hasLeader: false, isQuarantined: false, lastTerm: 2, lastIndex: 50, appliedIndex: 50 },
      ...{ memberId: name, knownIds: ["x", "y", "z"], revision: 9, history: "", ...data },
    },
  };
}

const x = member("x");
const y = member("y");
const z = member("z");
const serving = ["y", "z"].map((name) => member(name, { hasLeader: true }));
const alone = member("x", { clusterId: "b", voters: 1, hasLeader: true });
const ofFive = ["x", "y"].map((name) => member(name, { voters: 5 }));
const refusal = /^stuck .*Some members run, but cannot reach each other/;

// Each row has the reports that each member has heard, and the URLs at which others run.
// prettier-ignore
const rows: readonly (readonly [string, readonly (readonly Report[])[], readonly string[], RegExp, Wish?])[] = [
  ["leaves a serving majority alone, and names who is cut off", [[x], serving], [], /^well The cluster has a leader.*"x" runs.*reached "x", which "y", "z" cannot/],
  ["leaves a majority alone that has yet to elect", [[x], [y, z]], [], refusal],
  ["does not continue with the member that is cut off, even by name", [[x], serving], [], /^stuck The cluster has a leader/, { source: "member", name: "x" }],
  ["restores no file beside a member that would not hear of it", [[x], serving], [], /^stuck The cluster has a leader/, { source: "upload" }],
  ["does not choose among members that are all cut off", [[x], [y], [z]], [], refusal],
  ["does not call two clusters well that cannot see each other", [[alone], serving], [], refusal],
  ["reckons with a member that responds without a plan", [[x]], ["http://y:2379"], /^stuck .*reached http:..y:2379, which "x" cannot/],
  ["continues with the only member that runs", [[x]], [], /^continue .*"x"/],
  ["uses the plan that has heard all who run", [ofFive.slice(0, 1), ofFive], [], /^continue .*"x" runs.*"y" runs/],
  ["restores a file over a cluster that is whole", [serving, serving.toReversed()], [], /^restore/, { source: "upload" }],
];
for (const [name, surveys, running, expected, wish = { source: "best" } as const] of rows) {
  test(`choosePlan ${name}, whoever responds first`, () => {
    const views = surveys.map((reports) => {
      return { plan: planRecovery({ reports, silent: [], nowMillis: 1 }, wish) };
    });
    const [one, other] = [views, views.toReversed()].map((each) => {
      const { kind, summary, members, order, id } = choosePlan(each, running).plan;
      assert.equal(order === undefined, kind === "well" || kind === "stuck");
      return [kind, summary, ...members, id].join(" ");
    });
    assert.match(one ?? "", expected);
    assert.equal(other, one);
  });
}
