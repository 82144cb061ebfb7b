import { getHeapStatistics } from "node:v8";
import type { WireError } from "@quorate/api";

/** As objects and then as text, a response of tiny keys takes about twelve times its bytes. */
const heapPerByte = 16;
/** Fits into any heap in which a member runs. */
const smallBytes = 2 ** 20;

/** The error for a response that would exhaust the heap on its way to JSON; else undefined. */
export function checkResponseSize(sizeBytes: number): WireError | undefined {
  if (sizeBytes <= smallBytes) return undefined;
  const maxBytes = Math.floor(getHeapStatistics().heap_size_limit / heapPerByte);
  if (sizeBytes <= maxBytes) return undefined;
  const limit = `${sizeBytes} vs. ${maxBytes} bytes`;
  return { code: 8, message: `the response is too large for JSON (${limit}): read fewer keys` };
}
