/**
 * Tokens, policies and roles in memory.
 *
 * ```text
 * <root>policies/<id>, roles/<id>, tokens/<accessor id>    JSON, see records.ts
 * <root>version                 empty; every change writes it, on the condition that no other has
 * <root>pending/<kind>/<id>     empty: users of the store may not have this change yet
 * <root>bootstrapped            empty: there has been a token
 * <root>default-policy          allow or deny, for agents without the flag
 * ```
 */
import { type Client, type KeyValue, Mirror, type MirrorChange } from "@quorate/client";
import { HttpError } from "@quorate/http";
import { Deadline } from "@quorate/platform";
import type { DefaultPolicy } from "./authorizer.ts";
import {
  anonymousId,
  builtinAnonymous,
  builtinPolicies,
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
export const defaultAclRoot = "/quorate/acl/";

/** A copy of the rows that follows the store. Look-ups are O(1). */
export class AclRows {
  readonly client: Client;
  readonly root: string;
  /** Policies and identities of other datacenters do not count. */
  readonly datacenter: string;
  readonly mirror: Mirror<KeyValue>;
  /** `<kind>/<id>` of the rows below `pending/`. */
  readonly pending: Set<string> = new Set();
  readonly #records: { readonly [Each in Kind]: Map<string, Stored<Records[Each]>> } = {
    policies: new Map(),
    roles: new Map(),
    tokens: new Map(),
  };
  /** Ids by `<kind>/<name in lower case>`; a token's name is the hash of its secret. */
  readonly #ids = new Map<string, string>();
  readonly #rules = new WeakMap<Policy, readonly Rule[]>();
  #generation = 0;

  constructor(client: Client, root: string, datacenter: string) {
    this.client = client;
    this.root = root;
    this.datacenter = datacenter;
    this.mirror = new Mirror(client, { prefix: root }, { parse: (kv) => kv });
    for (const policy of builtinPolicies) this.#set("policies", policy.id, policy);
    this.#set("tokens", anonymousId, builtinAnonymous);
  }

  /** Changes with every update of the rows; 0 before the first read. */
  get generation(): number {
    return this.#generation;
  }

  /** The revision of the last change by a writer; 0 if there was none. */
  get version(): number {
    return this.mirror.rows.get(`${this.root}version`)?.modRevision ?? 0;
  }

  get isBootstrapped(): boolean {
    return this.mirror.rows.has(`${this.root}bootstrapped`);
  }

  /** The default policy that agents share; undefined unless an agent has been started with one. */
  get defaultPolicy(): DefaultPolicy | undefined {
    const row = this.mirror.rows.get(`${this.root}default-policy`);
    return row && (row.text() === "allow" ? "allow" : "deny");
  }

  /** Follows the store until the mirror is closed. */
  start(onUpdate: () => void = () => undefined): void {
    this.mirror.start({
      onUpdate: ({ changes }) => {
        for (const change of changes) this.#apply(change);
        this.#generation += 1;
        onUpdate();
      },
    });
  }

  /**
   * Waits until the rows hold every change that a writer has made so far.
   *
   * @param revision - Of a change that has not written the row `version`.
   * @throws Errors of the store; HttpError 503 if it responds, but the rows do not follow it.
   */
  async sync(revision: number = 1): Promise<void> {
    const { runtime, responseMillis } = this.client;
    const row = await this.client.get(`${this.root}version`);
    using deadline = new Deadline(runtime.timers, 5_000 + 4 * responseMillis);
    if (!(await this.mirror.waitFor(Math.max(row?.modRevision ?? 1, revision), deadline.signal)))
      throw new HttpError(503, "The copy of the tokens does not follow the store");
  }

  /** All records of a kind by id, including tokens that have expired. */
  all<Each extends Kind>(kind: Each): ReadonlyMap<string, Stored<Records[Each]>> {
    return this.#records[kind];
  }

  /** Undefined also for a token that has expired. */
  get<Each extends Kind>(kind: Each, id: string): Stored<Records[Each]> | undefined {
    const record = this.#records[kind].get(id);
    return record && !this.hasExpired(record) ? record : undefined;
  }

  /** The id of what has a name, in any case. The name of a token is the hash of its secret. */
  idOf(kind: Kind, name: string): string | undefined {
    return this.#ids.get(`${kind}/${name.toLowerCase()}`);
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
  sourcesOf(token: Token): {
    readonly roles: readonly Stored<Role>[];
    readonly policies: readonly Stored<Policy>[];
  } {
    const roles = token.roles.flatMap((id) => this.get("roles", id) ?? []);
    const ids = new Set([token, ...roles].flatMap(({ policies }) => policies));
    return { roles, policies: [...ids].flatMap((id) => this.get("policies", id) ?? []) };
  }

  /** All rules that count for a token in this datacenter. */
  rulesOf(token: Token): readonly Rule[] {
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

  #rulesOfIdentities({ services, nodes }: Links): readonly Rule[] {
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

  #apply({ key, row }: MirrorChange<KeyValue>): void {
    const [, kind, id = ""] = /^(\w+)\/(.*)$/s.exec(key.slice(this.root.length)) ?? [];
    if (kind === "pending") this.pending[row === undefined ? "delete" : "add"](id);
    if (kind !== "policies" && kind !== "roles" && kind !== "tokens") return;
    if (kind === "policies" && builtinPolicies.some((each) => each.id === id)) return;
    const builtin = kind === "tokens" && id === anonymousId ? builtinAnonymous : undefined;
    this.#set(kind, id, (row && this.#parse(kind, id, row)) ?? builtin);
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
