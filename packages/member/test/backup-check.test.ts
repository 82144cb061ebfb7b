import assert from "node:assert/strict";
import { test } from "node:test";
import { isUnusableData } from "../src/joining/rebuild.ts";
import type { Member } from "../src/member.ts";
import { checkAgainstBackup } from "../src/recovery/backup-check.ts";

const member = {
  ...{ clusterId: 10n, memberId: 1n, term: 2, isRestoring: false },
  state: { store: { currentRevision: 20 } },
  status: () => ({ log: { lastIndex: 30 } }),
} as unknown as Member;
const newer = { file: "one.db", atMillis: 500, clusterId: "a", memberId: "1" };

// prettier-ignore
const cases = [
  ["its own later backup", {}, 0, true],
  ["its own later backup under a former name", { isOfOtherName: true }, 0, true],
  ["its backup of a later cluster", { clusterId: "b" }, 0, true],
  ["its own earlier backup", { appliedIndex: 30, revision: 20 }, 0, false],
  ["a backup of the member that it has replaced", { memberId: "2" }, 0, false],
  ["another cluster's backup in a shared directory", { clusterId: "b", isOfOtherName: true }, 0, false],
  ["a backup from before a restore", {}, 900, false],
] as const;

for (const [name, differences, generation, isLost] of cases) {
  test(`data beside ${name} are ${isLost ? "lost" : "used"}`, () => {
    const backup = { ...newer, revision: 42, appliedIndex: 50, ...differences };
    const check = () => checkAgainstBackup(member, { generation, isUnstarted: false }, backup, "");
    if (isLost) assert.throws(check, isUnusableData);
    else assert.doesNotThrow(check);
  });
}

for (const [name, term, compactRevision, revision, isRefused] of [
  ["a bump that stays below a recovered cluster", 1, 1e9, 3e13, true],
  ["the same bump again, in a cluster that was never recovered", 1, 1e9, 1e9 + 5, true],
  ["the same bump again, before a later backup", 1, 1e9, 1e9, true],
  ["a bump that passes the backups", 1, 1e9, 500, false],
  ["a restore without a bump", 1, 0, 3e13, false],
  ["a restore that has served", 2, 1e9, 3e13, false],
] as const) {
  test(`${name} is ${isRefused ? "refused" : "used"}`, () => {
    const state = { store: { currentRevision: 1e9, compactRevision } };
    const restored = Object.assign({}, member, { term, state });
    const backup = { ...newer, revision, appliedIndex: 50 };
    const check = () =>
      checkAgainstBackup(restored, { generation: 900, isUnstarted: true }, backup, "");
    if (isRefused) assert.throws(check, /fencing tokens would fall/);
    else assert.doesNotThrow(check);
  });
}
