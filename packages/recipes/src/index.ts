export { Election, type Leader, Leadership } from "./election.ts";
export {
  AlreadyQueuedError,
  ForeignKeyError,
  InstanceConflictError,
  InvalidInstanceError,
  LimitMismatchError,
  NotOwnerError,
  type OwnershipLoss,
  OwnershipLostError,
  RecipeError,
  SessionLostError,
  WaitCancelledError,
} from "./errors.ts";
export type { InstanceEvent, InstanceWatch, InstanceWatchOptions } from "./instance-watch.ts";
export {
  type ForeignRow,
  type InstanceInit,
  type RegisteredInstance,
  type Resolved,
  toInstance,
} from "./instance.ts";
export { Lock, Mutex, type WaitOptions } from "./mutex.ts";
export { Ownership } from "./ownership.ts";
export { ReadWriteLock } from "./read-write-lock.ts";
export type {
  Registration,
  RegistrationEvent,
  RegistrationOptions,
  RegistrationState,
} from "./registration.ts";
export { defaultRegistryRoot, Registry, type RegistryOptions } from "./registry.ts";
export { Permit, Semaphore, type SemaphoreOptions } from "./semaphore.ts";
export { isPlaceInQueue } from "./session-places.ts";
export { openSession, Session, type SessionOptions } from "./session.ts";
