import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import type { Memory, MemoryForm } from "../read-budget.ts";
import { collectGarbage } from "./v8-settings.ts";

/** What a member holds outside of V8: Node's own data, stacks, and the pages of a commit. */
const nativeBytes = 48 * 1024 * 1024;
const maxReserveBytes = 256 * 1024 * 1024;

/**
 * The lowest limit of this process's cgroups and their parents, or else the machine's memory.
 * `memory.high` counts too: above it the kernel throttles a process until it all but stands still.
 * `process.constrainedMemory` misses the parents, and takes a mere reservation for a limit.
 */
export function memoryLimitBytes(read: (path: string) => string = readOrNothing): number {
  const groups = read("/proc/self/cgroup").matchAll(/^\d+:(memory|):(.*)$/gm);
  const limits = [...groups].flatMap(([, controller, path = ""]) => {
    const files = controller === "" ? ["memory.max", "memory.high"] : ["memory.limit_in_bytes"];
    return path.split("/").flatMap((_, at, names) => {
      const folder = `/sys/fs/cgroup/${controller}${names.slice(0, at + 1).join("/")}`;
      return files.map((file) => Number(read(`${folder}/${file}`)) || Infinity);
    });
  });
  return Math.min(totalmem(), ...limits);
}

/** The memory of this process. The limit is read each time, because a container can be resized. */
export const nodeMemory: Memory = {
  room(wanted, form) {
    const room = measureRoom(form, 1);
    // Ordinary lists ask for the reserve all day, and must not cause a collection while they fit.
    if (room >= wanted && (form === "reserve" || !mustReuseGarbage())) return room;
    collectGarbage(isNear(memoryLimitBytes()) ? "last-resort" : "regular");
    liveBytes = managedBytes();
    // With the same reserves, a read near the limit would collect garbage at every step.
    return measureRoom(form, 1.4);
  },
};

/** {@link managedBytes} after the last collection here, or their least since. */
let liveBytes = 0;

/**
 * Whether the process is near its limit, and garbage may have piled up. The allocator keeps the
 * memory that garbage has once taken, so collecting it only at the limit would free nothing.
 */
function mustReuseGarbage(): boolean {
  const bytes = managedBytes();
  const limit = memoryLimitBytes();
  liveBytes = Math.min(liveBytes, bytes);
  const grownBytes = bytes - liveBytes;
  return isNear(limit) && grownBytes > (limit - anonymousBytes()) / 3;
}

function isNear(limit: number): boolean {
  return anonymousBytes() > limit - 1.5 * reserveOf(limit);
}

/** V8's heap and all buffers. */
function managedBytes(): number {
  return getHeapStatistics().total_physical_size + process.memoryUsage().arrayBuffers;
}

function reserveOf(limit: number): number {
  return Math.min(limit / 5, maxReserveBytes);
}

/** Pages of files do not count: the kernel drops them when it must. */
function anonymousBytes(): number {
  return 1024 * Number(/RssAnon:\s+(\d+)/.exec(readOrNothing("/proc/self/status"))?.[1] ?? 0);
}

/** The most that {@link occupiedBytes} has seen of the process, and of its heap and buffers. */
const peaks = { anonymousBytes: 0, managedBytes: 0 };

/**
 * What the process holds, less what buffers can reuse. The allocator keeps freed memory, but some
 * of it only for other threads, such as the database's. Buffers can count on what they once had.
 */
function occupiedBytes(): number {
  const anonymous = anonymousBytes();
  const managed = managedBytes();
  peaks.anonymousBytes = Math.max(peaks.anonymousBytes, anonymous);
  peaks.managedBytes = Math.max(peaks.managedBytes, managed);
  return Math.min(anonymous, peaks.anonymousBytes - (peaks.managedBytes - managed));
}

function measureRoom(form: MemoryForm, caution: number): number {
  const heap = getHeapStatistics();
  const limit = memoryLimitBytes();
  const reserve = caution * reserveOf(limit);
  const used = nativeBytes + managedBytes();
  if (form === "reserve") return limit - 0.75 * reserve - Math.max(used, occupiedBytes());
  const whole = limit - reserve / 4 - Math.max(used, anonymousBytes());
  // The allocator seldom gives pieces back, so they must leave the heap room to grow.
  const pieces = limit - reserve - used;
  const objects = Math.min(whole, (1 - 0.2 * caution) * heap.heap_size_limit - heap.used_heap_size);
  return Math.min(objects, pieces) < 0 ? -1 : { whole, pieces, objects }[form];
}

function readOrNothing(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}
