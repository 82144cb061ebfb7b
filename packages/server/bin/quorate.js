#!/usr/bin/env node
// The command "quorate". npm links it before anything is built, so it is not itself built: it runs
// what was built from src/main.ts, or says how to build that. Node 18 can read this file. It is a
// CommonJS module, because Node takes 20 ms longer to start with an ES module.
const { existsSync, readdirSync, statSync } = require("node:fs");
const { join } = require("node:path");
const { pathToFileURL } = require("node:url");

const folder = join(__dirname, "..");
const bundle = join(folder, "dist/bundle/quorate.cjs");
const program = join(folder, "dist/main.js");
const { node } = process.versions;
if (Number.parseInt(node) < 26) {
  fail(`Cannot run on Node ${node}: Quorate needs Node >=26 (see https://nodejs.org).`);
} else if (!process.env["QUORATE_NO_NODE_INTERNALS"] && isCurrent()) {
  const { isCompiledAnew, keepCompiled } = require("./run-bundle.js").runBundle(bundle);
  // The build kept what its own version of Node compiles. Ten seconds on, a member has what it needs.
  if (isCompiledAnew) setTimeout(() => ignoreRefusal(keepCompiled), 10_000).unref();
} else if (existsSync(program)) {
  void import(pathToFileURL(program).href);
} else {
  fail(`Cannot run quorate: it is not built; type npm run build in ${join(folder, "../..")}`);
}

/** Whether the bundle is of what the compiler made last: in a clone that may have run alone. */
function isCurrent() {
  const bundled = modifiedAt(bundle);
  const isClone = existsSync(join(folder, "tsconfig.json"));
  if (bundled === 0 || !isClone) return bundled > 0;
  const packages = join(folder, "..");
  return readdirSync(packages).every(
    (name) => modifiedAt(join(packages, name, "dist/.tsbuildinfo")) <= bundled,
  );
}

/** @param {string} path */
function modifiedAt(path) {
  try {
    return statSync(path).mtimeMs;
  } catch {
    return 0;
  }
}

/**
 * For a file that helps but is not needed: the package may belong to somebody else.
 *
 * @param {() => void} write
 */
function ignoreRefusal(write) {
  try {
    write();
  } catch {}
}

/** @param {string} sentence */
function fail(sentence) {
  console.error(sentence);
  process.exitCode = 1;
}
