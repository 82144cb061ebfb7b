// `node --test-reporter=./events.mjs worker.mjs STARTS_PROGRAMS BUNDLE...` runs test files one
// after the other. Sharing a process saves loading the same code, and compiling it, for each of
// them.
import { ChildProcess } from "node:child_process";
import { readFileSync } from "node:fs";
import { describe, mock, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { load } from "./declarations.mjs";
import { lineOf, started } from "./events.mjs";

const [mayStartPrograms, ...bundles] = process.argv.splice(2);
if (mayStartPrograms !== "true") forbidPrograms();

for (const [index, bundle] of bundles.entries()) {
  const declare = await load(pathToFileURL(bundle).href).catch((error) => () => {
    void test("the file loads", () => {
      throw error;
    });
  });
  void describe(`#${index}`, declare);
  // The promise of a suite does not wait for it. That of the next test does.
  await test("#end", () => mock.reset());
  // The results must be written before the next file, which may end the process.
  await started.then(() => setImmediate());
  process.stdout.write(lineOf({ kind: "end", file: index, seconds: processorSeconds() }));
}

/**
 * The processor time of this process so far; on Linux with that of its children that have ended.
 */
function processorSeconds() {
  const { user, system } = process.cpuUsage();
  const stat = process.platform === "linux" ? readFileSync("/proc/self/stat", "utf8") : "";
  const [ticks = 0, systemTicks = 0] = stat.split(") ").at(-1)?.split(" ").slice(13) ?? [];
  return (user + system) / 1e6 + (Number(ticks) + Number(systemTicks)) / 100;
}

/** Makes starting a built program an error: without a build it would be missing or outdated. */
function forbidPrograms() {
  const start = Reflect.get(ChildProcess.prototype, "spawn");
  /** @this {ChildProcess} @param {{ args: string[] }} options */
  function guarded(options) {
    const program = options.args.find((word) =>
      /bin\/quorate[\w.-]*$|packages\/[\w-]+\/dist\//.test(word),
    );
    if (program === undefined) return start.call(this, options);
    throw new Error(
      `Cannot start ${program} in this tier: move the test to a folder "integration"`,
    );
  }
  Reflect.set(ChildProcess.prototype, "spawn", guarded);
}
