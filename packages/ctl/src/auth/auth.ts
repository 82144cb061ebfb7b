import { ServerError } from "@quorate/client";
import { confirm } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";
import { printResult, wireForm } from "../program/etcdctl-output.ts";

/** Shows whether clients must sign in. */
export async function status({ output, client }: Context): Promise<void> {
  const response = await (await client()).auth.authStatus({});
  await printResult(output, wireForm("AuthStatusResponse", response), [
    `Authentication Status: ${response.enabled}`,
    `AuthRevision: ${response.authRevision}`,
  ]);
}

/** Enables authentication. Grants the user root the role root first if that is missing. */
export async function enable(context: Context, flags: { readonly yes: boolean }): Promise<void> {
  const { auth } = await context.client();
  await confirm(context, flags, {
    describe: () =>
      "Clients without a user, agents and aggregators among them, lose their access at once.",
  });
  try {
    await auth.authEnable({});
  } catch (error) {
    if (!(error instanceof ServerError) || error.code !== "root-role-missing") throw error;
    if (!(await auth.roleList({})).roles.includes("root")) await auth.roleAdd({ name: "root" });
    await auth.userGrantRole({ user: "root", role: "root" });
    await auth.authEnable({});
  }
  context.output.write("Authentication Enabled\n");
}

/** Disables authentication. */
export async function disable(context: Context, flags: { readonly yes: boolean }): Promise<void> {
  const { auth } = await context.client();
  await confirm(context, flags, {
    describe: () => "Anybody who reaches a client port can then read and change everything.",
  });
  await auth.authDisable({});
  context.output.write("Authentication Disabled\n");
}
