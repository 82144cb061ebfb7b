import { compressSync } from "snappy";

/**
 * Compresses with Snappy. The library's own buffer is as large as the input, and would live until
 * V8 collects its garbage. With a copy of the result, the next call reuses that buffer.
 */
export function compress(bytes: Uint8Array): Uint8Array {
  return compressSync(bytes, { copyOutputData: true });
}
