#!/usr/bin/env node
// The command "quoratectl". npm links it before anything is built, so it is not itself built: it
// runs what was built from src/main.ts, or says how to build that. Node 18 can read this file. It is
// a CommonJS module, because Node takes 20 ms longer to start with an ES module.
const { existsSync, readdirSync, statSync } = require("node:fs");
const { join } = require("node:path");
const { pathToFileURL } = require("node:url");

const program = join(__dirname, "../dist/main.js");
const bundle = join(__dirname, "../dist/bundle/quoratectl.cjs");
const { node } = process.versions;
if (Number.parseInt(node) < 26) {
  fail(`Cannot run on Node ${node}: Quorate needs Node >=26 (see https://nodejs.org).`);
} else if (existsSync(bundle) && !isOutdated()) {
  require(bundle);
} else if (existsSync(program)) {
  void import(pathToFileURL(program).href);
} else {
  fail(
    `Cannot run quoratectl: it is not built; type npm run build in ${join(__dirname, "../../..")}`,
  );
}

/** In a clone, the compiler may have run without making a new bundle. */
function isOutdated() {
  if (!existsSync(join(__dirname, "../tsconfig.json"))) return false;
  const packages = join(__dirname, "../..");
  const bundled = statSync(bundle).mtimeMs;
  return readdirSync(packages).some((name) => {
    const record = join(packages, name, "dist/.tsbuildinfo");
    return existsSync(record) && statSync(record).mtimeMs > bundled;
  });
}

/** @param {string} sentence */
function fail(sentence) {
  console.error(sentence);
  process.exitCode = 1;
}
