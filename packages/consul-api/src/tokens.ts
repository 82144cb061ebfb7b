/**
 * Finds the caller of each request. A token is the secret of one of Consul's tokens, or
 * `name:password` of a user of the store.
 *
 * Reads come from the agent's memory, so the store cannot check them. The agent follows the rows of
 * the tokens that it has been sent. It reads a user's roles with that user's credentials, and keeps
 * them until users or roles change. While the store is unavailable, cached permissions stay valid,
 * as with Consul's `extend-cache`. If the store responds but refuses the agent, that would never
 * end by itself, and so everybody is refused.
 */
import { isUtf8 } from "node:buffer";
import type { IncomingMessage } from "node:http";
import {
  askAuthRevision,
  type AuthOptions,
  type Client,
  compare,
  EtcdError,
  op,
  tlsFailureOf,
} from "@quorate/client";
import { type Access, HttpError, targetOf } from "@quorate/http";
import { FailureLog, messageOf, onAbort, sleep, within } from "@quorate/platform";
import { AclRows } from "./acl/acl-rows.ts";
import { Authorizer, checksOfRules, type DefaultPolicy } from "./acl/authorizer.ts";
import type { Caller } from "./acl/caller.ts";
import { CallerStores } from "./acl/caller-stores.ts";
import { NotHeld } from "./acl/held-rows.ts";
import {
  anonymousId,
  anonymousSecret,
  builtinAnonymous,
  dnsId,
  type Stored,
  type Token,
} from "./acl/records.ts";
import { allGrants, checksOfGrants, type Layout, readGrants } from "./acl/store-user.ts";
import { loginOf } from "./acl/token-users.ts";
import { noQuorum } from "./reads/patience.ts";

export type { Caller };

/** How callers are found and what they may do. */
export interface TokenOptions {
  /** Policies of other datacenters do not count. @default "dc1" */
  readonly datacenter?: string;
  /**
   * The token of callers that send none; a function is called every two seconds.
   * @default the anonymous token
   */
  readonly defaultToken?: string | (() => string) | undefined;
  /**
   * Switches enforcement on. @default `deny` if the store has users, else what other agents have
   */
  readonly defaultPolicy?: DefaultPolicy | undefined;
  /** Whether listing keys needs the permission `list`. @default false */
  readonly hasKeyListPolicy?: boolean | undefined;
  /** False if everybody is admitted until the store has been reached. @default true */
  readonly mayHaveUsers?: boolean;
  /** Told whether tokens are checked, at the start and whenever that changes. @default nobody is */
  readonly onEnforcing?: ((isEnforcing: boolean) => void) | undefined;
}

/** The caller of one of Consul's tokens, with what it was made from. */
interface Known {
  readonly caller: Caller;
  readonly token: Stored<Token>;
  readonly sources: string;
  readonly generation: number;
}

/** Stands for the secret of the token of DNS, so that no request can name that. */
const dnsSecret = Symbol("dns");
type Secret = string | typeof dnsSecret;

const pollMillis = 2_000;
/**
 * The interval between comparisons of the rows with the store. Every second one also checks for
 * users.
 */
const restMillis = 16_000;
/** A scrape waits no longer than this for a token that the agent has not seen before. */
const scrapeMillis = 3_000;
const maxCallers = 10_000;

/** The callers of one agent. */
export class Tokens {
  /** The rule of access of routes that check the caller's permissions themselves. */
  readonly access: Access<Caller>;
  readonly rows: AclRows;
  readonly #client: Client;
  readonly #layout: Layout;
  readonly #options: TokenOptions;
  readonly #isStale: () => boolean;
  readonly #everybody: Caller;
  readonly #nobody: Caller;
  readonly #stores: CallerStores;
  readonly #users = new Map<string, Promise<Caller>>();
  readonly #known = new Map<Secret, Known>();
  readonly #warnings = new FailureLog((message) => this.#client.runtime.logger?.warn(message));
  #defaultToken = "";
  /** The caller of the default token, if that names a user. */
  #defaultUser: Caller | undefined;
  /** Changes whenever users or roles may have; undefined while the store has none. */
  #revision: number | undefined;
  #isOpen: boolean;
  /** What `onEnforcing` has been told last. */
  #wasOpen: boolean | undefined;
  #hasStarted = false;
  /** Whether the store lets the agent read the rows. One that never could serves only users. */
  #isFollowing = false;
  #problem: string | undefined;
  #lastIdentity = 1;
  /** When the rows are next compared with the store's; monotonic. 0: at once, and users too. */
  #dueMillis = 0;
  #comparisons = 0;

  /**
   * @param isStale - Whether no quorum can be found. Missing rows are then read from any member.
   */
  constructor(
    client: Client,
    layout: Layout,
    options: TokenOptions = {},
    isStale = (): boolean => false,
  ) {
    const unnamed = { user: "", token: "", store: client };
    const noGrants = { read: [], write: [] };
    this.#everybody = {
      ...unnamed,
      ...checksOfGrants(allGrants, layout),
      kind: "open",
      identity: 0,
      can: () => true,
    };
    this.#nobody = { ...unnamed, ...checksOfGrants(noGrants, layout), kind: "user", identity: 1 };
    this.#client = client;
    this.#layout = layout;
    this.#options = options;
    this.#isStale = isStale;
    this.#stores = new CallerStores(client);
    this.#isOpen = options.mayHaveUsers === false && options.defaultPolicy === undefined;
    this.rows = new AclRows(client, layout.aclRoot, options.datacenter ?? "dc1", {
      isPartial: true,
      isStale,
    });
    this.access = {
      name: "token",
      // Hot: while nothing is enforced, nothing is looked at.
      admit: (request, serve) =>
        this.#isOpen ? serve(this.#everybody) : this.callerOf(tokenOf(request)).then(serve),
      everybody: () => (this.#isOpen ? this.#everybody : undefined),
    };
  }

  /** A caller without a token, as last known. */
  get anonymous(): Caller {
    if (this.#isOpen) return this.#everybody;
    const secret = this.#defaultToken || anonymousSecret;
    return this.#lastKnown(secret, this.#defaultUser) ?? this.#nobody;
  }

  /** The caller of DNS queries: the default token, else the token of DNS, else the anonymous one. */
  get dns(): Caller {
    if (this.#isOpen || this.#defaultToken !== "") return this.anonymous;
    return this.#lastKnown(dnsSecret) ?? this.anonymous;
  }

  /**
   * The caller of a scrape. An agent's own metrics are needed most when the store is down, so
   * credentials that cannot be confirmed count as none.
   *
   * @param takesPasswords - If false, so does `name:password`, and nobody can try passwords.
   */
  async scraperOf(request: IncomingMessage, takesPasswords: boolean): Promise<Caller> {
    const token = tokenOf(request);
    if (token === "" || (token.includes(":") && !takesPasswords)) return this.anonymous;
    const caller = this.callerOf(token).catch(() => undefined);
    return (await within(this.#client.runtime.timers, scrapeMillis, caller)) ?? this.anonymous;
  }

  /** Never waits for the store, which DNS cannot do. */
  #lastKnown(secret: Secret, fallback?: Caller): Caller | undefined {
    if (!this.#hasStarted || this.#problem !== undefined) return undefined;
    try {
      return this.#find(secret) ?? fallback;
    } catch (error) {
      if (!(error instanceof NotHeld)) throw error;
      // The token has a new policy, which is still being fetched.
      return this.#known.get(secret)?.caller ?? fallback;
    }
  }

  /** Why every caller is refused; undefined if all is well. */
  get problem(): string | undefined {
    return this.#problem;
  }

  get hasUsers(): boolean {
    return this.#revision !== undefined;
  }

  /**
   * The default policy in force; undefined if only the store's users, or nothing, switch
   * enforcement on.
   */
  get defaultPolicy(): DefaultPolicy | undefined {
    const shared = this.rows.defaultPolicy;
    // A row from the time before the users must not open an agent that they have closed.
    return this.#options.defaultPolicy ?? (this.hasUsers && shared === "allow" ? "deny" : shared);
  }

  /**
   * Resolves when it knows the default token and whether the store has users; follows both until
   * the signal aborts.
   */
  async start(signal: AbortSignal): Promise<void> {
    const { timers } = this.#client.runtime;
    onAbort(signal, () => this.rows.mirror.close());
    this.rows.start(
      () => {
        if (!this.#hasStarted) return;
        this.#setOpen();
        this.#fetch(this.#defaultToken || anonymousSecret).catch(() => undefined);
        this.#fetch(dnsSecret).catch(() => undefined);
      },
      () => (this.#dueMillis = 0),
    );
    while (!(await this.#poll(signal)) && (await sleep(timers, pollMillis / 4, signal)));
    void (async () => {
      while (await sleep(timers, pollMillis, signal)) await this.#poll(signal);
      this.#stores.close();
    })();
  }

  /**
   * Asks the store now, for a request that must not act on older knowledge.
   * @throws Errors of the store.
   */
  async refresh(signal?: AbortSignal, isStale = false): Promise<void> {
    const revision = await askAuthRevision(this.#client, signal);
    if (revision !== this.#revision) this.#users.clear();
    this.#revision = revision;
    // Whatever else fails, users close the agent.
    if (this.hasUsers) this.#isOpen = false;
    if (!this.#isFollowing || !this.#isOpen || this.#isDue) await this.#sync(isStale);
  }

  async #sync(isStale: boolean): Promise<void> {
    try {
      await (isStale ? this.rows.mirror.loadOnce() : this.rows.sync());
      this.#isFollowing = true;
    } catch (error) {
      const isNeeded = this.#isFollowing || this.#options.defaultPolicy !== undefined;
      if (codeOf(error) !== "permission-denied" || isNeeded) throw error;
      this.#warnings.failed(
        `the agent's user may not read ${this.rows.root}, so only NAME:PASSWORD works as a token`,
      );
    }
  }

  /** @throws HttpError 403 for a token that is not known, 503 if the agent cannot tell. */
  async callerOf(given: string): Promise<Caller> {
    if (this.#isOpen) return this.#everybody;
    if (this.#problem !== undefined) throw new HttpError(503, this.#problem);
    if (!this.#hasStarted)
      throw new HttpError(503, "No cluster leader: this agent has not reached the store yet");
    const token = given || this.#defaultToken || anonymousSecret;
    const known = await (this.#users.get(token) ?? this.#fetch(token));
    if (known !== undefined) return known;
    if (token === anonymousSecret) return this.#nobody;
    // Only a quorum can tell that a token does not exist.
    if (this.#isStale() && !token.includes(":")) throw noQuorum();
    // Another agent may have made the token a moment ago, or somebody the first users.
    if (!this.hasUsers) await this.refresh();
    const [, user, password = ""] = /^([^:]+):(.*)$/s.exec(token) ?? [];
    if (user !== undefined && this.hasUsers) {
      const present = this.#users.get(token);
      if (present !== undefined) return await present;
      if (this.#users.size >= maxCallers) this.#users.clear();
      const caller = this.#signIn(token, { user, password });
      this.#users.set(token, caller);
      caller.catch(() => this.#users.delete(token));
      return await caller;
    }
    if (this.#isFollowing && this.hasUsers) await this.rows.sync();
    const found = await this.#fetch(token);
    if (found !== undefined) return found;
    throw new HttpError(
      403,
      this.rows.isBootstrapped || this.hasUsers
        ? "ACL not found"
        : "ACL system must be bootstrapped before making any requests that require authorization: ACL not found",
    );
  }

  get #isDue(): boolean {
    return this.#client.runtime.clock.monotonicMillis() >= this.#dueMillis;
  }

  /** @returns Whether the store has responded. */
  async #poll(signal: AbortSignal): Promise<boolean> {
    const { logger, clock } = this.#client.runtime;
    this.#stores.closeIdle();
    const { defaultToken: given = "" } = this.#options;
    const defaultToken = typeof given === "string" ? given : given();
    const isDue = this.#isDue || defaultToken !== this.#defaultToken;
    // Users cannot be watched. Poll for them if some callers are users, or if enabling them would
    // close the agent.
    const needsUsers = this.hasUsers ? this.#users.size > 0 : this.defaultPolicy !== "deny";
    try {
      const asksUsers = isDue && (this.#dueMillis === 0 || ++this.#comparisons % 2 === 0);
      const isStale = this.#isStale();
      if (asksUsers || needsUsers) await this.refresh(signal, isStale);
      else if (isDue) await this.#sync(isStale);
      if (!isStale) await this.#shareDefaultPolicy();
      if (isDue) {
        this.#dueMillis = clock.monotonicMillis() + restMillis;
        this.rows.mirror.forgetUnused();
      }
      // Fetching also keeps these tokens' rows in memory, where they must be complete when an
      // outage starts.
      const secrets: Secret[] = [defaultToken || anonymousSecret, dnsSecret, ...this.#known.keys()];
      await Promise.all(secrets.map((secret) => this.#fetch(secret)));
    } catch (error) {
      this.#dueMillis = 0;
      // An open store that refuses a certificate has no permissions that could go stale.
      if (signal.aborted || !isRefusal(error) || (this.#isOpen && !isLoginError(error)))
        return false;
      const problem = `This agent cannot check tokens, and refuses all callers: ${messageOf(error)}`;
      if (this.#problem === undefined)
        logger?.error("cannot check tokens, so all callers are refused", {
          error: messageOf(error),
        });
      this.#problem = problem;
      this.#isOpen = false;
      this.#users.clear();
      return false;
    }
    if (this.#problem !== undefined) logger?.info("tokens can be checked again");
    this.#problem = undefined;
    this.#defaultToken = defaultToken;
    this.#setOpen();
    if (!isDue && !needsUsers) return true;
    const caller = await this.callerOf("").catch((error: unknown) => {
      if (!(error instanceof HttpError)) return this.#defaultUser;
      this.#warnings.failed(
        "the default token is neither a token's secret nor NAME:PASSWORD of a user",
      );
      return undefined;
    });
    this.#defaultUser = caller?.kind === "user" ? caller : undefined;
    return true;
  }

  #setOpen(): void {
    this.#isOpen =
      !this.hasUsers && this.defaultPolicy === undefined && this.#problem === undefined;
    this.#hasStarted = true;
    if (this.#wasOpen !== this.#isOpen) this.#options.onEnforcing?.(!this.#isOpen);
    this.#wasOpen = this.#isOpen;
  }

  /** Without users, nothing else would close an agent whose flag was forgotten. */
  async #shareDefaultPolicy(): Promise<void> {
    const own = this.#options.defaultPolicy;
    const shared = this.rows.defaultPolicy;
    if (own === undefined || own === shared || shared === "deny" || this.hasUsers) return;
    const key = `${this.rows.root}default-policy`;
    await this.#client
      .txn()
      .if(...(own === "allow" ? [compare.missing(key)] : []))
      .then(op.put(key, own))
      .commit()
      .catch((error: unknown) =>
        this.#warnings.failed(`cannot tell other agents the default policy: ${messageOf(error)}`),
      );
  }

  #fetch(secret: Secret): Promise<Caller | undefined> {
    return this.rows.read(() => this.#find(secret));
  }

  /**
   * The caller of one of Consul's tokens. It stays the same object while its permissions do.
   * @throws NotHeld
   */
  #find(secret: Secret): Caller | undefined {
    const { rows, defaultPolicy } = this;
    if (!this.#isFollowing) return undefined;
    // Hot: both parts change rarely.
    const generation = 2 * rows.generation + Number(this.hasUsers);
    const known = this.#known.get(secret);
    if (known?.generation === generation)
      return rows.hasExpired(known.token) ? undefined : known.caller;
    this.#known.delete(secret);
    const token = secret === dnsSecret ? rows.get("tokens", dnsId) : rows.tokenOf(secret);
    if (token === undefined) return undefined;
    if (known !== undefined) this.#known.set(secret, known);
    const { roles, policies } = rows.sourcesOf(token);
    const sources = [
      defaultPolicy,
      this.hasUsers,
      ...[token, ...roles, ...policies].map((each) => `${each.id} ${each.modRevision}`),
    ].join();
    const caller =
      known?.sources === sources
        ? known.caller
        : this.#callerOfToken(token, secret === dnsSecret ? "" : secret);
    this.#known.set(secret, { caller, token, sources, generation });
    const [oldest = ""] = this.#known.keys();
    if (this.#known.size > maxCallers) this.#known.delete(oldest);
    return caller;
  }

  #callerOfToken(token: Stored<Token>, secret: string): Caller {
    const { rows, defaultPolicy } = this;
    if (token === builtinAnonymous && defaultPolicy === undefined) return this.#nobody;
    const authorizer = new Authorizer(rows.rulesOf(token), defaultPolicy ?? "deny");
    const checks = checksOfRules(authorizer, this.#layout, this.#options.hasKeyListPolicy === true);
    const user = token.id === anonymousId ? "" : token.id;
    return this.#caller(
      { ...checks, kind: "token", user, token: secret },
      loginOf(rows, token, secret),
    );
  }

  async #signIn(token: string, login: AuthOptions): Promise<Caller> {
    const { user, password } = login;
    const signedIn = await this.#client.auth
      .authenticate({ name: user, password })
      .catch((error: unknown) => {
        throw isLoginError(error)
          ? new HttpError(403, "ACL not found: no user of the store has this name and password")
          : error;
      });
    await using own = this.#client.withToken(signedIn.token);
    const checks = checksOfGrants(await readGrants(own, user), this.#layout);
    return this.#caller({ ...checks, kind: "user", user, token }, login);
  }

  #caller(fields: Omit<Caller, "identity" | "store">, login: AuthOptions): Caller {
    const storeOf = (): Client => {
      if (this.hasUsers) return this.#stores.get(login);
      // Check for users now: if they were just enabled, the agent may have lost its own rights.
      this.#dueMillis = 0;
      return this.#client;
    };
    return {
      ...fields,
      identity: ++this.#lastIdentity,
      get store() {
        return storeOf();
      },
    };
  }
}

/** The token that a request carries; empty for none. */
export function tokenOf(request: IncomingMessage): string {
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

/** Whether the store is there, and will not tell the agent of changes. */
function isRefusal(error: unknown): boolean {
  return (
    error instanceof HttpError ||
    isLoginError(error) ||
    codeOf(error) === "permission-denied" ||
    tlsFailureOf(error) === "client-certificate"
  );
}

/** Whether the store does not accept a name and password. */
export function isLoginError(error: unknown): boolean {
  return ["authentication-failed", "no-password-user", "user-empty", "user-not-found"].includes(
    codeOf(error),
  );
}

function codeOf(error: unknown): string {
  return error instanceof EtcdError ? error.code : "";
}
