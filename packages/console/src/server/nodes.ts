/** The API of the page "Nodes". Lists are sorted with the worst health first. */
import type { Route } from "@quorate/http";
import { type Catalog, type Check, hostPortOf, type Node } from "@quorate/registry";
import type { CatalogPage, CheckView, Health, NodePage, NodeSummary } from "../api.ts";
import type { Catalogs } from "./catalogs.ts";
import { type Endpoints, pageOf, type Query, searchOf } from "./endpoint.ts";
import { checkViewsOf, countsOf, healthOf, rankOf, worstFirstOf } from "./health.ts";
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
    .map((each) => ({ ...each, rank: rankOfInstances(catalog, each.node) }))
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
  const instances = worstFirstOf(catalog.instancesOn(node.name));
  return {
    name: node.name,
    address: node.definition.address,
    health: healthOfNode(node),
    hasAgent: !node.definition.isExternal,
    counts: countsOf(instances),
    problem: problemOf(node.checks) ?? problemOf(instances[0]?.checks ?? []),
  };
}

/**
 * The rank of a node's worst instance, so that a healthy node with a failing service comes early.
 */
function rankOfInstances(catalog: Catalog, { name }: Node): number {
  const [worst] = worstFirstOf(catalog.instancesOn(name));
  return rankOf(worst === undefined ? "passing" : healthOf(worst));
}

function healthOfNode({ definition, checks }: Node): Health {
  if (definition.maintenance !== undefined) return "maintenance";
  return (
    checks.map(({ status }) => status).sort((one, other) => rankOf(one) - rankOf(other))[0] ??
    "passing"
  );
}

function problemOf(checks: readonly Check[]): CheckView | undefined {
  return checkViewsOf(checks).find(({ health }) => health !== "passing");
}
