/**
 * Consul's keys and sessions as rows of the store.
 *
 * ```text
 * <root>kv/<key>          the value; behind a header if the key has flags or was ever locked
 * <root>sessions/<id>     JSON, under a lease of twice the session's TTL
 * <root>delays/<key>      a lock delay, under a lease of its length
 * <root>held/<id>/<key>   empty: the session may hold the key; only a hint, which some locks lack
 * ```
 *
 * So a plain value reads and writes the same through etcd's API.
 */
import type { KeyValue } from "@quorate/client";
import { z } from "zod";

/** The session that has locked a key, with what must happen at its end, when its row is gone. */
export interface Holder {
  readonly id: string;
  readonly behavior: "release" | "delete";
  readonly lockDelayMillis: number;
}

/** A key's content. */
export interface Entry {
  readonly value: Uint8Array;
  /** 64 bits, in decimal. */
  readonly flags: string;
  readonly lockIndex: number;
  readonly holder?: Holder | undefined;
}

/** An entry with the revisions of its row. */
export interface StoredEntry extends Entry {
  readonly createRevision: number;
  readonly modRevision: number;
}

/** The default prefix of the rows. */
export const defaultKvRoot = "/quorate/consul/";

/** The largest value that an agent accepts, which is Consul's default. */
export const maxValueBytes: number = 512 * 1024;

const magic = Buffer.from("\0quorate-kv");
const header = z.object({
  flags: z.string().regex(/^\d{1,20}$/),
  lockIndex: z.int(),
  holder: z
    .object({
      id: z.string(),
      behavior: z.enum(["release", "delete"]),
      lockDelayMillis: z.number(),
    })
    .optional(),
});

/** The value of an entry's row. */
export function encodeEntry({ value, flags, lockIndex, holder }: Entry): Uint8Array {
  if (flags === "0" && lockIndex === 0 && !hasMagic(value)) return value;
  return Buffer.concat([
    magic,
    Buffer.from(`${JSON.stringify({ flags, lockIndex, holder })}\n`),
    value,
  ]);
}

/** Reads a row. One whose header cannot be read is a plain value. */
export function decodeEntry({
  value,
  createRevision,
  modRevision,
}: Pick<KeyValue, "value" | "createRevision" | "modRevision">): StoredEntry {
  const plain = { value, flags: "0", lockIndex: 0, createRevision, modRevision };
  if (!hasMagic(value)) return plain;
  const end = value.indexOf(0x0a);
  try {
    const fields = header.parse(
      JSON.parse(Buffer.from(value.subarray(magic.length, end)).toString()),
    );
    return { ...plain, ...fields, value: value.subarray(end + 1) };
  } catch {
    return plain;
  }
}

function hasMagic(value: Uint8Array): boolean {
  return magic.equals(value.subarray(0, magic.length));
}

/** The keys of the rows below a root. */
export class KvRows {
  readonly root: string;

  constructor(root: string) {
    this.root = root;
  }

  keyOf(kind: "kv" | "sessions" | "delays" | "held", name: string): string {
    return `${this.root}${kind}/${name}`;
  }

  /** Consul's name for a row of `kv/`. */
  nameOf(row: KeyValue): string {
    return row.keyText().slice(this.root.length + "kv/".length);
  }
}

/** An entry as it is once its holder's session has ended; undefined if it ends with that. */
export function withoutHolder(entry: StoredEntry): StoredEntry | undefined {
  return entry.holder?.behavior === "delete" ? undefined : { ...entry, holder: undefined };
}

/** A key as Consul's API has it. Written by hand, as `Flags` has 64 bits. */
export function encodePair(key: string, entry: StoredEntry): string {
  const { value, flags, lockIndex, holder, createRevision, modRevision } = entry;
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
  const rest = {
    Key: key,
    Value: value.length === 0 ? null : bytes.toString("base64"),
    LockIndex: lockIndex,
    Session: holder?.id,
    CreateIndex: createRevision,
    ModifyIndex: modRevision,
  };
  return `{"Flags":${BigInt(flags)},${JSON.stringify(rest).slice(1)}`;
}
