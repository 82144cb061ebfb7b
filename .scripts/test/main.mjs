// `npm test` and its siblings: chooses test files, runs them, and reports.
import { execFileSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { rmSync } from "node:fs";
import { availableParallelism } from "node:os";
import { affectedBy, changedPaths, readDependents } from "./affected.mjs";
import { bundleTests } from "./bundle-tests.mjs";
import { Report } from "./report.mjs";
import { resultOf, runFiles } from "./run-files.mjs";
import { filesBelow, root, tierOf, tiers } from "./tiers.mjs";

/** @typedef {import("./tiers.mjs").TierName} TierName */

/** The tiers that need only Node and npm. */
const plain = /** @type {const} */ (["logic", "smoke", "integration", "schedules"]);

/**
 * The files of some tiers that have one of `parts` in their path. A part that names none of them
 * may name files of another tier that needs nothing more.
 *
 * @param {readonly TierName[]} wanted
 * @param {readonly string[]} parts
 * @param {(sentence: string) => never} fail
 */
export function chooseFiles(wanted, parts, fail) {
  const files = filesBelow();
  if (parts.length === 0) return inTiers(files, wanted);
  /** @param {string} part */
  const named = (part) =>
    files.filter((path) => tierOf(path) && path.includes(part.replace(/^\.\//, "")));
  const chosen = parts.flatMap((part) => {
    const own = inTiers(named(part), wanted);
    const near = inTiers(named(part), plain);
    if (own.length + near.length > 0) return own.length > 0 ? own : near;
    const [other] = named(part).map(commandOf);
    const reason = other ? `its tests are run by ${other}` : "no test file has it in its path";
    return fail(`Cannot test "${part}": ${reason}.`);
  });
  const left = parts.flatMap(named).filter((path) => !chosen.includes(path));
  for (const command of new Set(left.map(commandOf)))
    console.log(`More of these tests: ${command} -- ${parts.join(" ")}`);
  return [...new Set(chosen)];
}

/**
 * The files of `.ci/run` that a change can affect.
 *
 * @param {string | undefined} range - Commits; undefined for what is not committed.
 * @param {(sentence: string) => never} fail
 */
export function chooseAffectedFiles(range, fail) {
  const files = filesBelow();
  try {
    const changed = changedPaths(range);
    const all = inTiers(files, [...plain, "work", "interop"]);
    const chosen = affectedBy(all, changed, readDependents(files));
    console.log(
      `Changed files: ${changed.length}. They can affect ${chosen.length} of ${all.length} test files.`,
    );
    return chosen;
  } catch (error) {
    if (!(error instanceof Error && "stderr" in error)) throw error;
    const [reason] = String(error.stderr ?? error.message).split("\n");
    return fail(
      `Cannot list the changes: git says "${reason}"; expected commits such as main...HEAD.`,
    );
  }
}

/**
 * Runs test files, and returns whether all have passed.
 *
 * @param {readonly string[]} paths
 * @param {readonly string[]} options - `--verbose`, and options of Node's test runner.
 * @param {NodeJS.ProcessEnv} environment
 */
export async function runTests(paths, options, environment) {
  const bundles = `${root}.cache/tests-${process.pid}`;
  process.on("exit", () => rmSync(bundles, { recursive: true, force: true }));
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => process.exit(1));
  await bundleTests(paths, bundles);
  await (await import("esbuild")).stop();
  // Nightly tests measure time and print their figures, so each gets two cores.
  const isNightly = paths.some((path) => tierOf(path) === "nightly");
  const variables = {
    QUORATE_FUZZ_SEED: environment["QUORATE_FUZZ_SEED"] ?? String(randomInt(1, 2 ** 31)),
    QUORATE_CASES: environment["QUORATE_CASES"] ?? (isNightly ? "all" : numberOfCommit()),
  };
  const results = paths.map(resultOf);
  const report = new Report(
    results,
    options.includes("--verbose") || paths.length === 1 || isNightly,
  );
  const cores = availableParallelism();
  await runFiles(results, {
    bundles,
    options: options.filter((option) => option !== "--verbose"),
    env: { ...environment, ...variables },
    // One more than cores, because some tests wait while others compute.
    processes: isNightly ? Math.ceil(cores / 2) : Math.min(cores + 1, 8),
    isMeasuring: isNightly || environment["QUORATE_FUZZ_SECONDS"] !== undefined,
    onEvent: (result, event) => report.add(result, event),
  });
  return report.end(
    Object.entries(variables)
      .map((pair) => pair.join("="))
      .join(" "),
  );
}

/**
 * @param {readonly string[]} files
 * @param {readonly string[]} wanted
 */
function inTiers(files, wanted) {
  return files.filter((path) => wanted.includes(tierOf(path) ?? ""));
}

/** @param {string} path */
function commandOf(path) {
  return tiers[tierOf(path) ?? "logic"].command;
}

/** A number from the hash, since a shallow clone cannot count commits. 0 outside a repository. */
function numberOfCommit() {
  try {
    const hash = execFileSync("git", ["rev-parse", "HEAD"], { cwd: root, stdio: "pipe" });
    return String(parseInt(String(hash).slice(0, 6), 16));
  } catch {
    return "0";
  }
}
