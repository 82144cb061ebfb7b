export {
  type AutoCompaction,
  AutoCompactor,
  type Bootstrap,
  defaultMemberLimits,
  FrameKind,
  type IncomingSnapshot,
  Member,
  type MemberLimits,
  type MemberMeter,
  type MemberTiming,
  type OpenedStorage,
  type OutgoingSnapshot,
  type PeerAddress,
  type PeerHandler,
  type PeerTransport,
} from "@quorate/member";
export { BoltReader, restoreSnapshot } from "@quorate/snapshot";
export { loadOptions } from "./config/load.ts";
export { Publisher } from "./publish.ts";
export { type RunningServer, startServer } from "./server.ts";
export { Access } from "./services/auth/access.ts";
export { compactThroughLog } from "./services/kv/compaction.ts";
export { createMethods } from "./services/methods.ts";
export { OpenStreams } from "./services/open-streams.ts";
export { createHeaderEncoder, type ServiceContext } from "./services/service-context.ts";
export { SliceScheduler } from "./services/slice-scheduler.ts";
export { startTestCluster, type TestCluster } from "./testing/test-cluster.ts";
