/** The catalog's views in the shapes of Consul's responses. */
import { createHash } from "node:crypto";
import {
  agentCheckId,
  type Check,
  concealedOf,
  type Instance,
  type Locality,
  type NamedPort,
  type Node,
  type ServiceDefinition,
} from "@quorate/registry";

/** A value of a response. */
export type Shape = Readonly<Record<string, unknown>>;

/** Makes shapes. Those of instances are kept, encoded, for as long as the instance is unchanged. */
export class Shapes {
  readonly #datacenter: string;
  readonly #nodes = new WeakMap<Node, Shape>();
  readonly #entries = new WeakMap<Instance, string>();

  constructor(datacenter: string) {
    this.#datacenter = datacenter;
  }

  node(node: Node): Shape {
    const { id, address, taggedAddresses, meta, locality } = node.definition;
    const shape = this.#nodes.get(node) ?? {
      ID: id ?? idOf(node.name),
      Node: node.name,
      Address: address,
      Datacenter: this.#datacenter,
      TaggedAddresses: taggedAddresses,
      Meta: meta,
      ...localityOf(locality),
      ...(node === exampleInstance.node && unusedScopes),
      CreateIndex: node.createRevision,
      ModifyIndex: node.modRevision,
    };
    this.#nodes.set(node, shape);
    return shape;
  }

  /** @param isProtected - Marks it with the metadata `quorate-protected`. */
  service(
    { definition, source, createRevision, modRevision }: Instance,
    isProtected: boolean = false,
  ): Shape {
    return {
      ID: definition.id,
      Service: definition.service,
      Tags: definition.tags,
      Address: definition.address,
      TaggedAddresses: taggedOf(definition),
      Meta: {
        ...definition.meta,
        ...(source !== "catalog" && { "quorate-source": source }),
        ...(isProtected && { "quorate-protected": "true" }),
      },
      Port: definition.port,
      ...(definition.ports && { Ports: definition.ports.map(portOf) }),
      ...(definition.socketPath !== undefined && { SocketPath: definition.socketPath }),
      ...localityOf(definition.locality),
      ...(definition === exampleInstance.definition && unusedServiceFields),
      Weights: { Passing: definition.weights.passing, Warning: definition.weights.warning },
      EnableTagOverride: definition.enableTagOverride,
      Datacenter: this.#datacenter,
      CreateIndex: createRevision,
      ModifyIndex: modRevision,
    };
  }

  /** @param instance - Undefined for a check of the node. */
  check(check: Check, node: Node, instance?: Instance): Shape {
    const { probe: stored } = check.definition ?? {};
    const probe = stored && concealedOf(stored) ? ({ kind: "http" } as const) : stored;
    const run = probe?.kind === "external" ? probe.runs : undefined;
    const kind = (run ?? probe)?.kind ?? (check.id === agentCheckId ? "" : "maintenance");
    return {
      Node: node.name,
      CheckID: check.id,
      Name: check.name,
      Status: check.status,
      Notes: check.notes,
      Output: check.output,
      ServiceID: instance?.definition.id ?? "",
      ServiceName: instance?.definition.service ?? "",
      ServiceTags: instance?.definition.tags ?? [],
      Type: kind === "external" ? "" : kind,
      ...(probe?.kind === "external" && probe.details && { Definition: probe.details }),
      ...(check === exampleCheck && unusedScopes),
      // Not in Consul: when the status was last changed, and by whom.
      ChangedAt:
        check.sinceMillis === 0 ? "" : new Date(Math.min(check.sinceMillis, 8e15)).toISOString(),
      ChangedBy: check.by,
      CreateIndex: check.createRevision,
      ModifyIndex: check.modRevision,
    };
  }

  /** The checks of an instance, without those of its node. */
  checks(instance: Instance): readonly Shape[] {
    return instance.checks.map((check) => this.check(check, instance.node, instance));
  }

  /** An element of `health/service`. */
  entry(instance: Instance, isProtected: boolean): Shape {
    const { node } = instance;
    const checks = [
      ...node.checks.map((check) => this.check(check, node)),
      ...this.checks(instance),
    ];
    return { Node: this.node(node), Service: this.service(instance, isProtected), Checks: checks };
  }

  /** {@link Shapes.entry} as JSON. */
  encodedEntry(instance: Instance, isProtected: boolean): string {
    if (isProtected) return JSON.stringify(this.entry(instance, true));
    const json = this.#entries.get(instance) ?? JSON.stringify(this.entry(instance, false));
    this.#entries.set(instance, json);
    return json;
  }

  /** An element of `catalog/service`. */
  row(instance: Instance): Shape {
    const { Meta: NodeMeta, ...node } = this.node(instance.node);
    const {
      Service: ServiceName,
      Datacenter: _,
      CreateIndex,
      ModifyIndex,
      ...service
    } = this.service(instance);
    const prefixed = Object.entries(service).map(([name, value]) => [`Service${name}`, value]);
    return {
      ...node,
      NodeMeta,
      ServiceKind: "",
      ServiceName,
      ...Object.fromEntries(prefixed),
      ...(instance === exampleInstance && unusedScopes),
      CreateIndex,
      ModifyIndex,
    };
  }
}

function localityOf(locality: Locality | undefined): Shape {
  return locality ? { Locality: { Region: locality.region, Zone: locality.zone } } : {};
}

function portOf({ name, port, isDefault }: NamedPort): Shape {
  return { Name: name, Port: port, Default: isDefault };
}

function taggedOf({ taggedAddresses }: ServiceDefinition): Shape {
  return Object.fromEntries(
    Object.entries(taggedAddresses).map(([name, { address, port }]) => [
      name,
      { Address: address, Port: port },
    ]),
  );
}

/** The UUID of a node that has none of its own; clients expect one. */
export function idOf(node: string): string {
  const hex = createHash("sha256").update(node).digest("hex");
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, "$1-$2-$3-$4-$5");
}

const stamp = { createRevision: 0, modRevision: 0 };
const state = { status: "passing", output: "", sinceMillis: 0, by: "", ttlSeconds: 0 } as const;
const exampleCheck: Check = {
  ...stamp,
  ...state,
  id: "",
  name: "",
  notes: "",
  definition: undefined,
  lease: 0n,
};
const locality = { region: "", zone: "" };
const common = { address: "", taggedAddresses: {}, meta: {}, locality, checks: [] };
/**
 * Fields of Consul that are always empty here. Responses leave them out, but filters may name them.
 */
const unusedScopes = { Namespace: "", Partition: "", PeerName: "" };
const unusedServiceFields = {
  ...unusedScopes,
  Kind: "",
  Connect: { Native: false },
  Proxy: { DestinationServiceName: "", DestinationServiceID: "" },
};

/** Has every field, so that a filter's selectors can be checked where there is no instance. */
export const exampleInstance: Instance = {
  ...stamp,
  key: "",
  definition: {
    ...common,
    service: "",
    id: "",
    port: 0,
    ports: [{ name: "", port: 0, isDefault: false }],
    socketPath: "",
    tags: [],
    weights: { passing: 1, warning: 1 },
    enableTagOverride: false,
  },
  node: {
    ...stamp,
    name: "",
    definition: { ...common, isExternal: true },
    isAlive: true,
    checks: [exampleCheck],
  },
  address: "",
  checks: [exampleCheck],
  status: "passing",
  source: "catalog",
};
