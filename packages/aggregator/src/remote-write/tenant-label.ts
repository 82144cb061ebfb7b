import { Reader } from "@quorate/api";
import { compareUtf8, varintSize, writeVarint } from "@quorate/encoding";
import { decodeLabels, encodeLabels } from "@quorate/samples";
import { plainBody, type QueuedRequest } from "../model/queued-request.ts";
import { fieldOf, SeriesCursor, seriesTag } from "../model/write-request.ts";
import { type Receiver, tenantHeader } from "./receiver.ts";

/** Named after the header, so that no series has a label of that name for another purpose. */
const usualTenantLabel = "x_scope_orgid";

/** Puts a request's tenant where the receiver sees it, so that two tenants never share a series. */
export function addressedTo(receiver: Receiver, request: QueuedRequest): QueuedRequest {
  const { tenantLabel } = receiver;
  const { destination } = request;
  const { tenant } = destination;
  if (tenantLabel === "none") return request;
  if (tenantLabel === undefined && (tenant === "" || keepsTenantsApart(receiver))) return request;
  return {
    ...request,
    destination: tenantLabel === undefined ? destination : { ...destination, tenant: "" },
    isCompressed: false,
    body: withTenantLabel(plainBody(request), tenantLabel ?? usualTenantLabel, tenant),
  };
}

/**
 * No response shows whether a receiver reads the header. Mimir and Cortex do, and only their paths
 * end in `/push`. So does a receiver for which the user has set the header.
 */
function keepsTenantsApart({ url, tenants, headers = {} }: Receiver): boolean {
  return (
    tenants?.length === 1 ||
    /\/push\/?$/.test(new URL(url).pathname) ||
    Object.keys(headers).some((name) => name.toLowerCase() === tenantHeader.toLowerCase())
  );
}

/**
 * Adds the label `name` with the tenant to each series of a request, unless the tenant is empty. An
 * existing label of that name gets the prefix `exported_`, as in Prometheus, so that no two series
 * merge.
 */
function withTenantLabel(request: Uint8Array, name: string, tenant: string): Uint8Array {
  const added = tenant === "" ? [] : [{ name, value: tenant }];
  const label = Buffer.from(encodeLabels(added), "latin1");
  const nameBytes = Buffer.from(name);
  const source = Buffer.from(request.buffer, request.byteOffset, request.length);
  const cursor = new SeriesCursor(request);
  const reader = new Reader(request);
  let target = Buffer.allocUnsafe(request.length);
  let at = 0;
  const reserve = (bytes: number): void => {
    if (at + bytes > target.length) target = Buffer.concat([target], 2 * (at + bytes));
  };
  let copied = 0;
  while (cursor.next()) {
    const place = placeOf(nameBytes, reader, cursor);
    const length = cursor.end - cursor.labelsBegin + label.length;
    reserve(cursor.begin - copied + 1 + varintSize(length) + length);
    if (cursor.begin > copied) at += source.copy(target, at, copied, cursor.begin);
    copied = cursor.end;
    if (place === undefined) {
      const labels = [...exported(cursor.key, name), ...added].sort((a, b) =>
        compareUtf8(a.name, b.name),
      );
      const fields = [
        Buffer.from(encodeLabels(labels), "latin1"),
        source.subarray(cursor.labelsEnd, cursor.end),
      ];
      const series = Buffer.concat(fieldOf(seriesTag, fields));
      reserve(series.length);
      at += series.copy(target, at);
      continue;
    }
    target[at] = seriesTag;
    at = writeVarint(target, at + 1, length);
    at += source.copy(target, at, cursor.labelsBegin, place);
    at += label.copy(target, at);
    at += source.copy(target, at, place, cursor.end);
  }
  return Buffer.concat([target.subarray(0, at), source.subarray(copied)]);
}

/**
 * The offset at which a label sorts into the current series; undefined if the series already has
 * it.
 */
function placeOf(name: Uint8Array, reader: Reader, cursor: SeriesCursor): number | undefined {
  for (reader.offset = cursor.labelsBegin; reader.offset < cursor.labelsEnd;) {
    const begin = reader.offset;
    reader.tag();
    const end = reader.length() + reader.offset;
    for (let tag = reader.tag(); tag !== nameTag; tag = reader.tag()) reader.skip(tag);
    const length = reader.length();
    let order = 0;
    for (let i = 0; order === 0 && i < Math.min(length, name.length); i += 1) {
      order = (reader.bytes[reader.offset + i] ?? 0) - (name[i] ?? 0);
    }
    order ||= length - name.length;
    if (order >= 0) return order === 0 ? undefined : begin;
    reader.offset = end;
  }
  return cursor.labelsEnd;
}

function exported(key: string, name: string): ReturnType<typeof decodeLabels> {
  const labels = decodeLabels(key);
  const names = new Set(labels.map((label) => label.name));
  let free = name;
  while (names.has(free)) free = `exported_${free}`;
  return labels.map((label) => (label.name === name ? { name: free, value: label.value } : label));
}

const nameTag = 0x0a;
