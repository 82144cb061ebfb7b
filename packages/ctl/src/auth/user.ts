/** The commands for users, with the output of etcdctl. */
import { CommandLineError } from "@quorate/program";
import { confirm } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";
import { printResult, wireForm } from "../program/etcdctl-output.ts";
import { Failure } from "../program/failure.ts";
import { inputLines } from "../program/input-lines.ts";
import { printRole } from "./role.ts";

/** Creates a user. */
export async function add(
  context: Context,
  {
    noPassword,
    newUserPassword,
  }: { readonly noPassword: boolean; readonly newUserPassword: string | undefined },
  [word = ""]: readonly string[],
): Promise<void> {
  if (noPassword && newUserPassword !== undefined)
    throw new CommandLineError(["expected only one of --no-password and --new-user-password"]);
  const colon = noPassword || newUserPassword !== undefined ? -1 : word.indexOf(":");
  const [name, given] =
    colon < 0 ? [word, newUserPassword] : [word.slice(0, colon), word.slice(colon + 1)];
  const { auth } = await context.client();
  const password = noPassword ? "" : await newPassword(context, name, given);
  const response = await auth.userAdd({ name, password, options: { noPassword } });
  await printResult(context.output, wireForm("AuthUserAddResponse", response), [
    `User ${name} created`,
  ]);
}

/** Lists the users. */
export async function list({ output, client }: Context): Promise<void> {
  const response = await (await client()).auth.userList({});
  await printResult(output, wireForm("AuthUserListResponse", response), response.users);
}

/** Shows the roles of a user. */
export async function get(
  context: Context,
  flags: { readonly detail: boolean },
  [name = ""]: readonly string[],
): Promise<void> {
  const { output } = context;
  const response = await (await context.client()).auth.userGet({ name });
  if (!flags.detail || output.format !== "table") {
    if (flags.detail)
      throw new CommandLineError(["--detail prints no other format: use role get for each role"]);
    return printResult(output, wireForm("AuthUserGetResponse", response), [
      `User: ${name}`,
      ["Roles:", ...response.roles].join(" "),
    ]);
  }
  output.write(`User: ${name}\n`);
  for (const role of response.roles) {
    output.write("\n");
    await printRole(context, role);
  }
}

/** Changes a password. */
export async function changePassword(
  context: Context,
  _flags: object,
  [name = ""]: readonly string[],
): Promise<void> {
  const { auth } = await context.client();
  const response = await auth.userChangePassword({
    name,
    password: await newPassword(context, name, undefined),
  });
  await printResult(context.output, wireForm("AuthUserChangePasswordResponse", response), [
    "Password updated",
  ]);
}

/** Grants a role to a user. */
export async function grantRole(
  { output, client }: Context,
  _flags: object,
  [user = "", role = ""]: readonly string[],
): Promise<void> {
  const response = await (await client()).auth.userGrantRole({ user, role });
  await printResult(output, wireForm("AuthUserGrantRoleResponse", response), [
    `Role ${role} is granted to user ${user}`,
  ]);
}

/** Revokes a role from a user. */
export async function revokeRole(
  { output, client }: Context,
  _flags: object,
  [name = "", role = ""]: readonly string[],
): Promise<void> {
  const response = await (await client()).auth.userRevokeRole({ name, role });
  await printResult(output, wireForm("AuthUserRevokeRoleResponse", response), [
    `Role ${role} is revoked from user ${name}`,
  ]);
}

/** Deletes a user. */
export async function remove(
  context: Context,
  flags: { readonly yes: boolean },
  [name = ""]: readonly string[],
): Promise<void> {
  const { auth } = await context.client();
  await confirm(context, flags, {
    describe: () => `Clients that sign in as "${name}" lose their access at once.`,
  });
  const response = await auth.userDelete({ name });
  await printResult(context.output, wireForm("AuthUserDeleteResponse", response), [
    `User ${name} deleted`,
  ]);
}

async function newPassword(
  context: Context,
  name: string,
  given: string | undefined,
): Promise<string> {
  const password = given ?? (await readPassword(context, name));
  if (password !== "") return password;
  throw new Failure(
    "invalidInput",
    "Cannot set an empty password; for a user with a certificate, there is user add --no-password",
  );
}

async function readPassword({ terminal, input }: Context, name: string): Promise<string> {
  if (terminal === undefined) {
    for await (const line of inputLines(input)) return line;
    return "";
  }
  const password = await terminal.askSecret(`New password of ${name}: `);
  if (password === (await terminal.askSecret("Once more: "))) return password;
  throw new Failure("invalidInput", "Cannot set the password: the two differ");
}
