import {
  worstOf,
  type CheckDefinition,
  type NodeDefinition,
  type ServiceDefinition,
} from "./definitions.ts";
import type { Row, Stamp } from "./rows.ts";
import { hasResult, nodeItself, noLease, noResult, type OwnerId } from "./states.ts";
import { agentCheckId, type Check, type Instance, type Node } from "./views.ts";

type RowOf<Kind> = Extract<Row, { readonly kind: Kind }>;
type InstanceRow = Pick<RowOf<"instance">, "definition" | keyof Stamp> & { readonly key: string };
type State = Pick<RowOf<"state">, "state" | "lease" | keyof Stamp>;

/** A check, and its instance unless it is the node's own. */
export interface OwnedCheck {
  readonly check: Check;
  readonly instance: Instance | undefined;
}

/** The rows of one node, and the views made of them. */
export class NodeRows {
  readonly name: string;
  /** The views of the node's instances by id, as of the last {@link NodeRows.refresh}. */
  readonly instances: Map<string, Instance> = new Map();
  /** The view of the node; undefined until the first refresh. */
  view: Node | undefined;
  #row: RowOf<"node"> | undefined;
  #alive: RowOf<"alive"> | undefined;
  /** When this process saw the lease of the node appear or go. */
  #aliveChange = { sinceMillis: 0, revision: 0 };
  readonly #definitions = new Map<string, InstanceRow>();
  /**
   * Instance rows that are hidden because an older row of another service has the same id, by key.
   */
  readonly #hidden = new Map<string, InstanceRow>();
  readonly #states = new Map<string, State>();
  /** The owner of each check, by check id. */
  readonly #owners = new Map<string, OwnerId>();
  /** Caches the results of {@link NodeRows.check}, until the check's owner changes. */
  readonly #found = new Map<string, OwnedCheck>();
  /**
   * The owners whose views are outdated. If the node's view is, so are those of all its instances.
   */
  readonly #outdated = new Set<OwnerId>();

  constructor(name: string) {
    this.name = name;
  }

  /** Whether the node has a row of its own. */
  get isRegistered(): boolean {
    return this.#row !== undefined;
  }

  /** Whether the node has no rows left. */
  get isEmpty(): boolean {
    return !this.#row && !this.#alive && this.#definitions.size + this.#states.size === 0;
  }

  /** A registered check, as of the last {@link NodeRows.refresh}. */
  // Hot: once for every heartbeat. With many instances, each look-up misses the processor's cache.
  check(checkId: string): OwnedCheck | undefined {
    const known = this.#found.get(checkId);
    if (known !== undefined) return known;
    const instance = this.instances.get(this.#owners.get(checkId) ?? nodeItself);
    const check = (instance ?? this.view)?.checks.find(({ id }) => id === checkId);
    if (check === undefined) return undefined;
    const found = { check, instance };
    this.#found.set(check.id, found);
    return found;
  }

  /** Applies a row that was written. */
  set(key: string, row: Row, nowMillis: number): void {
    if (row.kind === "state") {
      // The row only records an expiry that this process has seen, so it must wake no blocking
      // query.
      if (!hasResult(row.state) && this.#hasExpired(row.checkId)) return;
      this.#states.set(row.checkId, row);
      const isDeathNew = row.checkId === agentCheckId && this.#aliveChange.revision === 0;
      this.#outdate(isDeathNew ? nodeItself : this.#owners.get(row.checkId));
    } else if (row.kind === "instance") {
      const { definition, createRevision, modRevision } = row;
      this.#offer({ key, definition, createRevision, modRevision });
    } else if (row.kind === "node") {
      this.#own(nodeItself, this.#row?.definition.checks, row.definition.checks);
      this.#row = row;
    } else if (row.kind === "alive") {
      this.#alive = row;
      this.#aliveChange = { sinceMillis: nowMillis, revision: row.modRevision };
      this.#outdate(nodeItself);
    }
  }

  /** Applies the deletion of a row. */
  delete(key: string, row: Row, revision: number, nowMillis: number): void {
    if (row.kind === "state") {
      const owner = this.#owners.get(row.checkId);
      const isOfNode = owner === undefined || owner === nodeItself;
      const { checks } = (isOfNode ? this.#row : this.#definitions.get(owner))?.definition ?? {};
      const isTtl = checks?.find(({ id }) => id === row.checkId)?.probe.kind === "ttl";
      const output = isTtl ? "TTL expired" : "No agent runs this check";
      const state = { ...noResult, output, sinceMillis: nowMillis };
      if (owner === undefined) this.#states.delete(row.checkId);
      else this.#states.set(row.checkId, { ...row, state, lease: noLease, modRevision: revision });
      this.#outdate(owner);
    } else if (row.kind === "instance") {
      const { id, checks } = row.definition;
      if (this.#hidden.delete(key) || this.#definitions.get(id)?.key !== key) return;
      // An instance that moves to another service has had its new row set already.
      const heirs = [...this.#hidden.values()].filter(({ definition }) => definition.id === id);
      this.#definitions.delete(id);
      for (const heir of heirs) this.#offer(heir);
      this.#own(id, checks, this.#definitions.get(id)?.definition.checks ?? []);
    } else if (row.kind === "node") {
      this.#own(nodeItself, row.definition.checks, []);
      this.#row = undefined;
    } else if (row.kind === "alive") {
      this.#alive = undefined;
      this.#aliveChange = { sinceMillis: nowMillis, revision };
      this.#outdate(nodeItself);
    }
  }

  /**
   * Makes new views of what has changed.
   *
   * @returns The instances that changed, before and after. O(changes), or O(instances) if the node
   *   itself has changed.
   */
  refresh(): readonly (readonly [previous: Instance | undefined, next: Instance | undefined])[] {
    if (this.#outdated.delete(nodeItself) || this.view === undefined) {
      this.view = this.#toNode();
      this.#found.clear();
      for (const id of this.#definitions.keys()) this.#outdated.add(id);
    }
    const node = this.view;
    const ids = [...this.#outdated];
    this.#outdated.clear();
    return ids.map((id) => {
      const previous = this.instances.get(id);
      const next = this.#toInstance(id, node);
      for (const each of [previous, next])
        for (const check of each?.checks ?? []) this.#found.delete(check.id);
      if (next === undefined) this.instances.delete(id);
      else this.instances.set(id, next);
      return [previous, next];
    });
  }

  /** Of the rows with one id, the oldest counts, in whichever order they have come. */
  #offer(row: InstanceRow): void {
    const { id } = row.definition;
    const present = this.#definitions.get(id);
    this.#hidden.delete(row.key);
    let oldest = row;
    for (const rival of [present, ...this.#hidden.values()]) {
      if (rival?.definition.id !== id || rival.key === row.key) continue;
      const ahead = oldest.createRevision - rival.createRevision;
      const younger = ahead > 0 || (ahead === 0 && rival.key < oldest.key) ? oldest : rival;
      if (younger === oldest) oldest = rival;
      this.#hidden.set(younger.key, younger);
    }
    this.#hidden.delete(oldest.key);
    if (oldest === present) return;
    this.#own(id, present?.definition.checks, oldest.definition.checks);
    this.#definitions.set(id, oldest);
  }

  #hasExpired(checkId: string): boolean {
    const known = this.#states.get(checkId);
    return known !== undefined && !hasResult(known.state);
  }

  #outdate(id: OwnerId | undefined): void {
    if (id !== undefined) this.#outdated.add(id);
  }

  #own(
    id: OwnerId,
    before: readonly CheckDefinition[] | undefined,
    after: readonly CheckDefinition[],
  ): void {
    const kept = new Set(after.map((check) => check.id));
    for (const check of before ?? []) {
      if (kept.has(check.id) || this.#owners.get(check.id) !== id) continue;
      this.#owners.delete(check.id);
      // Such a state only stands in for an expired row, so no deletion from the store will remove
      // it.
      if (this.#hasExpired(check.id)) this.#states.delete(check.id);
    }
    for (const checkId of kept) this.#owners.set(checkId, id);
    this.#outdated.add(id);
  }

  #toNode(): Node {
    const { definition = unregistered, createRevision = 0, modRevision = 0 } = this.#row ?? {};
    const stamp = { createRevision, modRevision };
    const isAlive = definition.isExternal || this.#alive !== undefined;
    const all = [...this.#toChecks(definition, stamp), ...maintenanceChecks(definition, stamp)];
    // A node that was copied from a Consul has this check as one of its own, until an agent starts.
    const checks = all.filter(({ id }) => definition.isExternal || id !== agentCheckId);
    if (!definition.isExternal) {
      const { revision } = this.#aliveChange;
      const { sinceMillis = 0 } =
        (revision === 0 ? this.#states.get(agentCheckId)?.state : this.#aliveChange) ?? {};
      checks.unshift({
        ...toFixedCheck(agentCheckId, "Serf Health Status", stamp),
        status: isAlive ? "passing" : "critical",
        output: isAlive ? "Agent alive and reachable" : "Agent not live or unreachable",
        sinceMillis,
        modRevision: Math.max(modRevision, revision),
        lease: this.#alive?.lease ?? noLease,
      });
    }
    return { ...stamp, name: this.name, definition, isAlive, checks };
  }

  #toInstance(id: string, node: Node): Instance | undefined {
    const row = this.#definitions.get(id);
    if (row === undefined) return undefined;
    const { key, definition, createRevision, modRevision } = row;
    const checks = [...this.#toChecks(definition, row), ...maintenanceChecks(definition, row)];
    const status = worstOf([...node.checks, ...checks]);
    const address = (definition.address || node.definition.address).replace(/^\[(.*)\]$/, "$1");
    return {
      key,
      definition,
      node,
      address,
      checks,
      status,
      source: "catalog",
      createRevision,
      modRevision,
    };
  }

  #toChecks(
    owner: { readonly checks: readonly CheckDefinition[] },
    { createRevision, modRevision }: Stamp,
  ): Check[] {
    return owner.checks.map((definition): Check => {
      const { id, name, notes } = definition;
      const {
        state = noResult,
        lease = noLease,
        modRevision: changed = 0,
      } = this.#states.get(id) ?? {};
      const { status, output, sinceMillis, by, ttlSeconds } = state;
      return {
        id,
        name,
        notes,
        definition,
        status,
        output,
        sinceMillis,
        by,
        ttlSeconds,
        lease,
        createRevision,
        modRevision: Math.max(modRevision, changed),
      };
    });
  }
}

/** The check that shows the maintenance of a node or an instance; none if it is in service. */
export function maintenanceChecks(
  owner: NodeDefinition | ServiceDefinition,
  { createRevision, modRevision }: Stamp,
): readonly Check[] {
  if (owner.maintenance === undefined) return [];
  const { reason: notes, sinceMillis, by } = owner.maintenance;
  const stamp = { createRevision, modRevision };
  const fixed =
    "service" in owner
      ? toFixedCheck(`_service_maintenance:${owner.id}`, "Service Maintenance Mode", stamp)
      : toFixedCheck("_node_maintenance", "Node Maintenance Mode", stamp);
  return [{ ...fixed, notes, sinceMillis, by }];
}

const unregistered: NodeDefinition = {
  address: "",
  taggedAddresses: {},
  meta: {},
  isExternal: false,
  checks: [],
};

function toFixedCheck(id: string, name: string, stamp: Stamp): Check {
  return { ...noResult, ...stamp, id, name, notes: "", definition: undefined, lease: noLease };
}
