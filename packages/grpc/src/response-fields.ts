import { HeaderField } from "./hpack/header-field.ts";
import { encodeStatusMessage } from "./message/status-message.ts";
import type { Refusal } from "./request-head.ts";
import { StatusCode } from "./status-code.ts";

const httpOk = new HeaderField(":status", "200");
const contentType = new HeaderField("content-type", "application/grpc");

/** Header fields of every response with a body. Frozen, so that they are encoded only once. */
export const responseHead: readonly HeaderField[] = Object.freeze([httpOk, contentType]);
/** Trailers of a successful call. Frozen like {@link responseHead}. */
const okTrailers: readonly HeaderField[] = Object.freeze([new HeaderField("grpc-status", "0")]);
/** Start of a response without a body, before the remaining trailers. */
const okHead: readonly HeaderField[] = Object.freeze([...responseHead, ...okTrailers]);

/**
 * Maximum length of an encoded `grpc-message`. Together with the other trailers it stays below the
 * 8 KiB that clients accept by default. Clients in C++ and Python respond to a longer header list
 * by closing the connection, with all its calls.
 */
const maxMessageCharacters = 7_936;

/** The trailers of a call. */
export function trailersOf(
  code: StatusCode,
  message: string,
  details?: Uint8Array,
): readonly HeaderField[] {
  if (code === StatusCode.OK) return okTrailers;
  const fields = [new HeaderField("grpc-status", String(code))];
  if (message !== "") {
    const text = encodeStatusMessage(message, maxMessageCharacters);
    fields.push(new HeaderField("grpc-message", text));
  }
  if (details !== undefined) {
    const text = Buffer.from(details).toString("base64");
    fields.push(new HeaderField("grpc-status-details-bin", text));
  }
  return fields;
}

/**
 * The last failure for each status code. An overloaded server sends the same failure to every
 * client, and a frozen list is encoded only once.
 */
const lastFailures = new Map<StatusCode, { message: string; fields: readonly HeaderField[] }>();

/** Headers and trailers in one, for a call that ends without a response message. */
export function trailersOnly(
  code: StatusCode,
  message: string,
  details?: Uint8Array,
): readonly HeaderField[] {
  if (code === StatusCode.OK) return okHead;
  if (details !== undefined) return [...responseHead, ...trailersOf(code, message, details)];
  const last = lastFailures.get(code);
  if (last?.message === message) return last.fields;
  const fields = Object.freeze([...responseHead, ...trailersOf(code, message)]);
  lastFailures.set(code, { message, fields });
  return fields;
}

/** The response headers for a request that is not a gRPC call. */
export function refusalFields(refusal: Refusal): readonly HeaderField[] {
  const { httpStatus, code, message, listsEncodings } = refusal;
  const fields = [new HeaderField(":status", String(httpStatus)), contentType];
  fields.push(...trailersOf(code, message));
  if (listsEncodings) fields.push(new HeaderField("grpc-accept-encoding", "identity,gzip"));
  return fields;
}
