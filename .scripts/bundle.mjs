// Makes one script of all that a program runs, and keeps beside it what V8 compiled of it: loading
// hundreds of files and compiling them took most of a start.
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { readFile } from "node:fs/promises";
import { isBuiltin, SourceMap } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Script } from "node:vm";
import { crc32 } from "node:zlib";
import { build } from "esbuild";

const root = fileURLToPath(new URL("../", import.meta.url));

/** The SDK, which only a program with tracing needs. */
const tracing = [
  "@opentelemetry/context-async-hooks",
  "@opentelemetry/core",
  "@opentelemetry/exporter-trace-otlp-grpc",
  "@opentelemetry/resources",
  "@opentelemetry/sdk-trace",
];
/** Large packages that only SigV4 needs. */
const signing = ["@aws-sdk/credential-providers", "@smithy/signature-v4"];

/**
 * Every entry point of another package leads to its sources, so that a bundle has each module once.
 */
const conditions = ["@quorate/source", "module"];

/**
 * Bundles take other packages from their sources, but only the compiled file names the commit.
 *
 * @type {import("esbuild").Plugin}
 */
const stamped = {
  name: "stamped",
  setup: (build) =>
    build.onLoad({ filter: /program.src.version\.ts$/ }, async () => ({
      contents: await readFile(join(root, "packages/program/dist/version.js")),
    })),
};

/**
 * Keeps the console's main entry point out of a bundle: it finds the page by its own path. The
 * option `external` would also exclude the console's server, which must share the bundle's error
 * classes.
 *
 * @type {import("esbuild").Plugin}
 */
const consoleSite = {
  name: "console-site",
  setup: (build) =>
    build.onResolve({ filter: /^@quorate\/console$/ }, ({ path }) => ({ path, external: true })),
};

/** Bundles the programs that the compiler or the lock file has changed since their last bundle. */
export async function bundlePrograms() {
  const inputs = [
    ...readdirSync(join(root, "packages")).map((name) => `packages/${name}/dist/.tsbuildinfo`),
    ...readdirSync(join(root, ".scripts")).map((name) => `.scripts/${name}`),
    ...["packages/program/dist/version.js", "packages/server/bin/run-bundle.js"],
    "node_modules/.package-lock.json",
  ];
  /** @param {string} path */
  const modifiedAt = (path) =>
    existsSync(join(root, path)) ? statSync(join(root, path)).mtimeMs : 0;
  const changedAt = Math.max(...inputs.map(modifiedAt));
  const bundles = {
    "server/dist/bundle/quorate.cjs": bundleServer,
    "ctl/dist/bundle/quoratectl.cjs": bundleCommandLine,
    "agent/dist/bundle/quorate.cjs": () => bundleService("agent", []),
    "aggregator/dist/bundle/quorate.cjs": () =>
      bundleService("aggregator", [
        ...signing,
        "@quorate/operations/child",
        "@quorate/server",
        "snappy",
      ]),
  };
  await Promise.all(
    Object.entries(bundles).flatMap(([path, bundle]) =>
      modifiedAt(`packages/${path}`) > changedAt ? [] : bundle(),
    ),
  );
}

async function bundleServer() {
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: ["packages/server/dist/main.js"],
    conditions,
    outfile: "quorate.cjs",
    bundle: true,
    write: false,
    sourcemap: "external",
    sourcesContent: false,
    platform: "node",
    target: "node26",
    format: "cjs",
    // The first two read files from their own folders.
    external: ["@grpc/grpc-js", "@node-rs/bcrypt", ...tracing, ...signing],
    // In the script, import() of these becomes require().
    supported: { "dynamic-import": false },
    // lmdb reads files, too, whose native part stays where it is installed: it is told its place.
    alias: { lmdb: join(root, "node_modules/lmdb/dist/index.cjs") },
    define: { __filename: "lmdbPath" },
    // Node has getters for these three globals, which would be called at every use.
    banner: {
      js: "(({ Buffer, performance, process }) => (function (require, findLmdb, module) { const lmdbPath = findLmdb();",
    },
    footer: { js: "return module.exports; }))(globalThis)" },
    plugins: [stamped],
    logLevel: "warning",
  });
  const exercise = fileURLToPath(new URL("exercise.mjs", import.meta.url));
  await saveBundle("server", outputFiles, (path) => [exercise, path]);
}

/**
 * Bundles a program that waits at its top level. That needs esbuild's format for ES modules, whose
 * output fits into an asynchronous function as long as it imports nothing.
 *
 * @param {string} name - The package.
 * @param {readonly string[]} own - What it must load from elsewhere, besides what all services do.
 */
async function bundleService(name, own) {
  const external = ["@grpc/grpc-js", "@opentelemetry/api", ...tracing, ...own];
  /** @type {import("esbuild").Plugin} */
  const required = {
    name: "required",
    setup(build) {
      build.onResolve({ filter: /^[^./]/ }, ({ path, kind }) => {
        if (!isBuiltin(path) && !external.includes(path)) return undefined;
        return kind === "require-call" ? { path, external: true } : { path, namespace: "required" };
      });
      build.onLoad({ filter: /^/, namespace: "required" }, ({ path }) => ({
        contents: `module.exports = require(${JSON.stringify(path)});`,
      }));
    },
  };
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: [`packages/${name}/dist/main.js`],
    conditions,
    outfile: "quorate.cjs",
    bundle: true,
    write: false,
    sourcemap: "external",
    sourcesContent: false,
    platform: "node",
    target: "node26",
    format: "esm",
    banner: { js: '(async function (require) { "use strict";' },
    footer: { js: "})" },
    plugins: [stamped, required],
    logLevel: "warning",
  });
  const folder = join(root, `packages/${name}/dist/bundle`);
  replaceFiles(folder, {
    "run-bundle.cjs": await readFile(join(root, "packages/server/bin/run-bundle.js")),
    "start.cjs": await readFile(new URL("service-loader.cjs", import.meta.url)),
  });
  // Printing the version loads all modules. V8's settings must stay those that a process starts
  // with.
  const exercise = `
    process.env = { QUORATE_NO_NODE_INTERNALS: "1" };
    const [runner, path] = process.argv.splice(1, 2, "quorate-${name}", "--version");
    process.once("exit", require(runner).runBundle(path).keepCompiled);`;
  await saveBundle(name, outputFiles, (path) => ["-e", exercise, `${folder}/run-bundle.cjs`, path]);
}

/**
 * Writes the files that `run-bundle.js` reads.
 *
 * @param {string} packageName
 * @param {readonly { text: string }[]} outputFiles - The source map and the script.
 * @param {(path: string) => string[]} exerciseOf - Arguments of a Node that runs the script, and
 *   keeps what V8 has compiled.
 */
async function saveBundle(packageName, outputFiles, exerciseOf) {
  const folder = join(root, `packages/${packageName}/dist/bundle`);
  const [map = "", code = ""] = outputFiles.map(({ text }) => text);
  const text = toScript(code);
  // V8 takes any script of the same length for the one that it has compiled.
  const name = createHash("sha256").update(text).digest("hex").slice(0, 16);
  mkdirSync(folder, { recursive: true });
  const made = join(folder, `${process.pid}.cjs`);
  writeFileSync(made, `//${name}\n${text}`);
  const isKept = ["cache", "json", "lines"].every((kind) =>
    existsSync(join(folder, `${name}.${kind}`)),
  );
  if (!isKept) {
    const { sources, lines } = placesOf(text, JSON.parse(map));
    writeFileSync(join(folder, `${name}.json`), JSON.stringify(sources));
    writeFileSync(join(folder, `${name}.lines`), Uint32Array.from(lines));
    // Without it the program starts as well, but more slowly.
    await promisify(execFile)(process.execPath, exerciseOf(made), {
      timeout: 120_000,
    }).catch((error) => {
      console.error(`Cannot keep what V8 compiles of ${packageName}: ${error.message}`);
    });
  }
  // In one step: others may start the program, or build, at the same time.
  renameSync(made, join(folder, "quorate.cjs"));
  for (const file of readdirSync(folder)) {
    const isOld = /\.(cache|json|lines)$/.test(file) && !file.startsWith(name);
    if (isOld) rmSync(join(folder, file), { force: true });
  }
}

/** Makes one script of the command line: loading its files took half of the time of a command. */
async function bundleCommandLine() {
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: ["packages/ctl/dist/main.js"],
    conditions,
    bundle: true,
    write: false,
    platform: "node",
    target: "node26",
    format: "cjs",
    external: [
      // They read files from their own folders; few commands need a member.
      ...["@grpc/grpc-js", "@quorate/operations/child", "@quorate/snapshot"],
      ...signing,
    ],
    supported: { "dynamic-import": false },
    banner: { js: "(function (require) {" },
    footer: { js: "})" },
    plugins: [stamped, consoleSite],
    logLevel: "warning",
  });
  const text = toScript(outputFiles[0]?.text ?? "");
  const compiled = new Script(text, { filename: "program.js" }).createCachedData();
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32LE(crc32(compiled, crc32(text)));
  replaceFiles(join(root, "packages/ctl/dist/bundle"), {
    "program.js": text,
    "program.cache": Buffer.concat([checksum, compiled]),
    "quoratectl.cjs": await readFile(new URL("command-line-loader.cjs", import.meta.url)),
  });
}

/**
 * Makes a bundle fit to be read as Latin-1, which halves its size in memory. Its lines keep their
 * numbers.
 *
 * @param {string} code
 */
function toScript(code) {
  // Regular expressions and comments may have other characters than ASCII.
  return code
    .replace(/^#!/, "//")
    .replace(/[^\0-\x7f]/g, (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/**
 * Writes each file in one step, since others may run it meanwhile.
 *
 * @param {string} folder
 * @param {Readonly<Record<string, string | Buffer>>} files
 */
function replaceFiles(folder, files) {
  mkdirSync(folder, { recursive: true });
  for (const [name, content] of Object.entries(files)) {
    writeFileSync(join(folder, `${process.pid}`), content);
    renameSync(join(folder, `${process.pid}`), join(folder, name));
  }
}

/** Makes the files that a browser loads for the console. */
export async function bundleConsole() {
  const page = "packages/console/src/page";
  await build({
    absWorkingDir: root,
    entryPoints: ["main.tsx", "editor.ts", "style.css", "index.html", "icon.svg"].map(
      (name) => `${page}/${name}`,
    ),
    outdir: "packages/console/dist/site",
    loader: { ".html": "copy", ".svg": "copy" },
    // The editor is loaded by the one page that has it.
    plugins: [
      {
        name: "editor",
        setup: (own) =>
          own.onResolve({ filter: /^\.\/editor\.ts$/ }, () => ({
            path: "./editor.js",
            external: true,
          })),
      },
    ],
    define: {
      ruleSchema: await readFile(join(root, "packages/rules/schema/rules.schema.json"), "utf8"),
    },
    bundle: true,
    minify: true,
    target: "es2023",
    format: "esm",
    logLevel: "warning",
  });
}

/**
 * @param {string} text
 * @param {import("node:module").SourceMapPayload} payload
 * @returns {{ sources: string[]; lines: number[] }} `lines` has two numbers for each line of the
 *   file: the index of its source, and the line there.
 */
function placesOf(text, payload) {
  const map = new SourceMap(payload);
  /** @type {string[]} */
  const sources = [];
  // The first line names the other files.
  const lines = [2 ** 32 - 1, 0];
  const { length } = text.split("\n");
  for (let line = 0; line < length; line++) {
    const entry = map.findEntry(line, Number.MAX_SAFE_INTEGER);
    const source = "originalSource" in entry ? entry.originalSource : "";
    if (!sources.includes(source)) sources.push(source);
    lines.push(sources.indexOf(source), "originalLine" in entry ? entry.originalLine + 1 : 0);
  }
  return { sources, lines };
}
