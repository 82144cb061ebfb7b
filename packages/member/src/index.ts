export { toCommitted } from "./apply/applier.ts";
export { type AutoCompaction, AutoCompactor } from "./auto-compactor.ts";
export { LastCopyError } from "./consensus/last-copy-error.ts";
export { StaleDirectoryError } from "./consensus/stale-data-check.ts";
export {
  bootstrapOf,
  checkInitialCluster,
  type FirstStart,
  JoinError,
  splitInitialCluster,
  urlShapeProblem,
} from "./first-start.ts";
export { FrameKind } from "./frame-kind.ts";
export { Admission } from "./joining/admission.ts";
export type { AskPeer, JoinRequest, JoinResponse } from "./joining/join-messages.ts";
export { JoinRecord } from "./joining/join-record.ts";
export { Joiner } from "./joining/joiner.ts";
export {
  checkRoomAside,
  findSuccessor,
  isRebuildDue,
  isUnusableData,
  moveDataAside,
} from "./joining/rebuild.ts";
export { LeaseRenewal, type RenewalOwner } from "./leases/lease-renewal.ts";
export { appendRestoreEntry } from "./log/log-start.ts";
export type { MemberMeter, SnapshotMeter } from "./member-meter.ts";
export {
  type CorruptionCheckTiming,
  defaultMemberLimits,
  type MemberLimits,
  type MemberTiming,
} from "./member-timing.ts";
export { Member } from "./member.ts";
export { forceNewCluster } from "./membership/force-new-cluster.ts";
export type { WantedMemberChange } from "./membership/membership.ts";
export { type NodeStorageOptions, openNodeStorage } from "./node-storage.ts";
export type {
  ClusterDescription,
  DescribedMember,
  IncomingSnapshot,
  OutgoingSnapshot,
  PeerAddress,
  PeerHandler,
  PeerTransport,
} from "./peer-transport.ts";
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
export {
  bumpMin,
  checkAgainstBackup,
  clockRevisionMin,
  haveDiverged,
} from "./recovery/backup-check.ts";
export { readGeneration, writeGeneration } from "./recovery/generation-file.ts";
export type { Plan, Wish } from "./recovery/plan.ts";
export { Recovery, StandbyError, surveyIntervalMillis } from "./recovery/recovery.ts";
export {
  type BackupReport,
  type Generation,
  type Order,
  type Report,
  type Standby,
  standbyReasons,
  urlPairsOf,
} from "./recovery/report.ts";
export {
  type Bootstrap,
  DirectoryInUseError,
  type OpenedStorage,
  openStorage,
  recoverySocketName,
  restoringName,
  StorageError,
  type StorageOptions,
} from "./storage.ts";
