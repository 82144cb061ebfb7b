// Loaded before the tests that start no programs.
import { ChildProcess } from "node:child_process";

// A forked process would take over `--test`, and look for tests of its own.
process.execArgv.length = 0;

// Without a build, a program would be missing or outdated.
const start = Reflect.get(ChildProcess.prototype, "spawn");
function guarded(this: ChildProcess, options: { args: string[] }): unknown {
  const program = options.args.find((word) => /bin\/quorate[\w.-]*$/.test(word));
  if (program === undefined) return start.call(this, options);
  throw new Error(`Cannot start ${program} in this tier: move the test to a folder "integration"`);
}
Reflect.set(ChildProcess.prototype, "spawn", guarded);
