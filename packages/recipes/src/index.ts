export { openSession, Session, type SessionOptions } from "./session.ts";
export { Lock, Mutex, type WaitOptions } from "./mutex.ts";
export { ReadWriteLock } from "./read-write-lock.ts";
export { Permit, Semaphore, type SemaphoreOptions } from "./semaphore.ts";
export { Election, Leadership, type Leader } from "./election.ts";
export { Ownership } from "./ownership.ts";
export { ownerKey } from "./owner-queue.ts";
export {
  AlreadyQueuedError,
  ForeignKeyError,
  InstanceConflictError,
  InvalidInstanceError,
  LimitMismatchError,
  NotOwnerError,
  OwnershipLostError,
  RecipeError,
  SessionLostError,
  WaitCancelledError,
  type OwnershipLoss,
} from "./errors.ts";
export { defaultRegistryRoot, Registry, type RegistryOptions } from "./registry.ts";
export {
  toInstance,
  type ForeignRow,
  type InstanceInit,
  type RegisteredInstance,
  type Resolved,
} from "./instance.ts";
export { formatInstance, parseInstance, type Instance } from "@quorate/client";
export type { InstanceEvent, InstanceWatch, InstanceWatchOptions } from "./instance-watch.ts";
export type {
  Registration,
  RegistrationEvent,
  RegistrationOptions,
  RegistrationState,
} from "./registration.ts";
