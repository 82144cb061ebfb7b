/** Turns the bodies of requests into changes, or refuses them with the reason. */
import { HttpError } from "@quorate/http";
import { messageOf } from "@quorate/platform";
import type { LinksBody, Reference, RoleBody, TokenBody } from "./acl-bodies.ts";
import type { AclRows } from "./acl-rows.ts";
import type { Change } from "./acl-writer.ts";
import type { Links, Policy } from "./records.ts";
import { parseRules } from "./rules.ts";

/** A policy, new or changed. */
export function planPolicy(id: string, body: Policy): Change {
  checkName(body.name);
  try {
    parseRules(body.rules);
  } catch (error) {
    throw new HttpError(400, `Failed to parse ACL rules: ${messageOf(error)}`);
  }
  return { kind: "policies", id, record: { ...body, id } };
}

/** A role, new or changed. */
export function planRole(rows: AclRows, id: string, body: RoleBody): Change {
  checkName(body.name);
  const { name, description } = body;
  return { kind: "roles", id, record: { id, name, description, ...resolveLinks(rows, body) } };
}

/**
 * Refuses a chosen secret that equals an accessor id. Fetching only that row would reveal the
 * secret to the store.
 */
export function checkChosenSecret(rows: AclRows, secret: string): void {
  if (secret !== "" && rows.all("tokens").has(secret))
    throw new HttpError(400, "Invalid Token: SecretID is already in use");
}

/**
 * A new token. @param body - With its id and its secret: random, or see {@link checkChosenSecret}.
 */
export function planNewToken(rows: AclRows, body: TokenBody): Change {
  const { id, secret, ttlMillis, description, isLocal } = body;
  for (const [field, value] of Object.entries({ AccessorID: id, SecretID: secret })) {
    if (!/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(value))
      throw new HttpError(400, `Invalid Token: ${field} is not a valid UUID`);
    if (value.startsWith("00000000-0000-0000-0000-0000000000"))
      throw new HttpError(400, `Invalid Token: ${field} is already in use`);
  }
  // Accessor ids are shown to others.
  if (id === secret || rows.stored("tokens", id) !== undefined || rows.tokenOf(id) !== undefined)
    throw new HttpError(400, "Invalid Token: AccessorID is already in use");
  if (ttlMillis > 0 && body.expiresMillis !== undefined)
    throw new HttpError(400, "Token Expiration TTL and Expiration Time cannot both be set");
  const createdMillis = rows.client.runtime.clock.wallMillis();
  const expiresMillis =
    ttlMillis > 0 ? createdMillis + Math.min(ttlMillis, 1e13) : body.expiresMillis;
  if (expiresMillis !== undefined && expiresMillis <= createdMillis)
    throw new HttpError(400, "ExpirationTime cannot be before CreateTime");
  const record = {
    id,
    description,
    isLocal,
    createdMillis,
    expiresMillis,
    ...resolveToken(rows, body),
  };
  return { kind: "tokens", id, secret, record, ttlMillis };
}

/** A change of a token's description and permissions. */
export function planTokenUpdate(rows: AclRows, id: string, body: TokenBody): Change {
  const token = rows.get("tokens", id);
  if (token === undefined) throw new HttpError(404, `Cannot find token "${id}"`);
  if (body.ttlMillis > 0 || (body.expiresMillis ?? token.expiresMillis) !== token.expiresMillis)
    throw new HttpError(400, `Cannot change expiration time of ${id}`);
  const record = { ...token, description: body.description, ...resolveToken(rows, body) };
  return { kind: "tokens", id, secret: body.secret || undefined, record };
}

function resolveToken(
  rows: AclRows,
  body: TokenBody,
): Links & { readonly roles: readonly string[] } {
  if (body.legacyRules !== "" || body.authMethod !== "")
    throw new HttpError(
      400,
      "Rules and AuthMethod are not supported in a token: expected Policies",
    );
  return { ...resolveLinks(rows, body), roles: resolve(rows, "roles", body.roles) };
}

function resolveLinks(rows: AclRows, { policies, services, nodes, templates }: LinksBody): Links {
  if (templates.length > 0)
    throw new HttpError(
      400,
      "TemplatedPolicies are not supported: expected Policies, ServiceIdentities or NodeIdentities",
    );
  return { policies: resolve(rows, "policies", policies), services, nodes };
}

function resolve(
  rows: AclRows,
  kind: "policies" | "roles",
  references: readonly Reference[],
): readonly string[] {
  const ids = references.map(({ id, name }) => {
    const found = rows.get(kind, id || (rows.idOf(kind, name) ?? ""));
    if (found !== undefined) return found.id;
    throw new HttpError(
      400,
      `No such ACL ${kind === "roles" ? "role" : "policy"} with ${id ? `ID "${id}"` : `name "${name}"`}`,
    );
  });
  return [...new Set(ids)];
}

function checkName(name: string): void {
  if (name.length > 256 || !/^(?!builtin\/)[\w-]+(\/[\w-]+)?$/.test(name))
    throw new HttpError(
      400,
      "Invalid Name: expected up to 256 letters, digits, _ and -, with at most one / and not below builtin/",
    );
}
