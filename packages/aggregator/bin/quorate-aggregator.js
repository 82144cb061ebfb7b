#!/usr/bin/env node
// The command "quorate-aggregator". npm links it before anything is built, so it is not itself built:
// it runs what was built from src/main.ts, or says how to build that. Node 18 can read this file.
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";

const program = new URL("../dist/main.js", import.meta.url);
const bundled = new URL("../dist/bundle/start.cjs", import.meta.url);
const { node } = process.versions;
if (Number.parseInt(node) < 26) {
  console.error(`Cannot run on Node ${node}: Quorate needs Node >=26 (see https://nodejs.org).`);
  process.exitCode = 1;
} else if (existsSync(program)) {
  await import((existsSync(bundled) ? bundled : program).href);
} else {
  const folder = fileURLToPath(new URL("../../../", import.meta.url));
  console.error(`Cannot run quorate-aggregator: it is not built; type npm run build in ${folder}`);
  process.exitCode = 1;
}
