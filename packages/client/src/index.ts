export { catalogParts, deputyCount, services, type TxnRequest } from "@quorate/api";
export { type Bytes, toBytes, toText } from "./bytes.ts";
export { type KeyRange, prefixEnd } from "./calls/key-range.ts";
export { type Header, KeyValue } from "./calls/key-value.ts";
export {
  type DeleteResult,
  op,
  type Operation,
  type PutOptions,
  type PutResult,
} from "./calls/operation.ts";
export type { RangeOptions, RangeResult } from "./calls/range-request.ts";
export type { MemberCallOptions } from "./calls/service-calls.ts";
export { compare, type Comparison, Txn } from "./calls/txn.ts";
export { Client, connect } from "./client.ts";
export {
  type BidiCall,
  type BidiListener,
  CallError,
  type CallSettings,
  type Channel,
  type ChannelCall,
  type ServerStreamCall,
} from "./endpoints/channel.ts";
export { tlsFailureOf } from "./endpoints/connect-failure.ts";
export { parseEndpoint } from "./endpoints/endpoint-address.ts";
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
} from "./errors.ts";
export { createHttp2Channel } from "./http2/http2-channel.ts";
export type { AuthOptions, TlsOptions } from "./identity/credentials.ts";
export { RefusalAnnouncer } from "./identity/refusal-announcer.ts";
export { explainRefusal, FirstRead, isRefusal } from "./identity/refusal.ts";
export { askAuthRevision, StoreGuard } from "./identity/store-guard.ts";
export { acceptStore, readHistory } from "./identity/store-history.ts";
export {
  formatInstance,
  formatWitness,
  type Instance,
  instanceProblems,
  type InstanceRow,
  isSameInstance,
  isServiceName,
  parseInstance,
  steerInstance,
} from "./instance.ts";
export { type InstanceCheck, isUnavailable, type Steering } from "./instance-state.ts";
export { withJsonForm } from "./json-form.ts";
export { LeaseBatches } from "./leases/lease-batches.ts";
export type { Lease } from "./leases/lease-holder.ts";
export type { LeaseReference } from "./leases/lease-reference.ts";
export { holdOptionNames, type HoldOptions } from "./leases/lease.ts";
export { checkChoice, checkOptions, type OptionNames, optionProblems } from "./option-names.ts";
export { callOptionNames, type CallOptions, callOptionsOf, type ClientOptions } from "./options.ts";
export { type CarriedLeases, PartFollower } from "./parts/part-follower.ts";
export { PartTable } from "./parts/part-table.ts";
export { type ProgramReport, programReporter } from "./program-report.ts";
export type { ResolvedOptions } from "./resolved-options.ts";
export type { ChannelFactory, Runtime } from "./runtime.ts";
export { connectToStore, type StoreConnection } from "./store-connection.ts";
export {
  Mirror,
  type MirrorChange,
  type MirrorOptions,
  type MirrorUpdate,
} from "./watches/mirror.ts";
export { WatchAge } from "./watches/watch-age.ts";
export type { WatchBatch, Watcher, WatchEvent } from "./watches/watcher.ts";

// Only quorate-client passes these on.
/** @public */
export type { DeleteOptions } from "./calls/operation.ts";
/** @public */
export type { PageOptions, RangePage } from "./calls/pager.ts";
/** @public */
export type {
  AuthClient,
  ClusterClient,
  ElectionServiceClient,
  HealthClient,
  LockServiceClient,
  MaintenanceClient,
  ServiceCalls,
} from "./calls/service-calls.ts";
/** @public */
export type { CompareOperator, ResultsOf, TxnResult } from "./calls/txn.ts";
/** @public */
export type { CompactOptions, KvClient } from "./client.ts";
/** @public */
export type {
  CallFailure,
  LeaseLossReason,
  ServerErrorCode,
  TransportErrorCode,
} from "./errors.ts";
/** @public */
export type { LeaseClient, LeaseGrant, LeaseTimeToLive } from "./leases/lease.ts";
/** @public */
export type { KeepaliveOptions, WatchBufferOptions } from "./options.ts";
/** @public */
export type { MirrorListener } from "./watches/mirror.ts";
/** @public */
export type { WatchOptions } from "./watches/watcher.ts";
