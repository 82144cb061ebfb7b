/**
 * The record of what `init --users` has given, by which it tells that from what was given by hand.
 *
 * The record consists of roles. The Helm chart's folder cannot be written, and keys can be deleted
 * or restored apart from the users that they would describe.
 *
 * ```text
 * quorate-init                    no permissions; the users of the list have it
 * quorate-init:role:<role>        the permissions that the list gives to that role; nobody has it
 * quorate-init:token:<name>:<id>  no permissions: that token has been made
 * quorate-init:anonymous          no permissions: the anonymous token still has 0.6.0's right
 * ```
 */
import { type Client, prefixEnd, toBytes } from "@quorate/client";
import { codeOf, keyText } from "@quorate/platform";
import type { Grants } from "./cluster-file.ts";

/** The role that marks the users of the list. */
export const listedRole = "quorate-init";

const copyPrefix = `${listedRole}:role:`;

/** etcd's types of permissions. */
const permTypes = { read: 0, readWrite: 2 } as const;

interface Permission {
  readonly permType: number;
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** Permissions by their ranges. */
type Permissions = ReadonlyMap<string, Permission>;

/** Marks a user whose line has just been added. Before the record begins, the folder shows that. */
export async function markAsListed({ auth }: Client, user: string): Promise<void> {
  if ((await auth.roleList({})).roles.includes(listedRole))
    await auth.userGrantRole({ user, role: listedRole });
}

/** The roles to which the list has given permissions. */
export async function givenRoles({ auth }: Client): Promise<readonly string[]> {
  const { roles } = await auth.roleList({});
  return roles.flatMap((role) =>
    role.startsWith(copyPrefix) ? role.slice(copyPrefix.length) : [],
  );
}

/** Records all permissions of a role as the list's. */
export async function adoptRole(client: Client, role: string): Promise<void> {
  await record(client, role, (await permissionsOf(client, role)) ?? new Map());
}

/**
 * Gives a role the permissions of the list, and takes back the list's former ones.
 * @returns What it has taken back, in words.
 */
export async function alignRole(
  client: Client,
  role: string,
  { read, write }: Grants,
): Promise<readonly string[]> {
  const wanted = byRange(
    [...read, ...write].map((prefix) => {
      const key = toBytes(prefix);
      const permType = write.includes(prefix) ? permTypes.readWrite : permTypes.read;
      return { permType, key, rangeEnd: prefixEnd(key) };
    }),
  );
  const present = (await permissionsOf(client, role)) ?? new Map<string, Permission>();
  const given = await permissionsOf(client, copyPrefix + role);
  const isGiven = (range: string): boolean =>
    given?.get(range)?.permType === present.get(range)?.permType;
  const revoked: string[] = [];
  for (const [range, perm] of wanted) {
    const type = present.get(range)?.permType;
    if (type === perm.permType || (type === permTypes.readWrite && !isGiven(range))) continue;
    await client.auth.roleGrantPermission({ name: role, perm });
    if (type === permTypes.readWrite)
      revoked.push(`the right of the role "${role}" to write ${JSON.stringify(keyText(perm.key))}`);
  }
  for (const [range, { key, rangeEnd }] of present) {
    if (wanted.has(range) || !isGiven(range)) continue;
    await client.auth.roleRevokePermission({ role, key, rangeEnd });
    revoked.push(`the right of the role "${role}" to ${JSON.stringify(keyText(key))}`);
  }
  await record(client, role, wanted);
  return revoked;
}

/** Takes the list's permissions from a role, and deletes the role if it has no others. */
export async function retireRole(client: Client, role: string): Promise<void> {
  await alignRole(client, role, { read: [], write: [] });
  if ((await permissionsOf(client, role))?.size === 0) await client.auth.roleDelete({ role });
  await client.auth.roleDelete({ role: copyPrefix + role });
}

async function record(client: Client, role: string, given: Permissions): Promise<void> {
  const name = copyPrefix + role;
  const recorded = await permissionsOf(client, name);
  if (recorded === undefined) await client.auth.roleAdd({ name });
  for (const [range, perm] of given)
    if (recorded?.get(range)?.permType !== perm.permType)
      await client.auth.roleGrantPermission({ name, perm });
  for (const [range, { key, rangeEnd }] of recorded ?? [])
    if (!given.has(range)) await client.auth.roleRevokePermission({ role: name, key, rangeEnd });
}

/** The permissions of a role; undefined if it does not exist. */
async function permissionsOf({ auth }: Client, role: string): Promise<Permissions | undefined> {
  try {
    return byRange((await auth.roleGet({ role })).perm);
  } catch (error) {
    if (codeOf(error) === "role-not-found") return undefined;
    throw error;
  }
}

function byRange(permissions: readonly Permission[]): Permissions {
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
  return new Map(permissions.map((each) => [`${hex(each.key)} ${hex(each.rangeEnd)}`, each]));
}
