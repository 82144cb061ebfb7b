import type {
  DeleteRangeRequestInit,
  DeleteRangeResponse,
  PutRequestInit,
  PutResponse,
  RequestOpInit,
  ResponseOp,
} from "@quorate/api";

import { concatBytes, toBytes, type Bytes } from "../bytes.ts";
import { InvalidArgumentError } from "../errors.ts";
import { KeyValue, toHeader, type Header } from "./key-value.ts";
import { toWireRange, type KeyRange } from "./key-range.ts";
import { toLeaseId, type LeaseReference } from "../leases/lease-reference.ts";
import { checkOptions, type OptionNames } from "../option-names.ts";
import {
  rangeOptionNames,
  toRangeRequest,
  toRangeResult,
  type RangeOptions,
  type RangeResult,
} from "./range-request.ts";

/** Options of a put. */
export interface PutOptions {
  /** Lease to bind the key to; 0n binds it to none. @default 0n */
  readonly lease?: LeaseReference;
  /** Returns the pair as it was before. @default false */
  readonly previous?: boolean;
  /** Keeps the value, which must then be empty; the key must exist. @default false */
  readonly ignoreValue?: boolean;
  /** Keeps the lease; the key must exist. @default false */
  readonly ignoreLease?: boolean;
}

/** Result of a put. */
export interface PutResult {
  readonly header: Header;
  /** Revision the pair was written at. */
  readonly revision: number;
  /** The previous pair, if requested and there was one. */
  readonly previous: KeyValue | undefined;
}

/** Options of a delete. */
export interface DeleteOptions {
  /** Returns the removed pairs. @default false */
  readonly previous?: boolean;
}

/** Result of a delete. */
export interface DeleteResult {
  readonly header: Header;
  /** Store revision afterwards; a new one only if something was removed. */
  readonly revision: number;
  readonly deleted: number;
  /** The removed pairs in key order, if requested. */
  readonly previous: readonly KeyValue[];
}

/** The names of {@link PutOptions}. @internal */
export const putOptionNames: OptionNames<PutOptions> = {
  lease: true,
  previous: true,
  ignoreValue: true,
  ignoreLease: true,
};

/** The names of {@link DeleteOptions}. @internal */
export const deleteOptionNames: OptionNames<DeleteOptions> = { previous: true };

/** One step of a transaction. `Result` is the type of its result. */
export interface Operation<Result> {
  /** @internal */
  readonly toRequest: (namespace: Uint8Array) => RequestOpInit;
  /** @internal */
  readonly toResult: (response: ResponseOp, namespaceLength: number) => Result;
}

/** Steps of transactions; the options are those of the client's methods of the same name. */
export const op = {
  /** Reads pairs; sees what earlier steps wrote. */
  get: (range: KeyRange, options: RangeOptions = {}): Operation<RangeResult> => ({
    toRequest: (namespace) => {
      checkOptions("read", options, rangeOptionNames);
      return {
        request: { case: "requestRange", value: toRangeRequest(range, options, namespace) },
      };
    },
    toResult: ({ response }, namespaceLength) => {
      if (response?.case !== "responseRange") throw unexpected("range", response?.case);
      return toRangeResult(response.value, namespaceLength);
    },
  }),
  /** Writes a pair. A transaction may write each key only once. */
  put: (key: Bytes, value: Bytes, options: PutOptions = {}): Operation<PutResult> => ({
    toRequest: (namespace) => {
      checkOptions("put", options, putOptionNames);
      return {
        request: { case: "requestPut", value: toPutRequest(key, value, options, namespace) },
      };
    },
    toResult: ({ response }, namespaceLength) => {
      if (response?.case !== "responsePut") throw unexpected("put", response?.case);
      return toPutResult(response.value, namespaceLength);
    },
  }),
  /** Removes pairs. */
  delete: (range: KeyRange, options: DeleteOptions = {}): Operation<DeleteResult> => ({
    toRequest: (namespace) => {
      checkOptions("delete", options, deleteOptionNames);
      return {
        request: { case: "requestDeleteRange", value: toDeleteRequest(range, options, namespace) },
      };
    },
    toResult: ({ response }, namespaceLength) => {
      if (response?.case !== "responseDeleteRange") throw unexpected("delete", response?.case);
      return toDeleteResult(response.value, namespaceLength);
    },
  }),
} as const;

/** Builds the wire request of a put. @internal */
export function toPutRequest(
  key: Bytes,
  value: Bytes,
  options: PutOptions,
  namespace: Uint8Array,
): PutRequestInit {
  const keyBytes = toBytes(key);
  return {
    // The server must refuse an empty key, so the namespace must not turn it into a valid one.
    key: keyBytes.length === 0 ? keyBytes : concatBytes(namespace, keyBytes),
    value: toBytes(value),
    lease: toLeaseId(options.lease ?? 0n),
    prevKv: options.previous ?? false,
    ignoreValue: options.ignoreValue ?? false,
    ignoreLease: options.ignoreLease ?? false,
  };
}

/** Parses the wire response of a put. @internal */
export function toPutResult(response: PutResponse, namespaceLength: number): PutResult {
  const header = toHeader(response.header);
  const previous = response.prevKv;
  return {
    header,
    revision: header.revision,
    previous: previous === undefined ? undefined : new KeyValue(previous, namespaceLength),
  };
}

/** Builds the wire request of a delete. @internal */
export function toDeleteRequest(
  range: KeyRange,
  options: DeleteOptions,
  namespace: Uint8Array,
): DeleteRangeRequestInit {
  return { ...toWireRange(range, namespace), prevKv: options.previous ?? false };
}

/** Parses the wire response of a delete. @internal */
export function toDeleteResult(
  response: DeleteRangeResponse,
  namespaceLength: number,
): DeleteResult {
  const header = toHeader(response.header);
  return {
    header,
    revision: header.revision,
    deleted: response.deleted,
    previous: response.prevKvs.map((kv) => new KeyValue(kv, namespaceLength)),
  };
}

/** The error for a response that does not match its step. @internal */
export function unexpected(wanted: string, got: string | undefined): InvalidArgumentError {
  return new InvalidArgumentError(`Cannot read a ${wanted} response: got ${got ?? "nothing"}`);
}
