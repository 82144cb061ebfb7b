/**
 * gRPC sends stored bytes as they are, but the HTTP APIs turn a response into objects and then into
 * text, all on the heap. One that would take more than half of the heap, or more than is free, is
 * refused.
 */
import { getHeapStatistics } from "node:v8";
import { messageFields, Reader, type WireError } from "@quorate/api";
import { hasRoomForList, nodeMemory, shortListBytes, smallReadBytes } from "@quorate/platform";

/** Bytes of heap that each key of a response takes on its way, apart from its content. */
export const heapPerKey = { json: 400, directories: 1_200 } as const;
/** Base64, the JSON text, and a copy of it. */
const heapPerByte = 4;

/** The error for an encoded response that is too large; else undefined. */
export function checkResponse(
  typeName: string,
  message: Uint8Array,
  perKey: number,
): WireError | undefined {
  if (message.length <= shortListBytes) return undefined;
  return checkHeap(message.length, countMessages(typeName, new Reader(message)) * perKey);
}

/** The same for content of a known size, and the heap that its objects take. */
export function checkHeap(contentBytes: number, objectBytes: number): WireError | undefined {
  const bytes = heapPerByte * contentBytes + objectBytes;
  const half = getHeapStatistics().heap_size_limit / 2;
  const room = bytes > half || bytes <= heapPerByte * shortListBytes ? half : roomFor(bytes);
  const needed = Math.ceil(bytes / 2 ** 20);
  const allowed = Math.floor(Math.max(0, Math.min(half, room)) / 2 ** 20);
  if (bytes <= Math.min(half, room)) return undefined;
  const limit = `it needs ${needed} MiB of memory, and may have ${allowed}`;
  return { code: 8, message: `the response is too large for JSON: ${limit}; read fewer keys` };
}

function roomFor(bytes: number): number {
  if (bytes >= smallReadBytes) return nodeMemory.room(bytes, "whole");
  return hasRoomForList(nodeMemory, bytes, bytes) ? bytes : 0;
}

function countMessages(typeName: string, reader: Reader): number {
  const fields = messageFields[typeName] ?? [];
  let count = 1;
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    const { type, cardinality } = fields.find(({ number }) => number === tag >>> 3) ?? {};
    if (typeof type === "object" && "message" in type && cardinality !== "map") {
      const outerEnd = reader.enter();
      count += countMessages(type.message, reader);
      reader.leave(outerEnd);
    } else {
      reader.skip(tag);
    }
  }
  return count;
}
