/**
 * How directories lie in the store. A file is the key of its path with its value; a directory is an
 * empty one that ends with a slash, so that all below it is one range:
 *
 * ```text
 * PUT /v2/keys/web/a -d value=1                  /v2/keys/web/      ""
 *                                                /v2/keys/web/a     "1"
 * PUT /v2/keys/web/a -d value=2 -d prevValue=1   /v2/keys/web/a     "2"
 *                                                /v2/keys/web/a\0   "4"
 * ```
 *
 * A file that is set counts as new. Other changes keep its `createdIndex` in a key behind it, which
 * counts as long as it has the revision of the file.
 */
import type { KeyValue } from "@quorate/api";

/** The prefix of the key of each file and directory. */
const root = "/v2/keys";

/**
 * Holds what was done last, and how deep: `set 2` for `/web/a`. An event is understood by its value
 * at that revision, as the same change may also have made the directory. All users may read it, so
 * it names no path.
 */
export const actionKey = "/v2/action";

/** Levels of a path, unless transactions may have more than 128 operations. */
export const defaultMaxDepth = 64;

/** Keys from the first to before the second; a single one without the second. */
export interface KeyRange {
  readonly key: Uint8Array;
  readonly rangeEnd?: Uint8Array;
}

/** A file or directory as clients see it. */
export interface Node {
  readonly key?: string;
  readonly dir?: true;
  readonly value?: string;
  readonly expiration?: string;
  readonly ttl?: number;
  readonly nodes?: readonly Node[];
  readonly modifiedIndex?: number;
  readonly createdIndex?: number;
}

/** What is left of a lease. */
export interface Expiry {
  readonly ttl: number;
  readonly expiration: string;
}

/** The key of the file at a path. */
export function fileKey(path: string): string {
  return root + path;
}

/** The key of the directory at a path. */
export function directoryKey(path: string): string {
  return `${root}${path}/`;
}

/** Holds the `createdIndex` of a file. */
export function creationKey(file: Uint8Array): Uint8Array {
  return Buffer.concat([file, Buffer.of(0)]);
}

/** The file at a path, with its `createdIndex`. */
export function fileRange(path: string): KeyRange {
  return { key: Buffer.from(fileKey(path)), rangeEnd: Buffer.from(`${fileKey(path)}\u0001`) };
}

/** A directory with all that is in it. */
export function rangeBelow(path: string): KeyRange {
  return { key: Buffer.from(directoryKey(path)), rangeEnd: Buffer.from(`${fileKey(path)}0`) };
}

/** 2 for `/a/b`. */
export function depthOf(path: string): number {
  return path.split("/").length - 1;
}

/** `/a` and `/a/b` of `/a/b/c`. */
export function parentsOf(path: string): readonly string[] {
  const names = path.split("/").slice(1, -1);
  return names.map((_, at) => `/${names.slice(0, at + 1).join("/")}`);
}

/** A path without a slash at its end; that of the root is empty. */
export function pathOfKey(key: string): string {
  return key.slice(root.length).replace(/\/$/, "");
}

/**
 * Files and directories by key, in their order.
 *
 * @param kvs - As they lie in the store.
 * @returns With the `createdIndex` of files as their `createRevision`.
 */
export function toFound(kvs: readonly KeyValue[]): ReadonlyMap<string, KeyValue> {
  const found = new Map<string, KeyValue>();
  for (const each of kvs) {
    const key = Buffer.from(each.key).toString();
    const file = found.get(key.slice(0, -1));
    if (key.endsWith("/")) found.set(key, each);
    else if (!key.endsWith("\0")) found.set(key, { ...each, createRevision: each.modRevision });
    else if (file?.modRevision === each.modRevision)
      found.set(key.slice(0, -1), { ...file, createRevision: Number(Buffer.from(each.value)) });
  }
  return found;
}

/** @param expiry - Of its lease. */
export function toNode(kv: KeyValue, expiry?: Expiry): Node {
  const key = Buffer.from(kv.key).toString();
  const path = pathOfKey(key);
  return {
    ...(path !== "" && { key: path }),
    ...(key.endsWith("/") ? { dir: true } : { value: Buffer.from(kv.value).toString() }),
    ...expiry,
    modifiedIndex: kv.modRevision,
    createdIndex: kv.createRevision,
  };
}

/** Whether a name in the path below `parent` begins with `_`: then it is not listed. */
export function isHidden(path: string, parent: string): boolean {
  return path.slice(parent.length).includes("/_");
}

/** Whether a path below `parent` is directly in it. */
export function isChild(path: string, parent: string): boolean {
  return !path.includes("/", parent.length + 1);
}

/**
 * Puts nodes into their directories, in linear time. Those without a directory are left out.
 *
 * @param nodes - Below `parent`, in the order of their keys.
 */
export function listBelow(parent: string, nodes: readonly Node[]): Node[] {
  const lists = new Map<string, Node[]>();
  const take = (path: string): Node[] => lists.get(path)?.reverse() ?? [];
  // Backwards, so that the content of a directory is complete before the directory comes.
  for (const node of nodes.toReversed()) {
    const { key = "", dir, ...rest } = node;
    const below = dir === true ? take(key) : [];
    const directory = key.slice(0, key.lastIndexOf("/"));
    const list = lists.get(directory) ?? [];
    list.push(below.length === 0 ? node : { key, dir: true, nodes: below, ...rest });
    lists.set(directory, list);
  }
  return take(parent);
}
