// Requests that only members make. No client sends them, so they have a format of our own.
import { ByteReaderError, ByteWriter, readRecord } from "./bytes.ts";
import type { MemberAttributes } from "./member-table.ts";

/** The leader asks to remove leases that have expired. */
export interface LeaseExpireRequest {
  /**
   * Term of the leader that saw them expire. The request is void in an entry of another term,
   * because the next leader may have renewed the leases.
   */
  readonly term: number;
  /** The ids of the leases that expire; at least one. */
  readonly ids: readonly bigint[];
}

/** The version that all members can serve. */
export interface ClusterVersionRequest {
  /** The version, such as `3.7.0`. */
  readonly version: string;
}

/** Encodes a {@link LeaseExpireRequest}. */
export function encodeLeaseExpireRequest(request: LeaseExpireRequest): Uint8Array {
  const writer = new ByteWriter(16 + request.ids.length * 8);
  writer.varint(request.term);
  writer.varint(request.ids.length);
  for (const id of request.ids) writer.u64(id);
  return writer.finish();
}

/** Decodes a {@link LeaseExpireRequest}. @throws {@link MalformedRequestError} */
export function decodeLeaseExpireRequest(bytes: Uint8Array): LeaseExpireRequest {
  return readRecord("lease-expire request", bytes, (reader) => {
    const term = reader.varint();
    const count = reader.varint();
    if (count * 8 !== reader.remaining) throw new ByteReaderError(`${count} ids wanted`);
    const ids = Array.from({ length: count }, () => BigInt.asIntN(64, reader.u64()));
    return { term, ids };
  });
}

/** Encodes what a member publishes about itself. */
export function encodeMemberAttributes(attributes: MemberAttributes): Uint8Array {
  const writer = new ByteWriter();
  writer.u64(attributes.memberId);
  writer.text(attributes.name);
  writer.texts(attributes.clientUrls);
  return writer.finish();
}

/** Decodes what a member publishes about itself. @throws {@link MalformedRequestError} */
export function decodeMemberAttributes(bytes: Uint8Array): MemberAttributes {
  return readRecord("member attributes", bytes, (reader) => ({
    memberId: reader.u64(),
    name: reader.text(),
    clientUrls: reader.texts(),
  }));
}

/** Encodes a {@link ClusterVersionRequest}. */
export function encodeClusterVersionRequest(request: ClusterVersionRequest): Uint8Array {
  const writer = new ByteWriter();
  writer.text(request.version);
  return writer.finish();
}

/** Decodes a {@link ClusterVersionRequest}. @throws {@link MalformedRequestError} */
export function decodeClusterVersionRequest(bytes: Uint8Array): ClusterVersionRequest {
  return readRecord("cluster version", bytes, (reader) => ({ version: reader.text() }));
}
