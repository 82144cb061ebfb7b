/** Reads the processor time and the peak memory of what a row measures. */
import { setTimeout as pause } from "node:timers/promises";
import { childrenCpuSeconds, exactCpuSeconds, forgetPeaks, memoryOf } from "../process-usage.ts";

/** The usage of some processes together. */
export interface Meter {
  seconds(): Promise<number>;
  forgetPeak(): Promise<void>;
  peakBytes(): Promise<number>;
}

/** Measures processes that keep running. */
export function meterOf(pids: readonly number[]): Meter {
  return {
    seconds: () => exactCpuSeconds(pids),
    forgetPeak: () => forgetPeaks(pids),
    peakBytes: async () => (await memoryOf(pids)).residentBytesMax,
  };
}

/** Measures processes from their start to their end. No other child may end meanwhile. */
export class ChildrenMeter implements Meter {
  #peakBytes = 0;

  seconds(): Promise<number> {
    return childrenCpuSeconds();
  }

  async forgetPeak(): Promise<void> {
    this.#peakBytes = 0;
  }

  async peakBytes(): Promise<number> {
    return this.#peakBytes;
  }

  /** Reads the memory of processes until one has ended, since the kernel forgets it then. */
  async follow(pids: readonly number[]): Promise<void> {
    for (;;) {
      const memory = await memoryOf(pids).catch(() => undefined);
      if (memory === undefined || Number.isNaN(memory.residentBytesMax)) return;
      this.#peakBytes = Math.max(this.#peakBytes, memory.residentBytesMax);
      await pause(10);
    }
  }
}
