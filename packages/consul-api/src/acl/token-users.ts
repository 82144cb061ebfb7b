/**
 * Each token is also a user of the store, so that an agent needs no right to keys: the store itself
 * checks what is done for a token.
 *
 * The password is made from the secret and the salt in the token's row. The holder of a token lacks
 * the salt, and an agent lacks the secret, so neither can sign in alone.
 */
import { createHmac } from "node:crypto";
import type { AuthOptions, Client } from "@quorate/client";
import { codeOf } from "@quorate/platform";
import type { AclRows } from "./acl-rows.ts";
import { Authorizer } from "./authorizer.ts";
import type { Token } from "./records.ts";
import { type Span, spanBelow } from "./spans.ts";

interface Permission {
  readonly permType: number;
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** The name of a token's user and of its role. No `NAME:PASSWORD` can name it, for the colon. */
export function userNameOf(rows: AclRows, id: string): string {
  return `token:${rows.root}${id}`;
}

/** How to sign in for a token. */
export function loginOf(rows: AclRows, { id, salt }: Token, secret: string): AuthOptions {
  return {
    user: userNameOf(rows, id),
    password: createHmac("sha256", salt).update(secret).digest("hex"),
  };
}

/** Adds a user without roles, or sets its password. */
export async function addUser(store: Client, { user: name, password }: AuthOptions): Promise<void> {
  if ((await unless("user-exists", store.auth.userAdd({ name, password }))) === undefined)
    await store.auth.userChangePassword({ name, password });
}

/**
 * Makes the roles of a token's user what the token's rules say, or removes the user if the token is gone.
 *
 * @param kvRoot - The prefix of `kv/`, `delays/` and `sessions/`.
 */
export async function alignUser(
  { auth }: Client,
  rows: AclRows,
  kvRoot: string,
  id: string,
): Promise<void> {
  const name = userNameOf(rows, id);
  const token = rows.get("tokens", id);
  if (token === undefined) {
    await unless("user-not-found", auth.userDelete({ name }));
    await unless("role-not-found", auth.roleDelete({ role: name }));
    return;
  }
  const { roles } = (await unless("user-not-found", auth.userGet({ name }))) ?? {};
  if (roles === undefined) return;
  const authorizer = new Authorizer(rows.rulesOf(token), "deny");
  // Only root may add the users of other tokens.
  const isRoot = authorizer.can("write", "acl");
  if (isRoot && !roles.includes("root")) await auth.userGrantRole({ user: name, role: "root" });
  const wanted = isRoot ? new Map<string, Permission>() : permissionsOf(authorizer, kvRoot);
  if (wanted.size > 0 && !roles.includes(name)) {
    await unless("role-exists", auth.roleAdd({ name }));
    await auth.userGrantRole({ user: name, role: name });
  }
  if (wanted.size > 0 || roles.includes(name)) {
    const present = byRange((await auth.roleGet({ role: name })).perm);
    // Granted first, so that a key that both versions permit is never refused.
    for (const [range, perm] of wanted)
      if (present.get(range)?.permType !== perm.permType)
        await auth.roleGrantPermission({ name, perm });
    for (const [range, { key, rangeEnd }] of present)
      if (!wanted.has(range))
        await unless(
          "permission-not-granted",
          auth.roleRevokePermission({ role: name, key, rangeEnd }),
        );
  }
  if (!isRoot && roles.includes("root"))
    await unless("role-not-granted", auth.userRevokeRole({ name, role: "root" }));
}

function permissionsOf(authorizer: Authorizer, root: string): Map<string, Permission> {
  const writable = authorizer.keySpans("write", `${root}kv/`);
  // A lock is committed on the condition that its session exists.
  const sessions = writable.length > 0 ? [spanBelow(`${root}sessions/`)] : [];
  // etcd's types: 0 reads, 2 reads and writes.
  const typed = (permType: number, spans: readonly Span[]): readonly Permission[] =>
    spans.map(({ begin, end }) => ({ permType, key: begin, rangeEnd: end }));
  return byRange([
    ...typed(0, [...authorizer.keySpans("read", `${root}kv/`), ...sessions]),
    ...typed(2, [...writable, ...authorizer.keySpans("write", `${root}delays/`)]),
  ]);
}

/** Of two for the same range, the later stays. */
function byRange(permissions: readonly Permission[]): Map<string, Permission> {
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
  return new Map(permissions.map((each) => [`${hex(each.key)} ${hex(each.rangeEnd)}`, each]));
}

async function unless<Result>(code: string, call: Promise<Result>): Promise<Result | undefined> {
  try {
    return await call;
  } catch (error) {
    if (codeOf(error) === code) return undefined;
    throw error;
  }
}
