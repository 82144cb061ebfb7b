/** The tokens with which DNS and the list's programs find services at the agents. */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import type { Client } from "@quorate/client";
import {
  type AclChange,
  AclRows,
  AclWriter,
  anonymousId,
  dnsId,
  hashOfSecret,
  initIdPrefix,
} from "@quorate/consul-api";
import { readAgentReports } from "@quorate/registry";
import { Failure } from "../program/failure.ts";
import type { Cluster } from "./cluster-file.ts";
import type { Folder } from "./folder.ts";
import { listedRole } from "./given.ts";

const findAll = 'service_prefix "" { policy = "read" }\nnode_prefix "" { policy = "read" }\n';

/** 0.6.0 gave this policy to the anonymous token. */
const dnsPolicy = {
  id: `${initIdPrefix}000000000053`,
  name: "quorate-dns",
  description: "Lets DNS find services and nodes",
  rules: findAll,
  datacenters: [],
};

const discoveryPolicy = {
  id: `${initIdPrefix}000000008500`,
  name: "quorate-discovery",
  description: "Lets proxies and monitoring find services and nodes",
  // Prometheus asks the agent for its datacenter.
  rules: `${findAll}agent_prefix "" { policy = "read" }\n`,
  datacenters: [],
};

const noLinks = { policies: [], roles: [], services: [], nodes: [] };
const tokenMark = `${listedRole}:token:`;
const anonymousMark = `${listedRole}:anonymous`;

/** The tokens that a cluster is to have. */
export interface WantedTokens {
  /** The secrets, by the names in the list. */
  readonly secrets: ReadonlyMap<string, string>;
  readonly hasAgents: boolean;
  /** Whether the former secrets of these names go on working. */
  readonly keepsFormer: boolean;
  /** Whether the anonymous token keeps the right that 0.6.0 gave it. */
  readonly keepsAnonymous: boolean;
}

/** What {@link applyTokens} has done. */
export interface AppliedTokens {
  /** What it has taken back, in words. */
  readonly revoked: string[];
  /** Sentences about what it has left as it was. */
  readonly left: string[];
  /** The nodes of the agents for whose DNS the anonymous token has had to keep its right. */
  readonly oldAgents: string[];
}

/** Reads the secrets of the list's tokens. @throws {@link Failure} unless all are usable. */
export async function readSecrets(
  folder: Folder,
  cluster: Cluster,
  command: string,
): Promise<ReadonlyMap<string, string>> {
  const secrets = new Map<string, string>();
  for (const name of cluster.tokens) {
    const path = join(folder.path, "tokens", name);
    const secret = (await folder.read(`tokens/${name}`))?.trim();
    if (secret === undefined)
      throw new Failure("io", `Cannot find "${path}": run "${command}" first`);
    if (!/^[\w-]{32,200}$/.test(secret) || [...secrets.values()].includes(secret)) {
      const expected = '32 to 200 random letters, digits, "-" and "_" that no other token has';
      throw new Failure("invalidInput", `Cannot use "${path}": expected ${expected}`);
    }
    secrets.set(name, secret);
  }
  return secrets;
}

/** Makes the tokens that are new, and revokes those that have left the list. It can be repeated. */
export async function applyTokens(store: Client, wanted: WantedTokens): Promise<AppliedTokens> {
  const rows = new AclRows(store, "/quorate/acl/", "");
  using _following = rows.mirror;
  rows.start();
  await rows.sync();
  const tokens = new ListedTokens(rows, new Set((await store.auth.roleList({})).roles));
  if (wanted.hasAgents) await tokens.openDns();
  await tokens.align(wanted);
  await tokens.closeAnonymous(wanted.keepsAnonymous);
  return tokens.applied;
}

class ListedTokens {
  readonly applied: AppliedTokens = { revoked: [], left: [], oldAgents: [] };
  readonly #rows: AclRows;
  readonly #writer: AclWriter;
  /** The store's roles, among which is the record of `given.ts`. */
  readonly #roles: Set<string>;

  constructor(rows: AclRows, roles: Set<string>) {
    this.#rows = rows;
    this.#writer = new AclWriter(rows, "/quorate/consul/");
    this.#roles = roles;
  }

  /** Gives DNS its own token. If the anonymous one has been changed, DNS finds what it found. */
  async openDns(): Promise<void> {
    if (this.#rows.get("tokens", dnsId) !== undefined) return;
    const anonymous = this.#rows.get("tokens", anonymousId);
    // Only a token that has been stored has a salt.
    const former = anonymous?.salt === "" ? undefined : anonymous;
    if (former === undefined) await this.#addPolicy(dnsPolicy);
    else if (former.policies.includes(dnsPolicy.id)) await this.#mark(anonymousMark);
    const links = former ?? { ...noLinks, policies: [dnsPolicy.id] };
    await this.#addToken(dnsId, "DNS", links, randomUUID());
  }

  async align({ secrets, keepsFormer }: WantedTokens): Promise<void> {
    const idOf = (name: string): string =>
      initIdPrefix + hashOfSecret(`${name} ${secrets.get(name)}`).slice(0, 12);
    for (const role of [...this.#roles].filter((each) => each.startsWith(tokenMark))) {
      const [name = "", id = ""] = role.slice(tokenMark.length).split(":");
      if (secrets.has(name) && (keepsFormer || id === idOf(name))) continue;
      if (this.#rows.get("tokens", id) !== undefined) {
        await this.#change({ kind: "tokens", id });
        this.applied.revoked.push(`the ${secrets.has(name) ? "former " : ""}token "${name}"`);
      }
      await this.#rows.client.auth.roleDelete({ role });
    }
    for (const [name, secret] of secrets) {
      const id = idOf(name);
      const mark = `${tokenMark}${name}:${id}`;
      if (this.#rows.get("tokens", id) === undefined && this.#roles.has(mark)) {
        // Its secret may have leaked.
        this.applied.left.push(
          `The token "${name}" has been deleted, and stays so. For a new one, replace the secret in "tokens/${name}".`,
        );
        continue;
      }
      if (this.#rows.get("tokens", id) === undefined) {
        await this.#addPolicy(discoveryPolicy);
        const links = { ...noLinks, policies: [discoveryPolicy.id] };
        await this.#addToken(id, `${name}, from the list of quoratectl init`, links, secret);
      }
      await this.#mark(mark);
    }
  }

  async closeAnonymous(isKept: boolean): Promise<void> {
    if (!this.#roles.has(anonymousMark)) return;
    const { client } = this.#rows;
    const anonymous = this.#rows.get("tokens", anonymousId);
    if (anonymous?.policies.includes(dnsPolicy.id) === true) {
      if (isKept) {
        this.applied.left.push(
          "Callers without a token still read the catalog, until you run this without --keep-anonymous.",
        );
        return;
      }
      const old = (await readAgentReports(client, "/quorate/", {})).filter(({ version }) =>
        /^0\.[0-6]\./.test(version),
      );
      this.applied.oldAgents.push(...old.map(({ node }) => node));
      if (old.length > 0) return;
      const policies = anonymous.policies.filter((id) => id !== dnsPolicy.id);
      await this.#change({ kind: "tokens", id: anonymousId, record: { ...anonymous, policies } });
      this.applied.revoked.push("the right of callers without a token to read the catalog");
    }
    await client.auth.roleDelete({ role: anonymousMark });
  }

  /** A policy that exists may have been changed by hand, and stays as it is. */
  async #addPolicy(record: typeof dnsPolicy): Promise<void> {
    if (this.#rows.get("policies", record.id) === undefined)
      await this.#change({ kind: "policies", id: record.id, record });
  }

  #addToken(id: string, description: string, links: Links, secret: string): Promise<void> {
    const createdMillis = this.#rows.client.runtime.clock.wallMillis();
    const record = { ...links, id, description, isLocal: false, createdMillis };
    return this.#change({ kind: "tokens", id, secret, record });
  }

  async #mark(name: string): Promise<void> {
    if (!this.#roles.has(name)) await this.#rows.client.auth.roleAdd({ name });
    this.#roles.add(name);
  }

  #change(change: AclChange): Promise<void> {
    return this.#writer.change({ store: this.#rows.client, user: "" }, () => change);
  }
}

type Links = Pick<
  NonNullable<Extract<AclChange, { kind: "tokens" }>["record"]>,
  keyof typeof noLinks
>;
