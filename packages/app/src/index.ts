export { type AuthClient, type AuthOptions, type Bytes, type CallFailure, type CallOptions, callOptionsOf, Client, ClientClosedError, type ClientOptions, type ClusterClient, type CompactOptions, compare, type CompareOperator, type Comparison, connect, type DeleteOptions, type DeleteResult, type ElectionServiceClient, EtcdError, type Header, type HealthClient, type HoldOptions, type Instance, InvalidArgumentError, InvalidOptionsError, type KeepaliveOptions, type KeyRange, KeyValue, type KvClient, type Lease, type LeaseClient, type LeaseGrant, type LeaseLossReason, LeaseLostError, type LeaseReference, type LeaseTimeToLive, type LockServiceClient, type MaintenanceClient, type MemberCallOptions, Mirror, type MirrorChange, type MirrorListener, type MirrorOptions, type MirrorUpdate, op, type Operation, type PageOptions, prefixEnd, type PutOptions, type PutResult, type RangeOptions, type RangePage, type RangeResult, type ResultsOf, ServerError, type ServerErrorCode, type ServiceCalls, StoreReplacedError, type TlsOptions, toBytes, toText, TransportError, type TransportErrorCode, Txn, type TxnResult, type WatchBatch, type WatchBufferOptions, WatchCanceledError, WatchCompactedError, type Watcher, type WatchEvent, type WatchOptions } from "@quorate/client";
export type { PredictedResult, Prediction } from "@quorate/planner";
export { AlreadyQueuedError, Election, ForeignKeyError, type ForeignRow, InstanceConflictError, type InstanceEvent, type InstanceInit, type InstanceWatch, type InstanceWatchOptions, InvalidInstanceError, type Leader, Leadership, LimitMismatchError, Lock, Mutex, NotOwnerError, openSession, Ownership, type OwnershipLoss, OwnershipLostError, Permit, ReadWriteLock, RecipeError, type RegisteredInstance, type Registration, type RegistrationEvent, type RegistrationOptions, type RegistrationState, Registry, type RegistryOptions, type Resolved, Semaphore, type SemaphoreOptions, Session, SessionLostError, type SessionOptions, WaitCancelledError, type WaitOptions } from "@quorate/recipes";
export {
  Catalog,
  CatalogError,
  type CatalogOptions,
  hasTags,
  hostPortOf,
  type Instance as CatalogInstance,
  NoInstanceError,
  Picker,
  type PickerOptions,
  registerResolver,
  type ResolverOptions,
  type Service,
  serviceTopic,
} from "@quorate/registry";
export {
  type Match,
  Matcher,
  type MatcherOptions,
  type MatcherStatus,
  type PredictionOptions,
  type RuleView,
} from "@quorate/rule-store";
export { type Metric, MetricError, parseMetric } from "@quorate/rules";
export { App, type CloseOptions, join } from "./app.ts";
export type { FetchOptions } from "./caller.ts";
export type { JoinOptions } from "./options.ts";
export type { LeadOptions, LockOptions, Owned, Work } from "./owners.ts";
