/**
 * How a program under load tunes V8.
 *
 * V8 refuses stored code that was compiled under other settings. Node's own modules come with such
 * code, so a program starts with the defaults.
 */
import { PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { canUseInternals } from "./internals.ts";

/** A request passes many small functions: V8 may merge twice as much of them into one. */
const inlining = { flag: "max-inlined-bytecode-size-cumulative", default: 920, tuned: 2_000 };

/**
 * Under load V8 doubles its space for new objects now and then. With larger steps a busy member
 * soon collects garbage less often. V8 itself would let it grow far beyond what pays.
 */
const growth = { flag: "semi-space-growth-factor", default: 2, tuned: 8 };
let young = { maxBytes: 32 * 1024 * 1024, maxFactor: growth.tuned };
/**
 * A collection of new objects takes longer in a large heap, so their space may reach this share of
 * it.
 */
const youngShare = 1 / 24;
let oldBytes = 0;

const settings = [
  inlining,
  growth,
  // The members of a busy cluster make little garbage each, so V8 lets their heaps hardly grow and
  // collects all of it once or twice a second. With three times what is in use, it is seldom due.
  { flag: "heap-growing-percent", tuned: 200 },
  // Once most objects from one place in the code have survived a collection, V8 makes all later
  // ones as old objects. Log entries would then keep their bytes until it collects all garbage.
  { flag: "allocation-site-pretenuring", tuned: false },
  // Objects that live for one request, such as readers, are often all gone when V8 collects
  // garbage. It would then forget their shape, and with it the optimized code of all functions that
  // use them.
  { flag: "retain-maps-for-n-gc", tuned: 1_000_000 },
  // When V8 finds a process idle, it gives memory back and forgets those shapes all the same. It
  // may look once a minute, so that a member whose load comes in bursts keeps its optimized code.
  { flag: "memory-reducer-delay-ms", tuned: 60_000 },
] as const;

/**
 * Tunes V8 for serving. Call it once the program has loaded its code.
 *
 * @param headroomBytes - For a program whose heap may be large, but that makes little garbage: all
 *   garbage is collected when the heap has grown by so much, or by a fifth.
 */
export function tuneV8(headroomBytes?: number): void {
  if (!canUseInternals) return;
  for (const { flag, tuned } of settings)
    setFlagsFromString(tuned === false ? `--no-${flag}` : `--${flag}=${tuned}`);
  boundYoungSpace();
  new PerformanceObserver(boundYoungSpace).observe({ type: "gc" });
  if (headroomBytes === undefined) return;
  setInterval(() => {
    oldBytes = getHeapSpaceStatistics()
      .filter(({ space_name: name }) => !name.startsWith("new_"))
      .reduce((sum, space) => sum + space.space_used_size, 0);
    const percent = Math.max(20, Math.round((100 * headroomBytes) / oldBytes));
    setFlagsFromString(`--heap-growing-percent=${percent}`);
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
 * @param flavor - `last-resort` takes twice as long, and also frees the heap's empty pages.
 */
export function collectGarbage(flavor: "regular" | "last-resort"): void {
  if (!canUseInternals) return;
  setFlagsFromString("--expose-gc");
  const major = { type: "major", execution: "sync", flavor };
  runInNewContext('globalThis.gc?.(major); globalThis.gc?.({ type: "minor" })', { major });
  setFlagsFromString("--no-expose-gc");
}
