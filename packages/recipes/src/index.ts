export { Election, type Leader, Leadership } from "./election.ts";
export {
  ForeignKeyError,
  InvalidInstanceError,
  RecipeError,
  SessionLostError,
  WaitCancelledError,
} from "./errors.ts";
export type { InstanceEvent, InstanceWatch } from "./instance-watch.ts";
export { type InstanceInit, toInstance } from "./instance.ts";
export { tryLimitMillis } from "./least-time.ts";
export { Lock, Mutex, type WaitOptions } from "./mutex.ts";
export { Ownership } from "./ownership.ts";
export { ReadWriteLock } from "./read-write-lock.ts";
export { Registration, type RegistrationEvent, type RegistrationState } from "./registration.ts";
export { defaultRegistryRoot, Registry } from "./registry.ts";
export { Semaphore } from "./semaphore.ts";
export { isPlaceInQueue } from "./session-places.ts";
export { openSession, Session } from "./session.ts";

// Only quorate-client passes these on.
/** @public */
export {
  AlreadyQueuedError,
  InstanceConflictError,
  LimitMismatchError,
  NotOwnerError,
  type OwnershipLoss,
  OwnershipLostError,
} from "./errors.ts";
/** @public */
export type { InstanceWatchOptions } from "./instance-watch.ts";
/** @public */
export type { ForeignRow, RegisteredInstance, Resolved } from "./instance.ts";
/** @public */
export type { RegistrationOptions } from "./registration.ts";
/** @public */
export type { RegistryOptions } from "./registry.ts";
/** @public */
export { Permit, type SemaphoreOptions } from "./semaphore.ts";
/** @public */
export type { SessionOptions } from "./session.ts";
