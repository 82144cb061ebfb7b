// Generated from packages/api/proto by `node packages/api/codegen/generate.ts`. Do not edit.
import { bytesSize, int64ExactSize, int64Size, stringSize, Writer } from "../writer.ts";
import {
  createResponseHeader,
  mergeResponseHeader,
  sizeResponseHeader,
  writeResponseHeader,
  type ResponseHeader,
  type ResponseHeaderInit,
} from "./etcdserverpb.ts";
import { emptyBytes, Reader } from "@quorate/encoding";

const noLengths: number[] = [];

/**
 * Does what a `LeaseGrant` for each TTL would do. It fails only if no lease is granted.
 *
 * `quoratepb.GrantRequest` as decoded: every field is there.
 */
export interface GrantRequest {
  ttls: number[];
}

/** {@link GrantRequest} to encode: what is absent has its default. */
export interface GrantRequestInit {
  readonly ttls?: readonly number[] | undefined;
}

function mergeGrantRequest(reader: Reader, message: GrantRequest): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 8:
        message.ttls.push(reader.int64());
        break;
      case 10: {
        const outerEnd = reader.enterPacked();
        while (reader.offset < reader.end) message.ttls.push(reader.int64());
        reader.leave(outerEnd);
        break;
      }
      default:
        reader.skipUnknown(tag, tag >>> 3 === 1);
    }
  }
}

/**
 * Decodes `quoratepb.GrantRequest`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodeGrantRequest(bytes: Uint8Array): GrantRequest {
  const message = createGrantRequest();
  mergeGrantRequest(new Reader(bytes), message);
  return message;
}

function sizeGrantRequest(message: GrantRequestInit, lengths: number[]): number {
  let size = 0;
  const ttls = message.ttls;
  if (ttls !== undefined && ttls.length > 0) {
    let length = 0;
    for (const item of ttls) length += int64Size(item);
    lengths.push(length);
    size += 1 + bytesSize(length);
  }
  return size;
}

function writeGrantRequest(writer: Writer, message: GrantRequestInit): void {
  const ttls = message.ttls;
  if (ttls !== undefined && ttls.length > 0) {
    writer.byte(10);
    writer.nestedLength();
    for (const item of ttls) {
      writer.varint(item);
    }
  }
}

/** Encodes `quoratepb.GrantRequest`. */
export function encodeGrantRequest(message: GrantRequestInit): Uint8Array {
  const lengths: number[] = [];
  const writer = new Writer(sizeGrantRequest(message, lengths), lengths);
  writeGrantRequest(writer, message);
  return writer.finish();
}

function createGrantRequest(): GrantRequest {
  return {
    ttls: [],
  };
}

/**
 * The new leases.
 *
 * `quoratepb.GrantResponse` as decoded: every field is there.
 */
export interface GrantResponse {
  header: ResponseHeader | undefined;
  lease: bigint[];
}

/** {@link GrantResponse} to encode: what is absent has its default. */
export interface GrantResponseInit {
  readonly header?: ResponseHeaderInit | undefined;
  readonly lease?: readonly bigint[] | undefined;
}

function mergeGrantResponse(reader: Reader, message: GrantResponse): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10: {
        const outerEnd = reader.enter();
        const nested = (message.header ??= createResponseHeader());
        mergeResponseHeader(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      case 16:
        message.lease.push(reader.int64Exact());
        break;
      case 18: {
        const outerEnd = reader.enterPacked();
        while (reader.offset < reader.end) message.lease.push(reader.int64Exact());
        reader.leave(outerEnd);
        break;
      }
      default:
        reader.skipUnknown(tag, tag >>> 3 <= 2);
    }
  }
}

/**
 * Decodes `quoratepb.GrantResponse`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodeGrantResponse(bytes: Uint8Array): GrantResponse {
  const message = createGrantResponse();
  mergeGrantResponse(new Reader(bytes), message);
  return message;
}

function sizeGrantResponse(message: GrantResponseInit, lengths: number[]): number {
  let size = 0;
  const header = message.header;
  if (header !== undefined) {
    const slot = lengths.push(0) - 1;
    const nestedSize = sizeResponseHeader(header, lengths);
    lengths[slot] = nestedSize;
    size += 1 + bytesSize(nestedSize);
  }
  const lease = message.lease;
  if (lease !== undefined && lease.length > 0) {
    let length = 0;
    for (const item of lease) length += int64ExactSize(item);
    lengths.push(length);
    size += 1 + bytesSize(length);
  }
  return size;
}

function writeGrantResponse(writer: Writer, message: GrantResponseInit): void {
  const header = message.header;
  if (header !== undefined) {
    writer.byte(10);
    writer.nestedLength();
    writeResponseHeader(writer, header);
  }
  const lease = message.lease;
  if (lease !== undefined && lease.length > 0) {
    writer.byte(18);
    writer.nestedLength();
    for (const item of lease) {
      writer.varintExact(item);
    }
  }
}

/** Encodes `quoratepb.GrantResponse`. */
export function encodeGrantResponse(message: GrantResponseInit): Uint8Array {
  const lengths: number[] = [];
  const writer = new Writer(sizeGrantResponse(message, lengths), lengths);
  writeGrantResponse(writer, message);
  return writer.finish();
}

function createGrantResponse(): GrantResponse {
  return {
    header: undefined,
    lease: [],
  };
}

/**
 * Changes the parts that a stream follows, or asks how far it is.
 *
 * `quoratepb.FollowRequest` as decoded: every field is there.
 */
export interface FollowRequest {
  prefix: Uint8Array;
  add: WantedPart[];
  remove: string[];
  probe: number;
  isRoutine: boolean;
  lease: bigint[];
  acceptsStale: boolean;
  knownRevision: number;
}

/** {@link FollowRequest} to encode: what is absent has its default. */
export interface FollowRequestInit {
  readonly prefix?: Uint8Array | undefined;
  readonly add?: readonly WantedPartInit[] | undefined;
  readonly remove?: readonly string[] | undefined;
  readonly probe?: number | undefined;
  readonly isRoutine?: boolean | undefined;
  readonly lease?: readonly bigint[] | undefined;
  readonly acceptsStale?: boolean | undefined;
  readonly knownRevision?: number | undefined;
}

function mergeFollowRequest(reader: Reader, message: FollowRequest): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10:
        message.prefix = reader.view();
        break;
      case 18: {
        const outerEnd = reader.enter();
        const nested = createWantedPart();
        message.add.push(nested);
        mergeWantedPart(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      case 26:
        message.remove.push(reader.string());
        break;
      case 32:
        message.probe = reader.int64();
        break;
      case 40:
        message.isRoutine = reader.bool();
        break;
      case 48:
        message.lease.push(reader.int64Exact());
        break;
      case 50: {
        const outerEnd = reader.enterPacked();
        while (reader.offset < reader.end) message.lease.push(reader.int64Exact());
        reader.leave(outerEnd);
        break;
      }
      case 56:
        message.acceptsStale = reader.bool();
        break;
      case 64:
        message.knownRevision = reader.int64();
        break;
      default:
        reader.skipUnknown(tag, tag >>> 3 <= 8);
    }
  }
}

/**
 * Decodes `quoratepb.FollowRequest`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodeFollowRequest(bytes: Uint8Array): FollowRequest {
  const message = createFollowRequest();
  mergeFollowRequest(new Reader(bytes), message);
  return message;
}

function sizeFollowRequest(message: FollowRequestInit, lengths: number[]): number {
  let size = 0;
  const prefix = message.prefix;
  if (prefix !== undefined && prefix.length > 0) size += 1 + bytesSize(prefix.length);
  const add = message.add;
  if (add !== undefined) {
    for (const item of add) {
      const slot = lengths.push(0) - 1;
      const nestedSize = sizeWantedPart(item, lengths);
      lengths[slot] = nestedSize;
      size += 1 + bytesSize(nestedSize);
    }
  }
  const remove = message.remove;
  if (remove !== undefined) {
    for (const item of remove) {
      size += 1 + stringSize(item);
    }
  }
  const probe = message.probe;
  if (probe !== undefined && probe !== 0) size += 1 + int64Size(probe);
  const isRoutine = message.isRoutine;
  if (isRoutine === true) size += 1 + 1;
  const lease = message.lease;
  if (lease !== undefined && lease.length > 0) {
    let length = 0;
    for (const item of lease) length += int64ExactSize(item);
    lengths.push(length);
    size += 1 + bytesSize(length);
  }
  const acceptsStale = message.acceptsStale;
  if (acceptsStale === true) size += 1 + 1;
  const knownRevision = message.knownRevision;
  if (knownRevision !== undefined && knownRevision !== 0) size += 1 + int64Size(knownRevision);
  return size;
}

function writeFollowRequest(writer: Writer, message: FollowRequestInit): void {
  const prefix = message.prefix;
  if (prefix !== undefined && prefix.length > 0) {
    writer.byte(10);
    writer.view(prefix);
  }
  const add = message.add;
  if (add !== undefined) {
    for (const item of add) {
      writer.byte(18);
      writer.nestedLength();
      writeWantedPart(writer, item);
    }
  }
  const remove = message.remove;
  if (remove !== undefined) {
    for (const item of remove) {
      writer.byte(26);
      writer.string(item);
    }
  }
  const probe = message.probe;
  if (probe !== undefined && probe !== 0) {
    writer.byte(32);
    writer.varint(probe);
  }
  const isRoutine = message.isRoutine;
  if (isRoutine === true) {
    writer.byte(40);
    writer.byte(isRoutine ? 1 : 0);
  }
  const lease = message.lease;
  if (lease !== undefined && lease.length > 0) {
    writer.byte(50);
    writer.nestedLength();
    for (const item of lease) {
      writer.varintExact(item);
    }
  }
  const acceptsStale = message.acceptsStale;
  if (acceptsStale === true) {
    writer.byte(56);
    writer.byte(acceptsStale ? 1 : 0);
  }
  const knownRevision = message.knownRevision;
  if (knownRevision !== undefined && knownRevision !== 0) {
    writer.byte(64);
    writer.varint(knownRevision);
  }
}

/** Encodes `quoratepb.FollowRequest`. */
export function encodeFollowRequest(message: FollowRequestInit): Uint8Array {
  const lengths: number[] = [];
  const writer = new Writer(sizeFollowRequest(message, lengths), lengths);
  writeFollowRequest(writer, message);
  return writer.finish();
}

function createFollowRequest(): FollowRequest {
  return {
    prefix: emptyBytes,
    add: [],
    remove: [],
    probe: 0,
    isRoutine: false,
    lease: [],
    acceptsStale: false,
    knownRevision: 0,
  };
}

/**
 * A part to follow.
 *
 * `quoratepb.WantedPart` as decoded: every field is there.
 */
export interface WantedPart {
  name: string;
  digest: number;
}

/** {@link WantedPart} to encode: what is absent has its default. */
export interface WantedPartInit {
  readonly name?: string | undefined;
  readonly digest?: number | undefined;
}

function mergeWantedPart(reader: Reader, message: WantedPart): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10:
        message.name = reader.string();
        break;
      case 16:
        message.digest = reader.int64();
        break;
      default:
        reader.skipUnknown(tag, tag >>> 3 <= 2);
    }
  }
}

/**
 * Decodes `quoratepb.WantedPart`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodeWantedPart(bytes: Uint8Array): WantedPart {
  const message = createWantedPart();
  mergeWantedPart(new Reader(bytes), message);
  return message;
}

function sizeWantedPart(message: WantedPartInit, _lengths: number[]): number {
  let size = 0;
  const name = message.name;
  if (name !== undefined && name !== "") size += 1 + stringSize(name);
  const digest = message.digest;
  if (digest !== undefined && digest !== 0) size += 1 + int64Size(digest);
  return size;
}

function writeWantedPart(writer: Writer, message: WantedPartInit): void {
  const name = message.name;
  if (name !== undefined && name !== "") {
    writer.byte(10);
    writer.string(name);
  }
  const digest = message.digest;
  if (digest !== undefined && digest !== 0) {
    writer.byte(16);
    writer.varint(digest);
  }
}

/** Encodes `quoratepb.WantedPart`. */
export function encodeWantedPart(message: WantedPartInit): Uint8Array {
  const writer = new Writer(sizeWantedPart(message, noLengths));
  writeWantedPart(writer, message);
  return writer.finish();
}

function createWantedPart(): WantedPart {
  return {
    name: "",
    digest: 0,
  };
}

/**
 * Changes that take effect together. With them, all parts are at the header's revision.
 *
 * `quoratepb.FollowResponse` as decoded: every field is there.
 */
export interface FollowResponse {
  header: ResponseHeader | undefined;
  changes: PartChange[];
  probe: number;
  ttls: number[];
  hasUsers: boolean;
  failedProbe: number;
}

/** {@link FollowResponse} to encode: what is absent has its default. */
export interface FollowResponseInit {
  readonly header?: ResponseHeaderInit | undefined;
  readonly changes?: readonly PartChangeInit[] | undefined;
  readonly probe?: number | undefined;
  readonly ttls?: readonly number[] | undefined;
  readonly hasUsers?: boolean | undefined;
  readonly failedProbe?: number | undefined;
}

function mergeFollowResponse(reader: Reader, message: FollowResponse): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10: {
        const outerEnd = reader.enter();
        const nested = (message.header ??= createResponseHeader());
        mergeResponseHeader(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      case 18: {
        const outerEnd = reader.enter();
        const nested = createPartChange();
        message.changes.push(nested);
        mergePartChange(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      case 24:
        message.probe = reader.int64();
        break;
      case 32:
        message.ttls.push(reader.int64());
        break;
      case 34: {
        const outerEnd = reader.enterPacked();
        while (reader.offset < reader.end) message.ttls.push(reader.int64());
        reader.leave(outerEnd);
        break;
      }
      case 40:
        message.hasUsers = reader.bool();
        break;
      case 48:
        message.failedProbe = reader.int64();
        break;
      default:
        reader.skipUnknown(tag, tag >>> 3 <= 6);
    }
  }
}

/**
 * Decodes `quoratepb.FollowResponse`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodeFollowResponse(bytes: Uint8Array): FollowResponse {
  const message = createFollowResponse();
  mergeFollowResponse(new Reader(bytes), message);
  return message;
}

function sizeFollowResponse(message: FollowResponseInit, lengths: number[]): number {
  let size = 0;
  const header = message.header;
  if (header !== undefined) {
    const slot = lengths.push(0) - 1;
    const nestedSize = sizeResponseHeader(header, lengths);
    lengths[slot] = nestedSize;
    size += 1 + bytesSize(nestedSize);
  }
  const changes = message.changes;
  if (changes !== undefined) {
    for (const item of changes) {
      const slot = lengths.push(0) - 1;
      const nestedSize = sizePartChange(item, lengths);
      lengths[slot] = nestedSize;
      size += 1 + bytesSize(nestedSize);
    }
  }
  const probe = message.probe;
  if (probe !== undefined && probe !== 0) size += 1 + int64Size(probe);
  const ttls = message.ttls;
  if (ttls !== undefined && ttls.length > 0) {
    let length = 0;
    for (const item of ttls) length += int64Size(item);
    lengths.push(length);
    size += 1 + bytesSize(length);
  }
  const hasUsers = message.hasUsers;
  if (hasUsers === true) size += 1 + 1;
  const failedProbe = message.failedProbe;
  if (failedProbe !== undefined && failedProbe !== 0) size += 1 + int64Size(failedProbe);
  return size;
}

function writeFollowResponse(writer: Writer, message: FollowResponseInit): void {
  const header = message.header;
  if (header !== undefined) {
    writer.byte(10);
    writer.nestedLength();
    writeResponseHeader(writer, header);
  }
  const changes = message.changes;
  if (changes !== undefined) {
    for (const item of changes) {
      writer.byte(18);
      writer.nestedLength();
      writePartChange(writer, item);
    }
  }
  const probe = message.probe;
  if (probe !== undefined && probe !== 0) {
    writer.byte(24);
    writer.varint(probe);
  }
  const ttls = message.ttls;
  if (ttls !== undefined && ttls.length > 0) {
    writer.byte(34);
    writer.nestedLength();
    for (const item of ttls) {
      writer.varint(item);
    }
  }
  const hasUsers = message.hasUsers;
  if (hasUsers === true) {
    writer.byte(40);
    writer.byte(hasUsers ? 1 : 0);
  }
  const failedProbe = message.failedProbe;
  if (failedProbe !== undefined && failedProbe !== 0) {
    writer.byte(48);
    writer.varint(failedProbe);
  }
}

/** Encodes `quoratepb.FollowResponse`. */
export function encodeFollowResponse(message: FollowResponseInit): Uint8Array {
  const lengths: number[] = [];
  const writer = new Writer(sizeFollowResponse(message, lengths), lengths);
  writeFollowResponse(writer, message);
  return writer.finish();
}

function createFollowResponse(): FollowResponse {
  return {
    header: undefined,
    changes: [],
    probe: 0,
    ttls: [],
    hasUsers: false,
    failedProbe: 0,
  };
}

/**
 * Rows that a part gains or loses.
 *
 * `quoratepb.PartChange` as decoded: every field is there.
 */
export interface PartChange {
  name: string;
  isReset: boolean;
  puts: Uint8Array[];
  removals: Uint8Array[];
  isComplete: boolean;
  digest: number;
  isFirst: boolean;
}

/** {@link PartChange} to encode: what is absent has its default. */
export interface PartChangeInit {
  readonly name?: string | undefined;
  readonly isReset?: boolean | undefined;
  readonly puts?: readonly Uint8Array[] | undefined;
  readonly removals?: readonly Uint8Array[] | undefined;
  readonly isComplete?: boolean | undefined;
  readonly digest?: number | undefined;
  readonly isFirst?: boolean | undefined;
}

function mergePartChange(reader: Reader, message: PartChange): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10:
        message.name = reader.string();
        break;
      case 16:
        message.isReset = reader.bool();
        break;
      case 26:
        message.puts.push(reader.view());
        break;
      case 34:
        message.removals.push(reader.view());
        break;
      case 40:
        message.isComplete = reader.bool();
        break;
      case 48:
        message.digest = reader.int64();
        break;
      case 56:
        message.isFirst = reader.bool();
        break;
      default:
        reader.skipUnknown(tag, tag >>> 3 <= 7);
    }
  }
}

/**
 * Decodes `quoratepb.PartChange`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodePartChange(bytes: Uint8Array): PartChange {
  const message = createPartChange();
  mergePartChange(new Reader(bytes), message);
  return message;
}

function sizePartChange(message: PartChangeInit, _lengths: number[]): number {
  let size = 0;
  const name = message.name;
  if (name !== undefined && name !== "") size += 1 + stringSize(name);
  const isReset = message.isReset;
  if (isReset === true) size += 1 + 1;
  const puts = message.puts;
  if (puts !== undefined) {
    for (const item of puts) {
      size += 1 + bytesSize(item.length);
    }
  }
  const removals = message.removals;
  if (removals !== undefined) {
    for (const item of removals) {
      size += 1 + bytesSize(item.length);
    }
  }
  const isComplete = message.isComplete;
  if (isComplete === true) size += 1 + 1;
  const digest = message.digest;
  if (digest !== undefined && digest !== 0) size += 1 + int64Size(digest);
  const isFirst = message.isFirst;
  if (isFirst === true) size += 1 + 1;
  return size;
}

function writePartChange(writer: Writer, message: PartChangeInit): void {
  const name = message.name;
  if (name !== undefined && name !== "") {
    writer.byte(10);
    writer.string(name);
  }
  const isReset = message.isReset;
  if (isReset === true) {
    writer.byte(16);
    writer.byte(isReset ? 1 : 0);
  }
  const puts = message.puts;
  if (puts !== undefined) {
    for (const item of puts) {
      writer.byte(26);
      writer.view(item);
    }
  }
  const removals = message.removals;
  if (removals !== undefined) {
    for (const item of removals) {
      writer.byte(34);
      writer.view(item);
    }
  }
  const isComplete = message.isComplete;
  if (isComplete === true) {
    writer.byte(40);
    writer.byte(isComplete ? 1 : 0);
  }
  const digest = message.digest;
  if (digest !== undefined && digest !== 0) {
    writer.byte(48);
    writer.varint(digest);
  }
  const isFirst = message.isFirst;
  if (isFirst === true) {
    writer.byte(56);
    writer.byte(isFirst ? 1 : 0);
  }
}

/** Encodes `quoratepb.PartChange`. */
export function encodePartChange(message: PartChangeInit): Uint8Array {
  const writer = new Writer(sizePartChange(message, noLengths));
  writePartChange(writer, message);
  return writer.finish();
}

function createPartChange(): PartChange {
  return {
    name: "",
    isReset: false,
    puts: [],
    removals: [],
    isComplete: false,
    digest: 0,
    isFirst: false,
  };
}

/**
 * Anybody may ask.
 *
 * `quoratepb.HistoryRequest` as decoded: every field is there.
 */
export interface HistoryRequest {
  isConfirmed: boolean;
}

/** {@link HistoryRequest} to encode: what is absent has its default. */
export interface HistoryRequestInit {
  readonly isConfirmed?: boolean | undefined;
}

function mergeHistoryRequest(reader: Reader, message: HistoryRequest): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 8:
        message.isConfirmed = reader.bool();
        break;
      default:
        reader.skipUnknown(tag, tag >>> 3 === 1);
    }
  }
}

/**
 * Decodes `quoratepb.HistoryRequest`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodeHistoryRequest(bytes: Uint8Array): HistoryRequest {
  const message = createHistoryRequest();
  mergeHistoryRequest(new Reader(bytes), message);
  return message;
}

function sizeHistoryRequest(message: HistoryRequestInit, _lengths: number[]): number {
  let size = 0;
  const isConfirmed = message.isConfirmed;
  if (isConfirmed === true) size += 1 + 1;
  return size;
}

function writeHistoryRequest(writer: Writer, message: HistoryRequestInit): void {
  const isConfirmed = message.isConfirmed;
  if (isConfirmed === true) {
    writer.byte(8);
    writer.byte(isConfirmed ? 1 : 0);
  }
}

/** Encodes `quoratepb.HistoryRequest`. */
export function encodeHistoryRequest(message: HistoryRequestInit): Uint8Array {
  const writer = new Writer(sizeHistoryRequest(message, noLengths));
  writeHistoryRequest(writer, message);
  return writer.finish();
}

function createHistoryRequest(): HistoryRequest {
  return {
    isConfirmed: false,
  };
}

/**
 * Times are Unix times in milliseconds, and 0 if there was no such event.
 *
 * `quoratepb.HistoryResponse` as decoded: every field is there.
 */
export interface HistoryResponse {
  header: ResponseHeader | undefined;
  generation: number;
  vouchedMillis: number;
  hasUsers: boolean;
  isOpenOnPurpose: boolean;
}

/** {@link HistoryResponse} to encode: what is absent has its default. */
export interface HistoryResponseInit {
  readonly header?: ResponseHeaderInit | undefined;
  readonly generation?: number | undefined;
  readonly vouchedMillis?: number | undefined;
  readonly hasUsers?: boolean | undefined;
  readonly isOpenOnPurpose?: boolean | undefined;
}

function mergeHistoryResponse(reader: Reader, message: HistoryResponse): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10: {
        const outerEnd = reader.enter();
        const nested = (message.header ??= createResponseHeader());
        mergeResponseHeader(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      case 16:
        message.generation = reader.int64();
        break;
      case 24:
        message.vouchedMillis = reader.int64();
        break;
      case 32:
        message.hasUsers = reader.bool();
        break;
      case 40:
        message.isOpenOnPurpose = reader.bool();
        break;
      default:
        reader.skipUnknown(tag, tag >>> 3 <= 5);
    }
  }
}

/**
 * Decodes `quoratepb.HistoryResponse`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodeHistoryResponse(bytes: Uint8Array): HistoryResponse {
  const message = createHistoryResponse();
  mergeHistoryResponse(new Reader(bytes), message);
  return message;
}

function sizeHistoryResponse(message: HistoryResponseInit, lengths: number[]): number {
  let size = 0;
  const header = message.header;
  if (header !== undefined) {
    const slot = lengths.push(0) - 1;
    const nestedSize = sizeResponseHeader(header, lengths);
    lengths[slot] = nestedSize;
    size += 1 + bytesSize(nestedSize);
  }
  const generation = message.generation;
  if (generation !== undefined && generation !== 0) size += 1 + int64Size(generation);
  const vouchedMillis = message.vouchedMillis;
  if (vouchedMillis !== undefined && vouchedMillis !== 0) size += 1 + int64Size(vouchedMillis);
  const hasUsers = message.hasUsers;
  if (hasUsers === true) size += 1 + 1;
  const isOpenOnPurpose = message.isOpenOnPurpose;
  if (isOpenOnPurpose === true) size += 1 + 1;
  return size;
}

function writeHistoryResponse(writer: Writer, message: HistoryResponseInit): void {
  const header = message.header;
  if (header !== undefined) {
    writer.byte(10);
    writer.nestedLength();
    writeResponseHeader(writer, header);
  }
  const generation = message.generation;
  if (generation !== undefined && generation !== 0) {
    writer.byte(16);
    writer.varint(generation);
  }
  const vouchedMillis = message.vouchedMillis;
  if (vouchedMillis !== undefined && vouchedMillis !== 0) {
    writer.byte(24);
    writer.varint(vouchedMillis);
  }
  const hasUsers = message.hasUsers;
  if (hasUsers === true) {
    writer.byte(32);
    writer.byte(hasUsers ? 1 : 0);
  }
  const isOpenOnPurpose = message.isOpenOnPurpose;
  if (isOpenOnPurpose === true) {
    writer.byte(40);
    writer.byte(isOpenOnPurpose ? 1 : 0);
  }
}

/** Encodes `quoratepb.HistoryResponse`. */
export function encodeHistoryResponse(message: HistoryResponseInit): Uint8Array {
  const lengths: number[] = [];
  const writer = new Writer(sizeHistoryResponse(message, lengths), lengths);
  writeHistoryResponse(writer, message);
  return writer.finish();
}

function createHistoryResponse(): HistoryResponse {
  return {
    header: undefined,
    generation: 0,
    vouchedMillis: 0,
    hasUsers: false,
    isOpenOnPurpose: false,
  };
}
