// Puts the commit into the compiled packages/program/src/version.ts, for --version. Without a
// repository, as in an archive of GitHub, the source names it already: see .gitattributes.
// A container build has neither, and gives the commit as SOURCE_COMMIT.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../", import.meta.url));

/** @param {string[]} given */
function git(...given) {
  return spawnSync("git", given, { cwd: root, encoding: "utf8" }).stdout?.trim();
}

export function stampCommit() {
  // Without this check, a copy inside another repository would take that one's commit.
  const isClone = existsSync(`${root}.git`);
  const commit = isClone
    ? git("rev-parse", "--short", "HEAD")
    : /^[\da-f]{7}/.exec(process.env["SOURCE_COMMIT"] ?? "")?.[0];
  if (!commit) return;
  const changes =
    isClone &&
    git(
      "--no-optional-locks",
      "-c",
      "core.fileMode=false",
      "status",
      "--porcelain",
      "packages/*/src/*",
    );
  const path = `${root}packages/program/dist/version.js`;
  const text = readFileSync(path, "utf8");
  const stamped = text.replace(/stamp = ".*"/, `stamp = "${commit}${changes ? "-dirty" : ""}"`);
  if (stamped === text) return;
  // In one step: others may start a program at the same time.
  writeFileSync(`${path}.${process.pid}`, stamped);
  renameSync(`${path}.${process.pid}`, path);
}
