/** `/v1/health` and `/v1/catalog`: the whole catalog. What a caller may not read is left out. */
import { HttpError, respondWithJson, type Route } from "@quorate/http";
import { hasTags, type Instance, type Node, serviceTopic, zoneOf } from "@quorate/registry";
import { type Caller, finds } from "../acl/caller.ts";
import { shownTo } from "../acl/shown-instance.ts";
import { compileFilter } from "../filter.ts";
import { exampleInstance as example, type Shape } from "../shapes.ts";
import { catalogChangeRoutes } from "./catalog-changes.ts";
import { api, isSet, nearNodeOf, readCatalog, type ApiCall, type Context } from "./context.ts";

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
  const checksOf = (caller: Caller, node: Node): readonly Shape[] => [
    ...(caller.can("read", "node", node.name)
      ? node.checks.map((check) => shapes.check(check, node))
      : []),
    ...catalog.instancesOn(node.name).flatMap((each) => checksOfInstance(caller, each)),
  ];
  const checksOfInstance = (caller: Caller, instance: Instance): readonly Shape[] =>
    finds(caller, instance) ? shapes.checks(instance) : [];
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
      readCatalog(context, call, "checks", (caller) => {
        const checks = nearFirst(context, call, catalog.nodes())
          .filter((node) => hasNodeMeta(call, node))
          .flatMap((node) => checksOf(caller, node));
        // No node lists these: their host has none, or they have crashed.
        for (const { instances } of catalog.services())
          for (const each of instances)
            if (isOnNoNode(context, each) && hasNodeMeta(call, each.node))
              checks.push(...checksOfInstance(caller, each));
        return filtered(
          call,
          checks.filter((check) => nameOf(call) === "any" || check["Status"] === call.rest),
          exampleCheck,
        );
      }),
    ),
    get("/health/node/*", (call) =>
      readHost(context, call, (caller) => {
        const node = catalog.findNode(call.rest);
        return filtered(call, node ? checksOf(caller, node) : [], exampleCheck);
      }),
    ),
    get("/catalog/services", (call) =>
      readCatalog(context, call, "services", (caller) => servicesOf(context, call, caller)),
    ),
    get("/catalog/nodes", (call) =>
      readCatalog(context, call, "nodes", (caller) => {
        const nodes = nearFirst(context, call, catalog.nodes()).filter(
          (node) => hasNodeMeta(call, node) && caller.can("read", "node", node.name),
        );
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
  const filter = compileFilter(call.query.get("filter") ?? "", shapes.row(example));
  const isNarrowed = Boolean(call.query.get("filter")) || call.query.has("node-meta");
  const services = new Set([...catalog.services(), catalog.service("consul")]);
  const named = [...services].flatMap(({ instances: all }) => {
    const instances = isNarrowed
      ? all.filter((each) => hasNodeMeta(call, each.node) && filter(shapes.row(each)))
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

function isOnNoNode({ catalog }: Context, { origin, node }: Instance): boolean {
  return origin !== undefined && (origin.kind === "witness" || !catalog.node(node.name));
}

function select(
  call: ApiCall,
  caller: Caller,
  instances: readonly Instance[],
): readonly Instance[] {
  const tags = call.query.getAll("tag");
  return instances.filter(
    (each) => hasTags(each, tags) && hasNodeMeta(call, each.node) && finds(caller, each),
  );
}

/** There are no round-trip times, so `?near` puts that node first, and then its zone. */
function nearFirst<Each extends Instance | Node>(
  context: Context,
  { query }: ApiCall,
  all: readonly Each[],
): readonly Each[] {
  const near = query.get("near");
  const origin = near ? context.catalog.node(nearNodeOf(context, near)) : undefined;
  if (origin === undefined) return all;
  const zone = zoneOf(origin);
  const distanceOf = (each: Instance | Node): number => {
    if (("node" in each ? each.node : each).name === origin.name) return 0;
    return zone !== "" && zoneOf(each) === zone ? 1 : 2;
  };
  return all.toSorted((one, other) => distanceOf(one) - distanceOf(other));
}

function hasNodeMeta({ query }: ApiCall, { definition: { meta: pairs } }: Node): boolean {
  return query
    .getAll("node-meta")
    .every((pair) => Object.entries(pairs).some(([name, value]) => pair === `${name}:${value}`));
}

function filtered({ query }: ApiCall, shapes: readonly Shape[], exampleShape: Shape = {}): string {
  return JSON.stringify(shapes.filter(compileFilter(query.get("filter") ?? "", exampleShape)));
}

function nameOf({ rest }: ApiCall): string {
  if (rest === "") throw new HttpError(400, "Missing name at the end of the path");
  return rest;
}
