// Starts a program that was built. The build copies this file into dist/bin. It is JavaScript, so
// that a Node that is too old gets a sentence in place of a syntax error.

const floor = "26.15";

/** Ends the process unless its Node is new enough. */
export function requireNode() {
  const { node } = process.versions;
  const numbers = (/** @type {string} */ version) => version.split(".").map(Number);
  const [[major = 0, minor = 0], [majorMin = 0, minorMin = 0]] = [numbers(node), numbers(floor)];
  if (major > majorMin || (major === majorMin && minor >= minorMin)) return;
  fail(`Cannot run on Node ${node}: Quorate needs Node >=${floor} (see https://nodejs.org).`);
}

/**
 * @param {string} name - The program's command.
 * @param {URL} folder - The folder of the built files.
 */
export async function launch(name, folder) {
  requireNode();
  // An "import" of these would call all their getters, which load much more of Node.
  const { existsSync } = process.getBuiltinModule("node:fs");
  const module = process.getBuiltinModule("node:module");
  const { fileURLToPath } = process.getBuiltinModule("node:url");
  const isCommonJs = name === "quorate" || name === "quoratectl";
  const program = new URL(`${name}.${isCommonJs ? "cjs" : "js"}`, folder);
  if (!existsSync(program)) {
    const clone = fileURLToPath(new URL("..", folder));
    fail(`Cannot run ${name}: it is not built; type npm run build in ${clone}`);
  }
  // NODE_COMPILE_CACHE comes first. Node's own default lies in /tmp, where others could plant code.
  const { HOME, XDG_CACHE_HOME = HOME && `${HOME}/.cache` } = process.env;
  if (XDG_CACHE_HOME) module.enableCompileCache(`${XDG_CACHE_HOME}/quorate`);
  // Node writes the cache at exit, which a program that is killed never reaches.
  setTimeout(module.flushCompileCache, 10_000).unref();
  if (isCommonJs) module.createRequire(program)(fileURLToPath(program));
  else await import(program.href);
}

/**
 * @param {string} sentence
 * @returns {never}
 */
function fail(sentence) {
  console.error(sentence);
  process.exit(1);
}
