/**
 * The views of instances that register themselves, in any format.
 *
 * Such an instance has one check, and stands on the node that has its host as address or name. Of
 * that node's checks only maintenance concerns it: the others depend on the node's agent, which the
 * instance does not need. Where no node has its host, it gets one that is named after the host.
 */
import type { Steering } from "@quorate/client";
import { type CheckState, type ServiceDefinition, worstOf } from "./definitions.ts";
import type { Change } from "./grace.ts";
import { maintenanceChecks } from "./node-rows.ts";
import type { Program, Stamp } from "./rows.ts";
import type { Instance, Node, Origin } from "./views.ts";

/** What a row says of an instance that registers itself. */
export interface Registered extends Stamp, Pick<Instance, "source" | "url"> {
  readonly origin: Origin;
  readonly definition: ServiceDefinition;
  readonly state: CheckState;
  readonly lease: bigint;
  readonly nodeMaintenance?: Steering["nodeMaintenance"];
}

/** The view of an instance, on a node that is named after its host. */
export function toInstance(row: Registered): Instance {
  const { origin, source, url, state, lease, createRevision, modRevision } = row;
  const { service, id, address } = row.definition;
  const stamp = { createRevision, modRevision };
  const names = { id: `service:${id}`, name: `Service '${service}' check`, notes: "" };
  const check = { ...names, ...ownProbe };
  const definition = { ...row.definition, checks: [check] };
  const checks = [
    { ...names, ...state, ...stamp, definition: check, lease },
    ...maintenanceChecks(definition, stamp),
  ];
  const host = { address, taggedAddresses: {}, meta: {}, isExternal: true, checks: [] };
  const maintained = row.nodeMaintenance ? { ...host, maintenance: row.nodeMaintenance } : host;
  const node = asHost({ ...stamp, name: address, definition: maintained });
  const status = worstOf([...node.checks, ...checks]);
  const key = `${origin.key}\0${id}`;
  return { key, definition, node, address, checks, status, source, origin, url, ...stamp };
}

/** The view of the row that `quoratectl run` of 0.6.0 has while its program is out of service. */
export function programInstance(registryRoot: string, program: Program): Instance {
  const { service, id } = program.definition;
  const origin = { key: `${registryRoot}${service}/${id}`, kind: "program" } as const;
  return toInstance({ ...program, source: "registry", origin });
}

/** Whether an operator can put an instance into maintenance. */
export function takesMaintenance(instance: Instance): boolean {
  return takesWeights(instance) || instance.origin?.kind === "program";
}

/** Whether an operator can change the weights of an instance. */
export function takesWeights({ origin }: Instance): boolean {
  return origin === undefined || origin.kind === "steerable";
}

interface Entry {
  registered?: Instance | undefined;
  /** The view of the second row of a program, which hides its first. */
  program?: Instance | undefined;
  shown?: Instance | undefined;
}

/** The instances that register themselves, each on its node. */
export class SelfRegistered {
  readonly #entries = new Map<string, Entry>();
  readonly #entriesAt = new Map<string, Set<Entry>>();
  /** The registered nodes, as their instances here have them. */
  readonly #nodes = new Map<string, Node>();
  readonly #nodesAt = new Map<string, Set<Node>>();

  /** All instances that are shown. */
  all(): readonly Instance[] {
    return [...this.#entries.values()].flatMap(({ shown }) => shown ?? []);
  }

  /** The instances that stand on a node, without witnesses. */
  on(name: string): readonly Instance[] {
    return this.#entriesOf(hostsOf(this.#nodes.get(name))).flatMap(({ shown }) =>
      shown?.node.name === name && shown.origin?.kind !== "witness" ? shown : [],
    );
  }

  /** The registered node on which the instances of a host stand. */
  nodeAt(host: string): Node | undefined {
    // A host that was renamed has two nodes for a while, of which the newer one has the agent.
    return [...(this.#nodesAt.get(host.toLowerCase()) ?? [])].sort(
      (one, other) =>
        Number(one.definition.isExternal) - Number(other.definition.isExternal) ||
        other.createRevision - one.createRevision ||
        (one.name < other.name ? -1 : 1),
    )[0];
  }

  /** Sets or removes one of the rows of the instance with this key. */
  set(key: string, row: "registered" | "program", instance: Instance | undefined): Change {
    const entry = this.#entries.getOrInsertComputed(key, () => ({}));
    const previous = entry.shown;
    entry[row] = instance;
    const next = this.#place(entry);
    if (previous !== undefined) removeAt(this.#entriesAt, previous.address.toLowerCase(), entry);
    if (next === undefined) this.#entries.delete(key);
    else addAt(this.#entriesAt, next.address.toLowerCase(), entry);
    return [previous, next];
  }

  /** Sets or removes a registered node. @returns The instances that this changes. */
  setNode(name: string, node: Omit<Node, "isAlive" | "checks"> | undefined): readonly Change[] {
    const before = this.#nodes.get(name);
    if (before?.definition === node?.definition) return [];
    const after = node && asHost(node);
    if (after === undefined) this.#nodes.delete(name);
    else this.#nodes.set(name, after);
    if (before !== undefined) for (const at of hostsOf(before)) removeAt(this.#nodesAt, at, before);
    if (after !== undefined) for (const at of hostsOf(after)) addAt(this.#nodesAt, at, after);
    const entries = this.#entriesOf([...hostsOf(before), ...hostsOf(after)]);
    return entries.map((entry) => [entry.shown, this.#place(entry)]);
  }

  #entriesOf(hosts: readonly string[]): readonly Entry[] {
    return [...new Set(hosts)].flatMap((host) => [...(this.#entriesAt.get(host) ?? [])]);
  }

  #place(entry: Entry): Instance | undefined {
    const { registered, program } = entry;
    const own = registered?.origin?.kind === "steerable" ? registered : (program ?? registered);
    const node = own && this.nodeAt(own.address);
    entry.shown =
      own && node ? { ...own, node, status: worstOf([...node.checks, ...own.checks]) } : own;
    return entry.shown;
  }
}

/** The instance runs its check itself. */
const ownProbe = {
  probe: { kind: "external" },
  intervalMillis: 0,
  timeoutMillis: 0,
  thresholds: { passing: 0, warning: 0, critical: 0 },
  deregisterAfterMillis: 0,
} as const;

function asHost(node: Omit<Node, "isAlive" | "checks">): Node {
  const { name, definition, createRevision, modRevision } = node;
  const checks = maintenanceChecks(definition, node);
  return { name, definition, isAlive: true, checks, createRevision, modRevision };
}

/** The hosts by which an instance finds a node. Members join the rows by the same rule. */
export function hostsOf(node: Node | undefined): readonly string[] {
  return node ? [node.definition.address.toLowerCase(), node.name.toLowerCase()] : [];
}

function addAt<Value>(sets: Map<string, Set<Value>>, host: string, value: Value): void {
  sets.getOrInsertComputed(host, () => new Set()).add(value);
}

function removeAt<Value>(sets: Map<string, Set<Value>>, host: string, value: Value): void {
  const set = sets.get(host);
  if (set?.delete(value) === true && set.size === 0) sets.delete(host);
}
