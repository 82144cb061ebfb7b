// Lays out the npm package quorate-client: packages/app and all that it uses as CommonJS, with its
// types. An ES module passes its names on, so that a process which loads both has one copy of each
// class.
import { readFileSync } from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import { join } from "node:path";
import { build, type BuildOptions, type Plugin } from "rolldown";
import { chunksOf, licensesOf } from "../bundles.ts";
import { declarationsOf } from "../declarations.ts";
import { manifest, root, write } from "./tools.ts";

const name = "quorate-client";
const source = "packages/app/src/index.ts";

/** The optional peers, with their versions. They are loaded at the first use. */
const peers = { "@grpc/grpc-js": "^1.14.0", "@opentelemetry/api": "^1.0.0" };

/** Large packages that few programs need. Each gets a file, which is loaded at the first use. */
const rare = ["re2js", "yaml"];

/** The pages that make up the package's README. */
const pages = [
  "deploy/manual/node.md",
  "deploy/manual/locks.md",
  "packages/client/README.md",
  "packages/recipes/README.md",
  "packages/registry/CLIENTS.md",
];

/** Jest's fake timers must not stop a real connection. */
const realTimers = `
const { setTimeout, clearTimeout, setImmediate, clearImmediate } = process.getBuiltinModule("node:timers");
const { queueMicrotask } = globalThis, { nextTick: realNextTick } = process;`;

/**
 * Leaves no `require` that must succeed: an application that is bundled as an ES module has none,
 * and bundlers accept a missing package only within `try`.
 */
const standIns: Plugin = {
  name: "stand-ins",
  resolveId(id, importer) {
    if (importer === undefined) return undefined;
    if (importer.startsWith("\0stand-in:")) return { id, external: true };
    if (!isBuiltin(id) && !(id in peers) && !rare.includes(id)) return undefined;
    return { id: `\0stand-in:${id}`, moduleSideEffects: false };
  },
  load: {
    filter: { id: /stand-in:/ },
    handler: (id) => standInFor(id.replace("\0stand-in:", "")),
  },
};

/** Makes the folder, and returns it. */
export async function stageClient(folder: string): Promise<string> {
  const bundles = [
    commonJs("bundle", source),
    ...rare.map((each) => commonJs(each, each)),
    declarationsOf({ index: source }),
  ];
  const chunks = chunksOf(
    await build(bundles.map((options) => ({ ...options, cwd: root, write: false }))),
  );
  for (const { fileName, code } of chunks)
    write(join(folder, fileName), fileName === "bundle.js" ? inAscii(code) : code);
  write(join(folder, "package.json"), `${JSON.stringify(ownManifest(), undefined, 2)}\n`);
  // Node would scan the bundle for its names if it saw that this passes them on, which takes longer
  // than loading it.
  write(join(folder, "index.js"), 'const all = require("./bundle.js");\nmodule.exports = all;\n');
  const names = Object.keys(createRequire(import.meta.url)(folder)).join(", ");
  write(
    join(folder, "index.mjs"),
    `import all from "./index.js";\nexport const { ${names} } = all;\n`,
  );
  write(join(folder, "index.d.mts"), 'export * from "./index.js";\n');
  write(join(folder, "LICENSE"), licensesOf(chunks));
  write(join(folder, "README.md"), readme());
  return folder;
}

function commonJs(file: string, input: string): BuildOptions {
  return {
    input: { [file]: input },
    platform: "node",
    transform: { define: { "process.nextTick": "realNextTick" } },
    plugins: [standIns],
    checks: { bundlerTimings: false },
    output: {
      format: "cjs",
      strict: true,
      codeSplitting: false,
      comments: false,
      intro: realTimers,
    },
  };
}

async function standInFor(id: string): Promise<string> {
  if (isBuiltin(id)) return `module.exports = process.getBuiltinModule("${id}");`;
  const missing = `Cannot load the optional package ${id}: run npm install ${id}`;
  const load =
    id in peers
      ? `try { return loaded ??= require("${id}"); } catch (cause) { throw new Error("${missing}", { cause }); }`
      : `return loaded ??= require("./${id}.js");`;
  const getters = Object.keys(await import(id))
    .filter((each) => /^(?!__)\w+$/.test(each))
    .map((each) => `get ${each}() { return load().${each}; }`);
  return `let loaded; function load() { ${load} } module.exports = { ${getters.join()} };`;
}

/** V8 parses a file faster if each of its characters takes one byte. */
function inAscii(code: string): string {
  return code.replaceAll(
    /[\x80-\uffff]/g,
    (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

function ownManifest(): object {
  const { version, license, engines, repository } = manifest;
  return {
    name,
    version,
    description: "Service discovery, locks, elections and metric rules on Quorate and etcd",
    license,
    repository,
    type: "commonjs",
    main: "./index.js",
    types: "./index.d.ts",
    exports: {
      ".": { import: "./index.mjs", default: "./index.js" },
      "./package.json": "./package.json",
    },
    peerDependencies: peers,
    peerDependenciesMeta: Object.fromEntries(
      Object.keys(peers).map((peer) => [peer, { optional: true }]),
    ),
    engines,
  };
}

function readme(): string {
  const text = pages.map((page) => readFileSync(join(root, page), "utf8")).join("\n");
  // Links into the repository would lead nowhere.
  return text
    .replaceAll(/"@quorate\/[\w/-]+"/g, `"${name}"`)
    .replaceAll(/\[([^\]]+)\]\((?!https?:|#)[^)]+\)/g, "$1");
}
