/**
 * A remote-write request as a flush holds it: with an envelope that is never sent.
 *
 * ```text
 * 7a <length> <envelope in JSON>   <request, plain or in Snappy>
 * ```
 *
 * 7a is field 15, which no request has. A request without an envelope is plain and has the default
 * destination. The queue, its files and the transfer between replicas see only bytes.
 */
import { Reader } from "@quorate/api";
import { assert, varintSize, writeVarint } from "@quorate/encoding";
import { compressSync, uncompressSync } from "snappy";
import { defaultDestination, type Destination } from "./destination.ts";
import { countSamples } from "./write-request.ts";

/** What is known of a request without reading it. */
export interface Envelope {
  readonly destination: Destination;
  /** Histograms, too. Absent if they have to be counted. */
  readonly samples?: number;
  readonly isCompressed?: boolean;
  /** Of originals: consecutive requests of one round have no series in common. */
  readonly round?: number;
  /** Of originals: it has a sample that is older than one that came before it. */
  readonly isLate?: boolean;
}

/** A request of a flush. */
export interface QueuedRequest extends Envelope {
  readonly body: Uint8Array;
}

/** What requests were decoded from. Most originals are sent on unchanged. */
const sources = new WeakMap<QueuedRequest, Uint8Array>();

/** The bytes for a flush. The body is copied, unless the request came from {@link decodeQueued}. */
export function encodeQueued(request: QueuedRequest): Uint8Array {
  const source = sources.get(request);
  if (source !== undefined) return source;
  const { body, ...envelope } = request;
  const json = JSON.stringify(envelope);
  const jsonBytes = Buffer.byteLength(json);
  const bytes = Buffer.allocUnsafe(1 + varintSize(jsonBytes) + jsonBytes + body.length);
  bytes[0] = envelopeTag;
  const begin = writeVarint(bytes, 1, jsonBytes);
  bytes.set(body, begin + bytes.write(json, begin));
  return bytes;
}

/** The opposite of {@link encodeQueued}. The body is a view. */
export function decodeQueued(bytes: Uint8Array): QueuedRequest {
  if (bytes[0] !== envelopeTag) return { destination: defaultDestination, body: bytes };
  const reader = new Reader(bytes, 1);
  const envelope = toEnvelope(reader.string());
  const request = { ...envelope, body: bytes.subarray(reader.offset) };
  sources.set(request, bytes);
  return request;
}

/** The request in remote write 1.0, not compressed. */
export function plainBody({ body, isCompressed }: QueuedRequest): Uint8Array {
  if (isCompressed !== true) return body;
  const plain = uncompressSync(bufferOf(body), { asBuffer: true });
  return typeof plain === "string" ? Buffer.from(plain) : plain;
}

/** The request as it is sent. */
export function compressedBody({ body, isCompressed }: QueuedRequest): Uint8Array {
  return isCompressed === true ? body : compressSync(bufferOf(body));
}

/** How many samples and histograms it has. */
export function samplesOf(request: QueuedRequest): number {
  return request.samples ?? countSamples(plainBody(request));
}

/** The size of {@link plainBody}, which Snappy begins with. */
export function plainSizeOf({ body, isCompressed }: QueuedRequest): number {
  return isCompressed === true ? new Reader(body).uint32() : body.length;
}

/**
 * Makes one request of several without decompressing them. Protobuf messages can be concatenated, and
 * so can Snappy's elements, which refer back by distance.
 */
export function joinQueued(requests: readonly [QueuedRequest, ...QueuedRequest[]]): QueuedRequest {
  if (requests.length === 1) return requests[0];
  let size = 0;
  let samples = 0;
  const elements = requests.map((request) => {
    const reader = new Reader(compressedBody(request));
    size += reader.uint32();
    samples += samplesOf(request);
    return reader.bytes.subarray(reader.offset);
  });
  const body = Buffer.concat([varintOf(size), ...elements]);
  return { ...requests[0], samples, isCompressed: true, body };
}

/** The checksums of the queue's files stand for the rest. */
function toEnvelope(json: string): Envelope {
  const parsed: unknown = JSON.parse(json);
  assert(
    typeof parsed === "object" && parsed !== null && "destination" in parsed,
    "an envelope has a destination",
  );
  return parsed as Envelope;
}

function varintOf(value: number): Uint8Array {
  const bytes = new Uint8Array(varintSize(value));
  writeVarint(bytes, 0, value);
  return bytes;
}

function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

const envelopeTag = 0x7a;
