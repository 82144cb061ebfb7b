// Makes dist, the package quorate: the five programs, the libraries and the console's page.
// With --types it adds the libraries' declarations, which take as long again and only a pack needs.
import { spawnSync } from "node:child_process";
import {
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { build, type BuildOptions, type Plugin } from "rolldown";
import manifest from "../package.json" with { type: "json" };
import { chunksOf, licensesOf } from "./bundles.ts";

const root = join(import.meta.dirname, "..");
const dist = join(root, "dist");
const page = "packages/console/src/page";

/** The commands, with their sources. */
const programs = {
  quorate: "packages/server/src/main.ts",
  "quorate-agent": "packages/agent/src/main.ts",
  "quorate-aggregator": "packages/aggregator/src/main.ts",
  "quorate-exporter": "packages/exporter/src/main.ts",
  quoratectl: "packages/ctl/src/main.ts",
};

/** The libraries, with their sources. */
const libraries = {
  client: "packages/app/src/with-rule-store.ts",
  "server-testing": "packages/server/src/testing/test-cluster.ts",
};

/** Writes the commit into the version. An archive of git has it there already. */
const stamp: Plugin = {
  name: "stamp",
  transform: {
    filter: { id: /program.src.version\.ts$/ },
    handler: (code) => code.replace("$Format:%h$", (unknown) => commit() ?? unknown),
  },
};

const { quorate, quoratectl, ...servers } = programs;

const forNode: BuildOptions = {
  platform: "node",
  // No chunk may import a program.
  preserveEntrySignatures: "strict",
  // The root's dependencies are native, read files from their folders, or are large and rare.
  external: Object.keys(manifest.dependencies),
  // Node has getters for these globals, which would be called at every use.
  transform: {
    inject: Object.fromEntries(
      ["Buffer", "performance", "process"].map((name): [string, [string, string]] => [
        name,
        [join(root, ".scripts/globals.ts"), name],
      ]),
    ),
  },
  plugins: [stamp],
  checks: { bundlerTimings: false },
  output: {
    comments: { jsdoc: false },
    // V8 keeps each script's text, with two bytes for every character if one of them needs that.
    minify: {
      compress: false,
      mangle: false,
      codegen: { removeWhitespace: false, asciiOnly: true },
    },
  },
};

/** The servers and the libraries share their chunks, so that a process has each class once. */
const forServers: BuildOptions = {
  ...forNode,
  input: {
    ...servers,
    ...libraries,
    "test-cluster-host": "packages/server/src/testing/host-main.ts",
    "dry-run": "packages/operations/src/dry-run-main.ts",
  },
};

/** The shortest commands come with the start. */
const forCommands = alone({ quoratectl }, /ctl.src.(keys.(get|put|del)|lease.lease)\.ts$/);

/** A member that restarts is missed by its cluster. */
const forMember = alone({ quorate }, /server.src.(self-healing|node.node-surroundings)\.ts$/);

/**
 * A short start is spent mostly on loading. Built alone, a program starts from a few files where the
 * shared chunks would be dozens. It is CommonJS, because an `import` of one of Node's modules calls
 * all its getters, which load what Node has put off, such as WebCrypto.
 *
 * @param frequent - The modules that most starts import later. They share a file with their imports.
 */
function alone(input: Record<string, string>, frequent: RegExp): BuildOptions {
  return {
    ...forNode,
    input,
    preserveEntrySignatures: "allow-extension",
    output: {
      ...forNode.output,
      format: "cjs",
      entryFileNames: "[name].cjs",
      chunkFileNames: "[name]-[hash].cjs",
      // One other character would make V8 convert the whole file to two bytes for each.
      charset: "ascii",
      codeSplitting: {
        groups: [
          { name: "start", tags: ["$initial"] },
          { name: "frequent", test: frequent },
        ],
      },
    },
  };
}

const forBrowsers: BuildOptions = {
  input: { "console/main": `${page}/main.tsx` },
  // Packages that the page imports have other modules that need Node.
  external: /^node:/,
  treeshake: { moduleSideEffects: "no-external" },
  transform: {
    target: "es2023",
    define: { ruleSchema: read("packages/rules/schema/rules.schema.json") },
  },
  output: { minify: true, chunkFileNames: "console/[name].js" },
};

const parts = [forServers, forMember, forCommands, forBrowsers];
if (process.argv.includes("--types"))
  parts.push((await import("./declarations.ts")).declarationsOf(libraries));

const files = new Map<string, string>();
const bundles = await build(parts.map((options) => ({ ...options, cwd: root, write: false })));
const chunks = chunksOf(bundles);
for (const { fileName, code } of chunks) files.set(fileName, code);
files.set("LICENSE", licensesOf(chunks));
for (const name of ["index.html", "style.css", "icon.svg"])
  files.set(`console/${name}`, read(`${page}/${name}`));
files.set("bin/launch.js", read(".scripts/launch.js"));
for (const name of Object.keys(programs)) files.set(`bin/${name}.js`, launcherOf(name));
replaceDist(files);

function launcherOf(name: string): string {
  return `#!/usr/bin/env node
import { launch } from "./launch.js";

await launch("${name}", new URL("../", import.meta.url));
`;
}

/** Changes only the files that differ, each in one step: programs may be running from them. */
function replaceDist(files: ReadonlyMap<string, string>): void {
  for (const [name, text] of files) {
    const path = join(dist, name);
    if (existsSync(path) && readFileSync(path, "utf8") === text) continue;
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(`${path}.${process.pid}`, text, { mode: text.startsWith("#!") ? 0o755 : 0o644 });
    renameSync(`${path}.${process.pid}`, path);
  }
  for (const name of globSync("**/*.{js,cjs,ts}", { cwd: dist }))
    if (!files.has(name)) rmSync(join(dist, name), { force: true });
}

/** The commit of a clone. A container's build has no repository, and sets SOURCE_COMMIT. */
function commit(): string | undefined {
  // Without this check, a copy inside another repository would take that one's commit.
  if (!existsSync(join(root, ".git")))
    return /^[\da-f]{7}/.exec(process.env["SOURCE_COMMIT"] ?? "")?.[0];
  const git = (...words: string[]): string | undefined =>
    spawnSync("git", words, { cwd: root, encoding: "utf8" }).stdout?.trim();
  const hash = git("rev-parse", "--short", "HEAD");
  const status = ["--no-optional-locks", "-c", "core.fileMode=false", "status", "--porcelain"];
  return hash ? hash + (git(...status, "packages/*/src/*") ? "-dirty" : "") : undefined;
}

function read(path: string): string {
  return readFileSync(join(root, path), "utf8");
}
