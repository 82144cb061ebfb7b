/**
 * The forms of Consul's rows that members must know too, since the leader removes what sessions and
 * tokens leave. `consul-api` writes the rows with these functions, and describes the others.
 */
import { parseUtf8 } from "@quorate/encoding";

/** The default `--prefix` of agents. */
export const defaultAgentPrefix = "/quorate/";

/** The prefix of the rows of keys and sessions, for a `--prefix` of agents. */
export function kvRootOf(agentPrefix: string): string {
  return `${agentPrefix}consul/`;
}

/** The prefix of the rows of tokens, policies and roles, for a `--prefix` of agents. */
export function aclRootOf(agentPrefix: string): string {
  return `${agentPrefix}acl/`;
}

/** A folder below {@link kvRootOf}. */
export type KvRowKind = "kv" | "sessions" | "delays" | "held";

/** The key of a row below {@link kvRootOf}; with an empty name, the prefix of its folder. */
export function kvRowKey(root: string, kind: KvRowKind, name: string): string {
  return `${root}${kind}/${name}`;
}

/**
 * The keys below {@link aclRootOf} by which writers of ACLs and the leader keep out of each other's
 * way.
 */
export const aclKeys = {
  /** Every change writes this row. */
  version: (root: string): string => `${root}version`,
  /** A writer has such a row until the store's users have its change. */
  pending: (root: string, name: string): string => `${root}pending/${name}`,
  /** A writer puts this row before it gives the grant's role to a user. */
  grant: (root: string, hash: string): string => `${root}grants/${hash}`,
};

/**
 * The number of hexadecimal digits in the hash of a grant. An accessor id is as long, but has
 * dashes.
 */
export const grantHashLength = 36;

const namePrefix = "token:";

/**
 * The name of a token's user, or of a grant's role. Its colon keeps any `NAME:PASSWORD` from naming
 * it.
 */
export function aclNameOf(root: string, idOrHash: string): string {
  return `${namePrefix}${root}${idOrHash}`;
}

/** The `--prefix` of the agents that a token's user belongs to; undefined for any other user. */
export function agentPrefixOfUser(name: string): string | undefined {
  const root = name.slice(namePrefix.length, name.lastIndexOf("/") + 1);
  const prefix = root.slice(0, -aclRootOf("").length);
  const isOfToken = name.startsWith(aclNameOf(aclRootOf(prefix), "")) && !name.endsWith("/");
  return isOfToken ? prefix : undefined;
}

/** The hash of the grant that a role of the store stands for; undefined for any other role. */
export function grantHashOfRole(root: string, role: string): string | undefined {
  const hash = role.slice(-grantHashLength);
  return role === aclNameOf(root, hash) && /^[\da-f]+$/.test(hash) ? hash : undefined;
}

/** The session that has locked a key, with what must happen at its end, when its row is gone. */
export interface Holder {
  readonly id: string;
  readonly behavior: "release" | "delete";
  readonly lockDelayMillis: number;
}

/** What precedes the value of a key that has flags, or was ever locked. */
export interface EntryHeader {
  /** 64 bits, in decimal. */
  readonly flags: string;
  readonly lockIndex: number;
  readonly holder?: Holder | undefined;
}

/** How a header begins. */
export const entryMagic = "\0quorate-kv";

/** Whether a value begins as a header does, so that it needs a header of its own. */
export function hasEntryMagic(value: Uint8Array): boolean {
  for (let at = 0; at < entryMagic.length; at += 1)
    if (value[at] !== entryMagic.charCodeAt(at)) return false;
  return true;
}

/** The header as text, which is stored in UTF-8. */
export function formatEntryHeader({ flags, lockIndex, holder }: EntryHeader): string {
  return `${entryMagic}${JSON.stringify({ flags, lockIndex, holder })}\n`;
}

/** Splits a row into its header and its value; undefined if it has no header that can be read. */
export function parseEntryHeader(
  row: Uint8Array,
): { readonly header: EntryHeader; readonly value: Uint8Array } | undefined {
  if (!hasEntryMagic(row)) return undefined;
  const end = row.indexOf(0x0a);
  const text = end < 0 ? undefined : parseUtf8(row, entryMagic.length, end);
  if (typeof text !== "string") return undefined;
  try {
    const { flags, lockIndex, holder } = JSON.parse(text);
    if (typeof flags !== "string" || !/^\d{1,20}$/.test(flags)) return undefined;
    if (!Number.isSafeInteger(lockIndex)) return undefined;
    const value = row.subarray(end + 1);
    if (holder === undefined) return { header: { flags, lockIndex }, value };
    const { id, behavior, lockDelayMillis } = holder;
    if (typeof id !== "string" || !Number.isFinite(lockDelayMillis)) return undefined;
    if (behavior !== "release" && behavior !== "delete") return undefined;
    return { header: { flags, lockIndex, holder: { id, behavior, lockDelayMillis } }, value };
  } catch {
    return undefined;
  }
}
