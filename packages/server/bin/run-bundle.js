// Runs what .scripts/bundle.mjs made: one script instead of hundreds of files.
// The agent and the aggregator get a copy of this file beside their scripts.
const {
  existsSync,
  openSync,
  readFileSync,
  readSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} = require("node:fs");
const { join } = require("node:path");
const vm = require("node:vm");
const { crc32 } = require("node:zlib");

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
  const cachedData = readCache(cache);
  const script = new vm.Script(text, { filename, ...(cachedData && { cachedData }) });
  nameSources(join(path, "..", name));
  // Only a member exports it. The other programs keep their code before they tune V8.
  const { withV8Defaults = (/** @type {() => Buffer} */ work) => work() } =
    script.runInThisContext()(require, findLmdb, {});
  return {
    isCompiledAnew: script.cachedDataRejected !== false,
    keepCompiled: () => {
      const compiled = withV8Defaults(() => script.createCachedData());
      const made = `${cache}.${process.pid}`;
      const checksum = Buffer.alloc(4);
      checksum.writeUInt32LE(crc32(compiled));
      try {
        writeFileSync(made, Buffer.concat([compiled, checksum]));
        renameSync(made, cache);
      } finally {
        rmSync(made, { force: true });
      }
    },
  };
};

/**
 * Reads compiled code, unless the checksum at its end is wrong. V8 checks only the header, and
 * crashes on damage behind it.
 *
 * @param {string} path
 */
function readCache(path) {
  const file = readIfThere(path);
  if (file === undefined || file.length <= 4) return undefined;
  const compiled = file.subarray(0, -4);
  return crc32(compiled) === file.readUInt32LE(compiled.length) ? compiled : undefined;
}

/** Replaces `require.resolve("lmdb")`, which takes a thirtieth of a start to read how packages export. */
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
      try {
        sources = JSON.parse(readFileSync(`${path}.json`, "utf8"));
        // Only the lines that are asked for are read: all of them have half a megabyte.
        lines = openSync(`${path}.lines`, "r");
      } catch {
        // If either file is missing or damaged, traces show the lines of the bundle.
        sources = [];
      }
    }
    const calls = frames.map((frame) => {
      const call = `\n    at ${String(frame)}`;
      const line = frame.getLineNumber() ?? 0;
      if (frame.getFileName() !== filename || lines < 0) return call;
      if (line < 1 || readSync(lines, place, 0, 8, (line - 1) * 8) < 8) return call;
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
