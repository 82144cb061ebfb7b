/**
 * Users, roles and permissions, as etcd keeps them.
 *
 * A user may do what any of the user's roles permits, and a range is permitted if the intervals
 * of all roles together cover it:
 *
 * ```text
 * role web     read  [a, m)
 * role logs    read  [k, z)
 * user ann     web, logs          may read [b, y), but not [b, zz)
 * ```
 *
 * Whoever has the role root may do everything. The auth revision grows with every change, so that
 * a request that was sent before one is noticed.
 */
import {
  decodeRole,
  decodeUser,
  encodeRole,
  encodeUser,
  PermissionType,
  type Permission,
  type Role,
  type User,
} from "@quorate/api";
import { keyFromBytes, rangeEndNone, type Backend, type Key, maxRowKeyBytes } from "@quorate/mvcc";
import type { AuthChange } from "./auth-request.ts";
import { RequestError, type RequestErrorCode } from "./errors.ts";
import { intervalOf, KeyIntervals, type KeyInterval } from "./key-interval.ts";

/** User and role that administrate. */
export const rootName = "root";

/** What a user wants to do with keys. */
export type KeyAccess = "read" | "write";

/** Told of changes that this member applies. Must neither throw nor write. */
export interface AuthListener {
  /** A user has signed in, at any member. */
  signedIn(user: string, tokenHash: string): void;
  /** Tokens of a user are void; without a user those of all. */
  signedOut(user: string | undefined): void;
  /** Users, roles, permissions or whether they count have changed. */
  changed(): void;
}

/** Users, roles and permissions. Each change is staged in the buckets `auth...` at once. */
export class AuthTable {
  readonly #backend: Backend;
  readonly #users = new Map<string, User>();
  readonly #roles = new Map<string, Role>();
  /** What users may do, found when first asked for. */
  readonly #permitted = new Map<string, Readonly<Record<KeyAccess, KeyIntervals>>>();
  #listener: AuthListener | undefined;
  #isEnabled = false;
  #revision = 1;

  /** Starts empty; see {@link AuthTable.load}. */
  constructor(backend: Backend) {
    this.#backend = backend;
  }

  /** Replaces the content by the rows of the backend. */
  load(): void {
    this.#users.clear();
    this.#roles.clear();
    this.#permitted.clear();
    this.#backend.scan("authUsers", { begin: "" }, (_key, value) => {
      const user = decodeUser(Uint8Array.from(value));
      this.#users.set(textOf(user.name), user);
      return true;
    });
    this.#backend.scan("authRoles", { begin: "" }, (_key, value) => {
      const role = decodeRole(Uint8Array.from(value));
      this.#roles.set(textOf(role.name), role);
      return true;
    });
    this.#isEnabled = this.#backend.get("auth", enabledKey)?.[0] === 1;
    const revision = this.#backend.get("auth", revisionKey);
    this.#revision = revision === undefined ? 1 : Number(Buffer.from(revision).readBigUInt64BE());
    this.#listener?.signedOut(undefined);
    this.#listener?.changed();
  }

  /** Whether users must sign in. */
  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  /** The auth revision, which grows with every change of users or roles. */
  get revision(): number {
    return this.#revision;
  }

  /** Users by name, in no order. */
  get users(): ReadonlyMap<string, User> {
    return this.#users;
  }

  /** Roles by name, in no order. */
  get roles(): ReadonlyMap<string, Role> {
    return this.#roles;
  }

  /** @param listener - Replaces the previous one. */
  listen(listener: AuthListener): void {
    this.#listener = listener;
  }

  /** Whether a user has the role root. */
  isRoot(user: string): boolean {
    return this.#users.get(user)?.roles.includes(rootName) === true;
  }

  /** Whether a user may read or write all keys of a range. */
  isPermitted(user: string, access: KeyAccess, key: Key, rangeEnd: Key): boolean {
    let permitted = this.#permitted.get(user);
    if (permitted === undefined) {
      const { READ, WRITE, READWRITE } = PermissionType;
      permitted = {
        read: this.#intervalsOf(user, [READ, READWRITE]),
        write: this.#intervalsOf(user, [WRITE, READWRITE]),
      };
      this.#permitted.set(user, permitted);
    }
    // Hot: the interval of one key would need a string for its end.
    if (rangeEnd === rangeEndNone) return permitted[access].has(key);
    return permitted[access].covers(intervalOf(key, rangeEnd));
  }

  /**
   * Checks a change.
   *
   * @returns Makes it.
   * @throws {@link RequestError} that refuses it.
   */
  prepare(change: AuthChange): () => void {
    switch (change.method) {
      case "authEnable":
        return this.#enable();
      case "authDisable":
        return () => this.#disable();
      case "authenticate":
        return this.#signIn(change.request.name, change.request.password);
      case "userAdd":
        return this.#addUser(change.request);
      case "userDelete":
        return this.#deleteUser(change.request.name);
      case "userChangePassword":
        return this.#changePassword(change.request);
      case "userGrantRole":
        return this.#grantRole(change.request.user, change.request.role);
      case "userRevokeRole":
        return this.#revokeRole(change.request.name, change.request.role);
      case "roleAdd":
        return this.#addRole(change.request.name);
      case "roleDelete":
        return this.#deleteRole(change.request.role);
      case "roleGrantPermission":
        return this.#grantPermission(change.request.name, change.request.perm);
      case "roleRevokePermission":
        return this.#revokePermission(change.request);
    }
  }

  #enable(): () => void {
    if (!this.#users.has(rootName)) throw refusal("root-user-missing");
    if (!this.isRoot(rootName)) throw refusal("root-role-missing");
    return () => this.#setEnabled(true);
  }

  #disable(): void {
    if (!this.#isEnabled) return;
    this.#setEnabled(false);
    this.#changed();
    this.#listener?.signedOut(undefined);
  }

  #setEnabled(isEnabled: boolean): void {
    this.#isEnabled = isEnabled;
    this.#backend.put("auth", enabledKey, Uint8Array.of(isEnabled ? 1 : 0));
    this.#listener?.changed();
  }

  #signIn(name: string, tokenHash: string): () => void {
    if (!this.#isEnabled) throw refusal("auth-not-enabled");
    if (!this.#users.has(name)) throw refusal("authentication-failed");
    return () => this.#listener?.signedIn(name, tokenHash);
  }

  #addUser({ name, hashedPassword, options }: RequestOf<"userAdd">): () => void {
    if (name === "") throw refusal("user-empty");
    checkLength(name);
    if (this.#users.has(name)) throw refusal("user-exists");
    const user = { name: bytesOf(name), password: bytesOf(hashedPassword), roles: [], options };
    return () => this.#putUser(name, user);
  }

  #deleteUser(name: string): () => void {
    this.#protectRoot(name);
    this.#userOf(name);
    return () => {
      this.#users.delete(name);
      this.#backend.delete("authUsers", rowKeyOf(name));
      this.#listener?.signedOut(name);
      this.#changed();
    };
  }

  #changePassword({ name, hashedPassword }: RequestOf<"userChangePassword">): () => void {
    const user = this.#userOf(name);
    const password = user.options?.noPassword === true ? "" : hashedPassword;
    return () => {
      this.#listener?.signedOut(name);
      this.#putUser(name, { ...user, password: bytesOf(password) });
    };
  }

  #grantRole(name: string, role: string): () => void {
    const user = this.#userOf(name);
    // As in etcd, the role root need not exist.
    if (role !== rootName) this.#roleOf(role);
    if (user.roles.includes(role)) return () => undefined;
    return () => this.#putUser(name, { ...user, roles: [...user.roles, role].sort() });
  }

  #revokeRole(name: string, role: string): () => void {
    if (name === rootName) this.#protectRoot(role);
    const user = this.#userOf(name);
    if (!user.roles.includes(role)) throw refusal("role-not-granted");
    return () => this.#putUser(name, withoutRole(user, role));
  }

  #addRole(name: string): () => void {
    if (name === "") throw refusal("role-empty");
    checkLength(name);
    if (this.#roles.has(name)) throw refusal("role-exists");
    return () => this.#putRole(name, []);
  }

  #deleteRole(name: string): () => void {
    this.#protectRoot(name);
    this.#roleOf(name);
    return () => {
      this.#roles.delete(name);
      this.#backend.delete("authRoles", rowKeyOf(name));
      for (const [userName, user] of this.#users)
        if (user.roles.includes(name)) this.#storeUser(userName, withoutRole(user, name));
      this.#changed();
    };
  }

  #grantPermission(name: string, permission: Permission | undefined): () => void {
    if (permission === undefined) throw refusal("permission-not-given");
    const interval = intervalOf(keyFromBytes(permission.key), keyFromBytes(permission.rangeEnd));
    const isRange = permission.key.length > 0 && interval.begin < interval.end;
    if (!isRange) throw refusal("invalid-auth-management");
    const { keyPermission } = this.#roleOf(name);
    const isKnown = keyPermission.some((other) => isSameRange(other, permission));
    const permissions = isKnown
      ? keyPermission.map((other) => (isSameRange(other, permission) ? permission : other))
      : [...keyPermission, permission].sort((one, other) => Buffer.compare(one.key, other.key));
    return () => this.#putRole(name, permissions);
  }

  #revokePermission({ role, key, rangeEnd }: RequestOf<"roleRevokePermission">): () => void {
    const { keyPermission } = this.#roleOf(role);
    const others = keyPermission.filter((other) => !isSameRange(other, { key, rangeEnd }));
    if (others.length === keyPermission.length) throw refusal("permission-not-granted");
    return () => this.#putRole(role, others);
  }

  /** While users must sign in, there must be one who can administrate. */
  #protectRoot(name: string): void {
    if (this.#isEnabled && name === rootName) throw refusal("invalid-auth-management");
  }

  #userOf(name: string): User {
    const user = this.#users.get(name);
    if (user === undefined) throw refusal("user-not-found");
    return user;
  }

  #roleOf(name: string): Role {
    const role = this.#roles.get(name);
    if (role === undefined) throw refusal("role-not-found");
    return role;
  }

  #putUser(name: string, user: User): void {
    this.#storeUser(name, user);
    this.#changed();
  }

  #storeUser(name: string, user: User): void {
    const row = encodeUser(user);
    // The bytes of a request are views into the log.
    this.#users.set(name, decodeUser(row));
    this.#backend.put("authUsers", rowKeyOf(name), row);
  }

  #putRole(name: string, keyPermission: Permission[]): void {
    const row = encodeRole({ name: bytesOf(name), keyPermission });
    this.#roles.set(name, decodeRole(row));
    this.#backend.put("authRoles", rowKeyOf(name), row);
    this.#changed();
  }

  #changed(): void {
    this.#revision += 1;
    this.#permitted.clear();
    const bytes = Buffer.alloc(8);
    bytes.writeBigUInt64BE(BigInt(this.#revision));
    this.#backend.put("auth", revisionKey, bytes);
    this.#listener?.changed();
  }

  #intervalsOf(name: string, types: readonly number[]): KeyIntervals {
    if (this.isRoot(name)) return KeyIntervals.of([intervalOf("", "\0")]);
    const intervals: KeyInterval[] = [];
    for (const role of this.#users.get(name)?.roles ?? [])
      for (const { permType, key, rangeEnd } of this.#roles.get(role)?.keyPermission ?? [])
        if (types.includes(permType))
          intervals.push(intervalOf(keyFromBytes(key), keyFromBytes(rangeEnd)));
    return KeyIntervals.of(intervals);
  }
}

type RequestOf<M extends AuthChange["method"]> = Extract<
  AuthChange,
  { readonly method: M }
>["request"];

/** Rows of bucket `auth`. */
const enabledKey = "authEnabled";
const revisionKey = "authRevision";

function refusal(code: RequestErrorCode): RequestError {
  return new RequestError(code, `Cannot serve auth request: ${code}`);
}

function bytesOf(text: string): Uint8Array {
  return Buffer.from(text, "utf8");
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("utf8");
}

function rowKeyOf(name: string): Key {
  return Buffer.from(name, "utf8").toString("latin1");
}

function withoutRole(user: User, role: string): User {
  return { ...user, roles: user.roles.filter((other) => other !== role) };
}

type PermissionRange = Pick<Permission, "key" | "rangeEnd">;

function isSameRange(one: PermissionRange, other: PermissionRange): boolean {
  const { key, rangeEnd } = one;
  return Buffer.compare(key, other.key) === 0 && Buffer.compare(rangeEnd, other.rangeEnd) === 0;
}

/** A name is the key of its row. Earlier releases let longer ones into the log. */
function checkLength(name: string): void {
  if (Buffer.byteLength(name) > maxRowKeyBytes) throw refusal("invalid-auth-management");
}
