/**
 * The `alive` row, which says that a node is alive and which agents may write its registrations.
 *
 * The row's value is its _holder_: the `place` of an agent's data directory. Agents without a
 * directory share one holder. A row with another holder is a _rival's_. It may be left from before
 * a reboot, and then its lease expires; or the lease is still renewed, and then this host is a
 * clone.
 */
import { compare, op } from "@quorate/client";
import { sleep } from "@quorate/platform";
import type { Catalog } from "./catalog.ts";
import { CatalogError } from "./errors.ts";
import type { NodeDirectory } from "./owned/node-directory.ts";
import type { Row } from "./rows.ts";
import { noLease, sharedHolder } from "./states.ts";
import { agentCheckId } from "./views.ts";

type AliveRow = Extract<Row, { readonly kind: "alive" }>;

/** The agent that claims a node. */
export interface Claimant {
  readonly name: string;
  readonly address: string;
  readonly ttlSeconds: number;
  readonly directory: Pick<NodeDirectory, "id" | "place" | "path"> | undefined;
}

/**
 * Time between two looks at a rival's lease. Unless it is renewed, its TTL falls by at least a
 * second.
 */
const lookMillis = 2_000;
/** Renewals that prove a rival alive. A new leader also extends a lease, so one proves nothing. */
const renewalsOfLiving = 3;

/** One agent's claim on its node. */
export class NodeClaim {
  readonly #catalog: Catalog;
  readonly #own: Claimant;
  readonly #holder: string;
  /**
   * Other nodes with the id of this agent's directory: its former names, or the original of a
   * clone.
   */
  readonly formerNames: Set<string> = new Set();
  /** Other nodes whose names differ only in case, which DNS cannot tell apart. */
  readonly #caseVariants = new Set<string>();
  /** The revision of this agent's last `alive` row; 0 before it has seen one. */
  #claimedRevision = 0;
  /** The lease that was last granted for an `alive` row, which the catalog may show much later. */
  #grantedLease = noLease;
  #rival: AliveRow | undefined;

  constructor(catalog: Catalog, own: Claimant) {
    this.#catalog = catalog;
    this.#own = own;
    this.#holder = own.directory?.place ?? sharedHolder;
    catalog.listen({
      onNode: ({ name, definition: { id, isExternal } }) => {
        if (name === own.name && this.isHeld)
          this.#claimedRevision = catalog.revisionOf(catalog.keys.alive(name));
        const wasFormerName = this.formerNames.delete(name);
        if (id !== undefined && id === own.directory?.id && name !== own.name && !isExternal)
          this.formerNames.add(name);
        const isCaseVariant = name.toLowerCase() === own.name.toLowerCase();
        if (isCaseVariant && name !== own.name && own.directory) this.#caseVariants.add(name);
        if (wasFormerName || isCaseVariant || this.formerNames.has(name))
          this.#rival = this.#findRival();
      },
    });
  }

  /** Whether the node's `alive` row is this agent's, as far as the catalog in memory knows. */
  get isHeld(): boolean {
    return this.#aliveOf(this.#own.name)?.holder === this.#holder;
  }

  /** The lease to renew; `noLease` before the claim has been held or made. */
  get lease(): bigint {
    const row = this.#aliveOf(this.#own.name);
    return row?.holder === this.#holder ? row.lease : this.#grantedLease;
  }

  /** Says who else has the node, and what to do; undefined if nobody has. */
  get problem(): string | undefined {
    if (this.#rival === undefined) return undefined;
    const { name, directory } = this.#own;
    const { node } = this.#rival;
    const { address = "", id } = this.#catalog.loaded.node(node)?.definition ?? {};
    const where = address === "" ? "" : ` at ${address}`;
    const copy = `if this host is a clone, delete "${directory?.path ?? ""}/node-id"`;
    if (node.toLowerCase() !== name.toLowerCase())
      return `Cannot serve node "${name}": the living node "${node}"${where} has the same id; ${copy}`;
    const remedy = "give this host another name with --node, or stop the other agent";
    const isCopy = id !== undefined && id === directory?.id;
    return `Cannot serve node "${name}": a living host${where} has that name; ${remedy}${isCopy ? `; ${copy}` : ""}`;
  }

  /**
   * Waits until there is no rival, or the signal aborts.
   *
   * @returns An error that names the rival, if it is alive.
   * @throws Errors of the store.
   */
  async waitForRival(signal: AbortSignal): Promise<CatalogError | undefined> {
    const { lease, runtime } = this.#catalog.client;
    let renewals = 0;
    let before = Infinity;
    if (this.#rival !== undefined)
      runtime.logger?.info("waiting to see whether another agent of this node still runs", {
        node: this.#rival.node,
      });
    while (this.#rival !== undefined) {
      if (renewals === renewalsOfLiving) return new CatalogError("conflict", this.problem ?? "");
      const { ttlSeconds } = await lease.timeToLive(this.#rival.lease, { signal });
      if (ttlSeconds >= before && ttlSeconds > 0) renewals += 1;
      before = ttlSeconds;
      if (!(await sleep(runtime.timers, lookMillis, signal))) break;
    }
    return undefined;
  }

  /** Writes the `alive` row, unless this agent or a rival holds it. @throws Errors of the store. */
  async renew(): Promise<void> {
    const { client, keys } = this.#catalog;
    const { name, ttlSeconds } = this.#own;
    const isDue = (): boolean => !this.isHeld && this.#rival === undefined;
    // The row of the last attempt may be on its way.
    if (isDue() && this.#grantedLease !== noLease) await this.#catalog.sync(5_000);
    if (!isDue()) return;
    const key = keys.alive(name);
    const present = this.#catalog.revisionOf(key);
    const { id: lease } = await client.lease.grant(ttlSeconds);
    this.#grantedLease = lease;
    const { revision } = await client
      .txn()
      .if(compare.modRevision(key, "==", present))
      .then(op.put(key, this.#holder, { lease }), op.delete(keys.state(name, agentCheckId)))
      .commit();
    await this.#catalog.waitFor(revision, 5_000);
  }

  /**
   * Rewrites the `alive` row, which signals a restart to the second deputy.
   * @throws Errors of the store.
   */
  async touch(): Promise<void> {
    const { client, keys } = this.#catalog;
    const key = keys.alive(this.#own.name);
    const { lease } = this;
    if (!this.isHeld) return;
    await client
      .txn()
      .if(compare.modRevision(key, "==", this.#catalog.revisionOf(key)))
      .then(op.put(key, this.#holder, { lease }))
      .commit();
  }

  /**
   * Revokes the lease of this node or of one of its former names, which is then dead.
   * @throws Errors of the store.
   */
  async release(name: string): Promise<void> {
    const row = this.#aliveOf(name);
    if (row?.holder === this.#holder) await this.#catalog.client.lease.revoke(row.lease);
  }

  #findRival(): AliveRow | undefined {
    const { name, address } = this.#own;
    const isPredecessor = ({ node, holder, modRevision }: AliveRow): boolean =>
      // A restore has brought back a row from before this agent's start.
      modRevision < this.#claimedRevision ||
      // An agent that now has a data directory takes over from one without it at the same address.
      (holder === sharedHolder &&
        (this.#catalog.loaded.node(node)?.definition.address || address) === address);
    return [name, ...this.formerNames, ...this.#caseVariants]
      .map((each) => this.#aliveOf(each))
      .find((row) => row !== undefined && row.holder !== this.#holder && !isPredecessor(row));
  }

  /**
   * The `alive` row of a node. A row without a lease is ignored: no agent wrote it, and it would
   * never expire.
   */
  #aliveOf(name: string): AliveRow | undefined {
    const row = this.#catalog.rowOf(this.#catalog.keys.alive(name));
    return row?.kind === "alive" && row.lease !== noLease ? row : undefined;
  }
}
