import type { HeaderField, HeaderList } from "./hpack/header-field.ts";
import { parseGrpcTimeout } from "./message/grpc-timeout.ts";
import { isFieldValue, isRequestField } from "./http2/field-rules.ts";
import type { RpcMethod } from "./rpc-server.ts";
import { StatusCode } from "./status-code.ts";
import { unknownMethodMessage } from "./wire-text.ts";

/** The methods of a server by path, and the names of its services. */
export interface MethodTable {
  readonly methods: ReadonlyMap<string, RpcMethod>;
  readonly services: ReadonlySet<string>;
}

/** The meaning of a request's headers. */
export type RequestHead =
  | { readonly kind: "call"; readonly call: CallHead }
  /** The request is not a call. The response consists only of headers. */
  | { readonly kind: "refusal"; readonly refusal: Refusal }
  /** Violates HTTP (RFC 9113, 8.1.1). */
  | { readonly kind: "malformed" };

/** The headers of a call to a known method. */
export interface CallHead {
  readonly method: RpcMethod;
  /** The fields that mean nothing to gRPC itself. */
  readonly metadata: readonly HeaderField[];
  readonly timeoutMillis: number | undefined;
  /** Whether messages may be compressed, because `grpc-encoding` is gzip. */
  readonly isCompressible: boolean;
  /** The `content-length`; -1 if there is none. */
  readonly contentLength: number;
}

/** The response to a request that is not a call. */
export interface Refusal {
  readonly httpStatus: number;
  readonly code: StatusCode;
  readonly message: string;
  /** Whether the response lists the supported encodings. */
  readonly listsEncodings: boolean;
}

const malformed: RequestHead = { kind: "malformed" };
const contentTypePattern = /^application\/grpc($|[+;])/i;

/**
 * Checks the headers of a request: first whether they are valid HTTP/2 (RFC 9113, 8), then whether
 * they are a gRPC call of a known method. `:authority` may be anything or missing, because etcd
 * clients send URLs there.
 *
 * @remarks The result is valid for every request whose list is the same object.
 */
export function parseRequestHead(list: HeaderList, table: MethodTable): RequestHead {
  const found = readFields(list.fields);
  if (list.isTooLarge) {
    return refusal(431, StatusCode.RESOURCE_EXHAUSTED, "header list larger than the limit");
  }
  if (found === undefined) return malformed;
  const { verb, path } = found;
  if (verb !== "POST") {
    const text = `received a ${verb} request; only POST is allowed`;
    return refusal(405, StatusCode.INTERNAL, text);
  }
  const type = found.contentType ?? "";
  if (type !== "application/grpc" && !contentTypePattern.test(type)) {
    const text = `invalid gRPC request content-type ${JSON.stringify(type)}`;
    return refusal(415, StatusCode.INVALID_ARGUMENT, text);
  }
  const method = table.methods.get(path);
  if (method === undefined) {
    const text = unknownMethodMessage(path, table.services);
    return refusal(200, StatusCode.UNIMPLEMENTED, text);
  }
  let timeoutMillis: number | undefined;
  if (found.timeout !== undefined) {
    timeoutMillis = parseGrpcTimeout(found.timeout);
    if (timeoutMillis === undefined) {
      return refusal(400, StatusCode.INTERNAL, "malformed grpc-timeout");
    }
  }
  const encoding = found.encoding ?? "identity";
  const isCompressible = encoding === "gzip";
  if (!isCompressible && encoding !== "identity") {
    const name = JSON.stringify(encoding);
    const text = `grpc: Decompressor is not installed for grpc-encoding ${name}`;
    return refusal(200, StatusCode.UNIMPLEMENTED, text, true);
  }
  const { metadata, contentLength } = found;
  return {
    kind: "call",
    call: { method, metadata, timeoutMillis, isCompressible, contentLength },
  };
}

interface FoundFields {
  metadata: readonly HeaderField[];
  verb: string;
  path: string;
  contentType: string | undefined;
  timeout: string | undefined;
  encoding: string | undefined;
  contentLength: number;
}

/** Extracts the relevant fields; undefined if the request is malformed. */
function readFields(fields: readonly HeaderField[]): FoundFields | undefined {
  let scheme: string | undefined;
  let verb: string | undefined;
  let path: string | undefined;
  let authority: string | undefined;
  let contentType: string | undefined;
  let timeout: string | undefined;
  let encoding: string | undefined;
  let contentLength = -1;
  const metadata: HeaderField[] = [];
  let isPseudo = true;
  for (const field of fields) {
    const { name, value } = field;
    if (!isFieldValue(value)) return undefined;
    if (name.charCodeAt(0) === 0x3a) {
      if (!isPseudo) return undefined;
      if (name === ":method" && verb === undefined) verb = value;
      else if (name === ":scheme" && scheme === undefined) scheme = value;
      else if (name === ":path" && path === undefined) path = value;
      else if (name === ":authority" && authority === undefined) authority = value;
      else return undefined;
      continue;
    }
    isPseudo = false;
    switch (name) {
      case "content-type":
        contentType ??= value;
        break;
      case "grpc-timeout":
        timeout ??= value;
        break;
      case "grpc-encoding":
        encoding ??= value;
        break;
      case "content-length":
        if (!/^\d{1,15}$/.test(value)) return undefined;
        if (contentLength >= 0 && contentLength !== Number(value)) return undefined;
        contentLength = Number(value);
        break;
      default:
        if (!isRequestField(field)) return undefined;
        metadata.push(field);
    }
  }
  // Only CONNECT has neither scheme nor path (RFC 9113, 8.5). It is refused like other methods.
  if (verb === "CONNECT") return { ...nothing, verb };
  if (verb === undefined || scheme === undefined || path === undefined || path === "") {
    return undefined;
  }
  return { metadata, verb, path, contentType, timeout, encoding, contentLength };
}

const nothing: FoundFields = {
  metadata: [],
  verb: "",
  path: "",
  contentType: undefined,
  timeout: undefined,
  encoding: undefined,
  contentLength: -1,
};

function refusal(
  httpStatus: number,
  code: StatusCode,
  message: string,
  listsEncodings = false,
): RequestHead {
  return { kind: "refusal", refusal: { httpStatus, code, message, listsEncodings } };
}
