// Requests of the Auth service on their way through the log, and those of users who are signed in.
import { services, stringSize, Writer } from "@quorate/api";
import { varintSize } from "@quorate/encoding";
import { ByteReader, ByteReaderError } from "./bytes.ts";
import { MalformedRequestError } from "./errors.ts";
import { requestKindCode, requestKindOf, type RequestKind } from "./request-kind.ts";

/** Methods that change something. A method's place in this list is its code and never changes. */
const methods = [
  "authEnable",
  "authDisable",
  "authenticate",
  "userAdd",
  "userDelete",
  "userChangePassword",
  "userGrantRole",
  "userRevokeRole",
  "roleAdd",
  "roleDelete",
  "roleGrantPermission",
  "roleRevokePermission",
] as const;

type AuthMethod = (typeof methods)[number];

/**
 * A change of users, roles or permissions; discriminated by `method`.
 *
 * Passwords are never in it: `hashedPassword` holds bcrypt's hash, and `password` of `authenticate`
 * the hash of the new token.
 */
export type AuthChange = {
  [M in AuthMethod]: {
    readonly method: M;
    readonly request: ReturnType<(typeof services.auth)[M]["decodeRequest"]>;
  };
}[AuthMethod];

/** A request of a user who is signed in; permissions are checked when it is applied. */
export interface UserRequest<Request> {
  readonly user: string;
  /**
   * The auth revision of the user's token. The request is refused if users or roles have changed
   * since.
   */
  readonly authRevision: number;
  readonly request: Request;
}

/** Encodes an {@link AuthChange}. */
export function encodeAuthChange(change: AuthChange): Uint8Array {
  const request = toEncoder(change.method)(change.request);
  return Buffer.concat([Buffer.of(methods.indexOf(change.method)), request]);
}

/** Decodes an {@link AuthChange}. @throws DecodeError, {@link MalformedRequestError} */
export function decodeAuthChange(bytes: Uint8Array): AuthChange {
  const method = methods[bytes[0] ?? methods.length];
  if (method === undefined) throw new MalformedRequestError("auth request");
  return toAuthChange(method, services.auth[method].decodeRequest(bytes.subarray(1)));
}

// A method and its request belong together, which their types do not show once they are apart.

function toEncoder(method: AuthMethod): (request: AuthChange["request"]) => Uint8Array {
  return services.auth[method].encodeRequest as (request: AuthChange["request"]) => Uint8Array;
}

function toAuthChange(method: AuthMethod, request: AuthChange["request"]): AuthChange {
  return { method, request } as AuthChange;
}

/** Encodes a {@link UserRequest}, of which the inner one is encoded already. */
export function encodeUserRequest(
  { user, authRevision }: Omit<UserRequest<unknown>, "request">,
  { kind, bytes }: { readonly kind: RequestKind; readonly bytes: Uint8Array },
): Uint8Array {
  const code = requestKindCode(kind);
  const headBytes = varintSize(authRevision) + stringSize(user) + varintSize(code);
  const writer = new Writer(headBytes + bytes.length);
  writer.varint(authRevision);
  writer.string(user);
  writer.varint(code);
  writer.raw(bytes);
  return writer.finish();
}

/** Decodes a {@link UserRequest}. @throws {@link MalformedRequestError} */
export function decodeUserRequest<Request>(
  bytes: Uint8Array,
  decode: (kind: RequestKind, bytes: Uint8Array) => Request,
): UserRequest<Request> {
  try {
    const reader = new ByteReader(bytes);
    const authRevision = reader.varint();
    const user = reader.text();
    const kind = requestKindOf(reader.varint());
    if (kind === undefined || kind === "as-user") throw new ByteReaderError("no kind of request");
    return { user, authRevision, request: decode(kind, bytes.subarray(reader.offset)) };
  } catch (error) {
    if (error instanceof ByteReaderError) throw new MalformedRequestError("user request", error);
    throw error;
  }
}
