export { Client, connect, type CompactOptions, type KvClient } from "./client.ts";
export { connectToStore, type StoreConnection } from "./store-connection.ts";
export type { AuthOptions, TlsOptions } from "./identity/credentials.ts";
export type {
  CallOptions,
  ClientOptions,
  KeepaliveOptions,
  WatchBufferOptions,
} from "./options.ts";
export type { Bytes } from "./bytes.ts";
export { prefixEnd, type KeyRange } from "./calls/key-range.ts";
export { KeyValue, type Header } from "./calls/key-value.ts";
export type { RangeOptions, RangeResult } from "./calls/range-request.ts";
export type { PageOptions, RangePage } from "./calls/pager.ts";
export {
  op,
  type DeleteOptions,
  type DeleteResult,
  type Operation,
  type PutOptions,
  type PutResult,
} from "./calls/operation.ts";
export {
  compare,
  Txn,
  type CompareOperator,
  type Comparison,
  type ResultsOf,
  type TxnResult,
} from "./calls/txn.ts";
export type { Watcher, WatchBatch, WatchEvent, WatchOptions } from "./watches/watcher.ts";
export {
  Mirror,
  type MirrorChange,
  type MirrorListener,
  type MirrorOptions,
  type MirrorUpdate,
} from "./watches/mirror.ts";
export type { HoldOptions, LeaseClient, LeaseGrant, LeaseTimeToLive } from "./leases/lease.ts";
export type { Lease } from "./leases/lease-holder.ts";
export type { LeaseReference } from "./leases/lease-reference.ts";
export type {
  AuthClient,
  ClusterClient,
  ElectionServiceClient,
  HealthClient,
  LockServiceClient,
  MaintenanceClient,
  MemberCallOptions,
  ServiceCalls,
} from "./calls/service-calls.ts";
export {
  ClientClosedError,
  EtcdError,
  InvalidArgumentError,
  InvalidOptionsError,
  LeaseLostError,
  ServerError,
  StoreReplacedError,
  TransportError,
  WatchCanceledError,
  WatchCompactedError,
  type CallFailure,
  type LeaseLossReason,
  type ServerErrorCode,
  type TransportErrorCode,
} from "./errors.ts";
export { toBytes, toText } from "./bytes.ts";
export { callOptionsOf } from "./options.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export {
  /** @deprecated Import it from `@quorate/platform`. */
  onAbort,
} from "@quorate/platform";
export { createHttp2Channel } from "./http2/http2-channel.ts";
export { WatchAge } from "./watches/watch-age.ts";
export {
  formatInstance,
  instanceProblems,
  isSameInstance,
  isServiceName,
  parseInstance,
  type Instance,
} from "./instance.ts";
