/**
 * Identifies the console's user, and the keys that the user may read. The store enforces
 * permissions; this only avoids requests that it would deny.
 */
import type { IncomingMessage } from "node:http";
import { PermissionType } from "@quorate/api";
import { type Client, type KeyRange, op, prefixEnd } from "@quorate/client";
import { credentialsOf, HttpError } from "@quorate/http";
import { codeOf } from "@quorate/platform";

/** A user of the console during one request. */
export interface Visitor {
  /** A client with the user's credentials. */
  readonly client: Client;
  readonly request: IncomingMessage;
}

/** The half-open key range `[begin, end)`. Without `end`, it has no upper bound. */
export interface Span {
  readonly begin: Buffer;
  readonly end: Buffer | undefined;
}

/** Whether authentication is enabled in the store. */
async function hasUsers(client: Client): Promise<boolean> {
  try {
    return (await client.auth.authStatus({})).enabled;
  } catch (error) {
    // Some versions of etcd give the status only to root, so a denial means that authentication is
    // enabled.
    if (codeOf(error) === "permission-denied") return true;
    if (codeOf(error) === "unimplemented") return await rejectsAnonymous(client);
    throw error;
  }
}

/** Detects authentication by an anonymous call, for etcd 3.4, which has no AuthStatus. */
async function rejectsAnonymous(client: Client): Promise<boolean> {
  await using anonymous = client.withToken(undefined);
  try {
    await anonymous.auth.roleList({});
    return false;
  } catch (error) {
    if (["user-empty", "permission-denied"].includes(String(codeOf(error)))) return true;
    throw error;
  }
}

/**
 * The user of a request; undefined while authentication is disabled. A token does not reveal its
 * user, so the page sends the name in a header. The store verifies it: UserGet succeeds only for
 * that user and for root.
 */
export async function userOf({
  client,
  request,
}: Visitor): Promise<{ readonly name: string; readonly roles: readonly string[] } | undefined> {
  if (!(await hasUsers(client))) return undefined;
  const credentials = credentialsOf(request);
  if (credentials === undefined) throw new HttpError(401, "The store has users: sign in");
  const [named] = new URLSearchParams(String(request.headers["quorate-user"] ?? "")).keys();
  const name = credentials.kind === "password" ? credentials.user : named;
  if (name === undefined) throw new HttpError(400, "The header Quorate-User must name the user");
  return { name, roles: (await client.auth.userGet({ name })).roles };
}

/**
 * The key ranges that the user may read, or write, sorted and merged; undefined if that is
 * everything.
 */
export async function readableSpans(
  visitor: Visitor,
  wanted: PermissionType = PermissionType.READ,
): Promise<readonly Span[] | undefined> {
  const user = await userOf(visitor);
  if (user === undefined || user.roles.includes("root")) return undefined;
  const roles = await Promise.all(user.roles.map((role) => visitor.client.auth.roleGet({ role })));
  const granted = roles
    .flatMap(({ perm }) => perm)
    .filter(({ permType }) => permType === wanted || permType === PermissionType.READWRITE)
    .map(({ key, rangeEnd }) => spanOf(key, rangeEnd))
    .sort((one, other) => one.begin.compare(other.begin));
  const spans: Span[] = [];
  for (const span of granted) {
    const last = spans.at(-1);
    if (last === undefined || last.end?.compare(span.begin) === -1) spans.push(span);
    else if (isBefore(last.end, span.end)) spans[spans.length - 1] = { ...last, end: span.end };
  }
  return spans;
}

/** Whether the user may write all keys with a prefix. */
export async function mayWrite(visitor: Visitor, prefix: string): Promise<boolean> {
  const wanted = spanBelow(Buffer.from(prefix));
  const spans = await readableSpans(visitor, PermissionType.WRITE);
  return spans?.some((span) => covers(span, wanted)) ?? true;
}

/** Whether `outer` holds all keys of `inner`. */
export function covers(outer: Span, inner: Span): boolean {
  return outer.begin.compare(inner.begin) <= 0 && !isBefore(outer.end, inner.end);
}

/** The range of the keys with a prefix, starting at `from`. */
export function spanBelow(prefix: Buffer, from: Buffer = prefix): Span {
  const begin = from.compare(prefix) > 0 ? from : prefix;
  return spanOf(begin.length === 0 ? Buffer.of(0) : begin, prefixEnd(prefix));
}

/** The intersections of `wanted` with the readable spans. */
export function readableParts(wanted: Span, spans: readonly Span[] = [wanted]): readonly Span[] {
  return spans
    .map(({ begin, end }) => ({
      begin: begin.compare(wanted.begin) > 0 ? begin : wanted.begin,
      end: isBefore(end, wanted.end) ? end : wanted.end,
    }))
    .filter(({ begin, end }) => isBefore(begin, end));
}

/** Converts a span into the client's `KeyRange`. */
export function rangeOf({ begin, end }: Span): KeyRange {
  return end === undefined ? { from: begin } : { begin, end };
}

/** The smallest key that sorts after `key`. */
export function keyAfter(key: Uint8Array): Buffer {
  return Buffer.concat([key, Buffer.of(0)]);
}

/**
 * Whether the user may read all keys with these prefixes. Reads nothing: the store also checks a
 * branch that it does not run.
 */
export async function mayRead(client: Client, ...prefixes: readonly string[]): Promise<boolean> {
  try {
    await client
      .txn()
      .else(...prefixes.map((prefix) => op.get({ prefix }, { serializable: true })))
      .commit();
    return true;
  } catch (error) {
    if (codeOf(error) === "permission-denied") return false;
    throw error;
  }
}

function spanOf(key: Uint8Array, rangeEnd: Uint8Array): Span {
  const isOpen = rangeEnd.length === 1 && rangeEnd[0] === 0;
  const end = rangeEnd.length === 0 ? keyAfter(key) : Buffer.from(rangeEnd);
  return { begin: Buffer.from(key), end: isOpen ? undefined : end };
}

/** Compares two bounds, where undefined sorts after every key. */
function isBefore(one: Buffer | undefined, other: Buffer | undefined): boolean {
  return one !== undefined && (other === undefined || one.compare(other) < 0);
}
