/**
 * A remote-write request as it is stored in a flush: behind an envelope that is never sent.
 *
 * ```text
 * 7a <length> <envelope in JSON>   <request, plain or in Snappy>
 * ```
 *
 * 0x7a is the tag of protobuf field 15, which no request has. A request without an envelope is
 * uncompressed and has the default destination. The queue's files and the state transfer between
 * replicas treat all of this as opaque bytes.
 */
import { Reader } from "@quorate/api";
import { assert, varintSize, writeVarint } from "@quorate/encoding";
import { uncompressSync } from "snappy";
import { compress } from "./compress.ts";
import { defaultDestination, type Destination } from "./destination.ts";
import type { Flush } from "./flush.ts";
import { countSamples, type Extras, findExtras } from "./write-request.ts";

/** Facts about a queued request that can be read without decoding its body. */
export interface Envelope {
  readonly destination: Destination;
  /**
   * The number of samples, native histograms included. If absent, they must be counted in the body.
   */
  readonly samples?: number;
  readonly isCompressed?: boolean;
  /**
   * Only for pass-through requests. Consecutive requests with the same round number share no
   * series, so they may be sent in parallel.
   */
  readonly round?: number;
  /** Whether this pass-through request has a sample older than one that its series had earlier. */
  readonly isLate?: boolean;
  /**
   * Whether all samples of this pass-through request arrived too late to be sent before their
   * series' newer ones.
   */
  readonly isOld?: boolean;
  /** Whether such old samples have probably come through another replica before. */
  readonly mayBeCopy?: boolean;
  /**
   * Until when this pass-through request is held for older samples of its series: the cut-over at
   * which they moved here, or the gate of a hold for their sender's retries, whichever is later. See
   * `gated-queue.ts`.
   */
  readonly heldUntilMillis?: number | undefined;
  /** The newest timestamp of these pass-through samples, but no later than their arrival. */
  readonly newestMillis?: number | undefined;
  /** The cluster and replica labels of these pass-through series, if they have a replica label. */
  readonly scraper?: string | undefined;
  /**
   * The host and the path to which a Prometheus has written these pass-through samples. Empty if
   * their sender is no Prometheus, and absent if that is unknown, as up to 0.6.0.
   */
  readonly prometheusUrl?: string | undefined;
  /** Whether these results are companions, which travel apart from all others. */
  readonly areCompanions?: boolean | undefined;
  /**
   * What remote write 2.0 would add. If absent, a compressed body has none, and a plain one must be
   * read.
   */
  readonly extras?: Extras;
}

/** A decoded request of a flush: its envelope and its body. */
export interface QueuedRequest extends Envelope {
  readonly body: Uint8Array;
}

/**
 * The bytes that each request was decoded from, so that an unchanged one need not be encoded again.
 */
const sources = new WeakMap<QueuedRequest, Uint8Array>();

/**
 * Encodes a request with its envelope. Copies the body, unless the request came from {@link
 * decodeQueued}.
 */
export function encodeQueued(request: QueuedRequest): Uint8Array {
  const source = sources.get(request);
  if (source !== undefined) return source;
  const { body, ...envelope } = request;
  return withEnvelope(envelope, [body]);
}

/** An envelope in JSON. The queues of all releases have the same name for a hold. */
type StoredEnvelope = Omit<Envelope, "heldUntilMillis"> & {
  readonly movedMillis?: Envelope["heldUntilMillis"];
};

function withEnvelope(envelope: Envelope, body: readonly Uint8Array[]): Uint8Array {
  const { heldUntilMillis: movedMillis, ...rest } = envelope;
  const json = JSON.stringify({ ...rest, movedMillis } satisfies StoredEnvelope);
  const jsonBytes = Buffer.byteLength(json);
  const head = Buffer.allocUnsafe(1 + varintSize(jsonBytes) + jsonBytes);
  head[0] = envelopeTag;
  head.write(json, writeVarint(head, 1, jsonBytes));
  return Buffer.concat([head, ...body]);
}

/** Decodes the output of {@link encodeQueued}. The body shares its memory with `bytes`. */
export function decodeQueued(bytes: Uint8Array): QueuedRequest {
  if (bytes[0] !== envelopeTag) return { destination: defaultDestination, body: bytes };
  const reader = new Reader(bytes, 1);
  const envelope = toEnvelope(bufferOf(reader.view()).toString());
  const request = { ...envelope, body: bytes.subarray(reader.offset) };
  sources.set(request, bytes);
  return request;
}

/** The uncompressed body of a request, in remote write 1.0 with start times. */
export function plainBody({ body, isCompressed }: QueuedRequest): Uint8Array {
  if (isCompressed !== true) return body;
  const plain = uncompressSync(bufferOf(body), { asBuffer: true });
  return typeof plain === "string" ? Buffer.from(plain) : plain;
}

/** The body of a request compressed with Snappy, as it is sent. */
export function compressedBody({ body, isCompressed }: QueuedRequest): Uint8Array {
  return isCompressed === true ? body : compress(body);
}

/** The number of samples in a request, native histograms included. */
export function samplesOf(request: QueuedRequest): number {
  return request.samples ?? countSamples(plainBody(request));
}

/** The parts of a request that need remote write 2.0. */
export function extrasOf({ extras, isCompressed, body }: QueuedRequest): Extras {
  return extras ?? (isCompressed === true ? {} : findExtras(body));
}

/** The uncompressed size of the body. Snappy data begins with it, so nothing is decompressed. */
export function plainSizeOf({ body, isCompressed }: QueuedRequest): number {
  return isCompressed === true ? new Reader(body).uint32() : body.length;
}

/**
 * Joins several requests into one without decompressing them. This works because protobuf messages
 * can be concatenated, and so can Snappy's elements, whose back references are relative.
 */
export function joinQueued(requests: readonly [QueuedRequest, ...QueuedRequest[]]): QueuedRequest {
  if (requests.length === 1) return requests[0];
  let size = 0;
  let samples = 0;
  const extras: Extras = {};
  const elements = requests.map((request) => {
    const reader = new Reader(compressedBody(request));
    size += reader.uint32();
    samples += samplesOf(request);
    Object.assign(extras, extrasOf(request));
    return reader.bytes.subarray(reader.offset);
  });
  const { body: _, ...first } = requests[0];
  const newestMillis = requests.reduce(
    (newest, each) => Math.max(newest, each.newestMillis ?? 0),
    0,
  );
  const envelope = { ...first, newestMillis, samples, extras, isCompressed: true };
  return decodeQueued(withEnvelope(envelope, [varintOf(size), ...elements]));
}

const tenantParts = new WeakMap<Flush, ReadonlyMap<string, Flush>>();

/**
 * The part of each tenant in a flush, computed once. A flush without requests has no tenant, that
 * is "".
 */
export function byTenant(flush: Flush): ReadonlyMap<string, Flush> {
  const known = tenantParts.get(flush);
  if (known !== undefined) return known;
  const groups = new Map<string, QueuedRequest[]>();
  for (const request of flush.requests.map(decodeQueued)) {
    const { tenant } = request.destination;
    if (!groups.has(tenant)) groups.set(tenant, []);
    groups.get(tenant)?.push(request);
  }
  if (groups.size < 2) return new Map([[[...groups.keys()][0] ?? "", flush]]);
  const parts = new Map<string, Flush>();
  for (const [tenant, group] of groups) {
    const samples = group.reduce((sum, request) => sum + samplesOf(request), 0);
    parts.set(tenant, { ...flush, requests: group.map(encodeQueued), samples });
  }
  tenantParts.set(flush, parts);
  return parts;
}

/** Parses an envelope. It is barely validated, because checksums protect the queue's files. */
function toEnvelope(json: string): Envelope {
  const parsed: unknown = JSON.parse(json);
  assert(
    typeof parsed === "object" && parsed !== null && "destination" in parsed,
    "an envelope has a destination",
  );
  const { movedMillis, ...rest } = parsed as StoredEnvelope;
  return movedMillis === undefined ? rest : { ...rest, heldUntilMillis: movedMillis };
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
