/**
 * Holds a parser to time and memory that are linear in its input (S11).
 *
 * Random inputs are short, so they never show a stack that overflows or a loop that starts over.
 * Inputs of extreme shapes do: one very long token, very deep nesting, very many tiny elements.
 * Each commit checks that three shapes are read or cleanly refused. Cost depends on the machine's
 * load, so only long runs, with QUORATE_FUZZ_SECONDS, compare it between two sizes, for all shapes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { GCProfiler, getHeapStatistics } from "node:v8";
import { inTurn } from "./in-turn.ts";

/** A parser and the inputs that are hardest for it. */
export interface Growth<Input> {
  /** Each makes an input of about `size` bytes. */
  readonly shapes: Readonly<Record<string, (size: number) => Input>>;
  readonly read: (input: Input) => unknown;
  /** Whether the error is one that the parser documents. */
  readonly isRefusal: (error: unknown) => boolean;
  /** The largest size tried, in bytes. @default 1 MiB */
  readonly size?: number;
}

/** Quadratic cost grows 64-fold over this step; three times linear is allowed. */
const step = 8;
const growthMax = 3 * step;
/** Below these, a measurement is noise. */
const floor = { millis: 4, bytes: 2 ** 20 };

/** A test that reads each shape, and in long runs compares its cost at two sizes. */
export function growsLinearly<Input>(title: string, growth: Growth<Input>): void {
  const { shapes, size = 2 ** 20 } = growth;
  const isLong = process.env["QUORATE_FUZZ_SECONDS"] !== undefined;
  test(title, async () => {
    for (const [shape, make] of inTurn(Object.entries(shapes), isLong ? Infinity : 3)) {
      // The first reading also pays for compiling the parser and growing the heap.
      await costOf(make(size), shape, growth);
      if (!isLong) continue;
      const large = await leastCostOf(make(size), shape, growth);
      const small = await leastCostOf(make(size / step), shape, growth);
      for (const unit of ["millis", "bytes"] as const)
        assert.ok(
          large[unit] <= growthMax * Math.max(small[unit], floor[unit]),
          `${shape}: ${step} times the input takes ${large[unit]} ${unit} for ${small[unit]}`,
        );
    }
  });
}

/** The least of three readings, because any one may also pay for a collection of all garbage. */
async function leastCostOf<Input>(input: Input, shape: string, growth: Growth<Input>) {
  const least = { millis: Infinity, bytes: Infinity };
  for (let reading = 0; reading < 3; reading += 1) {
    const { millis, bytes } = await costOf(input, shape, growth);
    least.millis = Math.min(least.millis, millis);
    least.bytes = Math.min(least.bytes, bytes);
  }
  return least;
}

/** Processor time, and bytes allocated whether or not they were collected again. */
async function costOf<Input>(input: Input, shape: string, { read, isRefusal }: Growth<Input>) {
  const profiler = new GCProfiler();
  profiler.start();
  const before = { time: process.cpuUsage(), heap: getHeapStatistics().used_heap_size };
  try {
    await read(input);
  } catch (cause) {
    if (!isRefusal(cause)) throw new Error(`${shape}: no clean refusal`, { cause });
  }
  const { user, system } = process.cpuUsage(before.time);
  let bytes = getHeapStatistics().used_heap_size - before.heap;
  for (const { beforeGC, afterGC } of profiler.stop().statistics)
    bytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
  return { millis: Math.round((user + system) / 1_000), bytes };
}
