/**
 * Each token is also a user of the store, so that an agent needs no right to keys: the store itself
 * checks what is done for a token.
 *
 * The password is made from the secret and the salt in the token's row. The holder of a token lacks
 * the salt, and an agent lacks the secret, so neither can sign in alone.
 *
 * Roles of the store only add up, whereas a rule of one policy can narrow a rule of another. So a
 * role stands for a whole set of policies and roles, a grant, and all tokens with that set share
 * it.
 */
import { createHash, createHmac } from "node:crypto";
import { aclNameOf, grantHashLength } from "@quorate/api";
import type { AuthOptions, Client } from "@quorate/client";
import { HttpError } from "@quorate/http";
import { codeOf } from "@quorate/platform";
import type { AclRows } from "./acl-rows.ts";
import { Authorizer } from "./authorizer.ts";
import type { Grant, Token } from "./records.ts";
import type { Rule } from "./rules.ts";
import { type Span, spanBelow } from "./spans.ts";

interface Permission {
  readonly permType: number;
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** The name of a token's user, or of a grant's role. */
export function userNameOf(rows: Pick<AclRows, "root">, id: string): string {
  return aclNameOf(rows.root, id);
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
 * Whether these are the rules of one host, and give nothing in the store. Grants leave such a
 * policy out, or a fleet would have a role for each host.
 */
export function isOfHost(rules: readonly Rule[]): boolean {
  return (
    rules.some(({ resource, isPrefix }) => resource === "node" && !isPrefix) &&
    !rules.some(({ resource }) => resource === "key")
  );
}

/** The grant of a token; undefined if it needs none. */
export function grantOf(rows: AclRows, token: Token): Grant | undefined {
  const policies = token.policies.filter((id) => {
    const policy = rows.get("policies", id);
    return policy === undefined || !isOfHost(rows.rulesOfPolicy(policy));
  });
  if (policies.length + token.roles.length === 0) return undefined;
  return { policies: policies.toSorted(), roles: token.roles.toSorted() };
}

/** The name of a grant. It is as long as an accessor id, but can never equal one. */
export function hashOfGrant({ policies, roles }: Grant): string {
  const text = JSON.stringify([policies, roles]);
  return createHash("sha256").update(text).digest("hex").slice(0, grantHashLength);
}

/**
 * What rules permit in the store.
 * @throws HttpError 409 if that depends on a datacenter that is not known.
 */
export function authorizerOf(rows: AclRows, grant: Grant): Authorizer {
  const local = rows.sourcesOf(grant).policies.find(({ datacenters }) => datacenters.length > 0);
  if (local !== undefined && rows.datacenter === "")
    throw new HttpError(
      409,
      `The policy "${local.name}" applies only in some datacenters, and this one's name is not known. ` +
        "Make a change of ACLs at an agent, which finishes this one.",
    );
  return new Authorizer(rows.rulesOf(grant), "deny");
}

/** Sets a role's permissions, and adds the role if it is missing. */
export async function alignRole(
  { auth }: Client,
  name: string,
  wanted: ReadonlyMap<string, Permission>,
): Promise<void> {
  const role = await unless("role-not-found", auth.roleGet({ role: name }));
  if (role === undefined) await unless("role-exists", auth.roleAdd({ name }));
  const present = byRange(role?.perm ?? []);
  // Grant before revoking, so that a key that both versions permit is never refused.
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

/**
 * Grants a token's user these roles, and revokes `root` and the roles of other grants. In 0.2.0
 * each user had a role of its own name, which is removed.
 *
 * @param wanted - Undefined removes the user.
 */
export async function alignUser(
  { auth }: Client,
  rows: AclRows,
  id: string,
  wanted: readonly string[] | undefined,
): Promise<void> {
  const name = userNameOf(rows, id);
  if (wanted === undefined) {
    await unless("user-not-found", auth.userDelete({ name }));
    await unless("role-not-found", auth.roleDelete({ role: name }));
    return;
  }
  const { roles } = (await unless("user-not-found", auth.userGet({ name }))) ?? {};
  if (roles === undefined) return;
  for (const role of wanted)
    if (!roles.includes(role))
      await unless("user-not-found", auth.userGrantRole({ user: name, role }));
  // Revoke root last, because the user may be the one that is making this change.
  for (const role of [...roles.filter((each) => each.startsWith(userNameOf(rows, ""))), "root"]) {
    if (wanted.includes(role) || !roles.includes(role)) continue;
    if (role === name) await unless("role-not-found", auth.roleDelete({ role }));
    else
      await unless(
        "user-not-found",
        unless("role-not-granted", auth.userRevokeRole({ name, role })),
      );
  }
}

/**
 * The permissions in the store, by their range.
 * @param root - The prefix of `kv/`, `delays/` and `sessions/`.
 */
export function permissionsOf(authorizer: Authorizer, root: string): Map<string, Permission> {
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
  return new Map(permissions.map((each) => [`${each.key.toHex()} ${each.rangeEnd.toHex()}`, each]));
}

async function unless<Result>(code: string, call: Promise<Result>): Promise<Result | undefined> {
  try {
    return await call;
  } catch (error) {
    if (codeOf(error) === code) return undefined;
    throw error;
  }
}
