import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { describeEnd } from "./watchdog.ts";

for (const [name, run, expected] of [
  // The loop ends at ten times the limit, so that a broken watchdog fails the test.
  ["an endless loop is ended", "while (process.cpuUsage().user < 1e7);", /steps do not go on/],
  [
    "a run that gets no processor time goes on",
    "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_500); process.exit(7);",
    /code 7/,
  ],
  ["a run that waits for nothing ends", "await new Promise(() => {});", /code 0/],
] as const)
  test(`${name} (D12)`, async () => {
    const program = `import("${new URL("watchdog.ts", import.meta.url).href}").then((watchdog) => {
      process.on("message", () => {});
      watchdog.startWatchdog(1_000);
      watchdog.orExit((async () => { ${run} })());
    })`;
    const child = spawn(process.execPath, ["--eval", program], {
      stdio: ["ignore", "ignore", "inherit", "ipc"],
      timeout: 300_000,
    });
    const [code, signal] = await once(child, "exit");
    assert.match(describeEnd(code, signal), expected);
  });
