// What bundled tests get for `node:test`. Node's runner takes the hooks at the top of a file for
// those of the whole process. So they are held back while the file loads, and declared in a suite
// of its own.
import * as runner from "node:test";

/** @type {(() => unknown)[] | undefined} */
let held;

/**
 * Loads a file, and returns the function that declares its tests and hooks.
 *
 * @param {string} url
 */
export async function load(url) {
  /** @type {(() => unknown)[]} */
  const declarations = (held = []);
  await import(url).finally(() => (held = undefined));
  return () => declarations.forEach((declare) => declare());
}

/**
 * @template {(...given: any[]) => unknown} Declare
 * @param {Declare} declare
 * @returns {Declare}
 */
function holding(declare) {
  return new Proxy(declare, {
    apply: (_, self, given) =>
      held === undefined ? declare.apply(self, given) : void held.push(() => declare(...given)),
  });
}

export const [test, it] = [holding(runner.test), holding(runner.it)];
export const [describe, suite] = [holding(runner.describe), holding(runner.suite)];
export const [before, after] = [holding(runner.before), holding(runner.after)];
export const [beforeEach, afterEach] = [holding(runner.beforeEach), holding(runner.afterEach)];
export const { mock } = runner;
