// Says which tier a test file belongs to, and finds the files that `npm test` is asked for.
import { globSync } from "node:fs";
import { join } from "node:path";

export const root = join(import.meta.dirname, "../..");

/** What `npm test` takes as a tier. Without one, it runs the first two. */
export const tiers = [
  "logic",
  "smoke",
  "integration",
  "schedules",
  "work",
  "interop",
  "nightly",
  "release",
];

/**
 * The folder is the tier. The kubelet's test is run by its scenario.
 *
 * @param path - A test file, relative to the repository.
 */
export function tierOf(path: string): string {
  return path.split("/").find((folder) => [...tiers, "kubelet"].includes(folder)) ?? "logic";
}

/** Whether a file starts programs. If so, it needs a build, and gets a process of its own. */
export function startsPrograms(path: string): boolean {
  return !["logic", "schedules"].includes(tierOf(path));
}

/** All test files, sorted. */
export function testFiles(): string[] {
  const patterns = ["test/**/*.test.ts", "packages/*/test/**/*.test.ts"];
  return globSync(patterns, { cwd: root }).toSorted();
}

/**
 * The files of the named tiers that have one of the other words in their path. Without a tier, a
 * word that `npm test` has no file for takes those of the first tier that has one.
 */
export function chooseFiles(words: readonly string[], fail: (sentence: string) => never): string[] {
  const named = words.filter((word) => tiers.includes(word));
  const parts = words.filter((word) => !tiers.includes(word));
  const choices = named.length > 0 ? [named] : [tiers.slice(0, 2), ...tiers.map((tier) => [tier])];
  const files = testFiles();
  const chosen = (parts.length > 0 ? parts : [""]).flatMap((part) => {
    const matches = files.filter((path) => path.includes(part.replace(/^\.\//, "")));
    const found = choices
      .map((wanted) => matches.filter((path) => wanted.includes(tierOf(path))))
      .find((paths) => paths.length > 0);
    if (found === undefined) {
      const among = (named.length > 0 ? named : tiers).join(", ");
      return fail(`Cannot test "${part}": expected a part of a test's path in the tiers ${among}.`);
    }
    const others = new Set(matches.filter((path) => !found.includes(path)).map(tierOf));
    for (const tier of tiers)
      if (part !== "" && others.has(tier))
        console.error(`More of these tests: npm test -- ${tier} ${part}`);
    return found;
  });
  return [...new Set(chosen)];
}
