/** `/v1/health` and `/v1/catalog`: the whole catalog. What a caller may not read is left out. */
import { isDeepStrictEqual } from "node:util";
import { HttpError, respondWithJson, type Route } from "@quorate/http";
import { CatalogError, hasTags, serviceTopic, type Instance, type Node } from "@quorate/registry";
import { z } from "zod";
import { type Caller, finds, requireAccess, requireWrite } from "../acl/caller.ts";
import { fields, flag, readFields, text } from "../consul-json.ts";
import { compileFilter } from "../filter.ts";
import { meta, parseCheck, parseService } from "../registration.ts";
import { exampleInstance as example, type Shape } from "../shapes.ts";
import { api, authorOf, isSet, readCatalog, type ApiCall, type Context } from "./context.ts";

/** The routes. */
export function catalogRoutes(context: Context): readonly Route[] {
  const { catalog, shapes } = context;
  const get = (path: string, handle: (call: ApiCall) => Promise<void> | void): Route =>
    api(context, "GET", path, handle, { isPrepared: true });
  const ofService = (path: string, toShapes: (instance: Instance) => readonly Shape[]): Route =>
    get(path, (call) =>
      readCatalog(context, call, serviceTopic(nameOf(call)), (caller) => {
        const instances = select(call, caller, catalog.service(call.rest).instances);
        return filtered(call, instances.flatMap(toShapes), toShapes(example)[0]);
      }),
    );
  const checksOf = (caller: Caller, node: Node): readonly Shape[] => [
    ...(caller.can("read", "node", node.name)
      ? node.checks.map((check) => shapes.check(check, node))
      : []),
    ...[...catalog.instancesOf(node.name).values()].flatMap((each) =>
      finds(caller, each) ? shapes.checks(each) : [],
    ),
  ];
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
        const checks = catalog
          .nodes()
          .filter((node) => hasNodeMeta(call, node))
          .flatMap((node) => checksOf(caller, node));
        return filtered(
          call,
          checks.filter((check) => nameOf(call) === "any" || check["Status"] === call.rest),
          exampleCheck,
        );
      }),
    ),
    get("/health/node/*", (call) =>
      readCatalog(context, call, `node:${nameOf(call)}`, (caller) => {
        const node = catalog.node(call.rest);
        return filtered(call, node ? checksOf(caller, node) : [], exampleCheck);
      }),
    ),
    get("/catalog/services", (call) =>
      readCatalog(context, call, "services", (caller) => servicesOf(context, call, caller)),
    ),
    get("/catalog/nodes", (call) =>
      readCatalog(context, call, "nodes", (caller) => {
        const nodes = catalog
          .nodes()
          .filter((node) => hasNodeMeta(call, node) && caller.can("read", "node", node.name));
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
    api(context, "PUT", "/catalog/register", (call) => register(context, call)),
    api(context, "PUT", "/catalog/deregister", (call) => deregister(context, call)),
  ];
}

function healthOf(context: Context, call: ApiCall, caller: Caller): string {
  const { shapes } = context;
  const service = context.catalog.service(call.rest);
  const isProtected = (instance: Instance): boolean => service.protected.has(instance);
  let instances = select(call, caller, service.instances);
  if (isSet(call.query, "passing"))
    instances = instances.filter((each) => each.status === "passing" || isProtected(each));
  const expression = call.query.get("filter");
  if (expression) {
    const filter = compileFilter(expression, shapes.entry(example, false));
    instances = instances.filter((each) => filter(shapes.entry(each, isProtected(each))));
  }
  return `[${instances.map((each) => shapes.encodedEntry(each, isProtected(each))).join(",")}]`;
}

/** The union of the tags of each service, by the views that have them. */
const tagsOfView = new WeakMap<readonly Instance[], ReadonlyMap<string, readonly string[]>>();

function servicesOf(context: Context, call: ApiCall, caller: Caller): string {
  const { catalog, shapes } = context;
  const filter = compileFilter(call.query.get("filter") ?? "", shapes.row(example));
  const isNarrowed = Boolean(call.query.get("filter")) || call.query.has("node-meta");
  const named = catalog.services().flatMap(({ instances: all }) => {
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
    const set = sets.get(definition.service) ?? new Set();
    for (const tag of definition.tags) set.add(tag);
    sets.set(definition.service, set);
  }
  return new Map(Array.from(sets, ([name, set]) => [name, [...set].sort()]));
}

function readNode(
  context: Context,
  call: ApiCall,
  arrange: (services: readonly Shape[]) => unknown,
): Promise<void> | void {
  const { catalog, shapes } = context;
  return readCatalog(context, call, `node:${nameOf(call)}`, (caller) => {
    const node = catalog.node(call.rest);
    if (node === undefined || !caller.can("read", "node", node.name)) return "null";
    const services = select(call, caller, [...catalog.instancesOf(node.name).values()]).map(
      (each) => shapes.service(each),
    );
    const filter = compileFilter(call.query.get("filter") ?? "", shapes.service(example));
    return JSON.stringify({ Node: shapes.node(node), Services: arrange(services.filter(filter)) });
  });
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

const nodeName = z.string().min(1).max(512);
const registerBody = fields({
  node: nodeName,
  address: text,
  taggedaddresses: z.record(z.string(), z.string()).default({}),
  nodemeta: meta,
  skipnodeupdate: flag,
  service: z.unknown().optional(),
  check: z.unknown().optional(),
  checks: z.array(z.unknown()).max(50).default([]),
});

/** For hosts without an agent. Nobody runs these checks: registering one again sets its status. */
async function register(context: Context, { request, response, caller }: ApiCall): Promise<void> {
  const { catalog, local } = context;
  const { node, address, ...body } = await readFields(request, registerBody);
  const service =
    body.service === undefined
      ? undefined
      : { ...parseService(body.service).definition, checks: [] };
  const checks = [...(body.check === undefined ? [] : [body.check]), ...body.checks].map((each) =>
    parseCheck(each, true),
  );
  await catalog.sync(5_000);
  const present = catalog.node(node)?.definition;
  // A node with an agent describes itself.
  const isDescribing = present === undefined || (present.isExternal && !body.skipnodeupdate);
  const isNodeChanged =
    checks.some(({ serviceId }) => serviceId === "") ||
    (isDescribing &&
      !isDeepStrictEqual(
        [address, body.taggedaddresses, body.nodemeta],
        [present?.address, present?.taggedAddresses, present?.meta],
      ));
  // As in Consul, a token needs only a service's permission to add it to a node that is there.
  if (caller.kind !== "token" || isNodeChanged) requireAccess(caller, "write", "node", node);
  const instances = catalog.instancesOf(node);
  const touched = [service?.id ?? "", ...checks.map(({ serviceId }) => serviceId)].flatMap(
    (id) => instances.get(id)?.definition ?? [],
  );
  for (const each of [...touched, ...(service ? [service] : [])])
    requireAccess(caller, "write", "service", each.service);
  if (isDescribing) {
    if (address === "")
      throw new HttpError(400, "Must provide address if SkipNodeUpdate is not set");
    await local.writer.registerNode(node, {
      address,
      taggedAddresses: body.taggedaddresses,
      meta: body.nodemeta,
      isExternal: true,
    });
  }
  if (service !== undefined) await local.writer.register(node, service);
  for (const { definition, serviceId, status, output } of checks) {
    const sinceMillis = catalog.client.runtime.clock.wallMillis();
    const state = {
      state: {
        status,
        output: output.slice(0, 4_096),
        sinceMillis,
        by: authorOf(context, caller),
        ttlSeconds: 0,
      },
      lease: 0n,
    };
    await local.writer.addCheck(node, serviceId, definition, new Map([[definition.id, state]]));
    const now = catalog.check(node, definition.id)?.check;
    if (now?.status !== status || now.output !== state.state.output)
      await local.writer.setState(node, definition.id, state);
  }
  await context.sessions.sweep();
  respondWithJson(response, 200, true);
}

const deregisterBody = fields({ node: nodeName, serviceid: text, checkid: text });

async function deregister(context: Context, { request, response, caller }: ApiCall): Promise<void> {
  const { catalog, local } = context;
  const { node, serviceid, checkid } = await readFields(request, deregisterBody);
  await catalog.sync(5_000);
  const instance =
    serviceid === ""
      ? catalog.check(node, checkid)?.instance
      : catalog.instancesOf(node).get(serviceid);
  if (!caller.can("write", "node", node)) requireWrite(caller, node, instance);
  try {
    if (serviceid !== "") await local.writer.deregister(node, serviceid);
    else if (checkid !== "") await local.writer.removeCheck(node, checkid);
    else await local.writer.deregisterNode(node);
  } catch (error) {
    if (!(error instanceof CatalogError && error.code === "not-found")) throw error;
  }
  await context.sessions.sweep();
  respondWithJson(response, 200, true);
}
