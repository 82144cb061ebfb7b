import { toWireErrorCode, type WireError } from "@quorate/api";

/** A number by which clients know an error. */
export type DirectoryErrorCode =
  | (100 | 101 | 102 | 104 | 105 | 107 | 108 | 110)
  | (201 | 202 | 203 | 209 | 300 | 401);

const errors: Readonly<Record<DirectoryErrorCode, readonly [status: number, message: string]>> = {
  100: [404, "Key not found"],
  101: [412, "Compare failed"],
  102: [403, "Not a file"],
  104: [400, "Not a directory"],
  105: [412, "Key already exists"],
  107: [400, "Root is read only"],
  108: [403, "Directory not empty"],
  110: [401, "The request requires user authentication"],
  201: [400, "PrevValue is Required in POST form"],
  202: [400, "The given TTL in POST form is not a number"],
  203: [400, "The given index in POST form is not a number"],
  209: [400, "Invalid field"],
  300: [500, "Raft Internal Error"],
  401: [400, "The event in requested index is outdated and cleared"],
};

/** An error as clients of etcd's second version get it. */
export class DirectoryError extends Error {
  override readonly name = "DirectoryError";
  readonly code: DirectoryErrorCode;
  /** What exactly: a path, or what the store has answered. */
  readonly reason: string;
  /** Revision of the store; 0 if it was not asked. */
  readonly index: number;
  readonly httpStatus: number;
  readonly body: string;

  constructor(
    code: DirectoryErrorCode,
    reason: string,
    index = 0,
    httpStatus: number = errors[code][0],
  ) {
    const [, message] = errors[code];
    super(message);
    this.code = code;
    this.reason = reason;
    this.index = index;
    this.httpStatus = httpStatus;
    this.body = JSON.stringify({ errorCode: code, message, cause: reason, index });
  }

  /** The error for a request with too many bytes. */
  static tooLarge(): DirectoryError {
    return new DirectoryError(209, "the request is larger than --max-request-bytes allows", 0, 413);
  }

  /** The error for a failed call to the store. */
  static of({ code, message }: WireError): DirectoryError {
    const known = toWireErrorCode(message);
    if (known === "request-too-large") return DirectoryError.tooLarge();
    if (known === "too-many-operations")
      return new DirectoryError(209, "the request needs more operations than --max-txn-ops allows");
    if (known === "lease-ttl-too-large") return new DirectoryError(202, message);
    // A response that is too large; the store's own errors with this code are known.
    if (known === undefined && code === 8) return new DirectoryError(209, message);
    const isDenied =
      code === 7 ||
      code === 16 ||
      known === "user-empty" ||
      known === "authentication-failed" ||
      known === "no-password-user";
    return new DirectoryError(isDenied ? 110 : 300, message);
  }
}

/** An error of a request for users or roles. */
export class AuthError extends Error {
  override readonly name = "AuthError";
  readonly httpStatus: number;

  constructor(httpStatus: number, message: string) {
    super(message);
    this.httpStatus = httpStatus;
  }
}
