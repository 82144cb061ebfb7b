/** Records in wire format, without their owner names: a response puts a pointer before each. */
import { isIP, SocketAddress } from "node:net";
import { encode, type Answer } from "dns-packet";
import { headerBytes, labelMaxBytes, nameMaxBytes } from "./query.ts";

/** Type, class, TTL and the length of the data. */
const fieldsBytes = 10;

/** An encoded record. */
export interface WireRecord {
  readonly bytes: Buffer;
  /** The host that an SRV, NS or CNAME record names. The name is the end of `bytes`. */
  readonly target: Target | undefined;
}

/** A host name, and its record for the additional section if it is in the zone. */
export interface Target {
  readonly name: string;
  readonly nameBytes: number;
  readonly address: Buffer | undefined;
}

/** The records of one name and type. */
export interface RecordSet {
  /** Each response shuffles them in place. */
  readonly records: WireRecord[];
  /** The size of all records, including their name pointers. */
  readonly sizeBytes: number;
}

/** An address of the catalog. `hex` is the label of its name below `addr`. */
export type Host =
  | { readonly type: "A" | "AAAA"; readonly record: WireRecord; readonly hex: string }
  | { readonly type: "CNAME"; readonly record: WireRecord; readonly name: string };

export const noRecords: RecordSet = { records: [], sizeBytes: 0 };

/** @param answer - With the root as its name. */
export function encodeRecord(answer: Answer, target?: Target): WireRecord {
  // A slice of Node's pool would keep 8 KiB alive; `encode` allocates exactly.
  return { bytes: encode({ answers: [answer] }).subarray(headerBytes + 1), target };
}

/** Equal records appear once (RFC 2181 §5). */
export function toRecordSet(given: readonly WireRecord[]): RecordSet {
  const records = [...new Map(given.map((each) => [each.bytes.toString("latin1"), each])).values()];
  return { records, sizeBytes: records.reduce((sum, { bytes }) => sum + 2 + bytes.length, 0) };
}

/** @param name - Valid, and without a final dot. */
export function toTarget(name: string, address?: WireRecord): Target {
  return { name, nameBytes: Buffer.byteLength(name) + 2, address: address?.bytes };
}

/**
 * @returns Undefined for what is neither an IP address nor a host name, such as a socket's path.
 */
export function toHost(given: string, ttl: number): Host | undefined {
  const address = unmapped(given);
  const family = address.includes("%") ? 0 : isIP(address);
  if (family !== 0) {
    const type = family === 4 ? "A" : "AAAA";
    const record = encodeRecord({ name: ".", type, ttl, data: address });
    return { type, record, hex: record.bytes.toString("hex", fieldsBytes) };
  }
  const name = address.replace(/\.$/, "");
  if (!isHostName(name)) return undefined;
  const record = encodeRecord({ name: ".", type: "CNAME", ttl, data: name }, toTarget(name));
  return { type: "CNAME", record, name };
}

/**
 * The IPv4 address in one such as `::ffff:10.0.0.7`, which dual-stack sockets report. Others stay.
 */
export function unmapped(address: string): string {
  if (!/:ffff:/i.test(address) || address.includes("%") || isIP(address) !== 6) return address;
  const usual = new SocketAddress({ address, family: "ipv6" }).address;
  return /^::ffff:(\d+(?:\.\d+){3})$/.exec(usual)?.[1] ?? address;
}

/** The address that 8 or 32 hexadecimal digits stand for. */
export function addressOfHex(hex: string): string | undefined {
  if (/^[\da-f]{8}$/.test(hex)) return Buffer.from(hex, "hex").join(".");
  return /^[\da-f]{32}$/.test(hex) ? hex.replace(/.{4}(?!$)/g, "$&:") : undefined;
}

/** Whether a name without a final dot can be put into a record. Underscores are accepted. */
export function isHostName(name: string): boolean {
  return (
    name.length + 2 <= nameMaxBytes &&
    name.split(".").every((label) => label.length <= labelMaxBytes && /^[\w-]+$/.test(label))
  );
}
