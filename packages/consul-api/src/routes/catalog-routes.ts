/** `/v1/health` and `/v1/catalog`: the whole catalog. What a caller may not read is left out. */
import { HttpError, respondWithJson, type Route } from "@quorate/http";
import {
  hasTags,
  type Instance,
  type Node,
  serviceTopic,
  type Status,
  zoneOf,
} from "@quorate/registry";
import { type Caller, finds } from "../acl/caller.ts";
import { shownTo } from "../acl/shown-instance.ts";
import { compileFilter } from "../filter.ts";
import { exampleInstance as example, type Shape } from "../shapes.ts";
import { catalogChangeRoutes } from "./catalog-changes.ts";
import { api, isSet, nearNodeOf, readCatalog, type ApiCall, type Context } from "./context.ts";

const allStatuses: readonly Status[] = ["passing", "warning", "critical"];

/** The routes. */
export function catalogRoutes(context: Context): readonly Route[] {
  const { catalog, shapes } = context;
  const get = (path: string, handle: (call: ApiCall) => Promise<void> | void): Route =>
    api(context, "GET", path, handle, { isPrepared: true });
  const ofService = (path: string, toShapes: (instance: Instance) => readonly Shape[]): Route =>
    get(path, (call) =>
      readCatalog(context, call, serviceTopic(nameOf(call)), (caller) => {
        const instances = nearFirst(
          context,
          call,
          select(call, caller, catalog.service(call.rest).instances),
        );
        return filtered(call, instances.flatMap(toShapes), toShapes(example)[0]);
      }),
    );
  const [exampleCheck] = shapes.checks(example);
  return [
    get("/health/service/*", (call) =>
      readCatalog(context, call, serviceTopic(nameOf(call)), (caller) =>
        healthOf(context, call, caller),
      ),
    ),
    ofService("/health/checks/*", (instance) => shapes.checks(instance)),
    ofService("/catalog/service/*", (instance) => [shapes.row(instance)]),
    get("/health/state/*", (call) =>
      readCatalog(context, call, "checks", (caller) =>
        filtered(call, checksInState(context, call, caller), exampleCheck),
      ),
    ),
    get("/health/node/*", (call) =>
      readHost(context, call, (caller) => {
        const node = catalog.findNode(call.rest);
        const owners = node ? [node, ...catalog.instancesOn(node.name)] : [];
        const checks = owners.flatMap((owner) => checksOf(context, caller, owner, allStatuses));
        return filtered(call, checks, exampleCheck);
      }),
    ),
    get("/catalog/services", (call) =>
      readCatalog(context, call, "services", (caller) => servicesOf(context, call, caller)),
    ),
    get("/catalog/nodes", (call) =>
      readCatalog(context, call, "nodes", (caller) => {
        const hasMeta = nodeMetaTest(call);
        const found = catalog
          .nodes()
          .filter((node) => hasMeta(node) && caller.can("read", "node", node.name));
        const nodes = nearFirst(context, call, found);
        return filtered(
          call,
          nodes.map((node) => shapes.node(node)),
          shapes.node(example.node),
        );
      }),
    ),
    get("/catalog/node/*", (call) =>
      readNode(context, call, (all) => Object.fromEntries(all.map((each) => [each["ID"], each]))),
    ),
    get("/catalog/node-services/*", (call) => readNode(context, call, (all) => all)),
    api(context, "GET", "/catalog/datacenters", ({ response }) =>
      respondWithJson(response, 200, [context.datacenter]),
    ),
    ...catalogChangeRoutes(context),
  ];
}

/** The checks of `health/state`, by node. Those of a node come before those of its instances. */
function checksInState(context: Context, call: ApiCall, caller: Caller): readonly Shape[] {
  const state = nameOf(call);
  const statuses = allStatuses.filter((status) => state === "any" || state === status);
  const hasMeta = nodeMetaTest(call);
  const found = context.catalog.checkOwners(statuses).filter((owner) => hasMeta(nodeOf(owner)));
  const keyOf = (owner: Instance | Node): string => ("node" in owner ? owner.key : "");
  found.sort((a, b) => compare(nodeOf(a).name, nodeOf(b).name) || compare(keyOf(a), keyOf(b)));
  return nearFirst(context, call, found, nodeOf).flatMap((owner) =>
    checksOf(context, caller, owner, statuses),
  );
}

function checksOf(
  { shapes }: Context,
  caller: Caller,
  owner: Instance | Node,
  statuses: readonly Status[],
): readonly Shape[] {
  const instance = "node" in owner ? owner : undefined;
  const node = nodeOf(owner);
  const isShown = instance ? finds(caller, instance) : caller.can("read", "node", node.name);
  const checks = isShown ? owner.checks.filter(({ status }) => statuses.includes(status)) : [];
  return checks.map((check) => shapes.check(check, node, instance));
}

function compare(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}

function healthOf(context: Context, call: ApiCall, caller: Caller): string {
  const { shapes } = context;
  const service = context.catalog.service(call.rest);
  const isProtected = (instance: Instance): boolean => service.protected.has(instance);
  let instances = nearFirst(context, call, select(call, caller, service.instances));
  if (isSet(call.query, "passing"))
    instances = instances.filter((each) => each.status === "passing" || isProtected(each));
  const expression = call.query.get("filter");
  if (expression) {
    const filter = compileFilter(expression, shapes.entry(example, false));
    instances = instances.filter((each) =>
      filter(shapes.entry(shownTo(caller, each), isProtected(each))),
    );
  }
  return `[${instances.map((each) => shapes.encodedEntry(shownTo(caller, each), isProtected(each))).join(",")}]`;
}

/** The union of the tags of each service, by the views that have them. */
const tagsOfView = new WeakMap<readonly Instance[], ReadonlyMap<string, readonly string[]>>();

function servicesOf(context: Context, call: ApiCall, caller: Caller): string {
  const { catalog, shapes } = context;
  const expression = call.query.get("filter");
  const filter = expression ? compileFilter(expression, shapes.row(example)) : undefined;
  const hasMeta = nodeMetaTest(call);
  const isNarrowed = filter !== undefined || call.query.has("node-meta");
  const services = new Set([...catalog.services(), catalog.service("consul")]);
  const named = [...services].flatMap(({ instances: all }) => {
    const instances = isNarrowed
      ? all.filter((each) => hasMeta(each.node) && (filter?.(shapes.row(each)) ?? true))
      : all;
    const tags = tagsOfView.get(instances) ?? tagsOf(instances);
    tagsOfView.set(instances, tags);
    return [...tags].filter(([name]) => caller.can("read", "service", name));
  });
  return JSON.stringify(Object.fromEntries(named.sort(([a], [b]) => (a < b ? -1 : 1))));
}

function tagsOf(instances: readonly Instance[]): ReadonlyMap<string, readonly string[]> {
  const sets = new Map<string, Set<string>>();
  for (const { definition } of instances) {
    const set = sets.getOrInsertComputed(definition.service, () => new Set());
    for (const tag of definition.tags) set.add(tag);
  }
  return new Map(Array.from(sets, ([name, set]) => [name, [...set].sort()]));
}

function readNode(
  context: Context,
  call: ApiCall,
  arrange: (services: readonly Shape[]) => unknown,
): Promise<void> | void {
  const { catalog, shapes } = context;
  return readHost(context, call, (caller) => {
    const node = catalog.findNode(call.rest);
    if (node === undefined || !caller.can("read", "node", node.name)) return "null";
    const services = select(call, caller, catalog.instancesOn(node.name)).map((each) =>
      shapes.service(each),
    );
    const filter = compileFilter(call.query.get("filter") ?? "", shapes.service(example));
    return JSON.stringify({ Node: shapes.node(node), Services: arrange(services.filter(filter)) });
  });
}

function readHost(
  context: Context,
  call: ApiCall,
  evaluate: (caller: Caller) => string,
): Promise<void> | void {
  const read = (): Promise<void> | void =>
    readCatalog(context, call, `node:${call.rest}`, evaluate);
  const loading = context.catalog.acquireHost(nameOf(call));
  return loading === undefined ? read() : loading.then(read);
}

function select(
  call: ApiCall,
  caller: Caller,
  instances: readonly Instance[],
): readonly Instance[] {
  const tags = call.query.getAll("tag");
  const hasMeta = nodeMetaTest(call);
  return instances.filter(
    (each) => hasTags(each, tags) && hasMeta(each.node) && finds(caller, each),
  );
}

/** There are no round-trip times, so `?near` puts that node first, and then its zone. */
function nearFirst<Each extends Instance | Node>(
  context: Context,
  { query }: ApiCall,
  all: readonly Each[],
  placeOf: (each: Each) => Instance | Node = (each) => each,
): readonly Each[] {
  const near = query.get("near");
  const origin = near ? context.catalog.node(nearNodeOf(context, near)) : undefined;
  if (origin === undefined) return all;
  const zone = zoneOf(origin);
  const distanceOf = (each: Each): number => {
    if (nodeOf(each).name === origin.name) return 0;
    return zone !== "" && zoneOf(placeOf(each)) === zone ? 1 : 2;
  };
  return all.toSorted((one, other) => distanceOf(one) - distanceOf(other));
}

/** The test of `?node-meta`. */
function nodeMetaTest({ query }: ApiCall): (node: Node) => boolean {
  const wanted = query.getAll("node-meta");
  return ({ definition: { meta } }) =>
    wanted.every((pair) => Object.keys(meta).some((name) => pair === `${name}:${meta[name]}`));
}

function nodeOf(owner: Instance | Node): Node {
  return "node" in owner ? owner.node : owner;
}

function filtered({ query }: ApiCall, shapes: readonly Shape[], exampleShape: Shape = {}): string {
  return JSON.stringify(shapes.filter(compileFilter(query.get("filter") ?? "", exampleShape)));
}

function nameOf({ rest }: ApiCall): string {
  if (rest === "") throw new HttpError(400, "Missing name at the end of the path");
  return rest;
}
