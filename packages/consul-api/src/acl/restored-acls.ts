/**
 * Tokens, policies and roles in a restore: the store's users and roles must follow their rows.
 * Keys are in Latin-1 here, since a restore deals with any bytes.
 */
import { aclKeys, aclRootOf, kvRootOf } from "@quorate/api";
import { type Client, op, type Operation } from "@quorate/client";
import { AclRows } from "./acl-rows.ts";
import { AclWriter } from "./acl-writer.ts";
import { userNameOf } from "./token-users.ts";

interface Row {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** The rows of a restore's source, by their keys. */
type PastRows = ReadonlyMap<string, Row>;

/** What a restore does with a row: as with any other key, nothing, or nothing for a reason. */
export type AclVerdict = "restore" | "derived" | "opens-agents" | "created-anew" | "name-taken";

/** The ACLs below one key prefix of agents. */
export class RestoredAcls implements Disposable {
  /** The prefix of the rows, in Latin-1. */
  readonly root: string;
  readonly #rows: AclRows;
  readonly #writer: AclWriter;

  constructor(client: Client, agentPrefix: string, datacenter = "") {
    this.root = Buffer.from(aclRootOf(agentPrefix)).toString("latin1");
    this.#rows = new AclRows(client, aclRootOf(agentPrefix), datacenter);
    this.#writer = new AclWriter(this.#rows, kvRootOf(agentPrefix));
  }

  /** Reads the present rows. */
  async load(): Promise<void> {
    this.#rows.start();
    await this.#rows.sync();
  }

  /**
   * The name of a past or present policy that applies only in some datacenters, if there is one.
   */
  findLocalPolicy(past: PastRows): string | undefined {
    const restored = [...past].flatMap(([key, row]) =>
      key.startsWith(`${this.root}policies/`) ? fieldsOf(row) : [],
    );
    const all = [...this.#rows.all("policies").values(), ...restored];
    const local = all.find((each) => each.datacenters?.length);
    return local && String(local.name);
  }

  /** @param isPruned - Whether this restore deletes the row with that key. */
  judge(
    key: string,
    past: Row | undefined,
    present: Row | undefined,
    isPruned: (key: string) => boolean,
  ): AclVerdict {
    const [kind = "", own] = key.slice(this.root.length).split("/");
    // `finish` derives these from the others.
    if (["version", "pending", "grants", "lifetimes"].includes(kind)) return "derived";
    if (present && own === undefined) return "opens-agents";
    if (past === undefined) return "restore";
    const { name, salt, secretHash } = fieldsOf(past);
    if (kind === "tokens" && (this.#rows.stored(kind, own ?? "")?.salt || salt) !== salt)
      return "created-anew";
    if (kind !== "policies" && kind !== "roles" && kind !== "tokens") return "restore";
    const other = this.#rows.idOf(kind, String(name ?? secretHash)) ?? own;
    return other === own || isPruned(`${this.root}${kind}/${other}`) ? "restore" : "name-taken";
  }

  /**
   * With these writes, the next change of ACLs by anybody finishes a restore that was interrupted.
   */
  marksOf(
    changes: readonly { readonly key: string; readonly isDeletion: boolean }[],
  ): readonly Operation<unknown>[] {
    const { root } = this.#rows;
    const own = changes.filter(({ key }) => key.startsWith(this.root));
    const pending = own.flatMap(({ key, isDeletion }) => {
      const name = key.slice(this.root.length);
      return isDeletion && name.startsWith("tokens/") ? aclKeys.pending(root, name) : [];
    });
    return own.length === 0
      ? []
      : [aclKeys.version(root), ...pending].map((key) => op.put(key, ""));
  }

  /** Gives each token's user exactly the rights of the rows. O(tokens). */
  async finish(): Promise<void> {
    await this.#rows.sync();
    if (this.#rows.version > 0) await this.#writer.alignAll({ store: this.#rows.client, user: "" });
  }

  [Symbol.dispose](): void {
    this.#rows.mirror.close();
  }
}

/**
 * Finds the keys of the rows that hold or index a deleted token whose user is gone too. The user
 * cannot be recreated without the token's secret, so a restored token would only partly work.
 *
 * @param users - The names of the store's users.
 */
export async function findRevokedRows(
  client: Client,
  past: PastRows,
  users: ReadonlySet<string>,
): Promise<ReadonlySet<string>> {
  const revoked = new Set<string>();
  for (const [name, { key }] of past) {
    const [, root, id = ""] = /^(.*\/acl\/)tokens\/([\da-f-]{36})$/i.exec(name) ?? [];
    if (root === undefined || users.has(userNameOf({ root }, id))) continue;
    if ((await client.get(key)) === undefined) revoked.add(id);
  }
  const rows = [...past].filter(([key, row]) => revoked.has(tokenIdOf(key, row)));
  return new Set(rows.map(([key]) => key));
}

/** What a row of the ACLs stands for, below any prefix of agents; undefined for other keys. */
export function aclRowLabel(key: string): "token" | "policy" | "role" | undefined {
  if (key.includes(`${aclRootOf("/")}tokens/`)) return "token";
  if (key.includes(`${aclRootOf("/")}policies/`)) return "policy";
  return key.includes(`${aclRootOf("/")}roles/`) ? "role" : undefined;
}

/** The accessor id of the token that a row holds or indexes; empty for any other key. */
function tokenIdOf(key: string, { value }: Row): string {
  if (key.includes(`${aclRootOf("/")}secrets/`)) return Buffer.from(value).toString("latin1");
  return /\/acl\/(?:tokens|expiries\/\d+)\/([^/]+)$/.exec(key)?.[1] ?? "";
}

function fieldsOf({ value }: Row): {
  name?: string;
  salt?: string;
  secretHash?: string;
  datacenters?: readonly string[];
} {
  try {
    return { ...JSON.parse(Buffer.from(value).toString()) };
  } catch {
    return {};
  }
}
