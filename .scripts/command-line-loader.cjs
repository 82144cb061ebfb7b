// Becomes dist/bundle/quoratectl.cjs of @quorate/ctl. It runs the script beside it with what V8 has
// compiled of that before, which saves parsing it. Another version of V8 compiles anew.
const { readFileSync } = require("node:fs");
const { join } = require("node:path");
const { setFlagsFromString } = require("node:v8");
const { Script } = require("node:vm");
const { crc32 } = require("node:zlib");

// The heap has its limit by now. V8 takes no stored code, not even Node's, while any setting is
// changed.
if (process.execArgv.some((word) => word.startsWith("--max-old-space-size=")))
  setFlagsFromString("--max-old-space-size=0");

const filename = "program.js";
const source = readFileSync(join(__dirname, filename));
const cachedData = readCache();
const script = new Script(source.toString("latin1"), {
  filename,
  ...(cachedData && { cachedData }),
});
script.runInThisContext()(require);

/**
 * V8 takes any script of the same length for the one that it has compiled, and crashes on damage.
 */
function readCache() {
  try {
    const file = readFileSync(join(__dirname, "program.cache"));
    const compiled = file.subarray(4);
    return crc32(compiled, crc32(source)) === file.readUInt32LE(0) ? compiled : undefined;
  } catch {
    return undefined;
  }
}
