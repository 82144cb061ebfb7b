/**
 * One replica of the store on injected time, disk and network.
 */
export { Member } from "./member.ts";
export type { MemberDependencies, MemberObserver } from "./member-dependencies.ts";
export type { MemberMeter, SnapshotMeter } from "./member-meter.ts";
export { defaultMemberLimits, type MemberLimits, type MemberTiming } from "./member-timing.ts";
export type {
  IncomingSnapshot,
  OutgoingSnapshot,
  PeerAddress,
  PeerHandler,
  PeerTransport,
} from "./peer-transport.ts";
export {
  type Bootstrap,
  DirectoryInUseError,
  type OpenedStorage,
  openStorage,
  type StorageDependencies,
  StorageError,
  type StorageOptions,
} from "./storage.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export { type AutoCompaction, AutoCompactor } from "./auto-compactor.ts";
export { FrameKind } from "./frame-kind.ts";
export { LeaseRenewal, type RenewalOwner } from "./leases/lease-renewal.ts";
export { appendRestoreEntry } from "./log/log-start.ts";
export type { Feature } from "./comparison/report-exchange.ts";
export type { CorruptionCheckTiming } from "./member-timing.ts";
export { forceNewCluster } from "./membership/force-new-cluster.ts";
export type { MemberChangeEnd, WantedMemberChange } from "./membership/membership.ts";
export type { ClusterDescription, DescribedMember } from "./peer-transport.ts";
export {
  type MemberProposal,
  type SettleListener,
  toProposal,
} from "./proposals/member-proposal.ts";
export { notQueued, type Proposal, type ProposalFailure } from "./proposals/proposal-queue.ts";
export {
  ListenedRead,
  type QueuedRead,
  type ReadFailure,
  type ReadListener,
} from "./reads/read-queue.ts";
export { restoringName } from "./storage.ts";
export {
  bootstrapOf,
  checkInitialCluster,
  type FirstStart,
  JoinError,
  splitInitialCluster,
  urlShapeProblem,
} from "./first-start.ts";
export { type NodeStorageOptions, openNodeStorage } from "./node-storage.ts";
