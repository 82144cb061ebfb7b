/** Reads the roles of the users that `quoratectl app add` has made. */
import type { CallOptions, Client } from "@quorate/client";

/** An application, and its roles apart from those that `app add` and `init` have made for it. */
export interface ApplicationFacts {
  readonly name: string;
  readonly otherRoles: readonly string[];
}

/** @throws The store's error; only root may list users. */
export async function readApplications(
  { auth }: Client,
  call: CallOptions,
): Promise<readonly ApplicationFacts[]> {
  const [{ users }, { roles }] = await Promise.all([
    auth.userList({}, call),
    auth.roleList({}, call),
  ]);
  const names = users.filter((name) => roles.includes(`app-${name}`));
  const found = names.map(async (name) => {
    const own = (await auth.userGet({ name }, call)).roles;
    // init names a role after each client. That of "app-web" is also the role of the application
    // "web".
    const isShared = names.some((other) => `app-${other}` === name);
    const usual = [`app-${name}`, "quorate-init", ...(isShared ? [] : [name])];
    const otherRoles = own.filter((role) => !usual.includes(role));
    return own.includes(`app-${name}`) ? [{ name, otherRoles }] : [];
  });
  return (await Promise.all(found)).flat();
}
