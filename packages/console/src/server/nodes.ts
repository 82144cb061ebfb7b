/** The API of the page "Nodes". Lists are sorted with the worst health first. */
import type { Route } from "@quorate/http";
import { type Catalog, hostPortOf, type Instance, type Node, worstOf } from "@quorate/registry";
import type { CatalogPage, Health, NodePage, NodeSummary } from "../api.ts";
import type { Catalogs } from "./catalogs.ts";
import { type Endpoints, pageOf, type Query, searchOf } from "./endpoint.ts";
import {
  checkViewsOf,
  healthOf,
  problemOf,
  rankOf,
  type Tally,
  tallyOf,
  worstFirstOf,
} from "./health.ts";
import { stateOf } from "./services.ts";

/** The routes of the page "Nodes". */
export function nodeRoutes({ get }: Endpoints, catalogs: Catalogs): readonly Route[] {
  return [
    get("/nodes", async (visitor, query) => listNodes(await catalogs.of(visitor), query)),
    get("/node", async (visitor, query) => showNode(await catalogs.of(visitor), query)),
  ];
}

/** The counts of this page are those of nodes, not of instances. */
function listNodes(catalog: Catalog, query: Query): CatalogPage<NodeSummary> {
  const isWanted = searchOf(query);
  const wantedHealth = query("health");
  const counts = { passing: 0, warning: 0, critical: 0, maintenance: 0 };
  const all = catalog.nodes().map((node) => ({ node, health: healthOfNode(node) }));
  for (const { health } of all) counts[health] += 1;
  const found = all
    .filter(({ health }) => wantedHealth === "" || health === wantedHealth)
    .filter(({ node: { name, definition } }) =>
      isWanted(
        name,
        definition.address,
        ...Object.entries(definition.meta).map((pair) => pair.join("=")),
      ),
    )
    // A healthy node with a failing instance comes early.
    .map(({ node, health }) => ({ node, health, rank: tallyOn(catalog, node).rank }))
    .sort((one, other) => rankOf(one.health) - rankOf(other.health) || one.rank - other.rank);
  const page = pageOf(found, query);
  const items = page.items.map(({ node }) => summaryOf(catalog, node));
  return { ...page, items, counts, ...stateOf(catalog) };
}

function showNode(catalog: Catalog, query: Query): NodePage {
  const node = catalog.node(query("name"));
  const page = pageOf(worstFirstOf(catalog.instancesOn(query("name"))), query);
  const items = page.items.map((instance) => ({
    service: instance.definition.service,
    id: instance.definition.id,
    address: hostPortOf(instance),
    health: healthOf(instance),
    problem: problemOf(instance.checks),
  }));
  const shown = node && {
    ...summaryOf(catalog, node),
    meta: node.definition.meta,
    checks: checkViewsOf(node.checks),
  };
  return { ...page, items, node: shown, ...stateOf(catalog) };
}

function summaryOf(catalog: Catalog, node: Node): NodeSummary {
  const { counts, worst } = tallyOn(catalog, node);
  return {
    name: node.name,
    address: node.definition.address,
    health: healthOfNode(node),
    hasAgent: !node.definition.isExternal,
    counts,
    problem: problemOf(node.checks) ?? problemOf(worst?.checks ?? []),
  };
}

/** The tallies of each catalog's nodes, by name. A change on a node removes its tally. */
const tallies = new WeakMap<Catalog, Map<string, Tally>>();

function tallyOn(catalog: Catalog, { name }: Node): Tally {
  return tallies
    .getOrInsertComputed(catalog, followNodes)
    .getOrInsertComputed(name, () => tallyOf(catalog.instancesOn(name)));
}

function followNodes(catalog: Catalog): Map<string, Tally> {
  const byNode = new Map<string, Tally>();
  const onInstance = (...versions: readonly (Instance | undefined)[]): void => {
    for (const each of versions) if (each !== undefined) byNode.delete(each.node.name);
  };
  const onNode = ({ name }: Node): void => void byNode.delete(name);
  catalog.listen({ onNode, onInstance, onRegistryInstance: onInstance });
  return byNode;
}

function healthOfNode({ definition, checks }: Node): Health {
  return definition.maintenance === undefined ? worstOf(checks) : "maintenance";
}
