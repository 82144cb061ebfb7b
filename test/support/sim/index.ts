export { SeededRandom } from "./seeded-random.ts";
export { SimClock, SimScheduler, SimTimers } from "./sim-scheduler.ts";
export { SimCrashedError, type SimDiskImage, SimFileSystem } from "./sim-file-system.ts";
export type { SimFileObserver } from "./sim-file-observer.ts";
export type { SimFault, SimOperation, SimOperationKind } from "./sim-operation.ts";
export type { CrashDamage } from "./sim-inode.ts";
