/**
 * The look-ups that DNS needs and the catalog lacks. Each table is built when it is first used
 * after a change of registrations, in linear time. A change of an instance's health rebuilds none.
 * The tables are made of what is in memory, so each look-up first needs the part that has its
 * result.
 */
import { isIP } from "node:net";
import { type Catalog, catalogParts, type LoadedViews, type Node } from "@quorate/registry";
import { addressTags, cached, parentsOf } from "./catalog-records.ts";
import { toHost, unmapped } from "./records.ts";

/** What DNS reads of a `Catalog`. */
export type CatalogReader = Pick<
  Catalog,
  "keys" | "service" | "node" | "acquire" | "need" | "loaded"
>;

/** The names of the nodes and services that have an address. */
export type Holders = Readonly<Record<"node" | "service", Set<string>>>;

/** The tables of one catalog. Names are given in lower case. */
export class CatalogIndex {
  readonly #catalog: CatalogReader;
  readonly #nodes: () => { byName: Map<string, Node>; parents: Set<string> };
  readonly #serviceParents: () => Set<string>;
  readonly #holders: () => Map<string, Holders>;

  constructor(catalog: CatalogReader) {
    this.#catalog = catalog;
    const { loaded } = catalog;
    const nodesIndex = (): number => loaded.versions.nodes;
    const servicesIndex = (): number => loaded.versions.services;
    this.#nodes = rebuilt(nodesIndex, () => {
      const byName = new Map(nodesOf(loaded).map((node) => [node.name.toLowerCase(), node]));
      return { byName, parents: new Set([...byName.keys()].flatMap(parentsOf)) };
    });
    this.#serviceParents = rebuilt(servicesIndex, () => {
      const names = loaded.services().map(({ instances }) => instances[0]?.definition.service);
      return new Set(names.flatMap((name = "") => parentsOf(name.toLowerCase())));
    });
    this.#holders = rebuilt(
      () => nodesIndex() + servicesIndex(),
      () => findHolders(loaded),
    );
  }

  node(name: string): Node | undefined {
    return this.#catalog.node(name) ?? this.#nodes().byName.get(name);
  }

  /** Whether the name of a node or a service ends with a dot and this. */
  isParent(kind: "node" | "service", name: string): boolean {
    this.#catalog.need(catalogParts.below(kind, name));
    return (kind === "node" ? this.#nodes().parents : this.#serviceParents()).has(name);
  }

  holdersOf(address: string): Holders | undefined {
    this.#catalog.need(catalogParts.address(address));
    return this.#holders().get(canonical(address));
  }
}

/** The registered nodes, sorted by name. */
function nodesOf(loaded: LoadedViews): readonly Node[] {
  const registered = loaded.nodes().filter(({ createRevision }) => createRevision > 0);
  return registered.sort((one, other) => (one.name < other.name ? -1 : 1));
}

function findHolders(loaded: LoadedViews): Map<string, Holders> {
  const holders = new Map<string, Holders>();
  const at = (address: string): Holders =>
    cached(holders, canonical(address), () => ({ node: new Set(), service: new Set() }));
  const tags = Object.keys(addressTags);
  for (const { name, definition } of nodesOf(loaded))
    for (const address of [
      definition.address,
      ...tags.map((tag) => definition.taggedAddresses[tag]),
    ])
      if (address) at(address).node.add(name);
  for (const { instances } of loaded.services())
    for (const { address: main, definition } of instances) {
      const tagged = tags.map((tag) => definition.taggedAddresses[tag]?.address);
      for (const address of [definition.address && main, ...tagged])
        if (address) at(address).service.add(definition.service);
    }
  return holders;
}

/** An IPv6 address can be written in many ways. */
function canonical(address: string): string {
  const host = address.includes(":") && isIP(address) === 6 ? toHost(address, 0) : undefined;
  return host?.type === "AAAA" ? `:${host.hex}` : unmapped(address);
}

function rebuilt<Table>(version: () => number, build: () => Table): () => Table {
  let last: { readonly version: number; readonly table: Table } | undefined;
  return () => {
    if (last?.version !== version()) last = { version: version(), table: build() };
    return last.table;
  };
}
