// Runs what .scripts/bundle.mjs made: one script instead of hundreds of files.
const {
  existsSync,
  openSync,
  readFileSync,
  readSync,
  realpathSync,
  renameSync,
  writeFileSync,
} = require("node:fs");
const { join } = require("node:path");
const vm = require("node:vm");

// What V8 has compiled goes by the name that the script had then, wherever it is installed.
const filename = "quorate.cjs";

/**
 * @param {string} path - Of the script; beside it are files that its first line names.
 * @returns {{ isCompiledAnew: boolean; keepCompiled: () => void }} `keepCompiled` stores what V8 has
 *   compiled so far, for later starts with this version of Node.
 */
exports.runBundle = (path) => {
  const text = readFileSync(path, "latin1");
  const name = text.slice(2, text.indexOf("\n"));
  // What V8 compiled before. Another version of V8 refuses it and compiles anew.
  const cache = join(path, "..", `${name}.cache`);
  const cachedData = readIfThere(cache);
  const script = new vm.Script(text, { filename, ...(cachedData && { cachedData }) });
  nameSources(join(path, "..", name));
  const { withV8Defaults } = script.runInThisContext()(require, findLmdb(), {});
  return {
    isCompiledAnew: script.cachedDataRejected !== false,
    keepCompiled: () => {
      const compiled = withV8Defaults(() => script.createCachedData());
      const made = `${cache}.${process.pid}`;
      writeFileSync(made, compiled);
      renameSync(made, cache);
    },
  };
};

/** As `require.resolve("lmdb")`, which takes a thirtieth of a start to read how packages export. */
function findLmdb() {
  const places = require.resolve.paths("lmdb") ?? [];
  const found = places.map((place) => join(place, "lmdb/dist/index.cjs")).find(existsSync);
  return found === undefined ? require.resolve("lmdb") : realpathSync.native(found);
}

/**
 * Puts source files and their lines into stack traces, from which log lines take their `caller`.
 *
 * @param {string} path - Without the endings ".json", for the names of the sources, and ".lines".
 */
function nameSources(path) {
  /** @type {string[] | undefined} */
  let sources;
  let lines = -1;
  const place = new Uint32Array(2);
  Error.prepareStackTrace = (error, frames) => {
    if (sources === undefined) {
      sources = JSON.parse(String(readIfThere(`${path}.json`) ?? "[]"));
      // Only the lines that are asked for are read: all of them have half a megabyte.
      if (existsSync(`${path}.lines`)) lines = openSync(`${path}.lines`, "r");
    }
    const calls = frames.map((frame) => {
      const call = `\n    at ${String(frame)}`;
      const line = frame.getLineNumber() ?? 0;
      if (frame.getFileName() !== filename || lines < 0) return call;
      readSync(lines, place, 0, 8, (line - 1) * 8);
      const source = sources?.[place[0] ?? -1];
      return source ? call.replace(`${filename}:${line}`, `${source}:${place[1]}`) : call;
    });
    return Error.prototype.toString.call(error) + calls.join("");
  };
}

/** @param {string} path */
function readIfThere(path) {
  try {
    return readFileSync(path);
  } catch {
    return undefined;
  }
}
