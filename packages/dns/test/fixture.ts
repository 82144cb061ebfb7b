/** A catalog of plain views, and queries and responses in a form that tests can read. */
import assert from "node:assert/strict";
import {
  CatalogKeys,
  type Instance,
  type Node,
  type Service,
  type ServiceDefinition,
  type Status,
} from "@quorate/registry";
import { decode, encode, type Answer, type Packet, type RecordType } from "dns-packet";
import type { CatalogReader } from "../src/catalog-index.ts";

const stamp = { createRevision: 1, modRevision: 1 };

export function node(name: string, address: string, meta: Record<string, string> = {}): Node {
  const definition = { address, meta, taggedAddresses: {}, isExternal: false, checks: [] };
  return { ...stamp, name, definition, isAlive: true, checks: [] };
}

export const host: Node = node("Host-1", "10.0.0.7", { rack: "r1", "rfc1035-note": "plain" });

export function instance(
  service: string,
  address: string,
  {
    status = "passing",
    on = host,
    ...rest
  }: Partial<ServiceDefinition> & { status?: Status; on?: Node } = {},
): Instance {
  const definition = {
    service,
    id: `${service}-${address}`,
    address,
    port: 80,
    tags: [],
    meta: {},
    weights: { passing: 10, warning: 3 },
    taggedAddresses: {},
    enableTagOverride: false,
    checks: [],
    ...rest,
  };
  const own = address || on.definition.address;
  return {
    ...stamp,
    key: definition.id,
    definition,
    node: on,
    address: own,
    checks: [],
    status,
    source: "catalog",
  };
}

/** Instances of the service `many`, each with its own address. */
export function many(count: number): Instance[] {
  return Array.from({ length: count }, (_, index) =>
    instance("many", `10.1.${index >> 8}.${index & 255}`),
  );
}

export class FixedCatalog implements CatalogReader {
  readonly keys: CatalogKeys = new CatalogKeys();
  #services = new Map<string, Service>();
  #nodes: readonly Node[] = [];

  constructor(instances: readonly Instance[], nodes: readonly Node[] = [host]) {
    this.replace(instances, nodes);
  }

  replace(all: readonly Instance[], nodes: readonly Node[] = [host]): void {
    const nameOf = ({ definition }: Instance): string => definition.service.toLowerCase();
    this.#services = new Map(
      [...new Set(all.map(nameOf))].map((name) => {
        const instances = all.filter((each) => nameOf(each) === name);
        const available = instances.filter(({ status }) => status !== "critical");
        return [name, { instances, available, protected: new Set() }];
      }),
    );
    this.#nodes = nodes;
    this.loaded.versions.nodes++;
    this.loaded.versions.services++;
  }

  service(name: string): Service {
    return this.#services.get(name) ?? { instances: [], available: [], protected: new Set() };
  }

  services(): readonly Service[] {
    return [...this.#services.values()];
  }

  node(name: string): Node | undefined {
    return this.#nodes.find((each) => each.name === name);
  }

  nodes(): readonly Node[] {
    return this.#nodes;
  }

  acquire(): undefined {}

  need(): void {}

  readonly loaded = {
    node: (name: string) => this.node(name),
    nodes: () => this.#nodes,
    services: () => this.services(),
    versions: { nodes: 0, services: 0 },
  };
}

export function query(name: string, type: RecordType = "A", rest: Packet = {}): Buffer {
  return encode({ id: 7, type: "query", questions: [{ name, type }], ...rest });
}

export function edns(udpPayloadSize: number, ednsVersion = 0): Packet {
  const rest = { extendedRcode: 0, flags: 0, flag_do: false, options: [] };
  return { additionals: [{ name: ".", type: "OPT", udpPayloadSize, ednsVersion, ...rest }] };
}

/** The response code, `TC` if it is set, and the records of each section in sorted order. */
export function summary(response: Buffer | undefined): string {
  assert.ok(response, "no response");
  const { answers = [], authorities = [], additionals = [], flags = 0, flag_tc } = decode(response);
  assert.equal(decode.bytes, response.length);
  const rcode = ["NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED"][flags & 15];
  return [
    flag_tc ? `${rcode} TC` : rcode,
    ...answers.map(show).sort(),
    ...authorities.map(({ name, type }) => `${type} of ${name}`),
    ...additionals.map((each) => `+${each.name} ${show(each)}`).sort(),
  ].join(", ");
}

function show(record: Answer): string {
  if (record.type === "OPT") return `OPT ${record.extendedRcode}`;
  if (record.type === "SRV") return `SRV ${Object.values(record.data).join(" ")}`;
  if (record.type === "SOA") return `SOA ${record.data.mname} ${record.data.minimum}`;
  if (record.type === "TXT") return `TXT ${[record.data].flat().join("|")}`;
  return `${record.type} ${typeof record.data === "string" ? record.data : "?"}`;
}
