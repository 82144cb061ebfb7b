// Becomes dist/bundle/start.cjs of the agent and the aggregator. It runs the script beside it,
// unless that is missing or older than the compiled files.
const { existsSync, readdirSync, statSync } = require("node:fs");
const { join } = require("node:path");
const { pathToFileURL } = require("node:url");

const bundle = join(__dirname, "quorate.cjs");
if (!process.env["QUORATE_NO_NODE_INTERNALS"] && existsSync(bundle) && !isOutdated())
  require(join(__dirname, "run-bundle.cjs")).runBundle(bundle);
else void import(pathToFileURL(join(__dirname, "../main.js")).href);

/** In a clone, the compiler may have run without making a new bundle. */
function isOutdated() {
  if (!existsSync(join(__dirname, "../../tsconfig.json"))) return false;
  const packages = join(__dirname, "../../..");
  const bundled = statSync(bundle).mtimeMs;
  return readdirSync(packages).some((name) => {
    const record = join(packages, name, "dist/.tsbuildinfo");
    return existsSync(record) && statSync(record).mtimeMs > bundled;
  });
}
