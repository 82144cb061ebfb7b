/**
 * What a role permits, as etcd's second version names it: patterns of paths. In the store, each is
 * a range of the keys that directories and files are.
 *
 * ```text
 * /web/*    all that is in a directory    [/v2/keys/web/, /v2/keys/web0)
 * /web*     all paths that begin so       [/v2/keys/web, /v2/keys/wec)
 * /web      one file                      [/v2/keys/web, /v2/keys/web\x01)
 * ```
 *
 * Who works somewhere must also see whether the directories above are there, and note what was
 * done. Permissions for that come and go with the patterns, and are not shown: their ranges end
 * with their key and a zero byte, and so hold one key.
 */
import { PermissionType, type Permission } from "@quorate/api";
import { actionKey, directoryKey, fileKey, fileRange, parentsOf, type KeyRange } from "./node.ts";

const { READ, WRITE, READWRITE } = PermissionType;
const beyondAllKeys = "\u0100";

/** What a role may do with the paths that match; in the form of the answers. */
export interface RolePatterns {
  readonly read: readonly string[];
  readonly write: readonly string[];
}

/** Whether something is a pattern. */
export function isPattern(text: string): boolean {
  return /^(\*|\/[^\0]*)$/.test(text);
}

/** All permissions that a role needs in the store. */
export function toPermissions({ read, write }: RolePatterns): readonly Permission[] {
  const found = new Map<string, Permission>();
  const permit = (permType: PermissionType, { key, rangeEnd = Buffer.of() }: KeyRange): void => {
    const id = idOf({ key, rangeEnd });
    const isSame = (found.get(id)?.permType ?? permType) === permType;
    found.set(id, { key, rangeEnd, permType: isSame ? permType : READWRITE });
  };
  const permitAll = (permType: PermissionType, patterns: readonly string[]): void => {
    for (const pattern of patterns) {
      permit(permType, rangeOfPattern(pattern));
      if (!pattern.endsWith("*")) permit(permType, onlyKey(directoryKey(pattern)));
      for (const parent of parentsOf(pattern))
        for (const key of [fileKey(parent), directoryKey(parent)]) permit(READ, onlyKey(key));
      permit(permType, onlyKey(actionKey));
    }
  };
  permitAll(READ, read);
  permitAll(WRITE, write);
  return [...found.values()];
}

/** The patterns of permissions, or what comes closest: one that holds at least the same paths. */
export function toPatterns(permissions: readonly Permission[]): RolePatterns {
  const namesOf = (type: PermissionType): readonly string[] => {
    const meant = permissions.filter(({ permType }) => permType === type || permType === READWRITE);
    return [...new Set(meant.flatMap((each) => patternOf(each) ?? []))].sort();
  };
  return { read: namesOf(READ), write: namesOf(WRITE) };
}

/** Whether a permission comes from a pattern; others are left as they are. */
export function isOfPattern(permission: Permission): boolean {
  if (isOnlyKey(permission)) return true;
  const pattern = patternOf(permission);
  return pattern !== undefined && idOf(rangeOfPattern(pattern)) === idOf(permission);
}

/** Names the range of a permission. */
export function idOf({ key, rangeEnd = Buffer.of() }: KeyRange): string {
  return `${Buffer.from(key).toString("hex")} ${Buffer.from(rangeEnd).toString("hex")}`;
}

function rangeOfPattern(pattern: string): KeyRange {
  if (!pattern.endsWith("*")) return fileRange(pattern);
  const key = Buffer.from(fileKey(pattern.slice(0, -1)));
  const rangeEnd = Buffer.from(key);
  rangeEnd[rangeEnd.length - 1] = (rangeEnd.at(-1) ?? 0) + 1;
  return { key, rangeEnd };
}

function onlyKey(text: string): KeyRange {
  return { key: Buffer.from(text), rangeEnd: Buffer.from(`${text}\0`) };
}

function isOnlyKey({ key, rangeEnd }: Permission): boolean {
  const text = Buffer.from(key).toString();
  const isOurs = text === actionKey || text.startsWith(fileKey("/"));
  return isOurs && idOf(onlyKey(text)) === idOf({ key, rangeEnd });
}

/** The v2 pattern that a permission stands for; undefined if it covers no path. */
function patternOf(permission: Permission): string | undefined {
  if (isOnlyKey(permission)) return undefined;
  // Compares bytes.
  const begin = Buffer.from(permission.key).toString("latin1");
  const end = Buffer.from(permission.rangeEnd).toString("latin1").replace(/^\0$/, beyondAllKeys);
  const root = fileKey("");
  const isFile = end === "" || end === `${begin}\u0001`;
  const holdsRoot = begin <= root && end > root;
  if (!isFile && !holdsRoot && !begin.startsWith(root)) return undefined;
  const common = isFile ? begin : commonBegin(begin, end);
  if (!isFile && root.startsWith(common)) return "*";
  const path = Buffer.from(common.slice(root.length), "latin1").toString();
  return common.startsWith(`${root}/`) ? `${path}${isFile ? "" : "*"}` : undefined;
}

/** The prefix that all keys of a range share. */
function commonBegin(begin: string, end: string): string {
  let length = 0;
  while (length < begin.length && begin[length] === end[length]) length += 1;
  // The range ends where keys no longer begin with one more.
  const isNext = end.charCodeAt(length) === begin.charCodeAt(length) + 1;
  return begin.slice(0, isNext && end.length === length + 1 ? length + 1 : length);
}
