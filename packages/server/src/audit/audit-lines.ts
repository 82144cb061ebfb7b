/** The lines of the audit log. `deploy/manual/access.md` shows one. */
import { type Key, keyToBytes } from "@quorate/mvcc";
import { keyText } from "@quorate/platform";
import type { KeyChange } from "@quorate/state-machine";

/** Who made a request. Only the member that received it knows the last three. */
export interface Author {
  readonly user: string | undefined;
  /** The name of the member that received it, or its id if it has none. */
  readonly member: string;
  readonly client?: string | undefined;
  readonly certificate?: string | undefined;
  readonly isConsole?: boolean;
}

/** A change of keys or of users and roles, or a backup. */
export interface Action extends Partial<Omit<KeyChange, "operation">> {
  readonly operation: string;
  readonly revision: number;
  /** The user that was changed. */
  readonly name?: string;
  readonly role?: string;
  readonly permission?: string | undefined;
}

/** The changes of one request. */
export interface ChangeRecord {
  readonly atMillis: number;
  readonly author: Author;
  readonly isCatchingUp: boolean;
  readonly changes: readonly Action[];
}

/** Revisions whose lines are missing, all or some. */
export interface GapRecord {
  readonly atMillis: number;
  readonly reason: "dropped" | "snapshot";
  readonly firstRevision: number;
  lastRevision: number;
  /** Unknown for a snapshot. */
  lines?: number;
}

/** Longer keys and names are cut: a request may have a key of megabytes. */
const maxTextBytes = 4_096;

/** The line of one change of a record, with its end. */
export function changeLine(
  { atMillis, author, isCatchingUp }: ChangeRecord,
  { operation, name, role, permission, key, rangeEnd, count, lease = 0n, revision }: Action,
): string {
  const fields = {
    time: new Date(atMillis).toISOString(),
    operation,
    name: safeName(name),
    role: safeName(role),
    permission,
    key: key && safeKey(key),
    rangeEnd: rangeEnd && safeKey(rangeEnd),
    cut: Math.max(key?.length ?? 0, rangeEnd?.length ?? 0) > maxTextBytes || undefined,
    count,
    revision,
    // As etcdctl and quoratectl print it.
    lease: lease === 0n ? undefined : lease.toString(16).padStart(16, "0"),
    user: safeName(author.user),
    certificate: safeName(author.certificate),
    client: author.client,
    via: author.isConsole === true ? "console" : undefined,
    member: safeName(author.member),
    catchingUp: isCatchingUp || undefined,
  };
  return `${JSON.stringify(fields)}\n`;
}

/** The line of a gap, with its end. */
export function gapLine({ atMillis, ...gap }: GapRecord): string {
  return `${JSON.stringify({ time: new Date(atMillis).toISOString(), operation: "gap", ...gap })}\n`;
}

/** Hot: most texts need no escape. */
const plain = /^[ -[\]-~]*$/;

function safeKey(key: Key): string {
  const kept = key.slice(0, maxTextBytes);
  return plain.test(kept) ? kept : keyText(keyToBytes(kept));
}

function safeName(name: string | undefined): string | undefined {
  const kept = name?.slice(0, maxTextBytes);
  return kept === undefined || plain.test(kept) ? kept : keyText(Buffer.from(kept));
}
