// Bundles test files with the sources that they import: loading those one by one took up to two
// seconds of processor time a file.
import { existsSync, readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { SourceMap } from "node:module";
import { dirname, join, relative } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "esbuild";
import { root } from "./tiers.mjs";

/**
 * Writes `PATH.js` below `outdir` for each `PATH.ts`.
 *
 * @param {readonly string[]} paths - Relative to the repository.
 * @param {string} outdir
 */
export async function bundleTests(paths, outdir) {
  await build({
    absWorkingDir: root,
    entryPoints: paths.map((path) => ({ in: path, out: path.replace(/\.ts$/, "") })),
    outdir,
    bundle: true,
    splitting: true,
    chunkNames: "chunks/[hash]",
    sourcemap: "external",
    sourcesContent: false,
    platform: "node",
    target: "node26",
    format: "esm",
    conditions: ["@quorate/source"],
    plugins: [{ name: "tests", setup: keepPlaces }],
    logLevel: "warning",
  });
}

/**
 * Replaces the places in bundles that a text names with those in the sources. Node could do so for
 * every error as it is made, but fuzzers and the simulation make millions.
 *
 * @param {string} text
 */
export function withSourcePlaces(text) {
  /** @type {Map<string, SourceMap>} */
  const maps = new Map();
  return text.replaceAll(/(file:\/\/[^\s():]+\.js):(\d+):(\d+)/g, (place, url, line, column) => {
    const path = `${fileURLToPath(url)}.map`;
    if (!existsSync(path)) return place;
    const map = maps.get(path) ?? new SourceMap(JSON.parse(readFileSync(path, "utf8")));
    maps.set(path, map);
    const entry = map.findEntry(line - 1, column - 1);
    if (!("originalSource" in entry)) return place;
    const source = relative(root, join(dirname(path), entry.originalSource));
    return `${source}:${entry.originalLine + 1}:${entry.originalColumn + 1}`;
  });
}

/**
 * Leaves installed packages where they are, and sources the path that they know of themselves.
 *
 * @param {import("esbuild").PluginBuild} build
 */
function keepPlaces(build) {
  const declarations = new URL("declarations.mjs", import.meta.url).href;
  build.onResolve({ filter: /^[^./]/ }, ({ path }) => {
    if (path.startsWith("@quorate/")) return undefined;
    return { path: path === "node:test" ? declarations : path, external: true };
  });
  build.onLoad({ filter: /\.(ts|mjs)$/ }, async ({ path }) => {
    const contents = (await readFile(path, "utf8"))
      .replaceAll("import.meta.url", JSON.stringify(pathToFileURL(path).href))
      .replaceAll("import.meta.dirname", JSON.stringify(dirname(path)));
    return { contents, loader: path.endsWith(".ts") ? "ts" : "js" };
  });
}
