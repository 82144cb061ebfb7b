/**
 * Classifies a failed call: which error the caller gets, and whether the call may be sent again.
 *
 * The important question is whether a failed write can still take effect. Three examples:
 *
 *   put fails with                        can it take effect?     so the client
 *   "etcdserver: no leader"               no, never proposed      sends it to another endpoint
 *   "etcdserver: key is not provided"     no, refused for good    throws a definite error
 *   "Connection dropped"                  perhaps                 throws with isOutcomeUnknown
 *
 * A read has no effect, so it is sent again whenever the connection or the member was at fault.
 * etcd reports errors as texts, and its clients match them. So the text decides first, then the
 * gRPC code.
 */
import { memberQuarantined, toWireErrorCode, wireErrors, type WireErrorCode } from "@quorate/api";

import { ServerError, TransportError, type EtcdError, type TransportErrorCode } from "../errors.ts";
import type { MethodSafety } from "./method-safety.ts";
import { statusCode } from "./status-code.ts";

/** A failed call as gRPC reported it. @internal */
export interface FailedCall {
  readonly grpcCode: number;
  readonly details: string;
  readonly method: string;
  readonly safety: MethodSafety;
  readonly endpoint: string;
}

/** The class of a failed call, which says what to do about it. @internal */
export interface CallErrorClass {
  readonly error: EtcdError;
  /**
   * `elsewhere`: try another endpoint; `refresh-token`: get a new token first; `no`: do not retry.
   */
  readonly retry: "no" | "elsewhere" | "refresh-token";
  /** Whether the endpoint is the problem, so that another one is likely to do better. */
  readonly isEndpointAtFault: boolean;
}

const text = (code: WireErrorCode): string => wireErrors[code].message;

/**
 * Refused before anything was proposed: certain to have no effect. Another member may accept it.
 */
const refusedTexts: ReadonlySet<string> = new Set([
  text("no-leader"),
  text("too-many-requests"),
  text("not-supported-for-learner"),
  text("not-capable"),
  memberQuarantined.message,
  text("proposal-dropped"),
]);

/** How etcd before 3.4.22 and 3.5.6 words `auth-revision-old`, with the code UNKNOWN. */
const oldAuthRevisionText = "auth: revision in header is old";

/** Refused because of the token. A new token solves it. */
const staleTokenTexts: ReadonlySet<string> = new Set([
  oldAuthRevisionText,
  text("invalid-auth-token"),
  text("auth-revision-old"),
  text("user-empty"),
]);

/** Errors caused by the member or its connection to the cluster, not by the request. */
const endpointFaultTexts: ReadonlySet<string> = new Set([
  ...refusedTexts,
  text("stopped"),
  text("timeout"),
  text("timeout-leader-failure"),
  text("timeout-connection-lost"),
  text("timeout-applied-index"),
  text("not-primary-lessor"),
]);

/**
 * Texts of errors that certainly had no effect, although their gRPC code alone would leave that
 * open.
 */
const definiteTexts: ReadonlySet<string> = new Set([
  oldAuthRevisionText,
  ...refusedTexts,
  text("unhealthy-cluster"),
  text("not-enough-started-members"),
  text("corrupt"),
  text("no-password-user"),
  text("password-too-long"),
  text("downgrade-action-unknown"),
]);

/**
 * Codes that a server uses only for requests it refuses for good. etcd does not use ALREADY_EXISTS
 * today, but it would mean the same.
 */
const definiteCodes: ReadonlySet<number> = new Set<number>([
  statusCode.invalidArgument,
  statusCode.notFound,
  statusCode.alreadyExists,
  statusCode.permissionDenied,
  statusCode.failedPrecondition,
  statusCode.outOfRange,
  statusCode.unauthenticated,
]);

/** Texts for requests that never left this process or that the server never processed. */
const notSentPattern =
  /^(No connection established|Name resolution failed|Stream refused by server)/;
const tooLargePattern = /^(grpc: received message larger than max|Attempted to send message)/;

const transportCodes: ReadonlyMap<number, TransportErrorCode> = new Map<number, TransportErrorCode>(
  [
    [statusCode.cancelled, "cancelled"],
    [statusCode.deadlineExceeded, "deadline-exceeded"],
    [statusCode.unavailable, "unavailable"],
    [statusCode.resourceExhausted, "resource-exhausted"],
    [statusCode.unimplemented, "unimplemented"],
    [statusCode.permissionDenied, "permission-denied-by-transport"],
  ],
);

export function classifyError(call: FailedCall): CallErrorClass {
  const error = toError(call);
  const isEndpointAtFault =
    endpointFaultTexts.has(call.details) ||
    (error instanceof TransportError && isConnectionTrouble(call));
  return { error, retry: mayRetry(call), isEndpointAtFault };
}

/** The typed error of a failed call. Pass `cause` if this process ended the call. */
export function toError(call: FailedCall, cause?: unknown): ServerError | TransportError {
  const failure = { ...call, isOutcomeUnknown: call.safety === "write" && !isDefinite(call) };
  const serverCode =
    call.details === oldAuthRevisionText ? "auth-revision-old" : toWireErrorCode(call.details);
  if (serverCode !== undefined) return new ServerError(serverCode, call.details, failure);
  if (/^(etcdserver|auth|mvcc|election|mutex|lease): /.test(call.details)) {
    return new ServerError("unknown-server-error", call.details, failure);
  }
  const code = transportCode(call);
  const message = `${call.method} failed: ${call.details === "" ? code : call.details}`;
  return new TransportError(code, message, failure, cause);
}

function transportCode(call: FailedCall): TransportErrorCode {
  // The caller did not cancel: gRPC reports some broken connections as CANCELLED.
  if (call.grpcCode === statusCode.cancelled && isConnectionTrouble(call)) return "unavailable";
  return transportCodes.get(call.grpcCode) ?? "transport-failure";
}

function isDefinite(call: FailedCall): boolean {
  if (definiteTexts.has(call.details)) return true;
  if (call.grpcCode === statusCode.unavailable && notSentPattern.test(call.details)) return true;
  if (call.grpcCode === statusCode.resourceExhausted) return tooLargePattern.test(call.details);
  // gRPC also has this code for a response that cannot be decompressed.
  // That write did happen.
  if (call.grpcCode === statusCode.unimplemented) return call.details.startsWith("unknown ");
  return definiteCodes.has(call.grpcCode);
}

function mayRetry(call: FailedCall): CallErrorClass["retry"] {
  if (staleTokenTexts.has(call.details)) return "refresh-token";
  if (refusedTexts.has(call.details)) return "elsewhere";
  if (call.grpcCode === statusCode.unavailable && notSentPattern.test(call.details)) {
    return "elsewhere";
  }
  if (call.safety === "write") return "no";
  return isConnectionTrouble(call) ? "elsewhere" : "no";
}

function isConnectionTrouble(call: FailedCall): boolean {
  switch (call.grpcCode) {
    case statusCode.unavailable:
      return call.details !== text("unhealthy-cluster");
    case statusCode.deadlineExceeded:
      return true;
    case statusCode.cancelled:
    case statusCode.internal:
      // Connections that break during a call appear with these codes, in gRPC's own words.
      return /RST_STREAM|Call cancelled|without gRPC status|Premature/.test(call.details);
    case statusCode.unknown:
      return call.details === text("not-primary-lessor");
    default:
      return false;
  }
}
