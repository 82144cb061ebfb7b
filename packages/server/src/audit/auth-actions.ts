import { PermissionType } from "@quorate/api";
import { keyFromBytes } from "@quorate/mvcc";
import type { AuthChange } from "@quorate/state-machine";
import type { Action } from "./audit-lines.ts";

const permissions: Readonly<Record<number, string>> = {
  [PermissionType.READ]: "read",
  [PermissionType.WRITE]: "write",
  [PermissionType.READWRITE]: "readwrite",
};

/** Describes a change of users or roles, without its password; undefined for a sign-in. */
export function actionOf({ method, request }: AuthChange): Omit<Action, "revision"> | undefined {
  switch (method) {
    case "authenticate":
      return undefined;
    case "authEnable":
      return { operation: "auth-enable" };
    case "authDisable":
      return { operation: "auth-disable" };
    case "userAdd":
      return { operation: "user-add", name: request.name };
    case "userDelete":
      return { operation: "user-delete", name: request.name };
    case "userChangePassword":
      return { operation: "user-change-password", name: request.name };
    case "userGrantRole":
      return { operation: "user-grant-role", name: request.user, role: request.role };
    case "userRevokeRole":
      return { operation: "user-revoke-role", name: request.name, role: request.role };
    case "roleAdd":
      return { operation: "role-add", role: request.name };
    case "roleDelete":
      return { operation: "role-delete", role: request.role };
    case "roleGrantPermission":
      return {
        operation: "role-grant-permission",
        role: request.name,
        permission: request.perm && permissions[request.perm.permType],
        ...(request.perm && rangeOf(request.perm)),
      };
    case "roleRevokePermission":
      return { operation: "role-revoke-permission", role: request.role, ...rangeOf(request) };
  }
}

function rangeOf(range: {
  key: Uint8Array;
  rangeEnd: Uint8Array;
}): Pick<Action, "key" | "rangeEnd"> {
  const key = keyFromBytes(range.key);
  return range.rangeEnd.length === 0 ? { key } : { key, rangeEnd: keyFromBytes(range.rangeEnd) };
}
