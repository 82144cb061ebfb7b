/** The role of an application: whether its name is free, and what the store permits its user. */
import { type Client, prefixEnd, toBytes } from "@quorate/client";
import { keyText } from "@quorate/platform";
import type { Grants } from "../init/cluster-file.ts";
import { listedRole } from "../init/given.ts";
import { Failure } from "../program/failure.ts";

/** What a user may do through all of its roles. */
export interface Rights extends Grants {
  readonly roles: readonly string[];
  /** The same in words, with the permissions that are not for a prefix. */
  readonly sentences: readonly string[];
}

/** etcd's permission types, by their numbers. */
const verbs = ["read", "write", "read and write"];

/** The role is a separate one, because the list decides about the role of a client's own name. */
export function roleOf(user: string): string {
  return `app-${user}`;
}

/**
 * Checks that an application shares neither its user nor a role with somebody else.
 *
 * @param listed - The clients in the cluster's list; undefined without `--cluster`.
 * @throws Failure
 */
export async function checkName(
  { auth }: Client,
  name: string,
  listed: readonly string[] | undefined,
): Promise<void> {
  const refuse = (why: string): never => {
    throw new Failure("invalidInput", `Cannot add "${name}": ${why}. Choose another name.`);
  };
  const [{ users }, { roles }] = await Promise.all([auth.userList({}), auth.roleList({})]);
  const role = roleOf(name);
  const own = users.includes(name) ? (await auth.userGet({ name })).roles : undefined;
  if (own?.includes(role) === true) return;
  const isListed = listed?.includes(name) === true;
  // A run that was interrupted leaves the role without permissions, and perhaps the user without
  // the role.
  const isBegun = roles.includes(role) && (await auth.roleGet({ role })).perm.length === 0;
  if (own !== undefined && !isListed && !(isBegun && own.length === 0))
    refuse(
      `that is a user who is not an application, with the roles ${JSON.stringify(own)}. "quoratectl role" changes such a user's permissions`,
    );
  if (listed?.includes(role) === true) refuse(`its role "${role}" is that of another client`);
  for (const other of roles.includes(role) ? users : [])
    if ((await auth.userGet({ name: other })).roles.includes(role))
      refuse(`its role "${role}" belongs to the user ${JSON.stringify(other)}`);
  if (listed !== undefined && !isListed && roles.includes(name))
    refuse(`init would give it the role "${name}", which exists already`);
}

/** Gives a user its role, and adds permissions to that. */
export async function grant(
  { auth }: Client,
  user: string,
  { read, write }: Grants,
): Promise<void> {
  const role = roleOf(user);
  if (!(await auth.userGet({ name: user })).roles.includes(role))
    await auth.userGrantRole({ user, role });
  const { perm: present } = await auth.roleGet({ role });
  for (const prefix of [...read, ...write]) {
    const key = toBytes(prefix);
    const mayWrite =
      write.includes(prefix) ||
      present.some((each) => each.permType !== 0 && Buffer.compare(each.key, key) === 0);
    await auth.roleGrantPermission({
      name: role,
      perm: { permType: mayWrite ? 2 : 0, key, rangeEnd: prefixEnd(key) },
    });
  }
}

/** Reads a user's rights from the store. */
export async function readRights({ auth }: Client, name: string): Promise<Rights> {
  const roles = (await auth.userGet({ name })).roles.filter((role) => role !== listedRole);
  const read: string[] = [];
  const write: string[] = [];
  const sentences: string[] = [];
  for (const role of roles) {
    const source = role === roleOf(name) ? "" : `, through the role ${JSON.stringify(role)}`;
    if (role === "root") {
      sentences.push(`"${name}" may do everything${source}.`);
      continue;
    }
    for (const { permType, key, rangeEnd } of (await auth.roleGet({ role })).perm) {
      const [from, to] = [key, rangeEnd].map((bytes) => JSON.stringify(keyText(bytes)));
      const isPrefix = rangeEnd.length > 0 && Buffer.compare(rangeEnd, prefixEnd(key)) === 0;
      if (isPrefix) (permType === 0 ? read : write).push(keyText(key));
      const range = rangeEnd.length === 0 ? `the key ${from}` : `the keys from ${from} to ${to}`;
      sentences.push(`"${name}" may ${verbs[permType]} ${isPrefix ? from : range}${source}.`);
    }
  }
  return { roles, read, write, sentences };
}
