// Runs test files in worker processes, and collects their results.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { marker } from "./events.mjs";
import { root, startsPrograms, tierOf } from "./tiers.mjs";

/**
 * A process in which no test ends for so long hangs. One nightly test watches pods for 15 minutes.
 */
const hangSeconds = { usual: 900, nightly: 1_200 };
/** How long a process may take to end after its last file. */
const exitSeconds = 60;
/** A package with more files is divided, so that the cores end at about the same time. */
const sharedFilesMax = 32;
const keptLines = 60;
/**
 * Settings of V8 for tests of logic. Their code runs too briefly to repay costly compilation, and
 * the other cores are busy with other tests. Together these save a seventh of the processor time.
 */
const thriftyV8 = [
  "--single-threaded-gc",
  "--min-semi-space-size=16",
  "--max-inlined-bytecode-size-cumulative=200",
];

/**
 * @typedef {object} Result
 * @property {string} path
 * @property {"waiting" | "running" | "ended"} state
 * @property {number} passed
 * @property {number} skipped
 * @property {{ name: string; error: string }[]} failures
 * @property {string[]} output - The last lines that the file has printed.
 * @property {number} seconds - By the clock.
 * @property {number} processorSeconds
 */

/**
 * @typedef {object} Settings
 * @property {string} bundles - The folder of the bundled files.
 * @property {readonly string[]} options - For Node.
 * @property {NodeJS.ProcessEnv} env
 * @property {number} processes
 * @property {boolean} isMeasuring - If so, each file gets a process of its own.
 * @property {(result: Result, event: import("./events.mjs").Event) => void} onEvent
 */

/** @type {Set<import("node:child_process").ChildProcess>} */
const workers = new Set();
process.once("exit", () => workers.forEach((worker) => worker.kill()));

/**
 * The result of a file that has yet to run.
 *
 * @param {string} path
 * @returns {Result}
 */
export function resultOf(path) {
  const counts = { passed: 0, skipped: 0, seconds: 0, processorSeconds: 0 };
  return { path, state: "waiting", failures: [], output: [], ...counts };
}

/**
 * Runs the files of `results`, and fills those in.
 *
 * @param {readonly Result[]} results
 * @param {Settings} settings
 */
export async function runFiles(results, settings) {
  const queue = settings.isMeasuring ? results.map((result) => [result]) : groupsOf(results);
  const work = async () => {
    for (let group = queue.shift(); group !== undefined; group = queue.shift()) {
      await runGroup(group, settings);
      // A file has ended the process. The rest get another.
      const rest = group.filter(({ state }) => state === "waiting");
      if (rest.length > 0) queue.unshift(rest);
    }
  };
  await Promise.all(Array.from({ length: settings.processes }, work));
}

/**
 * Files that start no programs share a process with the others of their package or folder. The
 * groups depend only on the paths, so the same command has the same files meet again.
 *
 * @param {readonly Result[]} results
 */
function groupsOf(results) {
  /** @type {Map<string, Result[]>} */
  const groups = new Map();
  for (const result of results) {
    const { path } = result;
    const key = startsPrograms(path) ? path : `${tierOf(path)} ${path.split("/", 2).join("/")}`;
    groups.set(key, [...(groups.get(key) ?? []), result]);
  }
  const parts = [...groups.values()].flatMap((group) => {
    const count = Math.ceil(group.length / sharedFilesMax);
    /** @param {number} part */
    const edge = (part) => Math.round((part * group.length) / count);
    return Array.from({ length: count }, (_, part) => group.slice(edge(part), edge(part + 1)));
  });
  // What takes longest begins: tests of the whole system, then large groups.
  /** @param {Result[]} group */
  const weight = (group) => (group[0]?.path.startsWith("packages/") ? group.length : 1_000);
  return parts.toSorted((one, other) => weight(other) - weight(one));
}

/**
 * @param {readonly Result[]} group
 * @param {Settings} settings
 */
async function runGroup(group, { bundles, options, env, isMeasuring, onEvent }) {
  let [current] = group;
  if (current === undefined) return;
  const words = [
    ...(tierOf(current.path) === "logic" && !isMeasuring ? thriftyV8 : []),
    ...[`--test-reporter=${new URL("events.mjs", import.meta.url).href}`, ...options],
    ...[fileURLToPath(new URL("worker.mjs", import.meta.url)), `${startsPrograms(current.path)}`],
    ...group.map(({ path }) => join(bundles, path.replace(/\.ts$/, ".js"))),
  ];
  const worker = spawn(process.execPath, words, {
    cwd: root,
    env,
    stdio: ["ignore", "pipe", "pipe"],
  });
  workers.add(worker);
  current.state = "running";
  let begunMillis = performance.now();
  let usedSeconds = 0;
  let trouble = "";
  /** @param {number} seconds @param {string} how */
  const endAfter = (seconds, how) =>
    setTimeout(() => {
      // SIGTERM lets it end its programs, but does not reach one that is stuck in a loop.
      worker.kill();
      trouble = how;
      setTimeout(() => worker.kill("SIGKILL"), 10_000).unref();
    }, seconds * 1_000).unref();
  const patience = hangSeconds[tierOf(current.path) === "nightly" ? "nightly" : "usual"];
  const hang = endAfter(patience, `hung for ${patience} s`);

  /** @param {import("./events.mjs").Event} event */
  const record = (event) => {
    const result = ("file" in event ? group[event.file] : undefined) ?? current;
    if (result === undefined) return;
    if (event.kind === "passed" || event.kind === "skipped") result[event.kind]++;
    if (event.kind === "failed") result.failures.push(event);
    if (event.kind === "note") result.output = [...result.output, event.text].slice(-keptLines);
    else hang.refresh();
    if (event.kind === "end") {
      result.state = "ended";
      result.seconds = (performance.now() - begunMillis) / 1_000;
      result.processorSeconds = event.seconds - usedSeconds;
      begunMillis = performance.now();
      usedSeconds = event.seconds;
      current = group[event.file + 1] ?? result;
      if (current !== result) current.state = "running";
      else endAfter(exitSeconds, "not ended, because a test has left something open");
    }
    onEvent(result, event);
  };
  for (const input of [worker.stdout, worker.stderr]) {
    createInterface({ input }).on("line", (line) => {
      const [text = "", event] = line.split(new RegExp(`${marker}(?=\\{"kind":)`));
      if (text !== "") record({ kind: "note", text });
      if (event !== undefined) record(JSON.parse(event));
    });
  }
  const closed = once(worker, "close");
  const [code, signal] = await once(worker, "exit");
  // A program that the tests have left behind may hold the pipes open.
  await Promise.race([closed, delay(10_000, undefined, { ref: false })]);
  for (const pipe of [worker.stdout, worker.stderr]) pipe.destroy();
  clearTimeout(hang);
  workers.delete(worker);

  const isExplained = code === 1 && group.some(({ failures }) => failures.length > 0);
  if (group.every(({ state }) => state === "ended") && (code === 0 || isExplained)) return;
  const how = trouble || `ended with ${signal ?? `code ${code}`}`;
  const others = group.length > 1 ? ", which earlier files of its package have shared," : "";
  const file = group.indexOf(current);
  record({ kind: "failed", file, name: "the process", error: `The process${others} has ${how}.` });
  current.state = "ended";
  current.seconds ||= (performance.now() - begunMillis) / 1_000;
}
