/** The records of services and nodes, encoded once for each immutable view of the catalog. */
import { type Instance, type Node, type Service, weightOf, zoneOf } from "@quorate/registry";
import {
  encodeRecord,
  isHostName,
  toHost,
  toRecordSet,
  toTarget,
  type Host,
  type RecordSet,
  type Target,
  type WireRecord,
} from "./records.ts";

/** The record types that a name below the zone can have. */
export type OwnType = "A" | "AAAA" | "CNAME" | "SRV" | "TXT" | "PTR" | "NS" | "SOA";

/** A set of nodes. */
export interface NodeFilter {
  /** Changes whenever the set does. */
  readonly id: number;
  has(node: string): boolean;
}

/** A name that exists. Its record sets are made when they are first asked for. */
export class Owner {
  readonly #make: (type: OwnType) => readonly WireRecord[];
  readonly #sets = new Map<OwnType, RecordSet>();

  constructor(make: (type: OwnType) => readonly WireRecord[]) {
    this.#make = make;
  }

  get(type: OwnType): RecordSet {
    return cached(this.#sets, type, () => toRecordSet(this.#make(type)));
  }
}

/** A name that exists only because there are names below it (RFC 8020). */
export const emptyOwner: Owner = new Owner(() => []);

interface InstanceRecords {
  readonly hosts: readonly Host[];
  /**
   * The target of the instance's SRV record; undefined if its main address cannot be put into a
   * record.
   */
  readonly target: Target | undefined;
  /** The SRV record with the default port. */
  srv?: WireRecord;
}

interface ServiceRecords {
  /** The service's name as its instances have it, which can differ in case. */
  readonly spellings: readonly string[];
  /** The names of its instances' ports, in lower case. */
  readonly ports: ReadonlySet<string>;
  /**
   * The owners of records, by read permission and port, then by tag; the empty tag has all
   * instances.
   */
  readonly owners: Map<string, ReadonlyMap<string, Owner>>;
}

/** Metadata beyond this would not fit into a message, with its question and its length bytes. */
const textMaxBytes = 64_000;
const stringMaxBytes = 255;
/** The start of the keys of a node's metadata that are meant for DNS. */
const textKeyPrefix = "rfc1035-";
/** The tagged addresses that DNS serves, with their record types. */
export const addressTags = { lan_ipv4: "A", lan_ipv6: "AAAA" } as const;

/** The owners of the names of services and nodes. */
export class CatalogRecords {
  /** The datacenter and the zone. */
  readonly #domain: string;
  readonly #ttl: number;
  readonly #isOnlyPassing: boolean;
  readonly #preferredZone: string | undefined;
  readonly #services = new WeakMap<Service, ServiceRecords>();
  readonly #instances = new WeakMap<Instance, InstanceRecords>();
  readonly #nodes = new WeakMap<Node, Owner>();
  readonly #nodesWithoutMetadata = new WeakMap<Node, Owner>();

  constructor(options: {
    domain: string;
    ttlSeconds: number;
    isOnlyPassing: boolean;
    preferredZone: string | undefined;
  }) {
    this.#preferredZone = options.preferredZone;
    this.#domain = options.domain;
    this.#ttl = options.ttlSeconds;
    this.#isOnlyPassing = options.isOnlyPassing;
  }

  /**
   * The names of a service, by tag in lower case; none if no instance is available.
   *
   * @param only - `port`: the name of a port, in lower case, that instances must have and SRV
   *   gives.
   * @returns Undefined if none of its instances may be read.
   */
  ofService(
    service: Service,
    mayRead: (name: string) => boolean,
    only: { readonly nodes: NodeFilter | undefined; readonly port: string | undefined },
  ): ReadonlyMap<string, Owner> | undefined {
    const { nodes, port } = only;
    const { spellings, ports, owners } = this.#ofService(service);
    const readable = spellings.filter(mayRead);
    if (readable.length === 0) return undefined;
    if (port !== undefined && !ports.has(port)) return new Map();
    return cached(owners, `${nodes?.id}/${port ?? ""}/${readable.join("/")}`, () => {
      const instances = service.available.filter(
        (each) =>
          readable.includes(each.definition.service) &&
          portOf(each, port) !== undefined &&
          nodes?.has(each.node.name) !== false &&
          (!this.#isOnlyPassing || each.status === "passing" || service.protected.has(each)),
      );
      return this.#groupByTag(instances, port);
    });
  }

  /** The names of a service's ports, in lower case. */
  portsOf(service: Service): ReadonlySet<string> {
    return this.#ofService(service).ports;
  }

  /** @param showsMetadata - If false, TXT has only the entries that were written for DNS. */
  ofNode(node: Node, showsMetadata: boolean): Owner {
    return cached(showsMetadata ? this.#nodes : this.#nodesWithoutMetadata, node, () => {
      const { address, taggedAddresses, meta } = node.definition;
      const hosts = this.#hostsOf(address, (tag) => taggedAddresses[tag]);
      return new Owner((type) => {
        if (type !== "TXT") return recordsOfType(hosts, type);
        return Object.entries(meta)
          .filter(([key]) => showsMetadata || key.startsWith(textKeyPrefix))
          .flatMap((entry) => this.#text(...entry));
      });
    });
  }

  /** The name of a node or a service, if it can be put into a record. */
  nameOf(kind: "node" | "service", name: string): string | undefined {
    const whole = `${name}.${kind}.${this.#domain}`;
    return isHostName(whole) ? whole : undefined;
  }

  /** What SRV and NS records name. @param node - If the address is that of a node. */
  targetOf(host: Host, node: string | undefined): Target {
    if (host.type === "CNAME") return toTarget(host.name);
    const name = node === undefined ? undefined : this.nameOf("node", node);
    return toTarget(name ?? `${host.hex}.addr.${this.#domain}`, host.record);
  }

  #ofService(service: Service): ServiceRecords {
    return cached(this.#services, service, () => {
      const definitions = service.instances.map(({ definition }) => definition);
      const ports = definitions.flatMap((each) => each.ports ?? []);
      return {
        spellings: [...new Set(definitions.map((each) => each.service))],
        ports: new Set(ports.map(({ name }) => name.toLowerCase())),
        owners: new Map(),
      };
    });
  }

  #groupByTag(instances: readonly Instance[], port?: string): ReadonlyMap<string, Owner> {
    const groups = new Map<string, Instance[]>();
    for (const instance of instances)
      for (const tag of ["", ...instance.definition.tags])
        cached(groups, tag.toLowerCase(), () => []).push(instance);
    const owners = new Map<string, Owner>();
    for (const [tag, group] of groups) {
      for (const parent of parentsOf(tag)) if (!groups.has(parent)) owners.set(parent, emptyOwner);
      const make = (type: OwnType): readonly WireRecord[] =>
        type === "SRV"
          ? this.#srvRecordsOf(this.#nearest(group), port)
          : this.#nearest(group).flatMap((each) => recordsOfType(this.#encoded(each).hosts, type));
      owners.set(tag, new Owner(make));
    }
    return owners;
  }

  /** The instances in the preferred zone if there are any, else all. */
  #nearest(instances: readonly Instance[]): readonly Instance[] {
    const zone = this.#preferredZone;
    const near = zone ? instances.filter((each) => zoneOf(each) === zone) : [];
    return near.length > 0 ? near : instances;
  }

  #srvRecordsOf(instances: readonly Instance[], portName?: string): readonly WireRecord[] {
    /** Instances on one host share an object, by which a response sends their address once. */
    const targets = new Map<string, Target>();
    const endpoints = new Set<string>();
    const heaviestFirst = (a: Instance, b: Instance): number => weightOf(b) - weightOf(a);
    return instances.toSorted(heaviestFirst).flatMap((instance) => {
      const records = this.#encoded(instance);
      const { target } = records;
      const port = portOf(instance, portName) ?? 0;
      // What is registered twice would get the traffic of both.
      if (target === undefined || endpoints.has(`${target.name}:${port}`)) return [];
      endpoints.add(`${target.name}:${port}`);
      const data = { priority: 1, weight: weightOf(instance), port, target: target.name };
      const encode = (): WireRecord =>
        encodeRecord({ name: ".", type: "SRV", ttl: this.#ttl, data });
      const { bytes } = portName === undefined ? (records.srv ??= encode()) : encode();
      return [{ bytes, target: cached(targets, target.name, () => target) }];
    });
  }

  #encoded(instance: Instance): InstanceRecords {
    return cached(this.#instances, instance, () => {
      const { address, definition, node } = instance;
      const isNodes = definition.address === "";
      const ofNode = isNodes ? node.definition.taggedAddresses : {};
      const hosts = this.#hostsOf(
        address,
        (tag) => definition.taggedAddresses[tag]?.address || ofNode[tag],
      );
      // The address that comes with a target must be one that a query for its name would get.
      const [host] = isNodes ? this.#hostsOf(address, (tag) => ofNode[tag]) : hosts;
      return { hosts, target: host && this.targetOf(host, isNodes ? node.name : undefined) };
    });
  }

  /** The main address first. As in Consul, `lan_ipv4` and `lan_ipv6` beat it for their families. */
  #hostsOf(address: string, tagged: (tag: string) => string | undefined): readonly Host[] {
    const main = toHost(address, this.#ttl);
    const others = Object.entries(addressTags).flatMap(([tag, type]) => {
      const given = tagged(tag);
      const host = given ? toHost(given, this.#ttl) : undefined;
      return host?.type === type ? [host] : [];
    });
    const first = others.find(({ type }) => type === main?.type) ?? main;
    return first === undefined ? others : [first, ...others.filter((each) => each !== first)];
  }

  /** `key=value`; as in Consul, a key that begins with `rfc1035-` gives its value alone. */
  #text(key: string, value: string): readonly WireRecord[] {
    const text = Buffer.from(key.startsWith(textKeyPrefix) ? value : `${key}=${value}`);
    if (text.length > textMaxBytes) return [];
    const data = Array.from({ length: Math.ceil(text.length / stringMaxBytes) || 1 }, (_, index) =>
      text.subarray(index * stringMaxBytes, (index + 1) * stringMaxBytes),
    );
    return [encodeRecord({ name: ".", type: "TXT", ttl: this.#ttl, data })];
  }
}

function recordsOfType(hosts: readonly Host[], type: OwnType): readonly WireRecord[] {
  return hosts.filter((host) => host.type === type).map(({ record }) => record);
}

/** The port of this name, if the instance has one. Without a name, its default port. */
function portOf({ definition }: Instance, name: string | undefined): number | undefined {
  if (name === undefined) return definition.port;
  return definition.ports?.find((each) => each.name.toLowerCase() === name)?.port;
}

/** `b.c` and `c` for `a.b.c`; none for what is too long to be part of a name. */
export function parentsOf(name: string): readonly string[] {
  if (!name.includes(".") || name.length > stringMaxBytes) return [];
  const labels = name.split(".");
  return labels.slice(1).map((_, index) => labels.slice(index + 1).join("."));
}

/** The value of a key, which is made and stored if there is none. */
export function cached<Key, Value>(
  cache: { get(key: Key): Value | undefined; set(key: Key, value: Value): unknown },
  key: Key,
  make: () => NoInfer<Value>,
): Value {
  const known = cache.get(key);
  if (known !== undefined) return known;
  const value = make();
  cache.set(key, value);
  return value;
}
