/** The JSON with which clients change users and roles. As in etcd, `null` is as good as nothing. */
import type { Fields } from "@quorate/platform";
import { AuthError } from "./directory-error.ts";
import { defaultMaxDepth, depthOf } from "./node.ts";
import { isPattern, type RolePatterns } from "./role-patterns.ts";

const maxBodyBytes = 256 * 1024;
/** Most roles or patterns in one list. */
const maxListLength = 1_000;

/** What is to become of a user. */
export interface UserFields {
  readonly name: string;
  readonly password: string;
  readonly roles: readonly string[];
  readonly grant: readonly string[];
  readonly revoke: readonly string[];
}

/** What is to become of a role. */
export interface RoleFields {
  readonly name: string;
  readonly permissions: RolePatterns;
  readonly grant: RolePatterns;
  readonly revoke: RolePatterns;
}

/** @throws {@link AuthError} */
export function parseUser(body: string, name: string): UserFields {
  const fields = parseObject(body);
  const password = fields["password"] ?? "";
  if (fields["user"] !== name) throw otherName("User");
  if (typeof password !== "string") throw malformed("password");
  const roles = listOf(fields, "roles");
  const grant = listOf(fields, "grant");
  const revoke = listOf(fields, "revoke");
  if (roles.length > 0 && grant.length + revoke.length > 0)
    throw new AuthError(400, "User JSON contains both roles and grant/revoke");
  return { name, password, roles, grant, revoke };
}

/** @throws {@link AuthError} */
export function parseRole(body: string, name: string): RoleFields {
  const fields = parseObject(body);
  if (fields["role"] !== name) throw otherName("Role");
  const permissions = patternsOf(fields, "permissions");
  const grant = patternsOf(fields, "grant");
  const revoke = patternsOf(fields, "revoke");
  if (!isEmpty(permissions) && !(isEmpty(grant) && isEmpty(revoke)))
    throw new AuthError(400, "Role JSON contains both permissions and grant/revoke");
  return { name, permissions, grant, revoke };
}

/** Whether there are no patterns. */
export function isEmpty({ read, write }: RolePatterns): boolean {
  return read.length + write.length === 0;
}

function parseObject(body: string): Fields {
  if (Buffer.byteLength(body) > maxBodyBytes)
    throw new AuthError(413, `The request body is larger than ${maxBodyBytes} bytes`);
  try {
    return objectIn({ body: JSON.parse(body) }, "body");
  } catch {
    throw new AuthError(400, "Invalid JSON in request body");
  }
}

function patternsOf(fields: Fields, name: string): RolePatterns {
  const kv = objectIn(objectIn(fields, name), "kv");
  const patterns = { read: listOf(kv, "read"), write: listOf(kv, "write") };
  const all = [...patterns.read, ...patterns.write];
  if (all.some((each) => depthOf(each) > defaultMaxDepth))
    throw new AuthError(400, `Invalid pattern: it has more than ${defaultMaxDepth} levels`);
  const wrong = all.find((each) => !isPattern(each));
  if (wrong === undefined) return patterns;
  throw new AuthError(400, `Invalid pattern "${wrong}": it must be "*" or begin with "/"`);
}

function objectIn(fields: Fields, name: string): Fields {
  const value = fields[name] ?? {};
  if (typeof value !== "object" || Array.isArray(value)) throw malformed(name);
  return { ...value };
}

/** The strings in a list field, sorted and without duplicates. */
function listOf(fields: Fields, name: string): readonly string[] {
  const value = fields[name] ?? [];
  const texts = Array.isArray(value) ? value.filter((each) => typeof each === "string") : [];
  if (!Array.isArray(value) || texts.length < value.length) throw malformed(name);
  if (texts.length > maxListLength)
    throw new AuthError(400, `"${name}" has more than ${maxListLength} entries`);
  return [...new Set(texts)].sort();
}

function otherName(kind: string): AuthError {
  return new AuthError(400, `${kind} JSON name does not match the name in the URL`);
}

function malformed(name: string): AuthError {
  return new AuthError(400, `Invalid JSON in request body: "${name}" has another type`);
}
