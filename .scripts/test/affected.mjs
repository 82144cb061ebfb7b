// Finds the tests that a change can affect. A file depends on all that its string literals name:
// the modules that it imports, and the programs, files and folders that it may start or read.
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { posix } from "node:path";
import { root, startsPrograms } from "./tiers.mjs";

/** Every test depends on these. */
const shared =
  /^(package(-lock)?\.json|tsconfig\.json|test\/tsconfig\.json|\.scripts\/(test\/.*|(dev|bundle)\.mjs)|packages\/[^/]+\/(package|tsconfig)\.json)$/;
const literals = /(?<=")[^"\s]+(?=")|(?<=`|\$\{root\}\/?)[^`\s$/][^`\s]*?(?=`|\$\{)/g;
const withoutEffect = /^\s*(\/\/|\/?\*).*|^(import|export) type [^;]*;/gm;

/**
 * The paths that a range of commits has changed, or else those with uncommitted changes.
 *
 * @param {string | undefined} range - As for `git diff`, such as `main...HEAD`.
 */
export function changedPaths(range) {
  /** @param {string[]} words */
  const git = (...words) =>
    execFileSync("git", words, { cwd: root, encoding: "utf8", stdio: "pipe" }).split("\0");
  const changed = git("diff", "-z", "--name-only", "--no-renames", range ?? "HEAD", "--");
  const isCommitted = range?.includes("..") === true;
  const added = isCommitted ? [] : git("ls-files", "-z", "--others", "--exclude-standard");
  return [...changed, ...added].filter(Boolean);
}

/**
 * Returns those of `tests` that depend on a changed path.
 *
 * @param {readonly string[]} tests
 * @param {readonly string[]} changed
 * @param {ReadonlyMap<string, readonly string[]>} dependents - From {@link readDependents}.
 */
export function affectedBy(tests, changed, dependents) {
  if (changed.some((path) => shared.test(path))) return tests;
  /** @param {readonly string[]} paths @param {readonly string[]} ignored - Folders. */
  const reach = (paths, ignored) => {
    // A Set is iterated with what is added to it meanwhile.
    const reached = new Set(paths);
    for (const path of reached) {
      for (const name of withFolders(path).filter((each) => !ignored.includes(each)))
        for (const file of dependents.get(name) ?? []) reached.add(file);
    }
    return reached;
  };
  // Programs are not made of the code of tests, but checks of the repository read that too.
  const product = changed.filter((path) => !/(^|\/)test\/.*\.ts$/.test(path));
  const all = reach(changed, []);
  const ofProduct = reach(product, []);
  const named = reach(changed, [".", "packages", "test"]);
  return tests.filter((path) =>
    startsPrograms(path) ? named.has(path) || ofProduct.has(path) : all.has(path),
  );
}

/**
 * The files that name each file or folder.
 *
 * @param {readonly string[]} files - All files of the repository.
 */
export function readDependents(files) {
  const { entries, commands } = readPackages(files);
  /** @type {Map<string, string[]>} */
  const dependents = new Map();
  for (const file of files.filter((path) => /\.(tsx?|[cm]?js)$/.test(path))) {
    const text = readFileSync(root + file, "utf8").replace(withoutEffect, "");
    const isProduct = /^packages\/[^/]+\/(src|bin)\//.test(file);
    const knowsPlace = text.includes("import.meta");
    // Otherwise the repository's folder is only the beginning of other paths.
    const usesAll = /readdir|"npm"/.test(text);
    const named = (text.match(literals) ?? []).flatMap((literal) => {
      if (entries.has(literal)) return entries.get(literal) ?? [];
      const path = posix.join(posix.dirname(file), literal);
      if (/^\.\.?\/.*\w\.\w+$/.test(literal)) return withProgram(path, commands);
      if (isProduct)
        return knowsPlace && literal.includes("dist/") ? withProgram(path, commands) : [];
      // A name that is completed at run time stands for its whole folder.
      const isPartial = literal.includes("/") && text.includes(`${literal}\${`);
      const isFromRoot = /^\.?\w+[/.]\.?\w|^packages\/?$/.test(literal);
      return [...(knowsPlace ? [path] : []), ...(isFromRoot ? [literal] : [])]
        .map((each) => (isPartial ? posix.dirname(`${each}-`) : each.replace(/\/$/, "")))
        .filter((each) => each !== "." || isPartial || usesAll)
        .flatMap((each) => withProgram(each, commands));
    });
    for (const path of new Set(named))
      dependents.set(path, [...(dependents.get(path) ?? []), file]);
  }
  return dependents;
}

/**
 * A path and the folders above it, up to `.`.
 *
 * @param {string} path
 * @returns {string[]}
 */
function withFolders(path) {
  return path === "." ? [path] : [path, ...withFolders(posix.dirname(path))];
}

/**
 * A path, and the sources of the command or the built file that it names.
 *
 * @param {string} path
 * @param {ReadonlyMap<string, string>} commands - The folder of each command's package.
 */
function withProgram(path, commands) {
  const [, command] = /(?:^node_modules\/\.|\/)bin\/(quorate[\w-]*)/.exec(path) ?? [];
  const folders =
    path === "node_modules/.bin" ? [...commands.values()] : [commands.get(command ?? "") ?? []];
  const [, built] = /^(packages\/[^/]+)\/dist\b/.exec(path) ?? [];
  return [
    path,
    ...folders.flat().flatMap((folder) => [`${folder}/src`, `${folder}/bin`]),
    ...(built === undefined ? [] : [`${built}/src`]),
  ];
}

/** @param {readonly string[]} files */
function readPackages(files) {
  /** @type {Map<string, string[]>} */
  const entries = new Map();
  /** @type {Map<string, string>} */
  const commands = new Map();
  for (const path of files.filter((each) => /^packages\/[^/]+\/package\.json$/.test(each))) {
    const folder = posix.dirname(path);
    const { name, bin = {}, exports = {} } = JSON.parse(readFileSync(root + path, "utf8"));
    for (const command of Object.keys(bin)) commands.set(command, folder);
    // A package with only a command is named in order to start that.
    if (existsSync(`${root}${folder}/bin`)) entries.set(name, [`${folder}/src`, `${folder}/bin`]);
    for (const [subpath, { "@quorate/source": source }] of Object.entries(exports))
      if (source !== undefined) entries.set(name + subpath.slice(1), [posix.join(folder, source)]);
  }
  return { entries, commands };
}
