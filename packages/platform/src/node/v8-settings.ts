/**
 * How a program under load tunes V8.
 *
 * V8 refuses stored code that was compiled under other settings. Node's own modules come with such
 * code, so a member starts with the defaults, and stores its own code under the defaults, too.
 */
import { performance, PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { canUseInternals } from "./internals.ts";

/** V8 complains of settings that it does not know. */
const nodeMajor = Number.parseInt(process.versions.node);

/** A request passes many small functions: V8 may merge twice as much of them into one. */
const inlining = { flag: "max-inlined-bytecode-size-cumulative", default: 920, tuned: 2_000 };

/**
 * Node 20 has only the costly optimizing compiler, and runs it after a few hundred calls of a
 * function. Under a light load, compiling would take more time than the program itself. So unless
 * the program is busy, this setting makes V8 wait for thousands of calls, as later versions do.
 */
const patience = { flag: "ticks-before-optimization", default: 3, tuned: 3, light: 40 };
let lastLoad = performance.eventLoopUtilization();

/**
 * Under load V8 doubles its space for new objects now and then. With larger steps a busy member
 * soon collects garbage less often. V8 stops at 32 MiB in Node 20, but only at 128 MiB in Node 24.
 */
const growth = { flag: "semi-space-growth-factor", default: 2, tuned: 8 };
let young = { maxBytes: 32 * 1024 * 1024, maxFactor: growth.tuned };
/**
 * A collection of new objects takes longer in a large heap, so their space may reach this share of
 * it.
 */
const youngShare = 1 / 24;
let oldBytes = 0;
/** The size from which marking a heap costs more than the memory that it frees is worth. */
const largeHeapBytes = 256 * 1024 * 1024;

const settings = [
  inlining,
  ...(nodeMajor < 22 ? [patience] : []),
  growth,
  // The members of a busy cluster make little garbage each, so V8 lets their heaps hardly grow and
  // collects all of it once or twice a second. With three times what is in use, it is seldom due.
  { flag: "heap-growing-percent", default: 0, tuned: 200 },
  // Once most objects from one place in the code have survived a collection, V8 makes all later
  // ones as old objects. Log entries would then keep their bytes until it collects all garbage.
  { flag: "allocation-site-pretenuring", default: true, tuned: false },
  // Objects that live for one request, such as readers, are often all gone when V8 collects
  // garbage. It would then forget their shape, and with it the optimized code of all functions that
  // use them.
  { flag: "retain-maps-for-n-gc", default: 2, tuned: 1_000_000 },
  // When V8 finds a process idle, it gives memory back and forgets those shapes all the same. It
  // may look once a minute, so that a member whose load comes in bursts keeps its optimized code.
  ...(nodeMajor >= 26 ? [{ flag: "memory-reducer-delay-ms", default: 8_000, tuned: 60_000 }] : []),
] as const;

let isTuned = false;

/**
 * Tunes V8 for serving. Call it once the program has loaded its code.
 *
 * @param headroomBytes - For a program whose heap may be large, but that makes little garbage: all
 *   garbage is collected when the heap has grown by so much, or by a fifth.
 * @param load - `light` for a program that is busy only in short bursts.
 */
export function tuneV8(headroomBytes?: number, load: "light" | "varying" = "varying"): void {
  if (!canUseInternals) return;
  if (load === "light") patience.tuned = patience.light;
  isTuned = true;
  apply("tuned");
  boundYoungSpace();
  new PerformanceObserver(boundYoungSpace).observe({ type: "gc" });
  if (nodeMajor < 22 && load === "varying")
    new PerformanceObserver(followLoad).observe({ type: "gc" });
  if (headroomBytes === undefined) return;
  setInterval(() => {
    oldBytes = getHeapSpaceStatistics()
      .filter(({ space_name: name }) => !name.startsWith("new_"))
      .reduce((sum, space) => sum + space.space_used_size, 0);
    const percent = Math.max(20, Math.round((100 * headroomBytes) / oldBytes));
    setFlagsFromString(`--heap-growing-percent=${percent}`);
    // Otherwise each 64 MiB of buffers that have outlived a request make V8 mark the whole heap.
    if (nodeMajor === 24 && oldBytes > largeHeapBytes)
      setFlagsFromString("--external-memory-accounted-in-global-limit");
  }, 2_000).unref();
}

/**
 * Sets the next step of the space for new objects, because V8 reads its own limit only when the
 * process starts. It is called between turns of the event loop, so a long turn can take the space
 * further.
 */
function boundYoungSpace(): void {
  const space = getHeapSpaceStatistics().find(({ space_name: name }) => name === "new_space");
  // The space has two halves. `space_size` leaves out the empty one when V8 has freed it for a
  // moment.
  const halfBytes = space === undefined ? 0 : space.space_used_size + space.space_available_size;
  const roomIn = (bytes: number): number => Math.floor(bytes / (2 * halfBytes || 1));
  const own = Math.min(young.maxFactor, roomIn(young.maxBytes));
  const factor = Math.max(1, own, Math.min(growth.default, roomIn(youngShare * oldBytes)));
  if (factor === growth.tuned) return;
  growth.tuned = factor;
  setFlagsFromString(`--${growth.flag}=${factor}`);
}

/** Sets {@link patience} by the share of time that the event loop has lately been busy. */
function followLoad(): void {
  const { active, idle, utilization } = performance.eventLoopUtilization(lastLoad);
  if (active + idle < 50) return;
  lastLoad = performance.eventLoopUtilization();
  const ticks = utilization > 0.85 ? patience.default : patience.light;
  if (ticks !== patience.tuned)
    setFlagsFromString(`--${patience.flag}=${(patience.tuned = ticks)}`);
}

/**
 * Keeps V8's space for new objects small while a program starts. Most objects survive then, so V8
 * would enlarge it. Call it after {@link tuneV8}, and before most code is loaded. It also takes
 * back the larger limit of inlining, which only lengthens the compilation of a program's long
 * loops.
 *
 * @returns The function to call after the start. It lets the space double until it has
 *   `youngBytes`.
 */
export function startWithSmallHeap(youngBytes: number): () => void {
  if (!canUseInternals) return () => undefined;
  young = { maxBytes: 0, maxFactor: 1 };
  boundYoungSpace();
  setFlagsFromString(`--${inlining.flag}=${inlining.default}`);
  return () => {
    young = { maxBytes: youngBytes, maxFactor: growth.default };
    setTimeout(shrinkIfIdle, idleMillis, process.cpuUsage()).unref();
  };
}

const idleMillis = 15_000;

/**
 * Frees the garbage of a start. That costs optimized code and a pause, so a busy or large heap is
 * left alone.
 */
function shrinkIfIdle(before: NodeJS.CpuUsage): void {
  const isBusy = process.cpuUsage(before).user / 1_000 > idleMillis / 25;
  if (isBusy || process.memoryUsage().heapUsed > 64 * 1024 * 1024) return;
  setFlagsFromString("--expose-gc");
  runInNewContext('globalThis.gc?.({ type: "major", execution: "sync", flavor: "last-resort" })');
}

/**
 * Collects all garbage now. The second, minor collection waits until the first has freed its
 * buffers.
 *
 * @param flavor - `last-resort` takes twice as long. Without it, Node 24 keeps the heap's empty
 *   pages.
 */
export function collectGarbage(flavor: "regular" | "last-resort"): void {
  if (!canUseInternals) return;
  setFlagsFromString("--expose-gc");
  // With any options, Node 20 collects only new objects.
  const major = nodeMajor < 22 ? [] : [{ type: "major", execution: "sync", flavor }];
  runInNewContext('globalThis.gc?.(...major); globalThis.gc?.({ type: "minor" })', { major });
  setFlagsFromString("--no-expose-gc");
}

/** Runs `work` under the settings that a process starts with. */
export function withV8Defaults<Result>(work: () => Result): Result {
  if (!isTuned) return work();
  apply("default");
  try {
    return work();
  } finally {
    apply("tuned");
  }
}

function apply(values: "default" | "tuned"): void {
  for (const { flag, [values]: value } of settings) {
    if (typeof value === "number") setFlagsFromString(`--${flag}=${value}`);
    else setFlagsFromString(value ? `--${flag}` : `--no-${flag}`);
  }
}
