import { PermissionType } from "@quorate/api";
import { prefixEnd } from "@quorate/client";
import { keyText } from "@quorate/platform/internal";
import type { AccessView } from "../api.ts";
import { userOf, type Visitor } from "./visitor.ts";

const allowed: Readonly<Record<number, string>> = {
  [PermissionType.READ]: "read",
  [PermissionType.WRITE]: "write",
  [PermissionType.READWRITE]: "read and write",
};

/** The users and roles that a visitor may see. */
export async function readAccess(visitor: Visitor): Promise<AccessView> {
  const { auth } = visitor.client;
  const own = await userOf(visitor);
  const seesAll = own === undefined || own.roles.includes("root");
  const names = seesAll ? (await auth.userList({})).users : [own.name];
  const roleNames = seesAll ? (await auth.roleList({})).roles : own.roles;
  const users = names.map(async (name) => ({ name, roles: (await auth.userGet({ name })).roles }));
  const roles = roleNames.map(async (name) => {
    if (name === "root") return { name, permissions: [{ allows: "do", keys: "everything" }] };
    const { perm } = await auth.roleGet({ role: name });
    const permissions = perm.map(({ permType, key, rangeEnd }) => {
      return { allows: allowed[permType] ?? "", keys: keysText(key, rangeEnd) };
    });
    return { name, permissions };
  });
  const [allUsers, allRoles] = await Promise.all([Promise.all(users), Promise.all(roles)]);
  return { isEnabled: own !== undefined, users: allUsers, roles: allRoles };
}

function keysText(key: Uint8Array, rangeEnd: Uint8Array): string {
  const [begin, end] = [keyText(key), keyText(rangeEnd)];
  if (end === "") return begin;
  if (end === "\\x00") return begin === end || begin === "" ? "all keys" : `from ${begin} on`;
  return end === keyText(prefixEnd(key)) ? `${begin}…` : `from ${begin} to before ${end}`;
}
