/**
 * Tokens, policies and roles in memory.
 *
 * ```text
 * <root>policies/<id>, roles/<id>, tokens/<accessor id>    JSON, see records.ts
 * <root>secrets/<hash>          the accessor id of the token with that secret
 * <root>expiries/<time>/<id>    that token expires; see token-lifetimes.ts
 * <root>lifetimes/<id>          empty, under a lease: that token may still be valid
 * <root>grants/<hash>           JSON: a set of policies and roles that has a role in the store
 * <root>version                 every change writes it; `indexed`, or empty if a writer of 0.2.0 or a restore did
 * <root>pending/<kind>/<id>     empty: users of the store may not have this change yet
 * <root>bootstrapped            empty: there has been a token
 * <root>default-policy          allow or deny, for agents without the flag
 * ```
 */
import { aclRootOf, defaultAgentPrefix } from "@quorate/api";
import type { Client, KeyValue } from "@quorate/client";
import type { DefaultPolicy } from "./authorizer.ts";
import { HeldRows, type RowChange } from "./held-rows.ts";
import {
  anonymousId,
  builtinAnonymous,
  builtinPolicies,
  type Grant,
  grantSchema,
  hashOfSecret,
  type Kind,
  type Links,
  type Policy,
  type Records,
  type Role,
  schemas,
  type Stored,
  type Token,
} from "./records.ts";
import { parseRules, type Rule, rulesForAll } from "./rules.ts";

/** The default prefix of the rows. Whoever may write below it can make any token. */
export const defaultAclRoot: string = aclRootOf(defaultAgentPrefix);

/** The value of the row `version` if every token has its rows below `secrets/` and `expiries/`. */
export const indexedVersion = "indexed";

/**
 * A copy of the rows that follows the store. Look-ups are O(1). In a partial copy they throw
 * `NotHeld` for what has not been fetched, so they belong in {@link AclRows.read}.
 */
export class AclRows {
  readonly client: Client;
  readonly root: string;
  /** Policies and identities of other datacenters do not count. */
  readonly datacenter: string;
  readonly mirror: HeldRows;
  readonly #pending = new Set<string>();
  readonly #grants = new Map<string, Grant>();
  readonly #records: { readonly [Each in Kind]: Map<string, Stored<Records[Each]>> } = {
    policies: new Map(),
    roles: new Map(),
    tokens: new Map(),
  };
  /** Ids by `<kind>/<name in lower case>`; a token's name is the hash of its secret. */
  readonly #ids = new Map<string, string>();
  readonly #rules = new WeakMap<Policy, readonly Rule[]>();
  #generation = 0;

  constructor(
    client: Client,
    root: string,
    datacenter: string,
    { isPartial, isStale }: { readonly isPartial: boolean; readonly isStale?: () => boolean } = {
      isPartial: false,
    },
  ) {
    this.client = client;
    this.root = root;
    this.datacenter = datacenter;
    this.mirror = new HeldRows(
      client,
      root,
      isPartial ? ["bootstrapped", "default-policy"] : [""],
      isStale,
    );
    for (const policy of builtinPolicies) this.#set("policies", policy.id, policy);
    this.#set("tokens", anonymousId, builtinAnonymous);
  }

  /** Changes with every update of the rows; 0 before the first read. */
  get generation(): number {
    return this.#generation;
  }

  /** The revision of the last change by a writer; 0 if there was none. */
  get version(): number {
    return this.mirror.version;
  }

  /** False if a writer of 0.2.0 has made the last change. */
  get isIndexed(): boolean {
    return this.mirror.get("version")?.text() === indexedVersion;
  }

  get isBootstrapped(): boolean {
    return this.mirror.get("bootstrapped") !== undefined;
  }

  /** The names of the rows below `pending/`. */
  get pending(): ReadonlySet<string> {
    this.mirror.require("pending/");
    return this.#pending;
  }

  /** The rows below `grants/`, by their hash. */
  get grants(): ReadonlyMap<string, Grant> {
    this.mirror.require("grants/");
    return this.#grants;
  }

  /** The default policy that agents share; undefined unless an agent has been started with one. */
  get defaultPolicy(): DefaultPolicy | undefined {
    const row = this.mirror.get("default-policy");
    return row && (row.text() === "allow" ? "allow" : "deny");
  }

  /** Follows the store until the mirror is closed. */
  start(onUpdate = (): void => undefined, onError = (): void => undefined): void {
    this.mirror.start({
      onChanges: (changes) => {
        for (const change of changes) this.#apply(change);
        this.#generation += 1;
        onUpdate();
      },
      onError,
    });
  }

  /** Waits until the rows hold every change so far: {@link HeldRows.sync}. */
  sync(revision?: number): Promise<void> {
    return this.mirror.sync(revision);
  }

  /** Evaluates with the rows that it turns out to need: {@link HeldRows.read}. */
  read<Result>(evaluate: () => Result): Promise<Result> {
    return this.mirror.read(evaluate);
  }

  /** All records of a kind by id, including tokens that have expired. */
  all<Each extends Kind>(kind: Each): ReadonlyMap<string, Stored<Records[Each]>> {
    this.mirror.require(`${kind}/`);
    return this.#records[kind];
  }

  /** A record, also a token that has expired. */
  stored<Each extends Kind>(kind: Each, id: string): Stored<Records[Each]> | undefined {
    if (id !== "") this.mirror.require(`${kind}/${id}`);
    return this.#records[kind].get(id);
  }

  /** Undefined also for a token that has expired. */
  get<Each extends Kind>(kind: Each, id: string): Stored<Records[Each]> | undefined {
    const record = this.stored(kind, id);
    return record && !this.hasExpired(record) ? record : undefined;
  }

  /** The id of what has a name, in any case. The name of a token is the hash of its secret. */
  idOf(kind: Kind, name: string): string | undefined {
    const key = `${kind}/${name.toLowerCase()}`;
    // The index only says which row to fetch. The hash in that row decides.
    if (kind !== "tokens" || (!this.#ids.has(key) && !this.isIndexed)) this.all(kind);
    else if (!this.#ids.has(key))
      this.stored(kind, this.mirror.get(`secrets/${name}`)?.text() ?? "");
    return this.#ids.get(key);
  }

  /** Undefined also if it has expired. */
  tokenOf(secret: string): Stored<Token> | undefined {
    return this.get("tokens", this.idOf("tokens", hashOfSecret(secret)) ?? "");
  }

  hasExpired(record: Records[Kind]): boolean {
    const { expiresMillis } = "secretHash" in record ? record : {};
    return expiresMillis !== undefined && expiresMillis <= this.client.runtime.clock.wallMillis();
  }

  /** The roles of a token, and its policies with those of its roles. */
  sourcesOf(token: Grant): {
    readonly roles: readonly Stored<Role>[];
    readonly policies: readonly Stored<Policy>[];
  } {
    const roles = token.roles.flatMap((id) => this.get("roles", id) ?? []);
    const ids = new Set([token, ...roles].flatMap(({ policies }) => policies));
    return { roles, policies: [...ids].flatMap((id) => this.get("policies", id) ?? []) };
  }

  /** All rules that count for a token in this datacenter. */
  rulesOf(token: Grant & Partial<Links>): readonly Rule[] {
    const { roles, policies } = this.sourcesOf(token);
    return [
      ...policies.flatMap((policy) => this.rulesOfPolicy(policy)),
      ...[token, ...roles].flatMap((links) => this.#rulesOfIdentities(links)),
    ];
  }

  /** A policy that cannot be parsed denies everything, because it may have been meant to. */
  rulesOfPolicy(policy: Policy): readonly Rule[] {
    if (!this.#isHere(policy.datacenters)) return [];
    let rules = this.#rules.get(policy);
    try {
      rules ??= parseRules(policy.rules, () => undefined);
    } catch {
      rules = parseRules(rulesForAll("deny"));
    }
    this.#rules.set(policy, rules);
    return rules;
  }

  #rulesOfIdentities({ services = [], nodes = [] }: Partial<Links>): readonly Rule[] {
    const write = (resource: string, name: string): Rule => ({
      resource,
      name,
      isPrefix: false,
      level: "write",
    });
    const readAll = (resource: string): Rule => ({
      resource,
      name: "",
      isPrefix: true,
      level: "read",
    });
    return [
      ...services
        .filter(({ datacenters }) => this.#isHere(datacenters))
        .flatMap(({ name }) => [
          write("service", name),
          write("service", `${name}-sidecar-proxy`),
          readAll("service"),
          readAll("node"),
        ]),
      ...nodes
        .filter(({ datacenter }) => datacenter === this.datacenter)
        .flatMap(({ name }) => [write("node", name), readAll("service")]),
    ];
  }

  #isHere(datacenters: readonly string[]): boolean {
    return datacenters.length === 0 || datacenters.includes(this.datacenter);
  }

  #apply({ name, row }: RowChange): void {
    const [, kind, id = ""] = /^(\w+)\/(.*)$/s.exec(name) ?? [];
    if (kind === "pending") this.#pending[row === undefined ? "delete" : "add"](id);
    if (kind === "grants") this.#setGrant(id, row);
    if (kind !== "policies" && kind !== "roles" && kind !== "tokens") return;
    if (kind === "policies" && builtinPolicies.some((each) => each.id === id)) return;
    const builtin = kind === "tokens" && id === anonymousId ? builtinAnonymous : undefined;
    this.#set(kind, id, (row && this.#parse(kind, id, row)) ?? builtin);
  }

  /** One that is invalid counts as missing, and the next writer that needs it writes it again. */
  #setGrant(hash: string, row: KeyValue | undefined): void {
    this.#grants.delete(hash);
    try {
      if (row !== undefined) this.#grants.set(hash, grantSchema.parse(JSON.parse(row.text())));
    } catch {
      this.client.runtime.logger?.warn("a row of the ACLs is invalid", { key: row?.keyText() });
    }
  }

  #parse(kind: Kind, id: string, row: KeyValue): Stored<Records[Kind]> | undefined {
    const stamp = { id, createRevision: row.createRevision, modRevision: row.modRevision };
    try {
      return { ...schemas[kind].parse(JSON.parse(row.text())), ...stamp };
    } catch {
      this.client.runtime.logger?.warn("a row of the ACLs is invalid", { key: row.keyText() });
      if (kind !== "policies") return undefined;
      return {
        ...stamp,
        name: id,
        description: "invalid",
        rules: rulesForAll("deny"),
        datacenters: [],
      };
    }
  }

  #set<Each extends Kind>(kind: Each, id: string, record: Stored<Records[Each]> | undefined): void {
    const nameOf = (each: Records[Kind]): string =>
      `${kind}/${"name" in each ? each.name.toLowerCase() : each.secretHash}`;
    const previous = this.#records[kind].get(id);
    if (previous !== undefined && this.#ids.get(nameOf(previous)) === id)
      this.#ids.delete(nameOf(previous));
    if (record === undefined) return void this.#records[kind].delete(id);
    this.#records[kind].set(id, record);
    this.#ids.set(nameOf(record), id);
  }
}
