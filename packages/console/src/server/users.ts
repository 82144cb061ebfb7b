/** The API for the users and roles of the store. */
import { PermissionType } from "@quorate/api";
import { type Client, prefixEnd } from "@quorate/client";
import { HttpError, type Route } from "@quorate/http";
import { codeOf, keyBytes, keyText } from "@quorate/platform";
import { z } from "zod";
import type { AccessChange, AccessView } from "../api.ts";
import type { Endpoints } from "./endpoint.ts";
import { userOf, type Visitor } from "./visitor.ts";

const allowed: Readonly<Record<number, string>> = {
  [PermissionType.READ]: "read",
  [PermissionType.WRITE]: "write",
  [PermissionType.READWRITE]: "read and write",
};

const permissionTypes = {
  read: PermissionType.READ,
  write: PermissionType.WRITE,
  readwrite: PermissionType.READWRITE,
} as const;

const user = z.string().min(1);
const role = z.string().min(1);
const key = z.string();
const change: z.ZodType<AccessChange> = z.discriminatedUnion("action", [
  z.object({ action: z.enum(["add-user", "set-password"]), user, password: z.string() }),
  z.object({ action: z.literal("delete-user"), user }),
  z.object({ action: z.enum(["grant-role", "revoke-role"]), user, role }),
  z.object({ action: z.enum(["add-role", "delete-role"]), role }),
  z.object({
    action: z.literal("grant-permission"),
    role,
    allows: z.enum(["read", "write", "readwrite"]),
    key,
    isPrefix: z.boolean(),
  }),
  z.object({ action: z.literal("revoke-permission"), role, key, rangeEnd: key }),
]);

/** The routes for users and roles. The store decides who may change them. */
export function userRoutes({ get, post }: Endpoints): readonly Route[] {
  return [
    get("/users", readAccess),
    post("/users", change, async ({ client }, body) => void (await changeAccess(client, body))),
  ];
}

function changeAccess(client: Client, body: AccessChange): Promise<unknown> {
  const { auth } = client;
  switch (body.action) {
    case "add-user": {
      const { user: name, password } = body;
      return auth.userAdd({ name, password, options: { noPassword: password === "" } });
    }
    case "set-password":
      return setPassword(client, body.user, body.password);
    case "delete-user":
      return auth.userDelete({ name: body.user });
    case "grant-role":
      return auth.userGrantRole({ user: body.user, role: body.role });
    case "revoke-role":
      return auth.userRevokeRole({ name: body.user, role: body.role });
    case "add-role":
      return auth.roleAdd({ name: body.role });
    case "delete-role":
      return auth.roleDelete({ role: body.role });
    case "grant-permission": {
      const begin = keyBytes(body.key);
      if (begin.length === 0 && !body.isPrefix)
        throw new HttpError(400, "The key must not be empty. An empty prefix means all keys");
      const perm = {
        permType: permissionTypes[body.allows],
        key: begin.length === 0 ? Buffer.of(0) : begin,
        rangeEnd: body.isPrefix ? prefixEnd(begin) : Buffer.of(),
      };
      return auth.roleGrantPermission({ name: body.role, perm });
    }
    case "revoke-permission": {
      const begin = keyBytes(body.key);
      const rangeEnd = keyBytes(body.rangeEnd);
      return auth.roleRevokePermission({ role: body.role, key: begin, rangeEnd });
    }
  }
}

/** Sets a password, and tries it: etcd also confirms one that it does not store. */
async function setPassword(client: Client, name: string, password: string): Promise<void> {
  if (password === "") throw new HttpError(400, "The new password must not be empty");
  await client.auth.userChangePassword({ name, password });
  await using anonymous = client.withToken(undefined);
  const refusal = await anonymous.auth.authenticate({ name, password }).then(() => "", codeOf);
  if (refusal !== "no-password-user" && refusal !== "authentication-failed") return;
  throw new HttpError(
    409,
    "The password does not work: this user was added without a password, and signs in by " +
      "certificate only. Delete the user, and add it again with a password.",
  );
}

/** Whether a user or role stands for one of Consul's tokens. Those change only with their token. */
function isOfToken(name: string): boolean {
  return /^token:.*acl\/[\da-f-]{36}$/i.test(name);
}

/** The users and roles that a visitor may see. */
async function readAccess(visitor: Visitor): Promise<AccessView> {
  const { auth } = visitor.client;
  const own = await userOf(visitor);
  const seesAll = own === undefined || own.roles.includes("root");
  const names = seesAll
    ? (await auth.userList({})).users.filter((name) => !isOfToken(name))
    : [own.name];
  const roleNames = seesAll
    ? (await auth.roleList({})).roles.filter((name) => !isOfToken(name))
    : own.roles;
  const users = names.map(async (name) => ({ name, roles: (await auth.userGet({ name })).roles }));
  const roles = roleNames.map(async (name) => {
    if (name === "root") return { name, permissions: [{ allows: "do", keys: "everything" }] };
    const { perm } = await auth.roleGet({ role: name });
    const permissions = perm.map(({ permType, key: begin, rangeEnd }) => ({
      allows: allowed[permType] ?? "",
      keys: keysText(begin, rangeEnd),
      range: { key: keyText(begin), rangeEnd: keyText(rangeEnd) },
    }));
    return { name, permissions };
  });
  const [allUsers, allRoles] = await Promise.all([Promise.all(users), Promise.all(roles)]);
  return { isEnabled: own !== undefined, users: allUsers, roles: allRoles, mayChange: seesAll };
}

function keysText(key: Uint8Array, rangeEnd: Uint8Array): string {
  const begin = keyText(key);
  const end = keyText(rangeEnd);
  if (end === "") return begin;
  if (end === "\\x00") return begin === end || begin === "" ? "all keys" : `from ${begin} on`;
  return end === keyText(prefixEnd(key)) ? `${begin}…` : `from ${begin} to before ${end}`;
}
