import { EtcdError, TransportError } from "@quorate/client";
import { HttpError } from "@quorate/http";
import { messageOf } from "@quorate/platform";
import { ChangeUnknownError, InvalidRulesError, RuleStoreError } from "@quorate/rule-store";
import { RuleChangeError, type RuleProblem } from "@quorate/rules";
import { OperationError, type OperationErrorCode } from "../io/operation-error.ts";

const operationStatuses: Readonly<Record<OperationErrorCode, number>> = {
  "invalid-argument": 400,
  "invalid-input": 400,
  "not-found": 404,
  conflict: 409,
  "too-large": 413,
  io: 500,
  unreachable: 502,
  "bad-response": 502,
};

/** The HTTP status for each code of a {@link RuleStoreError} that is not the server's fault. */
const storeStatuses: Readonly<Record<string, number>> = {
  "options-denied": 403,
  "namespace-not-found": 404,
  "version-not-found": 404,
  conflict: 409,
  "too-large": 413,
  "outcome-unknown": 503,
};

/**
 * The HTTP status for an expected error of an operation on rules; undefined for any other error.
 */
export function statusOfRuleError(error: unknown): number | undefined {
  if (error instanceof OperationError) return operationStatuses[error.code];
  if (error instanceof InvalidRulesError) return 400;
  if (error instanceof RuleStoreError) return storeStatuses[error.code] ?? 500;
  if (error instanceof RuleChangeError) return error.reason === "not-found" ? 404 : 409;
  return undefined;
}

/** The body of an error response. */
export interface ErrorBody {
  /** A name for the kind of error that does not change between releases. */
  readonly code: string;
  readonly message: string;
  /** The errors in the rules, with their places, if the code is `invalid-rules`. */
  readonly problems?: readonly RuleProblem[];
}

/** An error whose response says more than its status does. */
export class ApiError extends HttpError {
  readonly body: ErrorBody;

  constructor(status: number, body: ErrorBody) {
    super(status, body.message);
    this.body = body;
  }
}

const codesByStatus: Readonly<Record<number, string>> = {
  401: "unauthenticated",
  403: "permission-denied",
  404: "not-found",
  409: "conflict",
  413: "too-large",
  429: "busy",
  500: "internal",
  503: "unavailable",
};
const maxProblems = 100;

/**
 * Converts an expected error to a response; undefined for a bug, whose text the caller must not
 * see.
 */
export function toHttpError(error: unknown): HttpError | undefined {
  if (error instanceof HttpError) return error;
  const message = messageOf(error);
  if (error instanceof InvalidRulesError)
    return new ApiError(400, {
      code: error.code,
      message,
      problems: error.problems.slice(0, maxProblems),
    });
  if (error instanceof ChangeUnknownError) return new ApiError(503, { code: error.code, message });
  if (error instanceof EtcdError) {
    const failure = error instanceof TransportError ? "does not respond" : "rejects the request";
    return new HttpError(503, `The store ${failure}: ${error.code}`);
  }
  const status = statusOfRuleError(error);
  if (status === undefined) return undefined;
  const isScheduled = error instanceof RuleChangeError && error.reason === "scheduled";
  return new HttpError(
    status,
    isScheduled ? `${message}: scheduled=keep, or scheduled=replace` : message,
  );
}

export function bodyOf(error: HttpError): ErrorBody {
  if (error instanceof ApiError) return error.body;
  return { code: codesByStatus[error.status] ?? "invalid-request", message: error.message };
}
