/** The records of services and nodes, encoded once for each immutable view of the catalog. */
import { weightOf, type Instance, type Node, type Service } from "@quorate/registry";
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
  readonly host: Host;
  readonly target: Target;
  srv?: WireRecord;
}

interface ServiceRecords {
  /** The service's name as its instances have it, which can differ in case. */
  readonly spellings: readonly string[];
  /** By the spellings that may be read, then by tag; the empty tag has all instances. */
  readonly owners: Map<string, ReadonlyMap<string, Owner>>;
}

/** Metadata beyond this would not fit into a message, with its question and its length bytes. */
const textMaxBytes = 64_000;
const stringMaxBytes = 255;

/** See the head of the file. */
export class CatalogRecords {
  /** The datacenter and the zone. */
  readonly #domain: string;
  readonly #ttl: number;
  readonly #isOnlyPassing: boolean;
  readonly #services = new WeakMap<Service, ServiceRecords>();
  readonly #instances = new WeakMap<Instance, InstanceRecords | undefined>();
  readonly #nodes = new WeakMap<Node, Owner>();

  constructor(options: { domain: string; ttlSeconds: number; isOnlyPassing: boolean }) {
    this.#domain = options.domain;
    this.#ttl = options.ttlSeconds;
    this.#isOnlyPassing = options.isOnlyPassing;
  }

  /**
   * The names of a service, by tag in lower case; none if no instance is available.
   *
   * @returns Undefined if none of its instances may be read.
   */
  ofService(
    service: Service,
    mayRead: (name: string) => boolean,
    nodes?: NodeFilter,
  ): ReadonlyMap<string, Owner> | undefined {
    const { spellings, owners } = cached(this.#services, service, () => ({
      spellings: [...new Set(service.instances.map(({ definition }) => definition.service))],
      owners: new Map(),
    }));
    const readable = spellings.filter(mayRead);
    if (readable.length === 0) return undefined;
    return cached(owners, `${nodes?.id}/${readable.join("/")}`, () => {
      const instances = service.available.filter(
        (each) =>
          readable.includes(each.definition.service) &&
          nodes?.has(each.node.name) !== false &&
          (!this.#isOnlyPassing || each.status === "passing" || service.protected.has(each)),
      );
      return this.#groupByTag(instances);
    });
  }

  ofNode(node: Node): Owner {
    return cached(this.#nodes, node, () => {
      const { address, meta } = node.definition;
      const host = toHost(address, this.#ttl);
      return new Owner((type) => {
        if (type === "TXT") return Object.entries(meta).flatMap((entry) => this.#text(...entry));
        return host?.type === type ? [host.record] : [];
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

  #groupByTag(instances: readonly Instance[]): ReadonlyMap<string, Owner> {
    const groups = new Map<string, Instance[]>();
    for (const instance of instances)
      for (const tag of ["", ...instance.definition.tags])
        cached(groups, tag.toLowerCase(), () => []).push(instance);
    const owners = new Map<string, Owner>();
    for (const [tag, group] of groups) {
      for (const parent of parentsOf(tag)) if (!groups.has(parent)) owners.set(parent, emptyOwner);
      owners.set(tag, new Owner((type) => this.#recordsOf(group, type)));
    }
    return owners;
  }

  #recordsOf(instances: readonly Instance[], type: OwnType): readonly WireRecord[] {
    /** Instances on one host share an object, by which a response sends their address once. */
    const targets = new Map<string, Target>();
    const endpoints = new Set<string>();
    const heaviestFirst = (a: Instance, b: Instance): number => weightOf(b) - weightOf(a);
    return (type === "SRV" ? instances.toSorted(heaviestFirst) : instances).flatMap((instance) => {
      const records = cached(this.#instances, instance, () => this.#encode(instance));
      if (records === undefined) return [];
      const { host, target } = records;
      if (type !== "SRV") return host.type === type ? [host.record] : [];
      const { port } = instance.definition;
      // What is registered twice would get the traffic of both.
      if (endpoints.has(`${target.name}:${port}`)) return [];
      endpoints.add(`${target.name}:${port}`);
      const data = { priority: 1, weight: weightOf(instance), port, target: target.name };
      records.srv ??= encodeRecord({ name: ".", type, ttl: this.#ttl, data });
      return [{ bytes: records.srv.bytes, target: cached(targets, target.name, () => target) }];
    });
  }

  #encode({ address, definition, node }: Instance): InstanceRecords | undefined {
    const host = toHost(address, this.#ttl);
    return (
      host && {
        host,
        target: this.targetOf(host, definition.address === "" ? node.name : undefined),
      }
    );
  }

  /** `key=value`; as in Consul, a key that begins with `rfc1035-` gives its value alone. */
  #text(key: string, value: string): readonly WireRecord[] {
    const text = Buffer.from(key.startsWith("rfc1035-") ? value : `${key}=${value}`);
    if (text.length > textMaxBytes) return [];
    const data = Array.from({ length: Math.ceil(text.length / stringMaxBytes) || 1 }, (_, index) =>
      text.subarray(index * stringMaxBytes, (index + 1) * stringMaxBytes),
    );
    return [encodeRecord({ name: ".", type: "TXT", ttl: this.#ttl, data })];
  }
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
