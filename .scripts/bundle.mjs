// Makes one script of all that a member runs, and keeps beside it what V8 compiled of it: loading
// hundreds of files and compiling them took most of a start.
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { SourceMap } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { Script } from "node:vm";
import { crc32 } from "node:zlib";
import { build } from "esbuild";

const root = fileURLToPath(new URL("../", import.meta.url));
const folder = join(root, "packages/server/dist/bundle");

/** Every entry point of another package leads to its sources, so that a bundle has each module once. */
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
 * Keeps the console's main entry point out of a bundle: it finds the page by its own path. The option
 * `external` would also exclude the console's server, which must share the bundle's error classes.
 *
 * @type {import("esbuild").Plugin}
 */
const consoleSite = {
  name: "console-site",
  setup: (build) =>
    build.onResolve({ filter: /^@quorate\/console$/ }, ({ path }) => ({ path, external: true })),
};

/** Bundles what the compiler has put into the folders `dist`. */
export async function bundleServer() {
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
    target: "node20",
    format: "cjs",
    external: [
      // They read files from their own folders.
      "@grpc/grpc-js",
      "@node-rs/bcrypt",
      // Only a member with tracing needs the SDK.
      "@opentelemetry/context-async-hooks",
      "@opentelemetry/core",
      "@opentelemetry/exporter-trace-otlp-grpc",
      "@opentelemetry/resources",
      "@opentelemetry/sdk-trace",
    ],
    // In the script, import() of these becomes require().
    supported: { "dynamic-import": false },
    // lmdb reads files, too, whose native part stays where it is installed: it is told its place.
    alias: { lmdb: join(root, "node_modules/lmdb/dist/index.cjs") },
    define: { __filename: "lmdbPath" },
    // Node has getters for these three globals, which would be called at every use.
    banner: {
      js: "(({ Buffer, performance, process }) => (function (require, lmdbPath, module) {",
    },
    footer: { js: "return module.exports; }))(globalThis)" },
    plugins: [stamped],
    logLevel: "warning",
  });
  const [map = "", code = ""] = outputFiles.map(({ text }) => text);
  // A line is as good as another: it keeps the numbers of those that follow.
  const text = code.replace(/^#!/, "//");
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
    const exercise = fileURLToPath(new URL("exercise.mjs", import.meta.url));
    // Without it a member starts as well, but more slowly.
    await promisify(execFile)(process.execPath, [exercise, made], {
      timeout: 120_000,
    }).catch((error) => {
      console.error(`Cannot keep what V8 compiles of a member: ${error.message}`);
    });
  }
  // In one step: others may start a member, or build, at the same time.
  renameSync(made, join(folder, "quorate.cjs"));
  for (const file of readdirSync(folder)) {
    const isOld = /\.(cache|json|lines)$/.test(file) && !file.startsWith(name);
    if (isOld) rmSync(join(folder, file), { force: true });
  }
}

/** Makes one script of the command line: loading its files took half of the time of a command. */
export async function bundleCommandLine() {
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: ["packages/ctl/dist/main.js"],
    conditions,
    bundle: true,
    write: false,
    platform: "node",
    target: "node20",
    format: "cjs",
    external: [
      // They read files from their own folders; few commands need a member.
      ...["@grpc/grpc-js", "@quorate/operations/child", "@quorate/snapshot", "snappy"],
      // They are large, and only SigV4 needs them.
      ...["@aws-sdk/credential-providers", "@smithy/signature-v4"],
    ],
    supported: { "dynamic-import": false },
    banner: { js: "(function (require) {" },
    footer: { js: "})" },
    plugins: [stamped, consoleSite],
    logLevel: "warning",
  });
  // Regular expressions and comments may have other characters than ASCII, which double its size.
  const text = (outputFiles[0]?.text ?? "")
    .replace(/^#!/, "//")
    .replace(/[^\0-\x7f]/g, (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, "0")}`);
  const compiled = new Script(text, { filename: "program.js" }).createCachedData();
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32LE(crc32(compiled, crc32(text)));
  const files = {
    "program.js": text,
    "program.cache": Buffer.concat([checksum, compiled]),
    "quoratectl.cjs": await readFile(new URL("command-line-loader.cjs", import.meta.url)),
  };
  const target = join(root, "packages/ctl/dist/bundle");
  mkdirSync(target, { recursive: true });
  for (const [name, content] of Object.entries(files)) {
    // In one step: others may run it meanwhile.
    writeFileSync(join(target, `${process.pid}`), content);
    renameSync(join(target, `${process.pid}`), join(target, name));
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
 * Bundles test files with the sources that they import: loading those one by one took up to two
 * seconds of processor time a file.
 *
 * @param {string[]} paths - Relative to the repository.
 * @param {string} outdir
 * @returns {Promise<string[]>} What to run in their place.
 */
export async function bundleTests(paths, outdir) {
  // Node runs files in the order of their names. Those of whole programs take longest: they begin.
  const entryPoints = paths.map((path) => ({
    in: path,
    out: `${path.startsWith("test/") ? 1 : 2}/${path.replace(/\.ts$/, "")}`,
  }));
  await build({
    absWorkingDir: root,
    entryPoints,
    outdir,
    bundle: true,
    splitting: true,
    chunkNames: "chunks/[hash]",
    sourcemap: true,
    sourcesContent: false,
    platform: "node",
    target: "es2023",
    format: "esm",
    conditions: ["@quorate/source"],
    plugins: [{ name: "tests", setup: keepPlaces }],
    logLevel: "warning",
  });
  return entryPoints.map(({ out }) => join(outdir, `${out}.js`));
}

/**
 * Leaves installed packages where they are, and sources the path that they know of themselves.
 *
 * @param {import("esbuild").PluginBuild} build
 */
function keepPlaces(build) {
  build.onResolve({ filter: /^[^./]/ }, ({ path }) =>
    path.startsWith("@quorate/") ? undefined : { path, external: true },
  );
  build.onLoad({ filter: /\.(ts|mjs)$/ }, async ({ path }) => {
    const contents = (await readFile(path, "utf8"))
      .replaceAll("import.meta.url", JSON.stringify(pathToFileURL(path).href))
      .replaceAll("import.meta.dirname", JSON.stringify(dirname(path)));
    return { contents, loader: path.endsWith(".ts") ? "ts" : "js" };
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
