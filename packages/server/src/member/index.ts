/**
 * A member without its process, together with the services: everything that a simulator needs to
 * run members on simulated machines, networks and disks.
 *
 * @internal
 */

// For other packages only. These stay because they were released; new ones go into ../internal.ts.
export {
  AutoCompactor,
  defaultMemberLimits,
  forceNewCluster,
  FrameKind,
  Member,
  openStorage,
  type AutoCompaction,
  type Bootstrap,
  type IncomingSnapshot,
  type MemberChangeEnd,
  type MemberDependencies,
  type MemberLimits,
  type MemberMeter,
  type MemberObserver,
  type MemberTiming,
  type OpenedStorage,
  type OutgoingSnapshot,
  type PeerAddress,
  type PeerHandler,
  type PeerTransport,
  type StorageDependencies,
  type WantedMemberChange,
} from "@quorate/member";
export { Publisher } from "../publish.ts";
export { Access, type AccessOptions } from "../services/auth/access.ts";
export { compactThroughLog } from "../services/kv/compaction.ts";
export { createMethods } from "../services/methods.ts";
export { OpenStreams } from "../services/open-streams.ts";
export {
  createHeaderEncoder,
  type ServiceContext,
  type ServiceOptions,
} from "../services/service-context.ts";
/** @deprecated Import these from `@quorate/snapshot`. */
export { BoltReader, restoreDirectory } from "@quorate/snapshot";
/** @deprecated Use SliceScheduler. */
export { SliceScheduler as SliceTurns, SliceScheduler } from "../services/slice-scheduler.ts";
