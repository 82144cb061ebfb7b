/** The commands for roles, with the output of etcdctl. */
import { type Permission, PermissionType } from "@quorate/api";
import { prefixEnd } from "@quorate/client";
import { CommandLineError } from "@quorate/program";
import { isOpen, type RangeFlags, type Span, spanOf } from "../keys/key-range.ts";
import { confirm } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";
import { printResult, wireForm } from "../program/etcdctl-output.ts";

/** Creates a role. */
export async function add(
  { output, client }: Context,
  _flags: object,
  [name = ""]: readonly string[],
): Promise<void> {
  const response = await (await client()).auth.roleAdd({ name });
  await printResult(output, wireForm("AuthRoleAddResponse", response), [`Role ${name} created`]);
}

/** Lists the roles. */
export async function list({ output, client }: Context): Promise<void> {
  const response = await (await client()).auth.roleList({});
  await printResult(output, wireForm("AuthRoleListResponse", response), response.roles);
}

/** Shows the permissions of a role. */
export function get(
  context: Context,
  _flags: object,
  [role = ""]: readonly string[],
): Promise<void> {
  return printRole(context, role);
}

/** Reads a role and prints it. */
export async function printRole({ output, client }: Context, role: string): Promise<void> {
  const response = await (await client()).auth.roleGet({ role });
  const allBut = (type: number): Uint8Array[] =>
    response.perm.filter(({ permType }) => permType !== type).map(permissionLine);
  await printResult(output, wireForm("AuthRoleGetResponse", response), [
    `Role ${role}`,
    "KV Read:",
    ...allBut(PermissionType.WRITE),
    "KV Write:",
    ...allBut(PermissionType.READ),
  ]);
}

/** Adds a permission to a role. */
export async function grant(
  { output, client }: Context,
  flags: RangeFlags,
  [name = "", access = "", ...keys]: readonly string[],
): Promise<void> {
  const permType = Object.entries(PermissionType).find(
    ([each]) => each === access.toUpperCase(),
  )?.[1];
  if (permType === undefined)
    throw new CommandLineError([`ACCESS is "${access}": expected read, write or readwrite`]);
  const { key, end } = spanOf(flags, keys);
  const response = await (
    await client()
  ).auth.roleGrantPermission({ name, perm: { permType, key, rangeEnd: end } });
  await printResult(output, wireForm("AuthRoleGrantPermissionResponse", response), [
    `Role ${name} updated`,
  ]);
}

/** Revokes a permission from a role. */
export async function revoke(
  { output, client }: Context,
  flags: RangeFlags,
  [role = "", ...keys]: readonly string[],
): Promise<void> {
  const span = spanOf(flags, keys);
  const response = await (
    await client()
  ).auth.roleRevokePermission({ role, key: span.key, rangeEnd: span.end });
  const what = span.end.length === 0 ? "key" : "range";
  await printResult(output, wireForm("AuthRoleRevokePermissionResponse", response), [
    join(`Permission of ${what} `, spanText(span), ` is revoked from role ${role}`),
  ]);
}

/** Deletes a role. */
export async function remove(
  context: Context,
  flags: { readonly yes: boolean },
  [role = ""]: readonly string[],
): Promise<void> {
  const { auth } = await context.client();
  await confirm(context, flags, {
    describe: () => `All users with the role "${role}" lose its permissions at once.`,
  });
  const response = await auth.roleDelete({ role });
  await printResult(context.output, wireForm("AuthRoleDeleteResponse", response), [
    `Role ${role} deleted`,
  ]);
}

function permissionLine({ key, rangeEnd: end }: Permission): Uint8Array {
  const isPrefix = key.length > 0 && Buffer.compare(prefixEnd(key), end) === 0;
  return join("\t", spanText({ key, end }), isPrefix ? join(" (prefix ", key, ")") : "");
}

function spanText(span: Span): Uint8Array {
  const { key, end } = span;
  if (end.length === 0) return key;
  // In etcd's protocol, a key of one zero byte means "from the first key".
  const begin = key.length === 1 && key[0] === 0 ? "" : key;
  return isOpen(span) ? join("[", begin, ", <open ended>") : join("[", begin, ", ", end, ")");
}

function join(...parts: ReadonlyArray<string | Uint8Array>): Uint8Array {
  return Buffer.concat(parts.map((part) => Buffer.from(part)));
}
