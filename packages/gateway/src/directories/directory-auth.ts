/**
 * Users and roles as etcd's second version has them, below `/v2/auth`. They are those of the store:
 * each change is made by methods of the third version, with the rights of the caller.
 *
 * ```text
 * PUT /v2/auth/roles/web   {"role":"web","permissions":{"kv":{"read":["/web/*"],"write":[]}}}
 * PUT /v2/auth/users/ann   {"user":"ann","password":"secret","roles":["web"]}
 * PUT /v2/auth/enable
 * ```
 */
import { services, toWireErrorCode, type Permission, type WireErrorCode } from "@quorate/api";
import { isEmpty, parseRole, parseUser, type RoleFields, type UserFields } from "./auth-fields.ts";
import { AuthError, DirectoryError } from "./directory-error.ts";
import { DirectoryStore } from "./directory-store.ts";
import { parentsOf } from "./node.ts";
import {
  idOf,
  isOfPattern,
  toPatterns,
  toPermissions,
  type RolePatterns,
} from "./role-patterns.ts";
import type { StoreCalls } from "./store-calls.ts";

const { auth } = services;
const rootName = "root";
/** In etcd, what those may do who have not signed in. Here they may do nothing. */
const guestName = "guest";
const everything: RolePatterns = { read: ["/*"], write: ["/*"] };

const whyFixed = "it stands for a range of keys that only clients of the third version can change";

/** What a client asks for. */
export interface AuthWish {
  readonly method: string;
  /** What follows `/v2/auth`. */
  readonly path: string;
  readonly body: string;
}

/** What it gets; without content, the body is empty. */
export interface AuthAnswer {
  readonly status: number;
  readonly content?: object;
}

interface Role {
  readonly role: string;
  readonly permissions: { readonly kv: RolePatterns };
}

/** Serves one request. Failures are answers as well. */
export async function answerAuth(
  calls: StoreCalls,
  signIn: () => Promise<void>,
  { method, path, body }: AuthWish,
): Promise<AuthAnswer> {
  try {
    const [kind = "", name = "", ...more] = namesIn(path);
    if (more.length > 0) throw new AuthError(400, "Invalid path");
    const route = `${method.replace("HEAD", "GET")} ${kind}${name === "" ? "" : "/"}`;
    // Everybody may ask for this.
    if (route !== "GET enable") await signIn();
    return await new DirectoryAuth(calls).serve(route, name, body);
  } catch (error) {
    return toAnswer(error);
  }
}

/** Serves one request for users or roles of etcd's v2 API, by calls of the v3 API. */
class DirectoryAuth {
  readonly #calls: StoreCalls;

  constructor(calls: StoreCalls) {
    this.#calls = calls;
  }

  /** @throws {@link AuthError}, {@link DirectoryError} */
  async serve(route: string, name: string, body: string): Promise<AuthAnswer> {
    switch (route) {
      case "GET enable": {
        const { enabled } = await this.#calls.call(auth.authStatus, {});
        return { status: 200, content: { enabled } };
      }
      case "PUT enable":
        return await this.#enable();
      case "DELETE enable":
        return await this.#disable();
      case "GET users":
        return await this.#listUsers();
      case "GET users/":
        return { status: 200, content: await this.#getUser(name) };
      case "PUT users/":
        return await this.#putUser(parseUser(body, name));
      case "DELETE users/":
        await this.#calls.call(auth.userDelete, { name });
        return { status: 200 };
      case "GET roles":
        return await this.#listRoles();
      case "GET roles/":
        return { status: 200, content: await this.#getRole(name) };
      case "PUT roles/":
        return await this.#putRole(parseRole(body, name));
      case "DELETE roles/":
        refuseRoot(name);
        await this.#calls.call(auth.roleDelete, { role: name });
        return { status: 200 };
      default:
        if (/ (enable|users|roles)\/?$/.test(route)) throw new AuthError(405, "Method Not Allowed");
        throw new AuthError(404, "There are only users, roles and enable");
    }
  }

  async #enable(): Promise<AuthAnswer> {
    const grant = this.#calls.call(auth.userGrantRole, { user: rootName, role: rootName });
    if ((await unless("user-not-found", grant)) === undefined)
      throw new AuthError(409, "No root user available, please create one");
    if ((await this.#calls.call(auth.authStatus, {})).enabled)
      throw new AuthError(409, "already enabled");
    const addition = this.#calls.call(auth.roleAdd, { name: guestName });
    if ((await unless("role-exists", addition)) !== undefined)
      await this.#permit(guestName, [], everything);
    await this.#calls.call(auth.authEnable, {});
    return { status: 200 };
  }

  async #disable(): Promise<AuthAnswer> {
    if (!(await this.#calls.call(auth.authStatus, {})).enabled)
      throw new AuthError(409, "already disabled");
    await this.#calls.call(auth.authDisable, {});
    return { status: 200 };
  }

  async #listUsers(): Promise<AuthAnswer> {
    const { users } = await this.#calls.call(auth.userList, {});
    const found = await Promise.all(
      users.map(async (name) => await unless("user-not-found", this.#getUser(name))),
    );
    return { status: 200, content: { users: found.filter((each) => each !== undefined) } };
  }

  async #getUser(name: string): Promise<object> {
    const { roles } = await this.#calls.call(auth.userGet, { name });
    return { user: name, roles: await this.#getRoles(roles) };
  }

  async #putUser(wish: UserFields): Promise<AuthAnswer> {
    const { name, password, roles, grant, revoke } = wish;
    const found = await unless("user-not-found", this.#calls.call(auth.userGet, { name }));
    const isUpdate = grant.length + revoke.length > 0;
    if (!isUpdate && (roles.length > 0 || found === undefined)) return await this.#addUser(wish);
    if (found === undefined) throw new AuthError(404, `User ${name} does not exist`);

    const next = new Set(found.roles);
    for (const role of grant) {
      if (next.has(role)) throw new AuthError(409, `Granting duplicate role ${role} for ${name}`);
      next.add(role);
    }
    for (const role of revoke)
      if (!next.delete(role))
        throw new AuthError(409, `Revoking ungranted role ${role} of ${name}`);
    const added = [...next].filter((role) => !found.roles.includes(role));
    const removed = found.roles.filter((role) => !next.has(role));
    if (added.length + removed.length === 0 && password === "")
      throw new AuthError(400, "User not updated. Use grant/revoke/password to update the user");
    await this.#checkRoles(added);
    for (const role of removed) await this.#calls.call(auth.userRevokeRole, { name, role });
    for (const role of added) await this.#calls.call(auth.userGrantRole, { user: name, role });
    // Comes last: whoever changes the own password is signed out by it.
    if (password !== "") await this.#calls.call(auth.userChangePassword, { name, password });
    return { status: 200, content: { user: name, roles: [...next].sort() } };
  }

  async #addUser({ name, password, roles }: UserFields): Promise<AuthAnswer> {
    if (password === "")
      throw new AuthError(400, `Cannot create user ${name} with an empty password`);
    await this.#checkRoles(roles);
    await this.#calls.call(auth.userAdd, { name, password });
    const granted = [...new Set(name === rootName ? [rootName, ...roles] : roles)].sort();
    for (const role of granted) await this.#calls.call(auth.userGrantRole, { user: name, role });
    // As etcd answers.
    return { status: roles.length > 0 ? 200 : 201, content: { user: name, roles: granted } };
  }

  /** Verifies that roles exist, before anything is changed. */
  async #checkRoles(names: readonly string[]): Promise<void> {
    const { roles } = await this.#calls.call(auth.roleList, {});
    const missing = names.find((name) => name !== rootName && !roles.includes(name));
    if (missing !== undefined) throw new AuthError(404, `Role ${missing} does not exist`);
  }

  async #listRoles(): Promise<AuthAnswer> {
    const { roles } = await this.#calls.call(auth.roleList, {});
    const names = [...new Set([rootName, ...roles])].sort();
    return { status: 200, content: { roles: await this.#getRoles(names) } };
  }

  /** Reads roles, and leaves out those that are deleted meanwhile. */
  async #getRoles(names: readonly string[]): Promise<readonly Role[]> {
    const found = await Promise.all(
      names.map(async (name) => await unless("role-not-found", this.#getRole(name))),
    );
    return found.filter((each) => each !== undefined);
  }

  async #getRole(role: string): Promise<Role> {
    if (role === rootName) return { role, permissions: { kv: everything } };
    const { perm } = await this.#calls.call(auth.roleGet, { role });
    return { role, permissions: { kv: toPatterns(perm) } };
  }

  async #putRole({ name, permissions, grant, revoke }: RoleFields): Promise<AuthAnswer> {
    refuseRoot(name);
    if (isEmpty(grant) && isEmpty(revoke)) {
      await this.#calls.call(auth.roleAdd, { name });
      await this.#permit(name, [], permissions);
      return { status: 201, content: { role: name, permissions: { kv: permissions } } };
    }
    const { perm } = await this.#calls.call(auth.roleGet, { role: name });
    const current = perm.filter(isOfPattern);
    const shown = toPatterns(perm);
    const changeable = toPatterns(current);
    const next = (access: keyof RolePatterns): readonly string[] => {
      const known = grant[access].find((pattern) => shown[access].includes(pattern));
      if (known !== undefined)
        throw new AuthError(409, `Granting duplicate ${access} permission ${known}`);
      const fixed = revoke[access]
        .filter((pattern) => !changeable[access].includes(pattern))
        .find((pattern) => shown[access].includes(pattern));
      if (fixed !== undefined) throw new AuthError(409, `Cannot revoke ${fixed}: ${whyFixed}`);
      const granted = [...changeable[access], ...grant[access]].sort();
      return granted.filter((pattern) => !revoke[access].includes(pattern));
    };
    const patterns = { read: next("read"), write: next("write") };
    if (JSON.stringify(patterns) === JSON.stringify(changeable))
      throw new AuthError(400, "Role not updated. Use grant/revoke to update the role");
    await this.#permit(name, current, patterns);
    return { status: 200, content: await this.#getRole(name) };
  }

  /** Changes the permissions of a role from some to those of the patterns. */
  async #permit(
    name: string,
    current: readonly Permission[],
    patterns: RolePatterns,
  ): Promise<void> {
    const wanted = new Map(toPermissions(patterns).map((each) => [idOf(each), each]));
    for (const { key, rangeEnd } of current)
      if (!wanted.has(idOf({ key, rangeEnd })))
        await this.#calls.call(auth.roleRevokePermission, { role: name, key, rangeEnd });
    const known = new Map(current.map((each) => [idOf(each), each.permType]));
    for (const [id, perm] of wanted)
      if (known.get(id) !== perm.permType)
        await this.#calls.call(auth.roleGrantPermission, { name, perm });
    await this.#makeDirectories(patterns.write);
  }

  /** Who may write in a directory may not make those above it. */
  async #makeDirectories(patterns: readonly string[]): Promise<void> {
    const store = new DirectoryStore(this.#calls);
    const directory = { value: "", isDirectory: true, ttl: 0, isRefresh: false, prevExist: false };
    for (const pattern of patterns) {
      const path = parentsOf(pattern.replace(/\/?\*?$/, "")).at(-1);
      if (path === undefined) continue;
      try {
        await store.put({ ...directory, path });
      } catch (error) {
        // It is there, or a file is.
        if (!(error instanceof DirectoryError && [104, 105].includes(error.code))) throw error;
      }
    }
  }
}

function namesIn(path: string): readonly string[] {
  try {
    return path
      .split("/")
      .slice(1)
      .map((name) => decodeURIComponent(name));
  } catch {
    throw new AuthError(400, "Invalid path");
  }
}

function refuseRoot(role: string): void {
  if (role === rootName) throw new AuthError(403, "Cannot modify role root");
}

/** @returns Undefined if the call fails in this way. */
async function unless<T>(code: WireErrorCode, call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof DirectoryError && toWireErrorCode(error.reason) === code) return undefined;
    throw error;
  }
}

const statuses: Partial<Record<WireErrorCode, number>> = {
  "user-not-found": 404,
  "role-not-found": 404,
  "user-exists": 409,
  "role-exists": 409,
  "invalid-auth-management": 403,
  "password-too-long": 400,
};

function toAnswer(error: unknown): AuthAnswer {
  if (error instanceof AuthError)
    return { status: error.httpStatus, content: { message: error.message } };
  if (!(error instanceof DirectoryError)) throw error;
  if (error.httpStatus === 401)
    return { status: 401, content: { message: "Insufficient credentials" } };
  const code = toWireErrorCode(error.reason);
  const status = (code && statuses[code]) ?? error.httpStatus;
  return { status, content: { message: error.reason } };
}
