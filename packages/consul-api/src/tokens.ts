/**
 * Consul's tokens are users of the store: a token is `name:password`, and it permits what that
 * user's roles permit on the rows concerned.
 *
 * Reads come from the agent's memory, so the store cannot check them. The agent reads the caller's
 * roles with the caller's own credentials, and keeps them until users or roles change.
 */
import { isUtf8 } from "node:buffer";
import type { IncomingMessage } from "node:http";
import { EtcdError, type Client } from "@quorate/client";
import { type Access, HttpError, targetOf } from "@quorate/http";
import { sleep } from "@quorate/platform";

/** Who makes a request. */
export interface Caller {
  /** Empty if the caller is anonymous, or the store has no users. */
  readonly user: string;
  /** The same only for callers with the same permissions. */
  readonly identity: number;
  readonly token: string;
  /** @param end - With it, all keys from `key` up to it are meant. */
  may(access: "read" | "write", key: string, end?: Uint8Array): boolean;
}

interface Permission {
  readonly permType: number;
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

const pollMillis = 2_000;
const maxCallers = 10_000;
const everybody: Caller = { user: "", identity: 0, token: "", may: () => true };
const nobody: Caller = { user: "", identity: 1, token: "", may: () => false };

/** See the head of the file. */
export class Tokens {
  /** The rule of access of routes that check the caller's permissions themselves. */
  readonly access: Access<Caller>;
  /** A caller without a token, as last known: DNS cannot wait for the store. */
  anonymous: Caller = nobody;
  readonly #client: Client;
  readonly #defaultToken: string;
  readonly #callers = new Map<string, Promise<Caller>>();
  /** Changes whenever users or roles may have; undefined while the store has none. */
  #revision: number | undefined = 0;
  #lastIdentity = 1;

  /**
   * @param defaultToken - For callers without one.
   * @param mayHaveUsers - What to assume until the store has said.
   */
  constructor(client: Client, defaultToken: string = "", mayHaveUsers: boolean = true) {
    if (!mayHaveUsers) this.#revision = undefined;
    this.#client = client;
    this.#defaultToken = defaultToken;
    this.access = {
      name: "token",
      // Hot: without users nothing is looked at.
      admit: (request, serve) =>
        this.#revision === undefined
          ? serve(everybody)
          : this.callerOf(tokenOf(request)).then(serve),
      everybody: () => (this.#revision === undefined ? everybody : undefined),
    };
  }

  /** Resolves when it knows whether the store has users, and keeps asking until the signal aborts. */
  async start(signal: AbortSignal): Promise<void> {
    const { timers } = this.#client.runtime;
    while (!(await this.#poll(signal)) && (await sleep(timers, pollMillis / 4, signal)));
    void (async () => {
      while (await sleep(timers, pollMillis, signal)) await this.#poll(signal);
    })();
  }

  /** @throws HttpError 403 for a token that is no user's. */
  callerOf(given: string): Promise<Caller> {
    const token = given || this.#defaultToken;
    if (this.#revision === undefined || token === "")
      return Promise.resolve(this.#revision === undefined ? everybody : nobody);
    let caller = this.#callers.get(token);
    if (caller === undefined) {
      if (this.#callers.size >= maxCallers) this.#callers.clear();
      caller = this.#signIn(token);
      this.#callers.set(token, caller);
      caller.catch(() => this.#callers.delete(token));
    }
    return caller;
  }

  async #poll(signal: AbortSignal): Promise<boolean> {
    const revision = await this.#askRevision(signal).catch(() => null);
    if (revision === null) return false;
    if (revision !== this.#revision) this.#callers.clear();
    this.#revision = revision;
    this.anonymous = await this.callerOf("").catch((error: unknown) => {
      if (!(error instanceof HttpError)) return this.anonymous;
      this.#client.runtime.logger?.error(
        "the default token is not NAME:PASSWORD of a user of the store",
      );
      return nobody;
    });
    return true;
  }

  async #askRevision(signal: AbortSignal): Promise<number | undefined> {
    const { auth, runtime } = this.#client;
    try {
      const { enabled, authRevision } = await auth.authStatus({}, { signal });
      return enabled ? authRevision : undefined;
    } catch (error) {
      if (!["unimplemented", "permission-denied", "user-empty"].includes(codeOf(error)))
        throw error;
    }
    // etcd 3.4 has no status, and 3.5 tells it only to root. An attempt to sign in shows whether
    // there are users, but no revision: roles are read every 30 s.
    const code = await auth.authenticate({ name: "", password: "" }, { signal }).catch(codeOf);
    if (code === "auth-not-enabled") return undefined;
    if (code !== "authentication-failed")
      throw new Error("Cannot tell whether the store has users");
    return Math.floor(runtime.clock.monotonicMillis() / 30_000);
  }

  async #signIn(token: string): Promise<Caller> {
    const [, user, password = ""] = /^([^:]+):(.*)$/s.exec(token) ?? [];
    const unknown = new HttpError(
      403,
      "ACL not found: a token is the name and password of a user of the store, as name:password",
    );
    if (user === undefined) throw unknown;
    const signedIn = await this.#client.auth
      .authenticate({ name: user, password })
      .catch((error: unknown) => {
        throw ["authentication-failed", "no-password-user"].includes(codeOf(error))
          ? unknown
          : error;
      });
    await using own = this.#client.withToken(signedIn.token);
    const { roles } = await own.auth.userGet({ name: user });
    const known = { user, token, identity: ++this.#lastIdentity };
    if (roles.includes("root")) return { ...known, may: () => true };
    const granted = await Promise.all(roles.map((role) => own.auth.roleGet({ role })));
    const permissions = granted.flatMap(({ perm }) => perm);
    return {
      ...known,
      may: (access, key, end) =>
        permissions.some((each) => covers(each, access, Buffer.from(key), end)),
    };
  }
}

/** @throws HttpError 403 unless the caller has the permission. */
export function requirePermission(
  caller: Caller,
  access: "read" | "write",
  key: string,
  end?: Uint8Array,
): void {
  if (caller.may(access, key, end)) return;
  const who = caller.user === "" ? "an anonymous caller" : `user "${caller.user}"`;
  throw new HttpError(403, `Permission denied: ${who} may not ${access} "${key}" in the store`);
}

function covers(
  { permType, key: begin, rangeEnd }: Permission,
  access: "read" | "write",
  key: Buffer,
  end?: Uint8Array,
): boolean {
  // etcd's types: 0 reads, 1 writes, 2 does both.
  if (permType === (access === "read" ? 1 : 0)) return false;
  if (rangeEnd.length === 0) return end === undefined && key.equals(begin);
  if (key.compare(begin) < 0) return false;
  if (rangeEnd.length === 1 && rangeEnd[0] === 0) return true;
  return end === undefined ? key.compare(rangeEnd) < 0 : Buffer.compare(end, rangeEnd) <= 0;
}

function tokenOf(request: IncomingMessage): string {
  const { "x-consul-token": header, authorization = "" } = request.headers;
  // Prometheus and browsers can send a user and password only this way.
  const basic = /^basic +(\S+)$/i.exec(authorization)?.[1];
  const fromAuthorization = basic
    ? Buffer.from(basic, "base64")
    : Buffer.from(authorization.replace(/^bearer +/i, ""), "latin1");
  const bytes = header ? Buffer.from(String(header), "latin1") : fromAuthorization;
  // Go and curl send UTF-8, Python and Node send Latin-1.
  return targetOf(request).query.get("token") || bytes.toString(isUtf8(bytes) ? "utf8" : "latin1");
}

function codeOf(error: unknown): string {
  return error instanceof EtcdError ? error.code : "";
}
