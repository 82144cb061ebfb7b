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
import type { Caller } from "./acl/caller.ts";
import { allGrants, checksOfGrants, type Layout, readGrants } from "./acl/store-user.ts";

export type { Caller };

const pollMillis = 2_000;
const maxCallers = 10_000;

/** Finds the caller of each request. */
export class Tokens {
  /** The rule of access of routes that check the caller's permissions themselves. */
  readonly access: Access<Caller>;
  /** A caller without a token, as last known: DNS cannot wait for the store. */
  anonymous: Caller;
  readonly #everybody: Caller;
  readonly #nobody: Caller;
  readonly #layout: Layout;
  readonly #stores = new Map<string, Client>();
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
  constructor(
    client: Client,
    layout: Layout,
    defaultToken: string = "",
    mayHaveUsers: boolean = true,
  ) {
    const unnamed = { user: "", token: "", store: client };
    this.#everybody = {
      ...unnamed,
      ...checksOfGrants(allGrants, layout),
      kind: "open",
      identity: 0,
      can: () => true,
    };
    this.#nobody = {
      ...unnamed,
      ...checksOfGrants({ read: [], write: [] }, layout),
      kind: "user",
      identity: 1,
    };
    this.anonymous = this.#nobody;
    this.#layout = layout;
    if (!mayHaveUsers) this.#revision = undefined;
    this.#client = client;
    this.#defaultToken = defaultToken;
    this.access = {
      name: "token",
      // Hot: without users nothing is looked at.
      admit: (request, serve) =>
        this.#revision === undefined
          ? serve(this.#everybody)
          : this.callerOf(tokenOf(request)).then(serve),
      everybody: () => (this.#revision === undefined ? this.#everybody : undefined),
    };
  }

  /** Resolves when it knows whether the store has users, and keeps asking until the signal aborts. */
  async start(signal: AbortSignal): Promise<void> {
    const { timers } = this.#client.runtime;
    while (!(await this.#poll(signal)) && (await sleep(timers, pollMillis / 4, signal)));
    void (async () => {
      while (await sleep(timers, pollMillis, signal)) await this.#poll(signal);
      for (const store of this.#stores.values()) store.close();
    })();
  }

  /** @throws HttpError 403 for a token that is no user's. */
  callerOf(given: string): Promise<Caller> {
    const token = given || this.#defaultToken;
    if (this.#revision === undefined || token === "")
      return Promise.resolve(this.#revision === undefined ? this.#everybody : this.#nobody);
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
      return this.#nobody;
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
    const checks = checksOfGrants(await readGrants(own, user), this.#layout);
    const storeOf = (): Client => {
      const store = this.#stores.get(token) ?? this.#client.withUser({ user, password });
      this.#stores.set(token, store);
      return store;
    };
    return {
      ...checks,
      kind: "user",
      user,
      token,
      identity: ++this.#lastIdentity,
      get store() {
        return storeOf();
      },
    };
  }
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
