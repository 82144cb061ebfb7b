export { allocate } from "./allocate.ts";
export { assert, AssertionError, assertNever } from "./assert.ts";
export { crc32c } from "./crc32c.ts";
export { FixedWidthReader, type FixedWidthErrors } from "./fixed-width-reader.ts";
export { FixedWidthWriter, joinChunks } from "./fixed-width-writer.ts";
export { nearestName } from "./nearest-name.ts";
export { parseUtf8, utf8Size, writeUtf8 } from "./utf8.ts";
export { varintSize, writeVarint } from "./varint.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export { FingerprintSet } from "./fingerprint-set.ts";
export { copiedBytes } from "./fixed-width-writer.ts";
export { compareUtf8 } from "./utf8.ts";
export { varint64Size, writeVarint64 } from "./varint.ts";
