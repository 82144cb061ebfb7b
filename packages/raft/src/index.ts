export {
  decodeConfigurationEntry,
  decodeEntry,
  decodeHardState,
  decodeSnapshotMark,
  encodeConfigurationEntry,
  encodeEntry,
  encodeHardState,
  encodeSnapshotMark,
  entryHeadBytes,
  writeEntry,
} from "./codec-records.ts";
export { decodeMessage, encodeMessage } from "./codec.ts";
export { emptyConfiguration, toConfiguration } from "./configuration-change.ts";
export type { Configuration, ConfigurationChange, SnapshotMark } from "./configuration.ts";
export {
  type Entry,
  entryBytes,
  type HardState,
  type LogIndex,
  type MemberId,
  type Term,
  toLogIndex,
  toMemberId,
  toTerm,
} from "./entry.ts";
export {
  RaftCodecError,
  RaftDivergedError,
  RaftError,
  RaftForgottenError,
  RaftOptionsError,
  RaftStateError,
} from "./errors.ts";
export type { RaftInitialState } from "./initial-state.ts";
export type { AppendMessage, Message, SnapshotMessage } from "./message.ts";
export { defaultRaftOptions, type RaftOptions, resolveRaftOptions } from "./options.ts";
export type { AcknowledgedState } from "./peer-acknowledgements.ts";
export { voteResult } from "./quorum.ts";
export { RaftNode } from "./raft-node.ts";
export type { ReadState, Ready, SoftState } from "./ready.ts";
export type { Standing } from "./restart-recovery.ts";
export type { TransferResult } from "./results.ts";
export type { FollowerStatus, RaftStatus } from "./status.ts";
