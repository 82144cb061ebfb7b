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
 * So a plain value reads and writes the same through etcd's API. Members read these rows too, so
 * the keys and the header are defined in `consul-rows.ts` of `@quorate/api`.
 */
import {
  defaultAgentPrefix,
  type EntryHeader,
  formatEntryHeader,
  hasEntryMagic,
  kvRootOf,
  kvRowKey,
  type KvRowKind,
  parseEntryHeader,
} from "@quorate/api";
import type { KeyValue } from "@quorate/client";

export type { Holder } from "@quorate/api";

/** A key's content. */
export interface Entry extends EntryHeader {
  readonly value: Uint8Array;
}

/** An entry with the revisions of its row. */
export interface StoredEntry extends Entry {
  readonly createRevision: number;
  readonly modRevision: number;
}

/** The default prefix of the rows. */
export const defaultKvRoot: string = kvRootOf(defaultAgentPrefix);

/** The largest value that an agent accepts, which is Consul's default. */
export const maxValueBytes: number = 512 * 1024;

/** The value of an entry's row. */
export function encodeEntry(entry: Entry): Uint8Array {
  const { value, flags, lockIndex } = entry;
  if (flags === "0" && lockIndex === 0 && !hasEntryMagic(value)) return value;
  return Buffer.concat([Buffer.from(formatEntryHeader(entry)), value]);
}

/** Reads a row. One whose header cannot be read is a plain value. */
export function decodeEntry({
  value,
  createRevision,
  modRevision,
}: Pick<KeyValue, "value" | "createRevision" | "modRevision">): StoredEntry {
  const plain = { value, flags: "0", lockIndex: 0, createRevision, modRevision };
  const parts = parseEntryHeader(value);
  return parts === undefined ? plain : { ...plain, ...parts.header, value: parts.value };
}

/** The keys of the rows below a root. */
export class KvRows {
  readonly root: string;

  constructor(root: string) {
    this.root = root;
  }

  keyOf(kind: KvRowKind, name: string): string {
    return kvRowKey(this.root, kind, name);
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
  const text = value.length === 0 ? "null" : `"${value.toBase64()}"`;
  const session = holder === undefined ? "" : `"Session":${JSON.stringify(holder.id)},`;
  return (
    `{"Flags":${flags === "0" ? flags : BigInt(flags)},"Key":${JSON.stringify(key)},` +
    `"Value":${text},"LockIndex":${lockIndex},${session}` +
    `"CreateIndex":${createRevision},"ModifyIndex":${modRevision}}`
  );
}
