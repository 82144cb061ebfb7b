/**
 * Changes what is registered, on any node.
 *
 * A change is planned on the catalog in memory, and committed only if the rows it has read are
 * unchanged; otherwise it is planned again. It returns when the catalog in memory shows it.
 * Registrations that come together share a transaction: see `registration-groups.ts`.
 */
import { isDeepStrictEqual } from "node:util";
import { catalogParts, compare, type Comparison, op, type Operation } from "@quorate/client";
import type { Catalog } from "./catalog.ts";
import type {
  CheckDefinition,
  CheckState,
  Maintenance,
  NodeDefinition,
  ServiceDefinition,
} from "./definitions.ts";
import { CatalogError, isNoSpace } from "./errors.ts";
import { RegistrationGroups, type Registration } from "./registration-groups.ts";
import { findProblem, type Writes } from "./rows.ts";
import { CheckKeys, isExposed } from "./secrets/check-keys.ts";
import { nodeItself, type OwnerId, ownerIdOf } from "./states.ts";

/** A check's state, with the lease that its row is attached to; 0n for none. */
export interface LeasedState {
  readonly state: CheckState;
  readonly lease: bigint;
}

/** Options of {@link CatalogWriter.register}. */
export interface RegisterOptions {
  /**
   * Whether checks that the registration omits are removed, and maintenance ends.
   * @default they stay
   */
  readonly isReplacingChecks?: boolean;
  /** Whether the row is stored as given, with its maintenance, by the agent that owns it. */
  readonly isWhole?: boolean;
  /** The initial states of new checks, by check id. A check that exists keeps its state. */
  readonly states?: ReadonlyMap<string, LeasedState>;
  /**
   * Makes `states` when the registration's group is sent, so that one call grants all its leases.
   * @internal
   */
  readonly statesOf?: () => Promise<ReadonlyMap<string, LeasedState>>;
}

/** The wanted rows of a node and of some of its instances; its other instances stay. */
export interface NodeChange {
  readonly node: NodeDefinition;
  readonly instances: readonly ServiceDefinition[];
  /** The states to write, by check id, for new checks and existing ones. */
  readonly states: ReadonlyMap<string, LeasedState>;
}

/** A transaction: nothing happens unless all conditions hold. */
export interface Plan {
  readonly conditions: readonly Comparison[];
  readonly operations: readonly Operation<unknown>[];
  /**
   * Deletions with the same effect, sent instead if the store is over its quota.
   * @default the change fails
   */
  readonly withoutSpace?: readonly Operation<unknown>[] | undefined;
}

/** Options of a {@link CatalogWriter}. */
export interface CatalogWriterOptions {
  /** Whether an agent with a data directory is asked to adopt changes of its node. @default true */
  readonly isRequesting?: boolean;
}

/** The owner of checks: the fields that an instance and a node have in common. */
type Owner = Pick<ServiceDefinition, "checks" | "maintenance">;

const maxAttempts = 20;
/** How long a write waits for the catalog in memory; it is safe in the store by then. */
const visibleMillis = 5_000;
/** How many instances of a node are removed at the same time. */
const parallelRemovals = 32;

/** Writes the catalog's rows. All methods throw {@link CatalogError} and errors of the store. */
export class CatalogWriter {
  /** Encrypts the secrets of the checks that are registered. @internal */
  readonly checkKeys: CheckKeys;
  readonly #catalog: Catalog;
  readonly #prepare: (() => Promise<void> | undefined) | undefined;
  readonly #isRequesting: boolean;
  readonly #registrations: RegistrationGroups<RegisterOptions>;

  /** @param prepare - Called before each plan, which waits for the promise if it returns one. */
  constructor(
    catalog: Catalog,
    prepare?: () => Promise<void> | undefined,
    { isRequesting = true }: CatalogWriterOptions = {},
  ) {
    this.#isRequesting = isRequesting;
    this.#prepare = prepare;
    this.#catalog = catalog;
    this.checkKeys = new CheckKeys(catalog.client, catalog.keys);
    this.#registrations = new RegistrationGroups(
      catalog.client.runtime.timers,
      async (node, group) => {
        const states = await Promise.all(
          group.map(async ({ options }) => options.statesOf?.() ?? options.states),
        );
        const plans = () => group.map((each, at) => this.#planRegistration(each, states[at]));
        await this.#commitOn(node, () => this.#counted(node, plans()));
      },
    );
  }

  /** Adds an instance, or replaces the fields of the one with its id. */
  async register(
    node: string,
    given: ServiceDefinition,
    options: RegisterOptions = {},
  ): Promise<void> {
    const checks = given.checks.some(isExposed)
      ? await this.checkKeys.seal(node, given.checks)
      : given.checks;
    await this.#registrations.add({ node, given: { ...given, checks }, options });
  }

  /** Removes an instance and its checks. */
  async deregister(node: string, id: string): Promise<void> {
    await this.#commitOn(node, () => this.planRemoval(node, id));
  }

  /** The plan of {@link CatalogWriter.deregister}, for a caller that has conditions of its own. */
  planRemoval(node: string, id: string): Plan {
    return this.#replace(node, id, this.#find(node, id).key, undefined);
  }

  /** Adds a node, or replaces its addresses and metadata. Its checks and its maintenance stay. */
  async registerNode(node: string, given: Omit<NodeDefinition, keyof Owner>): Promise<void> {
    await this.#commitOn(node, () => {
      const { checks = [], maintenance } = this.#catalog.node(node)?.definition ?? {};
      return this.#replace(node, nodeItself, this.#catalog.keys.node(node), {
        ...given,
        checks,
        maintenance,
      });
    });
  }

  /**
   * Changes a node, instances and states in one transaction. `plan` is called again after a
   * conflict.
   */
  async changeNode(name: string, plan: () => NodeChange): Promise<void> {
    const { keys } = this.#catalog;
    await this.#commitOn(name, () => {
      const { node, instances, states } = plan();
      const ids = [node, ...instances].flatMap(({ checks }) => checks.map(({ id }) => id));
      if (new Set(ids).size < ids.length)
        throw new CatalogError("conflict", `Cannot change node "${name}": two checks have one id`);
      const operations = [...states]
        .filter(([id]) => this.#catalog.check(name, id) !== undefined)
        .map(([id, { state, lease }]) =>
          op.put(keys.state(name, id), JSON.stringify(state), { lease }),
        );
      const counted = this.#counted(name, [
        this.#planRow(name, nodeItself, keys.node(name), node, { states }),
        ...instances.map((each) => this.#planInstance(name, each, { states })),
      ]);
      return { ...counted, operations: [...counted.operations, ...operations] };
    });
  }

  /** Stores a node as given, with its checks and its maintenance, for the agent that owns it. */
  async replaceNode(
    node: string,
    definition: NodeDefinition,
    states: RegisterOptions["states"],
  ): Promise<void> {
    const key = this.#catalog.keys.node(node);
    await this.#commitOn(node, () =>
      this.#counted(node, [
        this.#planRow(node, nodeItself, key, definition, { states, isWhole: true }),
      ]),
    );
  }

  /** Removes a node with all its instances. An agent with a data directory puts them back. */
  async deregisterNode(node: string): Promise<void> {
    await this.#catalog.acquire(catalogParts.node(node));
    const instances = [...this.#catalog.instancesOf(node)];
    const remove = ([id, { key }]: (typeof instances)[number]): Promise<void> =>
      this.commit(() => {
        const { key: present = key } = this.#look(node, id) ?? {};
        return this.#counted(node, [
          this.#planRow(node, id, present, undefined, { isWhole: true }),
        ]);
      });
    while (instances.length > 0)
      await Promise.all(instances.splice(0, parallelRemovals).map(remove));
    await this.commit(() => this.planNodeRemoval(node));
  }

  /** Plans to remove a node that has no instances left. */
  planNodeRemoval(node: string): Plan {
    const { keys } = this.#catalog;
    const { conditions } = this.#replace(node, nodeItself, keys.node(node), undefined);
    const prefixes = [keys.state(node, ""), keys.request(node, "")].map((prefix) => ({ prefix }));
    const gone = [keys.node(node), keys.writes(node), ...prefixes];
    return { conditions, operations: gone.map((range) => op.delete(range)) };
  }

  /**
   * Adds or replaces a check. @param id - The id of its instance; empty for a check of the node.
   */
  async addCheck(
    node: string,
    id: OwnerId,
    check: CheckDefinition,
    states?: RegisterOptions["states"],
  ): Promise<void> {
    const sealed = await this.checkKeys.seal(node, [check]);
    await this.#edit(
      node,
      () => id,
      ({ checks }) => ({ checks: mergeChecks(checks, sealed) }),
      states,
    );
  }

  /** Takes the secrets out of a stored row, unless its checks change meanwhile. @internal */
  async sealRow(node: string, id: OwnerId): Promise<void> {
    const { checks: exposed } = this.#find(node, id).definition;
    const sealed = await this.checkKeys.seal(node, exposed);
    await this.#edit(
      node,
      () => id,
      ({ checks }) => (isDeepStrictEqual(checks, exposed) ? { checks: sealed } : {}),
    );
  }

  async removeCheck(node: string, checkId: string): Promise<void> {
    await this.#edit(
      node,
      () => ownerIdOf(this.#findCheck(node, checkId).instance),
      ({ checks }) => ({ checks: checks.filter((check) => check.id !== checkId) }),
    );
  }

  /**
   * Begins or ends maintenance. If it has begun already, its first reason stays.
   *
   * @param id - The id of an instance; empty for the whole node.
   */
  async setMaintenance(
    node: string,
    id: OwnerId,
    maintenance: Maintenance | undefined,
  ): Promise<void> {
    await this.#edit(
      node,
      () => id,
      (owner) => ({ maintenance: maintenance && (owner.maintenance ?? maintenance) }),
    );
  }

  /** Sets an instance's share of the traffic. Its next registration replaces the weights. */
  async setWeights(node: string, id: string, weights: ServiceDefinition["weights"]): Promise<void> {
    await this.#edit(
      node,
      () => id,
      () => ({ weights }),
    );
  }

  async setState(node: string, checkId: string, { state, lease }: LeasedState): Promise<void> {
    const { keys } = this.#catalog;
    await this.#commitOn(node, () => {
      const { instance } = this.#findCheck(node, checkId);
      const owner = this.#find(node, ownerIdOf(instance));
      const key = keys.state(node, checkId);
      return {
        conditions: [compare.modRevision(owner.key, "==", owner.modRevision)],
        operations: [op.put(key, JSON.stringify(state), { lease })],
        // A check without a state is critical.
        withoutSpace: state.status === "critical" ? [op.delete(key)] : undefined,
      };
    });
  }

  /** Commits what `plan` returns, and calls it again whenever the catalog in memory was behind. */
  async commit(plan: () => Plan): Promise<void> {
    const { client, keys } = this.#catalog;
    for (let attempt = 1; attempt <= maxAttempts; attempt++) {
      if (attempt > 1) await this.#catalog.sync(visibleMillis);
      const preparing = this.#prepare?.();
      if (preparing !== undefined) await preparing;
      let planned: Plan;
      try {
        planned = plan();
      } catch (error) {
        // Another agent may have registered the missing instance or check a moment ago.
        if (error instanceof CatalogError && attempt === 1) continue;
        throw error;
      }
      const { conditions, operations, withoutSpace } = planned;
      const send = (
        steps: Plan["operations"],
      ): Promise<{ readonly succeeded: boolean; readonly revision: number }> =>
        client
          .txn()
          .if(...conditions)
          .then(...steps)
          .commit();
      // A member answers compares alone from its own data, even without a quorum; a read needs one.
      const steps = operations.length > 0 ? operations : [op.get(keys.root)];
      const { succeeded, revision } = await send(steps).catch((error: unknown) => {
        if (withoutSpace === undefined || !isNoSpace(error)) throw error;
        return send(withoutSpace);
      });
      if (!succeeded) continue;
      if (operations.length > 0) await this.#catalog.waitFor(revision, visibleMillis);
      return;
    }
    throw new CatalogError(
      "conflict",
      `Cannot change the catalog: others came first ${maxAttempts} times`,
    );
  }

  async #commitOn(node: string, plan: () => Plan): Promise<void> {
    await this.#catalog.read([catalogParts.node(node)], () => this.commit(plan));
  }

  async #edit(
    node: string,
    findId: () => OwnerId,
    change: (owner: Owner) => Partial<Owner & Pick<ServiceDefinition, "weights">>,
    states?: RegisterOptions["states"],
  ): Promise<void> {
    await this.#commitOn(node, () => {
      const id = findId();
      const { key, definition } = this.#find(node, id);
      return this.#replace(node, id, key, { ...definition, ...change(definition) }, states);
    });
  }

  #planRegistration(
    { node, given, options }: Registration<RegisterOptions>,
    states: RegisterOptions["states"],
  ): Plan {
    const present = this.#catalog.instancesOf(node).get(given.id);
    const kept = options.isReplacingChecks === true ? undefined : present?.definition;
    const checks = mergeChecks(kept?.checks ?? [], given.checks);
    const definition =
      options.isWhole === true ? given : { ...given, checks, maintenance: kept?.maintenance };
    return this.#planInstance(node, definition, states ? { ...options, states } : options);
  }

  /**
   * Plans to write an instance's row. If the instance moves to another service, its old row is
   * deleted.
   */
  #planInstance(node: string, definition: ServiceDefinition, options: RegisterOptions): Plan {
    const key = this.#catalog.keys.instance(node, definition);
    const present = this.#catalog.instancesOf(node).get(definition.id);
    const plan = this.#planRow(node, definition.id, key, definition, options);
    if (present === undefined || present.key === key) return plan;
    return { ...plan, operations: [...plan.operations, op.delete(present.key)] };
  }

  #replace(
    node: string,
    id: OwnerId,
    key: string,
    next: Owner | undefined,
    states?: RegisterOptions["states"],
  ): Plan {
    return this.#counted(node, [this.#planRow(node, id, key, next, { states })]);
  }

  /** Joins plans for different rows of a node, and raises its write count if they write. */
  #counted(node: string, plans: readonly Plan[]): Plan {
    const { keys } = this.#catalog;
    const writes = this.#catalog.writesOf(node);
    const conditions = [
      ...plans.flatMap((plan) => plan.conditions),
      ...notGoneBack(keys.writes(node), writes),
    ];
    const operations = plans.flatMap((plan) => plan.operations);
    if (operations.length > 0) operations.push(op.put(keys.writes(node), writes?.text ?? "0"));
    const withoutSpace = plans.length === 1 ? plans[0]?.withoutSpace : undefined;
    return { conditions, operations, withoutSpace };
  }

  /** Plans to write or delete the row of an instance or node, with the states of its checks. */
  #planRow(
    node: string,
    id: OwnerId,
    key: string,
    next: Owner | undefined,
    {
      states,
      isWhole,
    }: { readonly states?: RegisterOptions["states"]; readonly isWhole?: boolean },
  ): Plan {
    const { keys } = this.#catalog;
    const present = this.#look(node, id);
    const conditions = [compare.modRevision(present?.key ?? key, "==", present?.modRevision ?? 0)];
    const value = JSON.stringify(next ?? null);
    if (present?.key === key && isDeepStrictEqual(JSON.parse(value), present.definition))
      return { conditions, operations: [] };
    const [before, after] = [present?.definition, next].map(
      (owner) => new Set(owner?.checks.map((check) => check.id)),
    );
    const operations: Operation<unknown>[] = [next ? op.put(key, value) : op.delete(key)];
    if (next !== undefined) checkRow(node, id, next);
    for (const checkId of before ?? [])
      if (!after?.has(checkId)) operations.push(op.delete(keys.state(node, checkId)));
    for (const checkId of after ?? []) {
      if (before?.has(checkId)) continue;
      // The node's own agent has verified that ids are unique, and may be moving the check between
      // rows.
      if (isWhole !== true && this.#catalog.check(node, checkId) !== undefined)
        throw new CatalogError(
          "conflict",
          `Cannot register check "${checkId}": another service on node "${node}" has this id`,
        );
      const first = states?.get(checkId);
      const stateKey = keys.state(node, checkId);
      operations.push(
        first
          ? op.put(stateKey, JSON.stringify(first.state), { lease: first.lease })
          : op.delete(stateKey),
      );
    }
    const { id: nodeId, isExternal } = this.#catalog.node(node)?.definition ?? {};
    if (this.#isRequesting && isWhole !== true && nodeId !== undefined && isExternal === false)
      return { conditions, operations: [...operations, op.put(keys.request(node, id), "")] };
    return { conditions, operations, withoutSpace: next === undefined ? operations : undefined };
  }

  #look(
    node: string,
    id: OwnerId,
  ):
    | { readonly key: string; readonly modRevision: number; readonly definition: Owner }
    | undefined {
    if (id !== nodeItself) return this.#catalog.instancesOf(node).get(id);
    const found = this.#catalog.node(node);
    return found && { ...found, key: this.#catalog.keys.node(node) };
  }

  #find(
    node: string,
    id: OwnerId,
  ): { readonly key: string; readonly modRevision: number; readonly definition: Owner } {
    const found = this.#look(node, id);
    if (found !== undefined) return found;
    throw new CatalogError(
      "not-found",
      id === nodeItself ? `Unknown node "${node}"` : `Unknown service ID "${id}" on node "${node}"`,
    );
  }

  #findCheck(node: string, checkId: string): NonNullable<ReturnType<Catalog["check"]>> {
    const found = this.#catalog.check(node, checkId);
    if (found?.check.definition !== undefined) return found;
    throw new CatalogError("not-found", `Unknown check ID "${checkId}" on node "${node}"`);
  }
}

/**
 * Conditions that fail if the store was restored from a backup and the catalog in memory has not
 * noticed.
 */
function notGoneBack(key: string, writes: Writes | undefined): readonly Comparison[] {
  if (writes === undefined) return [compare.missing(key)];
  return [compare.version(key, ">", writes.version - 1), compare.value(key, "==", writes.text)];
}

/** Rejects a row that the store would accept, but every reader would skip as invalid. */
function checkRow(node: string, id: OwnerId, owner: Owner): void {
  const [kind, name] = id === nodeItself ? (["node", node] as const) : (["instance", id] as const);
  const problem = findProblem(kind, owner);
  if (problem !== undefined)
    throw new CatalogError("conflict", `Cannot register "${name}": ${problem}`);
}

/** The present checks plus the given ones. A given check replaces the one with the same id. */
export function mergeChecks(
  present: readonly CheckDefinition[],
  given: readonly CheckDefinition[],
): readonly CheckDefinition[] {
  return [...new Map([...present, ...given].map((check) => [check.id, check])).values()];
}
