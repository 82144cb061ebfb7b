import {
  failureReason,
  OperationError,
  type OperationErrorCode,
  type OperationRemedy,
} from "@quorate/operations";
import { codeOf } from "@quorate/platform";
import { exitCodes, Failure } from "./failure.ts";

/** What to print about an error that ended a command, and the exit code. */
export interface ErrorReport {
  readonly message: string;
  readonly exitCode: number;
}

/**
 * The message and exit code for an error that ended a command.
 *
 * Errors of the client, the rules and the rule store have good messages of their own. They are
 * recognized by class name, so that the program need not load those packages.
 */
export function describeError(error: unknown): ErrorReport {
  if (error instanceof Failure) return error;
  if (error instanceof OperationError) {
    const advice = error.remedy === undefined ? "" : flagAdvice[error.remedy];
    return { message: error.message + advice, exitCode: exitCodes[operationKinds[error.code]] };
  }
  if (!(error instanceof Error)) return { message: String(error), exitCode: exitCodes.error };
  if (error.name === "TransportError") {
    const reason = failureReason(error);
    if (codeOf(error) === "unimplemented" || codeOf(error) === "resource-exhausted") {
      return {
        message: `The store rejects the request: ${reason}`,
        exitCode: exitCodes.serverError,
      };
    }
    const advice =
      "isOutcomeUnknown" in error && error.isOutcomeUnknown === true
        ? "The request was sent, and may have taken effect."
        : '"npm start" starts one on 127.0.0.1:2379; --endpoints names another. If one runs there, "quoratectl doctor" says why it does not serve.';
    return {
      message: `Cannot reach the store: ${reason}\n${advice}`,
      exitCode: exitCodes.badConnection,
    };
  }
  if ("reason" in error && error.reason === "scheduled") {
    const message = `${error.message}: --scheduled keep, or --scheduled replace`;
    return { message, exitCode: exitCodes.error };
  }
  const code = "code" in error ? String(error.code) : "ERR_";
  // An error without a code of ours is a bug, so its stack trace is printed.
  const isBug = code.startsWith("ERR_");
  const message = isBug ? (error.stack ?? error.message) : error.message;
  return { message, exitCode: exitCodes[kinds[error.name] ?? "error"] };
}

const kinds: Readonly<Record<string, keyof typeof exitCodes>> = {
  ServerError: "serverError",
  WatchCanceledError: "watchEnded",
  WatchCompactedError: "watchEnded",
  StoreReplacedError: "watchEnded",
  RuleTextError: "invalidInput",
  ImportError: "invalidInput",
};

const operationKinds: Readonly<Record<OperationErrorCode, keyof typeof exitCodes>> = {
  "invalid-argument": "badArguments",
  "invalid-input": "invalidInput",
  "too-large": "invalidInput",
  "not-found": "error",
  conflict: "error",
  unreachable: "badConnection",
  "bad-response": "serverError",
  io: "io",
};

/** Continues the message of an operation with the flags that would help. */
const flagAdvice: Readonly<Record<OperationRemedy, string>> = {
  credentials: ": user:password@ in the URL, --token-file or --tenant",
  aggregatedCredentials:
    ": user:password@ in the URL, --aggregated-token-file or --aggregated-tenant",
  receiverCredentials: ": user:password@ in the URL, --receiver-token-file or --receiver-tenant",
  propagationDelay: ", or a shorter --propagation-delay if they are faster",
};
