/** The API of the page "Services". Lists are sorted with the worst health first. */
import { HttpError, type Route } from "@quorate/http";
import { changeMaintenance, changeWeights, instancesWith } from "@quorate/operations";
import { within } from "@quorate/platform";
import {
  type Catalog,
  type Check,
  defaultHistoryRoot,
  hostPortOf,
  type Instance,
  readHistory,
  readService,
  type Service,
  takesMaintenance,
  takesWeights,
} from "@quorate/registry";
import { z } from "zod";
import type {
  CatalogPage,
  CatalogState,
  HealthCounts,
  InstanceView,
  ServiceSummary,
  ServicePage,
} from "../api.ts";
import { type Catalogs, largeInstances, leftOutOf } from "./catalogs.ts";
import { type Endpoints, pageOf, type Query, searchOf } from "./endpoint.ts";
import {
  checkViewsOf,
  countsOf,
  healthOf,
  problemOf,
  sumOf,
  type Tally,
  tallyOf,
  worstFirstOf,
} from "./health.ts";
import { readServiceNames } from "./service-names.ts";
import { userOf, type Visitor } from "./visitor.ts";

/**
 * The body of a maintenance request. An empty id means the whole node; a reason of null ends the
 * maintenance.
 */
const maintenance = z.object({
  node: z.string(),
  id: z.string(),
  reason: z.string().max(1_000).nullable(),
});

/** The body of a change of weights. Their ranges are Consul's. */
const weighting = z.object({
  node: z.string(),
  id: z.string().min(1),
  passing: z.int().min(1).max(65_535),
  warning: z.int().min(0).max(65_535),
});

const shownTags = 4;
const shownChanges = 100;
const historyMillis = 5_000;

/** The routes of the page "Services". */
export function serviceRoutes({ get, post }: Endpoints, catalogs: Catalogs): readonly Route[] {
  return [
    get("/services", async (visitor, query) => {
      const names =
        query("first") === "names"
          ? await catalogs.readWhileLoading(visitor, () => readServiceNames(visitor.client, query))
          : undefined;
      return names ?? services(await catalogs.of(visitor), query);
    }),
    get("/service", async (visitor, query): Promise<ServicePage> => {
      const name = query("name");
      const alone = await catalogs.readWhileLoading(visitor, async (roots) => {
        const options = { ...roots, maxInstances: largeInstances };
        const service = await readService(visitor.client, name, options);
        return service && { service, catalog: undefined, ageMillis: 0, leftOut: leftOutOf(roots) };
      });
      const whole = async (): Promise<CatalogState & { service: Service; catalog: Catalog }> => {
        const catalog = await catalogs.of(visitor);
        return { service: catalog.service(name), catalog, ...stateOf(catalog) };
      };
      const { service, catalog, ...state } = alone ?? (await whole());
      // The history gets a time limit, so that the instances, which come from memory, show even
      // while the store is down.
      const reading = historyOf(visitor, service, query, catalog).catch(() => undefined);
      const history = await within(visitor.client.runtime.timers, historyMillis, reading);
      return {
        ...instances(service, query),
        ...state,
        ...(history ?? { history: [], isHistoryLate: true }),
      };
    }),
    post("/maintenance", maintenance, async (visitor, { node, id, reason }) => {
      const user = await userOf(visitor);
      const by = user === undefined ? "console" : `${user.name}, in the console`;
      const begun = reason === null ? undefined : { reason, sinceMillis: Date.now(), by };
      await changeMaintenance(await catalogs.of(visitor), node, id, begun);
    }),
    post("/weights", weighting, async (visitor, { node, id, passing, warning }) => {
      const catalog = await catalogs.of(visitor);
      if (instancesWith(catalog, id, node).length === 0)
        throw new HttpError(404, `The catalog has no instance "${id}" on node "${node}"`);
      await changeWeights(catalog, node, id, { passing, warning });
    }),
  ];
}

/** A service in the list of all. */
interface Listed extends Tally {
  readonly name: string;
  readonly instances: readonly Instance[];
  /** Made when a page first shows it. */
  summary?: ServiceSummary;
}

/** A service that changes gets a new view, so a request looks only at the instances of those. */
const listed = new WeakMap<Service, Listed>();

/** All services of a catalog, the worst first. */
interface Listing {
  /** The index of the topic "checks", which every change of a service raises. */
  readonly index: number;
  readonly all: readonly Listed[];
  readonly counts: HealthCounts;
}

const listings = new WeakMap<Catalog, Listing>();

function services(catalog: Catalog, query: Query): CatalogPage<ServiceSummary> {
  const { all, counts } = listingOf(catalog);
  const isWanted = filterOf(query);
  const isFiltered = query("search") !== "" || query("health") !== "";
  const page = pageOf(
    isFiltered ? all.filter((each) => each.instances.some(isWanted)) : all,
    query,
  );
  const items = page.items.map((each) => (each.summary ??= summaryOf(each)));
  return { ...page, items, counts, ...stateOf(catalog) };
}

function listingOf(catalog: Catalog): Listing {
  const index = catalog.indexOf("checks");
  const kept = listings.get(catalog);
  if (kept?.index === index) return kept;
  const all = catalog
    .services()
    .map((service) => listed.getOrInsertComputed(service, toListed))
    .filter(({ worst }) => worst !== undefined)
    .sort((one, other) => one.rank - other.rank || (one.name < other.name ? -1 : 1));
  const listing = { index, all, counts: sumOf(all) };
  listings.set(catalog, listing);
  return listing;
}

function toListed({ instances }: Service): Listed {
  const { counts, rank, worst } = tallyOf(instances);
  return { counts, rank, worst, name: worst?.definition.service ?? "", instances };
}

function summaryOf({ name, counts, instances, worst }: Listed): ServiceSummary {
  return {
    name,
    counts,
    ...tagsOf(worstFirstOf(instances).flatMap(({ definition }) => definition.tags)),
    problem: worst && problemOf(checksOf(worst)),
  };
}

function instances(
  service: Service,
  query: Query,
): Omit<CatalogPage<InstanceView>, keyof CatalogState> {
  const all = service.instances;
  const page = pageOf(worstFirstOf(all.filter(filterOf(query))), query);
  const items = page.items.map((instance): InstanceView => {
    const { definition, node, source } = instance;
    const maintenanceOf = node.definition.maintenance
      ? "node"
      : definition.maintenance && "instance";
    const { id, tags, meta, weights } = definition;
    const address = hostPortOf(instance);
    const health = healthOf(instance);
    const checks = checkViewsOf(checksOf(instance));
    const view = { id, node: node.name, address, health, tags, meta, weights, checks, source };
    return {
      ...view,
      maintenanceOf,
      takesMaintenance: takesMaintenance(instance),
      takesWeights: takesWeights(instance),
      hasNode: source === "catalog" || node.name !== instance.address,
    };
  });
  return { ...page, items, counts: countsOf(all) };
}

async function historyOf(
  { client }: Visitor,
  service: Service,
  query: Query,
  catalog: Catalog | undefined,
): Promise<Pick<ServicePage, "history" | "historyLeftOut">> {
  const name = query("name");
  const isFound = searchOf(query);
  const found = new Set(
    service.instances
      .filter(filterOf(query))
      .flatMap(({ node, address, definition: { id } }) => [
        `${node.name}/${id}`,
        `${address}/${id}`,
      ]),
  );
  const history = await readHistory(client, name, {
    instances: service.instances,
    limit: shownChanges,
    nodeNameOf: (host) => catalog?.nodeNameOf(host) ?? host,
    // A deregistered instance can be matched only by service, id and node: it has no health,
    // address or tags.
    isWanted: ({ node, id }) =>
      found.has(`${node}/${id}`) || (query("health") === "" && isFound(name, id, node)),
  });
  if (history !== undefined) return { history };
  return { history: [], historyLeftOut: `${defaultHistoryRoot}services/${name.toLowerCase()}/` };
}

/** How fresh and how complete a catalog is. */
export function stateOf({ ageMillis, keys, registryRoot }: Catalog): CatalogState {
  return { ageMillis, leftOut: leftOutOf({ root: keys.root, registryRoot }) };
}

function filterOf(query: Query): (instance: Instance) => boolean {
  const isWanted = searchOf(query);
  const health = query("health");
  return (instance) => {
    const { service, id, tags } = instance.definition;
    if (health !== "" && healthOf(instance) !== health) return false;
    return isWanted(service, id, instance.node.name, hostPortOf(instance), ...tags);
  };
}

function checksOf({ checks, node }: Instance): readonly Check[] {
  return [...node.checks, ...checks];
}

function tagsOf(all: readonly string[]): Pick<ServiceSummary, "tags" | "moreTags"> {
  const tags = [...new Set(all)];
  return { tags: tags.slice(0, shownTags), moreTags: Math.max(0, tags.length - shownTags) };
}
