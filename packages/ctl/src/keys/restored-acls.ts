/** Tokens, policies and roles in a restore: the store's users and roles must follow their rows. */
import { type Client, op, type Operation } from "@quorate/client";
import { AclRows, AclWriter } from "@quorate/consul-api/internal";
import { Failure } from "../program/failure.ts";
import { type Export, idOf, type Pair } from "./export-file.ts";
import type { Change, Difference, Verdict } from "./import-plan.ts";

/** The ACLs below one key prefix of agents. */
export class RestoredAcls implements Disposable {
  /** The prefix of the rows, as {@link idOf} gives it. */
  readonly root: string;
  readonly #rows: AclRows;
  readonly #writer: AclWriter;

  constructor(client: Client, prefix: string, datacenter = "") {
    this.root = idOf(Buffer.from(`${prefix}acl/`));
    this.#rows = new AclRows(client, `${prefix}acl/`, datacenter);
    this.#writer = new AclWriter(this.#rows, `${prefix}consul/`);
  }

  /** Reads the present rows. @throws {@link Failure} if the rights of tokens could not be worked out. */
  async load({ pairs }: Export): Promise<void> {
    const rows = this.#rows;
    rows.start();
    await rows.sync();
    const restored = [...pairs].flatMap(([id, pair]) =>
      id.startsWith(`${this.root}policies/`) ? fieldsOf(pair) : [],
    );
    const local = [...rows.all("policies").values(), ...restored].find(
      (each) => each.datacenters?.length,
    );
    if (local === undefined || rows.datacenter !== "") return;
    throw new Failure(
      "invalidInput",
      `The policy "${local.name}" applies only in some datacenters: name that of the agents with --datacenter`,
    );
  }

  /** @param isPruned - Whether this restore deletes the key with that id. */
  judge({ id, wanted, present }: Difference, isPruned: (id: string) => boolean): Verdict {
    const [kind = "", own] = id.slice(this.root.length).split("/");
    // `finish` derives these from the others.
    if (["version", "pending", "grants"].includes(kind)) return present;
    if (present && own === undefined) return "whose past could open the agents to anybody";
    if (wanted === undefined) return undefined;
    const { name, salt, secretHash } = fieldsOf(wanted);
    if (kind === "tokens" && (this.#rows.stored(kind, own ?? "")?.salt || salt) !== salt)
      return "of a token that was created anew since";
    if (kind !== "policies" && kind !== "roles" && kind !== "tokens") return wanted;
    const other = this.#rows.idOf(kind, String(name ?? secretHash)) ?? own;
    return other === own || isPruned(`${this.root}${kind}/${other}`)
      ? wanted
      : "of a policy, role or token whose name or secret another one has now";
  }

  /** With these writes, the next change of ACLs by anybody finishes a restore that was interrupted. */
  marksOf(batch: readonly Change[]): readonly Operation<unknown>[] {
    const own = batch.filter(({ key }) => idOf(key).startsWith(this.root));
    const pending = own.flatMap(({ kind, key }) => {
      const name = idOf(key).slice(this.root.length);
      return kind === "delete" && name.startsWith("tokens/") ? `pending/${name}` : [];
    });
    return own.length === 0
      ? []
      : ["version", ...pending].map((name) => op.put(this.#rows.root + name, ""));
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

function fieldsOf({ value }: Pair): {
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
