/**
 * All errors that this package throws about the store or the connection to it.
 *
 * {@link EtcdError} is the base class, with a literal `code` to switch on. {@link ServerError} is
 * an error reported by the server, recognised by its text as etcd's own clients do.
 * {@link TransportError} means that no response arrived. `isOutcomeUnknown` says whether a failed
 * write may still have taken effect.
 */
import type { WireErrorCode } from "@quorate/api";

import { withJsonForm } from "./json-form.ts";

/** Codes of the errors that a server reports; see `wireErrors` in `@quorate/api`. */
export type ServerErrorCode = WireErrorCode | "unknown-server-error";

/** Codes of {@link TransportError}. */
export type TransportErrorCode =
  | "unavailable"
  | "deadline-exceeded"
  | "cancelled"
  | "resource-exhausted"
  | "unimplemented"
  | "permission-denied-by-transport"
  | "malformed-answer"
  | "transport-failure";

/** Base of all errors of this package. */
export abstract class EtcdError extends Error {
  /** Literal name of the case, stable across releases. */
  abstract readonly code: string;
  /**
   * True for a write that was sent and may take effect, now or later. False means it never will.
   * Always false for reads.
   */
  readonly isOutcomeUnknown: boolean = false;
  /**
   * True if the same call may succeed later without any change, because the store was unavailable.
   * It does not say whether a write may be repeated: see `isOutcomeUnknown`.
   */
  readonly isTransient: boolean = false;
}

/** What is known about a failed call. */
export interface CallFailure {
  /** gRPC status number, 0 to 16. */
  readonly grpcCode: number;
  /** gRPC method path such as `/etcdserverpb.KV/Put`. */
  readonly method: string;
  /** The last endpoint that was tried; empty if none was. */
  readonly endpoint: string;
  readonly isOutcomeUnknown: boolean;
}

/** gRPC's status number for a server that cannot be reached or cannot serve now. */
const unavailable = 14;

const transientCodes: ReadonlySet<ServerErrorCode | TransportErrorCode> = new Set([
  "unavailable",
  "deadline-exceeded",
  "transport-failure",
  "too-many-requests",
  "not-primary-lessor",
  "proposal-dropped",
]);

/** The server answered with an error of its own. */
export class ServerError extends EtcdError {
  override readonly name = "ServerError";
  override readonly code: ServerErrorCode;
  override readonly isOutcomeUnknown: boolean;
  override readonly isTransient: boolean;
  readonly grpcCode: number;
  readonly method: string;
  readonly endpoint: string;

  constructor(code: ServerErrorCode, message: string, failure: CallFailure) {
    super(message);
    this.code = code;
    this.isOutcomeUnknown = failure.isOutcomeUnknown;
    this.isTransient = failure.grpcCode === unavailable || transientCodes.has(code);
    this.grpcCode = failure.grpcCode;
    this.method = failure.method;
    this.endpoint = failure.endpoint;
  }
}

/** No response arrived: broken connection, deadline, cancellation or a malformed message. */
export class TransportError extends EtcdError {
  override readonly name = "TransportError";
  override readonly code: TransportErrorCode;
  override readonly isOutcomeUnknown: boolean;
  override readonly isTransient: boolean;
  readonly grpcCode: number;
  readonly method: string;
  readonly endpoint: string;

  constructor(code: TransportErrorCode, message: string, failure: CallFailure, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
    this.isOutcomeUnknown = failure.isOutcomeUnknown;
    this.isTransient = transientCodes.has(code);
    this.grpcCode = failure.grpcCode;
    this.method = failure.method;
    this.endpoint = failure.endpoint;
  }
}

/**
 * The watch cannot continue, because history it still needs was compacted. Read again, then watch.
 */
export class WatchCompactedError extends EtcdError {
  override readonly name: string = "WatchCompactedError";
  override readonly code = "watch-compacted";
  /** Oldest revision that can still be watched from. */
  readonly compactRevision: number;
  /** The revision from which the watch had to continue. */
  readonly startRevision: number;

  constructor(compactRevision: number, startRevision: number, why?: string) {
    const reason = why ?? `compacted up to ${compactRevision}`;
    super(`Cannot watch from revision ${startRevision}: ${reason}`);
    this.compactRevision = compactRevision;
    this.startRevision = startRevision;
  }
}

/**
 * The store no longer has what the watch has seen: it was wiped, or restored from an older copy.
 *
 * The remedy is the same as after a compaction: read everything again, then watch. So code that
 * handles {@link WatchCompactedError} handles this as well. `compactRevision` is the next revision
 * of the present store.
 */
export class StoreReplacedError extends WatchCompactedError {
  override readonly name = "StoreReplacedError";

  /** @param revision - The present revision of the store. */
  constructor(revision: number, startRevision: number) {
    const why = `the store was replaced or restored from an older copy, and is at ${revision}`;
    super(revision + 1, startRevision, why);
  }
}

/** The server ended or refused a watch. `reason` is its text. */
export class WatchCanceledError extends EtcdError {
  override readonly name = "WatchCanceledError";
  override readonly code = "watch-canceled";
  readonly reason: string;

  constructor(reason: string) {
    super(`Watch canceled by the server: ${reason === "" ? "no reason given" : reason}`);
    this.reason = reason;
  }
}

/** Why a lease counts as lost. */
export type LeaseLossReason = "expired" | "deadline" | "revoked" | "client-closed";

/** The lease has expired, or may expire at any moment without our noticing. */
export class LeaseLostError extends EtcdError {
  override readonly name = "LeaseLostError";
  override readonly code = "lease-lost";
  readonly leaseId: bigint;
  /**
   * `expired`: the server reported it; `deadline`: no renewal was confirmed in time; `revoked`: by
   * this client; `client-closed`: the client no longer renews it.
   */
  readonly reason: LeaseLossReason;

  constructor(leaseId: bigint, reason: LeaseLossReason) {
    super(`Lease ${leaseId.toString(16)} is lost: ${reason}`);
    this.leaseId = leaseId;
    this.reason = reason;
    withJsonForm(this);
  }
}

/** The client was closed before or during the call. */
export class ClientClosedError extends EtcdError {
  override readonly name = "ClientClosedError";
  override readonly code = "client-closed";
  override readonly isOutcomeUnknown: boolean;

  constructor(isOutcomeUnknown: boolean = false) {
    super("Cannot call the store: the client is closed");
    this.isOutcomeUnknown = isOutcomeUnknown;
  }
}

/** Some options are invalid. `problems` lists all of them. */
export class InvalidOptionsError extends EtcdError {
  override readonly name = "InvalidOptionsError";
  override readonly code = "invalid-options";
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    super(`Invalid options: ${problems.join("; ")}`);
    this.problems = problems;
  }
}

/** An argument is invalid. Nothing was sent. */
export class InvalidArgumentError extends EtcdError {
  override readonly name = "InvalidArgumentError";
  override readonly code = "invalid-argument";
}
