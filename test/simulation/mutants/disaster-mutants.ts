import type { Mutant } from "./mutant.ts";

const joiner = "packages/member/src/joining/joiner.ts";
const recovery = "packages/member/src/recovery/recovery.ts";
const rivals = "packages/member/src/recovery/rivals.ts";
const directory = "packages/snapshot/src/recover-directory.ts";

const bugs: readonly Omit<Mutant, "focus" | "needsSeeds">[] = [
  {
    name: "evidence-ignored",
    row: "X7",
    fault: "founds a cluster beside the backups of an earlier one",
    file: recovery,
    find: "    if (this.#backup !== undefined) return `the backup",
    replace: "    if (false) return `the backup",
  },
  {
    name: "serves-before-looking",
    row: "X1",
    fault: "starts to serve without looking for another cluster",
    file: recovery,
    find: "    if (objection !== undefined) {\n      this.release(objection);",
    replace: "    if (objection !== undefined && false) {\n      this.release(objection);",
  },
  {
    name: "restored-members-look-once",
    row: "X1",
    fault: "serves beside other restored members that start at the same time",
    file: recovery,
    find: "    await this.admit(member);",
    replace: "",
  },
  {
    name: "never-looks-again",
    row: "X1",
    fault: "goes on serving beside a cluster that it could not reach at its start",
    file: recovery,
    find: "    if (isWhole && member.leader !== undefined) return undefined;",
    replace: "    if (member.leader !== undefined) return undefined;",
  },
  {
    name: "older-recovery-wins",
    row: "X5",
    fault: "gives way to an earlier recovery",
    file: rivals,
    find: "latest.generation > own.generation",
    replace: "latest.generation < own.generation",
  },
  {
    name: "joiner-without-generation",
    row: "X5",
    fault: "joins a recovered cluster without recording its generation",
    file: joiner,
    find: "    await record.writeGeneration(Math.max(0, ...members.map(generationOf)));",
    replace: "",
  },
  {
    name: "old-data-deleted",
    row: "X3",
    fault: "deletes the data that it should move aside",
    file: "packages/member/src/joining/rebuild.ts",
    find: "await files.rename(`${dataDirectory}/member`, `${dataDirectory}/old-${seconds}`);",
    replace: "await files.removeDirectory(`${dataDirectory}/member`);",
  },
  {
    name: "log-tail-dropped",
    row: "X4",
    fault: "continues with a survivor, without the entries that it does not know to be committed",
    file: directory,
    find: "if (entry.index > state.appliedIndex) state.apply",
    replace:
      "if (entry.index > state.appliedIndex && entry.index <= raftState.hardState.commit) state.apply",
  },
  {
    name: "paused-taken-for-dead",
    row: "X4",
    fault: "plans a recovery without the members that only accept connections",
    file: "packages/member/src/recovery/plan.ts",
    find: "[...clientUrls, ...peerUrls]",
    replace: "clientUrls",
  },
  {
    name: "ready-too-early",
    row: "X5",
    fault: "marks a recovery as ready before its data are complete",
    file: directory,
    find: "    await restoreDirectory(",
    replace:
      '    await replaceFile(fileSystem, join(staging, "ready"), "");\n    await restoreDirectory(',
  },
  {
    name: "revision-from-backup-alone",
    row: "X5",
    fault: "recovers at a revision that an earlier recovery has passed",
    file: directory,
    find: "{ snapshotPath, raise },",
    replace: "{ snapshotPath, revisionBump: 1e9 },",
  },
  {
    name: "users-not-required",
    row: "X2",
    fault: "serves everybody until a cluster has users",
    file: "packages/server/src/services/auth/access.ts",
    find: "this.#options.requiresUsers === true",
    replace: "false",
  },
];

/** Bugs of recoveries, and of members that meet another cluster. */
export const disasterMutants: readonly Mutant[] = bugs.map((bug) => {
  return { ...bug, focus: "disasters", needsSeeds: true };
});
