/**
 * The users and roles of a cluster. Each program on each host is the user that its certificate
 * names.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { Client } from "@quorate/client";
import { codeOf, messageOf } from "@quorate/platform";
import { roleOf } from "../auth/app-rights.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import {
  type Cluster,
  type Grants,
  type Host,
  hostsWith,
  namePattern,
  type Role,
} from "./cluster-file.ts";
import type { Folder } from "./folder.ts";
import { adoptRole, alignRole, givenRoles, listedRole, retireRole } from "./given.ts";

/** The time that members get to start and found their cluster. */
const startMillis = 120_000;

const agentGrants: Grants = {
  read: ["/quorate/acl/"],
  write: ["catalog", "registry", "history", "check-keys", "consul/sessions"].map(
    (name) => `/quorate/${name}/`,
  ),
};

/** The common name of a program's certificate. Members have one, too, but no user of that name. */
export function userOf(role: Role, { name }: Host): string {
  return `${role}@${name}`;
}

/** What {@link applyUsers} has done. */
export interface AppliedUsers {
  readonly added: readonly string[];
  /** What it has taken back, in words. */
  readonly revoked: readonly string[];
  /** Sentences about what outlasts its line, because it was given by hand. */
  readonly left: readonly string[];
  /** Users that look like those of the list, but of which nothing shows that it has made them. */
  readonly unlisted: readonly string[];
}

/** The roles of each user. */
type Holders = Map<string, readonly string[]>;

const programUser = /^(agent|aggregator|router)@(.+)$/;

/**
 * Gives the users and permissions of the list, takes back those that have left it, and enables
 * authentication. It can be repeated at any point.
 *
 * @param present - The users that the store has.
 */
export async function applyUsers(
  client: Client,
  cluster: Cluster,
  folder: Folder,
  present: readonly string[],
  rootPassword: string,
): Promise<AppliedUsers> {
  const { auth } = client;
  const holders: Holders = new Map();
  for (const name of present.filter((each) => !each.startsWith("token:")))
    holders.set(name, (await auth.userGet({ name })).roles);
  const roles = rolesOf(cluster);
  const listed = roles.flatMap(({ users }) => users);
  const presentRoles = (await auth.roleList({})).roles;
  const isFirst = !presentRoles.includes(listedRole);
  if (isFirst) await adopt(client, folder, holders, listed);
  const revoked: string[] = [];
  for (const { name, users, grants } of roles) {
    const isTaken = isOfApplication(holders, name);
    if (isTaken && grants !== undefined && grants.read.length + grants.write.length > 0) {
      const why = `its role would be that of the application "${name.slice(4)}"`;
      throw new Failure("invalidInput", `Cannot add the client "${name}": ${why}. Rename it.`);
    }
    if (!presentRoles.includes(name)) await auth.roleAdd({ name });
    if (grants !== undefined && !isTaken) revoked.push(...(await alignRole(client, name, grants)));
    for (const user of users) {
      // The console and agents know root only by its password.
      const login =
        user === "root" ? { password: rootPassword } : { options: { noPassword: true } };
      if (!present.includes(user)) await auth.userAdd({ name: user, ...login });
      for (const role of [...(user === "root" ? [] : [listedRole]), ...(isTaken ? [] : [name])])
        if (holders.get(user)?.includes(role) !== true) await auth.userGrantRole({ user, role });
    }
  }
  if (!(await auth.authStatus({})).enabled) await auth.authEnable({});
  const strangers = [...holders].filter(([user]) => !listed.includes(user));
  const left: string[] = [];
  for (const [user] of strangers.filter(([, own]) => own.includes(listedRole))) {
    const rest = await retire(client, holders, user);
    revoked.push(rest.length === 0 ? `the user "${user}"` : `the role of the user "${user}"`);
    if (rest.length > 0)
      left.push(
        `"${user}" has left the list, but keeps the roles that it got by hand: ${rest.join(", ")}.`,
      );
  }
  const held = new Set([...holders.values()].flat());
  for (const name of await givenRoles(client)) {
    if (roles.some((role) => role.name === name)) continue;
    if (!held.has(name)) await retireRole(client, name);
    else left.push(`The role "${name}" has left the list, but stays for those who got it by hand.`);
  }
  return {
    added: listed.filter((user) => !present.includes(user)),
    revoked,
    left,
    unlisted: strangers.flatMap(([user, own]) => {
      const isAlike = own.includes(ownRoleOf(user)) && (isFirst || programUser.test(user));
      return isAlike && !own.includes(listedRole) ? user : [];
    }),
  };
}

/** The role that the list gives to a user. */
function ownRoleOf(user: string): string {
  const program = programUser.exec(user)?.[1];
  return program === undefined ? user : `quorate-${program}`;
}

/**
 * Starts the record. 0.6.0 kept none, so a user that has left the list since counts as the list's
 * only if the folder still has its certificate. It reset its roles at each run, so all of their
 * permissions do.
 */
async function adopt(
  client: Client,
  folder: Folder,
  holders: Holders,
  listed: readonly string[],
): Promise<void> {
  const users: string[] = [];
  for (const [user, own] of holders) {
    const [, program, host] = programUser.exec(user) ?? [];
    const at = program === undefined ? `clients/${user}` : `hosts/${host}/${program}`;
    const isNamed = namePattern.test(host ?? user);
    if (user === "root" || !isNamed) continue;
    if (!listed.includes(user) && (await folder.read(`${at}/tls.crt`)) === undefined) continue;
    const role = ownRoleOf(user);
    if (own.includes(role) && !isOfApplication(holders, role)) await adoptRole(client, role);
    users.push(user);
  }
  await client.auth.roleAdd({ name: listedRole });
  for (const user of users) {
    await client.auth.userGrantRole({ user, role: listedRole });
    holders.set(user, [...(holders.get(user) ?? []), listedRole]);
  }
}

/**
 * Takes from a user what came with its line, which for an application includes the role of
 * `app add`. Deletes the user if that was all.
 *
 * @returns The roles that it keeps.
 */
async function retire(
  { auth }: Client,
  holders: Holders,
  name: string,
): Promise<readonly string[]> {
  const given = [ownRoleOf(name), roleOf(name), listedRole];
  const own = holders.get(name) ?? [];
  const rest = own.filter((role) => !given.includes(role));
  holders.set(name, rest);
  const isShared = [...holders.values()].flat().includes(roleOf(name));
  // The mark goes last, so that the next run finishes one that was interrupted.
  for (const role of given.filter((each) => own.includes(each))) {
    if (role === roleOf(name) && !isShared) await auth.roleDelete({ role });
    else if (rest.length > 0) await auth.userRevokeRole({ name, role });
  }
  if (rest.length === 0) await auth.userDelete({ name });
  return rest;
}

/** Whether a role is one that `app add` has made, as `app-web` for the application `web`. */
function isOfApplication(holders: Holders, role: string): boolean {
  return role.startsWith("app-") && holders.get(role.slice(4))?.includes(role) === true;
}

/** Whether the store accepts a password for root. */
export async function isRootPassword({ auth }: Client, password: string): Promise<boolean> {
  try {
    await auth.authenticate({ name: "root", password });
    return true;
  } catch (error) {
    if (codeOf(error) === "authentication-failed" || codeOf(error) === "no-password-user")
      return false;
    throw error;
  }
}

interface StoreRole {
  readonly name: string;
  readonly users: readonly string[];
  /** The permissions; absent for root, who may do everything. */
  readonly grants?: Grants;
}

function rolesOf(cluster: Cluster): readonly StoreRole[] {
  const programs = (["agent", "aggregator", "router"] as const).flatMap((role) => {
    const hosts = hostsWith(cluster, role);
    const writesRules = hosts.some(({ settings }) => settings[role]?.["explosions"] === "apply");
    const grants =
      role === "agent"
        ? agentGrants
        : { read: ["_kv/"], write: ["quorate-aggregator/", ...(writesRules ? ["_kv/"] : [])] };
    const users = hosts.map((host) => userOf(role, host));
    return users.length === 0 ? [] : [{ name: `quorate-${role}`, users, grants }];
  });
  return [
    { name: "root", users: ["root"] },
    ...programs,
    ...Object.entries(cluster.clients).map(([name, grants]) => ({ name, users: [name], grants })),
  ];
}

/** Lists the users, as soon as the store has a leader. */
export function awaitUsers(
  { output, now, signal }: Context,
  client: Client,
): Promise<readonly string[]> {
  const endMillis = now() + startMillis;
  let reason = "no response yet";
  return output.withProgress(
    () => `Waiting for the members: ${reason}`,
    async () => {
      for (;;) {
        try {
          return (await client.auth.userList({})).users;
        } catch (error) {
          if (codeOf(error) === "permission-denied" || codeOf(error) === "user-empty") throw error;
          reason = messageOf(error);
          if (now() > endMillis) {
            const advice = "A new cluster starts once all its members are installed.";
            throw new Failure(
              "badConnection",
              `Cannot reach the store: ${reason}\n${advice}`,
              error,
            );
          }
          await delay(1_000, undefined, { signal });
        }
      }
    },
  );
}
