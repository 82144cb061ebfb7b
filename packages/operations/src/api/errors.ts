import { RuleChangeError } from "@quorate/rules";
import { InvalidRulesError, RuleStoreError } from "@quorate/rule-store";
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

/** The HTTP status for an expected error of an operation on rules; undefined for any other error. */
export function statusOfRuleError(error: unknown): number | undefined {
  if (error instanceof OperationError) return operationStatuses[error.code];
  if (error instanceof InvalidRulesError) return 400;
  if (error instanceof RuleStoreError) return storeStatuses[error.code] ?? 500;
  if (error instanceof RuleChangeError) return error.reason === "not-found" ? 404 : 409;
  return undefined;
}
