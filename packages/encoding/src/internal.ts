// For other packages and for tests. These names may change or go in any release.
export { DecodeError } from "./decode-error.ts";
export { emptyBytes, messageDepthMax, Reader, readUtf8, WireType } from "./protobuf-reader.ts";
