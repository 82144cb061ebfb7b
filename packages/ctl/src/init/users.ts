/**
 * The users and roles of a cluster. Each program on each host is the user that its certificate
 * names.
 */
import { setTimeout as delay } from "node:timers/promises";
import { type Client, prefixEnd, toBytes } from "@quorate/client";
import { AclRows, AclWriter, anonymousId } from "@quorate/consul-api/internal";
import { codeOf, messageOf } from "@quorate/platform";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { type Cluster, type Grants, type Host, hostsWith, type Role } from "./cluster-file.ts";

/** The time that members get to start and found their cluster. */
const startMillis = 120_000;

const agentGrants: Grants = {
  read: ["/quorate/acl/"],
  write: ["catalog", "registry", "history", "consul/sessions"].map((name) => `/quorate/${name}/`),
};

/** The policy that lets DNS, which carries no token, find services and nodes. */
const dnsPolicy = {
  id: "8d1f6c0e-53a7-4b52-9c1e-000000000053",
  name: "quorate-dns",
  description: "Lets DNS and callers without a token find services and nodes",
  rules: 'service_prefix "" { policy = "read" }\nnode_prefix "" { policy = "read" }\n',
  datacenters: [],
};

/** The common name of a program's certificate. Members have one, too, but no user of that name. */
export function userOf(role: Role, { name }: Host): string {
  return `${role}@${name}`;
}

/**
 * Creates the users that are missing, gives their roles exactly the permissions of the list, and
 * enables authentication. It can be repeated at any point.
 *
 * @param present - The users that the store has.
 * @returns The users that it has added, and those of programs which the list no longer has.
 */
export async function applyUsers(
  client: Client,
  cluster: Cluster,
  present: readonly string[],
  rootPassword: string,
): Promise<{ readonly added: readonly string[]; readonly unlisted: readonly string[] }> {
  const { auth } = client;
  const presentRoles = (await auth.roleList({})).roles;
  const roles = rolesOf(cluster);
  for (const { name, users, grants } of roles) {
    const isTaken = await isOfApplication(client, name, present);
    if (isTaken && grants !== undefined && grants.read.length + grants.write.length > 0) {
      const why = `its role would be that of the application "${name.slice(4)}"`;
      throw new Failure("invalidInput", `Cannot add the client "${name}": ${why}. Rename it.`);
    }
    if (!presentRoles.includes(name)) await auth.roleAdd({ name });
    if (grants !== undefined && !isTaken) await alignRole(client, name, grants);
    for (const user of users) {
      // The console and agents know root only by its password.
      const login =
        user === "root" ? { password: rootPassword } : { options: { noPassword: true } };
      if (!present.includes(user)) await auth.userAdd({ name: user, ...login });
      if (!isTaken && !(await auth.userGet({ name: user })).roles.includes(name))
        await auth.userGrantRole({ user, role: name });
    }
  }
  if (!(await auth.authStatus({})).enabled) await auth.authEnable({});
  if (hostsWith(cluster, "agent").length > 0) await openDns(client);
  const listed = roles.flatMap(({ users }) => users);
  return {
    added: listed.filter((user) => !present.includes(user)),
    unlisted: present.filter((user) => {
      return /^(agent|aggregator|router)@/.test(user) && !listed.includes(user);
    }),
  };
}

/** Whether a role is one that `app add` has made, as `app-web` for the application `web`. */
async function isOfApplication(
  { auth }: Client,
  role: string,
  users: readonly string[],
): Promise<boolean> {
  const name = users.find((user) => role === `app-${user}`);
  return name !== undefined && (await auth.userGet({ name })).roles.includes(role);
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

async function alignRole({ auth }: Client, name: string, { read, write }: Grants): Promise<void> {
  const rangeOf = (perm: { key: Uint8Array; rangeEnd: Uint8Array }): string =>
    [perm.key, perm.rangeEnd].map((bytes) => Buffer.from(bytes).toString("hex")).join();
  // etcd's types: 0 reads, 2 reads and writes.
  const wanted = [...new Set([...read, ...write])].map((prefix) => {
    const key = toBytes(prefix);
    return { permType: write.includes(prefix) ? 2 : 0, key, rangeEnd: prefixEnd(key) };
  });
  const { perm: present } = await auth.roleGet({ role: name });
  for (const perm of wanted) {
    if (present.find((each) => rangeOf(each) === rangeOf(perm))?.permType !== perm.permType)
      await auth.roleGrantPermission({ name, perm });
  }
  for (const { key, rangeEnd } of present) {
    if (!wanted.some((each) => rangeOf(each) === rangeOf({ key, rangeEnd })))
      await auth.roleRevokePermission({ role: name, key, rangeEnd });
  }
}

/** Gives the anonymous token the policy for DNS, unless somebody has changed that token before. */
async function openDns(store: Client): Promise<void> {
  const rows = new AclRows(store, "/quorate/acl/", "");
  using _following = rows.mirror;
  rows.start();
  await rows.sync();
  const anonymous = rows.get("tokens", anonymousId);
  // Only a token that has been stored has a salt.
  if (anonymous?.salt !== "") return;
  const writer = new AclWriter(rows, "/quorate/consul/");
  const actor = { store, user: "" };
  const { id } = dnsPolicy;
  await writer.change(actor, () => ({ kind: "policies", id, record: dnsPolicy }));
  const record = { ...anonymous, policies: [id] };
  await writer.change(actor, () => ({ kind: "tokens", id: anonymousId, record }));
}
