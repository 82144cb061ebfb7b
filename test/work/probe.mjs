// Loaded before a program that `counted-programs.ts` starts. The process stands still until it gets
// an order on descriptor 3. An order and its response are one line of JSON each.
import { createHook } from "node:async_hooks";
import fs from "node:fs";
import { PerformanceObserver } from "node:perf_hooks";
import { startCounting, takeCounters, takeWork } from "./block-counts.mjs";
import { driveClock, fireNextTimer } from "./driven-clock.mjs";

const line = Buffer.alloc(64);
let callbacks = 0;

function obey() {
  const length = fs.readSync(3, line);
  // The test has ended.
  if (length === 0) process.kill(process.pid, "SIGKILL");
  const order = JSON.parse(line.toString("utf8", 0, length));
  if (order === "take") respond(takeWork());
  else if (order === "forget") respond(takeCounters().length);
  else run(order, false);
}

/** @param {unknown} response */
function respond(response) {
  fs.writeFileSync(3, `${JSON.stringify(response)}\n`);
  obey();
}

/**
 * Lets the program run until it has nothing left to do at that time, and responds whether it did
 * anything.
 *
 * @param {number} untilMillis
 * @param {boolean} hasWorked
 */
function run(untilMillis, hasWorked) {
  callbacks = 0;
  // Node's pool has one thread here, so this call ends after all that the program has given to it.
  fs.access(".", () =>
    setImmediate(() => {
      // Two of the callbacks are these.
      if (callbacks > 2 || fireNextTimer(untilMillis)) run(untilMillis, true);
      else respond(hasWorked);
    }),
  );
}

// What shares a sync would depend on the disk, and how often an observer is called on the garbage
// collector.
Object.assign(fs, {
  fdatasync: (/** @type {number} */ _file, /** @type {(error: null) => void} */ done) =>
    setImmediate(done, null),
  fdatasyncSync: () => undefined,
});
PerformanceObserver.prototype.observe = () => undefined;
const { searchParams } = new URL(import.meta.url);
driveClock(Number(searchParams.get("millis")), Number(searchParams.get("seed")));
createHook({ before: () => void callbacks++ }).enable();
startCounting();
obey();
