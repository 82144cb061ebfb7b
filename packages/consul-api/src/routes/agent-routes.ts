/** `/v1/agent` and `/v1/status`: this agent's node. */
import {
  HttpError,
  PreparedResponse,
  readBody,
  respondWithJson,
  respondWithText,
  type Route,
} from "@quorate/http";
import {
  CatalogError,
  catalogParts,
  type Check,
  type CheckDefinition,
  type Instance,
  isInMaintenance,
  type Node,
  nodeItself,
  ownerIdOf,
  setOwnMaintenance,
  type Status,
  worstOf,
} from "@quorate/registry";
import { z } from "zod";
import { filteredHeader, noteFiltering, requireAccess, requireWrite } from "../acl/caller.ts";
import { bodyLimits, fields, parseJson, readFields, text } from "../consul-json.ts";
import { compileFilter } from "../filter.ts";
import { parseCheck, parseService } from "../registration.ts";
import { exampleInstance as example, idOf, type Shape } from "../shapes.ts";
import {
  api,
  authorOf,
  endSessions,
  isSet,
  type ApiCall,
  type ApiTarget,
  type Context,
} from "./context.ts";
import { ownServiceRoute } from "./own-service.ts";

/** The version of Consul whose clients are served; some of them look at it. */
const consulVersion = "1.22.0";

/** Nomad places no task of a mesh on a host that says so. */
const noMesh = { ConnectEnabled: false, GRPCPort: -1, GRPCTLSPort: -1 };
/** There is no gossip, but Orbitz's client insists on these fields. */
const gossipVersions = {
  ProtocolMin: 1,
  ProtocolMax: 5,
  ProtocolCur: 2,
  DelegateMin: 2,
  DelegateMax: 5,
  DelegateCur: 4,
};

const updateBody = fields({ status: z.enum(["passing", "warning", "critical"]), output: text });

/** The routes that change something. Each responds with an empty 200. */
export function agentWriteRoutes(context: Context): readonly Route[] {
  const { local, catalog } = context;
  const done = new PreparedResponse(200);
  const put = (
    path: string,
    change: (call: ApiCall) => Promise<void> | undefined,
    confirm?: (target: ApiTarget) => boolean,
  ): Route => {
    const handle = (call: ApiCall): Promise<void> | void => {
      const changing = change(call);
      // Hot: a heartbeat that changes nothing has nothing to wait for.
      if (changing === undefined) return done.send(call.response);
      return changing.then(() => endSessions(context)).then(() => done.send(call.response));
    };
    const shortcut = confirm && ((target: ApiTarget) => (confirm(target) ? done : undefined));
    return api(context, "PUT", path, handle, { isPrepared: true, shortcut });
  };
  const maintain = async (call: ApiCall, id: string): Promise<void> => {
    if (!call.query.has("enable")) throw new HttpError(400, "Missing value for enable");
    const reason =
      call.query.get("reason") || "Maintenance mode is enabled, but no reason was provided.";
    const maintenance = {
      reason,
      sinceMillis: catalog.client.runtime.clock.wallMillis(),
      by: authorOf(context, call.caller),
    };
    const wanted = isSet(call.query, "enable") ? maintenance : undefined;
    const guests = id === nodeItself ? [] : await selfRegisteredWith(context, id);
    for (const each of guests) requireWrite(call.caller, local.name, each);
    for (const each of guests) await setOwnMaintenance(catalog, each, wanted);
    if (guests.length > 0) return;
    await permit(context, call, id);
    await local.setMaintenance(id, wanted);
  };
  const heartbeats = Object.entries({
    pass: "passing",
    warn: "warning",
    fail: "critical",
  } as const);
  return [
    ...heartbeats.map(([word, status]) =>
      put(
        `/agent/check/${word}/*`,
        (call) => beat(context, call, status, call.query.get("note") ?? ""),
        ({ query, caller, rest }) =>
          caller.identity === 0 &&
          local.confirm(rest, {
            status,
            output: query.get("note") ?? "",
            by: authorOf(context, caller),
          }),
      ),
    ),
    put("/agent/check/update/*", async (call) => {
      const { status, output } = await readFields(call.request, updateBody);
      await beat(context, call, status, output);
    }),
    put("/agent/service/register", async (call) => {
      const { definition, statuses } = parseService(
        parseJson(await readBody(call.request, bodyLimits.maxBytes)),
      );
      requireWrite(call.caller, local.name, { definition });
      const replaced = local.own.instance(definition.id);
      if (replaced !== undefined) requireWrite(call.caller, local.name, replaced);
      await checkAllowed(context, call.caller, definition.checks);
      const isReplacingChecks = isSet(call.query, "replace-existing-checks");
      await local.register(definition, {
        by: authorOf(context, call.caller),
        statuses,
        isReplacingChecks,
      });
    }),
    put("/agent/service/deregister/*", async (call) => {
      await permit(context, call, serviceIdOf(call));
      await local.deregister(call.rest);
    }),
    put("/agent/service/maintenance/*", (call) => maintain(call, serviceIdOf(call))),
    put("/agent/maintenance", (call) => maintain(call, nodeItself)),
    put("/agent/reload", async (call) => {
      requireAccess(call.caller, "write", "agent", local.name);
      await context.reload();
    }),
    put("/agent/check/register", async (call) => {
      const { definition, serviceId, status } = parseCheck(
        parseJson(await readBody(call.request, bodyLimits.maxBytes)),
      );
      await permit(context, call, serviceId);
      await checkAllowed(context, call.caller, [definition]);
      await local.addCheck(serviceId, definition, {
        by: authorOf(context, call.caller),
        statuses: new Map([[definition.id, status]]),
      });
    }),
    put("/agent/check/deregister/*", async (call) => {
      if (local.own.check(call.rest) === undefined) await local.own.sync();
      await permit(context, call, ownerIdOf(local.own.check(call.rest)?.instance));
      await local.removeCheck(call.rest);
    }),
    put("/agent/leave", async (call) => {
      requireAccess(call.caller, "write", "agent", local.name);
      await context.leave();
    }),
    put("/agent/force-leave/*", async ({ caller, rest: name }) => {
      requireAccess(caller, "write", "operator", name);
      await catalog.sync(5_000);
      await catalog.acquire(catalogParts.node(name));
      const node = catalog.node(name);
      if (node === undefined)
        throw new HttpError(500, `agent: No node found with name '${name}'`, { isFailure: false });
      // As in Consul, where a living agent rejoins at once.
      if (!node.isAlive) await local.writer.deregisterNode(name);
    }),
  ];
}

/** The routes that read. */
export function agentReadRoutes(context: Context): readonly Route[] {
  const { local, catalog, shapes } = context;
  const get = (
    path: string,
    read: (call: ApiCall) => unknown,
    ...parts: readonly string[]
  ): Route =>
    api(context, "GET", path, async (call) => {
      await catalog.acquire(...parts);
      const { value, isFiltered } = noteFiltering(call.caller, (caller) =>
        read({ ...call, caller }),
      );
      if (isFiltered) call.response.setHeader(filteredHeader, "true");
      respondWithJson(call.response, 200, value);
    });
  const byId = (
    call: ApiCall,
    all: readonly Shape[],
    id: string,
    exampleShape: Shape = {},
  ): Shape => {
    const filter = compileFilter(call.query.get("filter") ?? "", exampleShape);
    return Object.fromEntries(all.filter(filter).map((each) => [each[id], each]));
  };
  const health = (
    path: string,
    isWanted: (instance: Instance, rest: string) => boolean,
    isList: boolean,
  ): Route =>
    api(context, "GET", path, (call) => {
      const { caller, rest } = call;
      const service = isList ? rest : local.own.instance(rest)?.definition.service;
      // As in Consul, a token is told that it lacks the permission.
      if (caller.kind === "token" && service !== undefined)
        requireAccess(caller, "read", "service", service);
      respondWithHealth(
        context,
        call,
        readable(context, call).filter((each) => isWanted(each, rest)),
        isList,
      );
    });
  return [
    get("/agent/services", (call) =>
      byId(
        call,
        readable(context, call).map((each) => shapes.service(each)),
        "ID",
        shapes.service(example),
      ),
    ),
    ownServiceRoute(context),
    get("/agent/checks", (call) => {
      const own = call.caller.can("read", "node", local.name) ? nodeChecks(context) : [];
      const others = readable(context, call).flatMap((each) =>
        each.checks.map((check) => localCheck(context, check, each.node, each)),
      );
      return byId(call, [...own, ...others], "CheckID", shapes.checks(example)[0]);
    }),
    health("/agent/health/service/id/*", ({ definition }, id) => definition.id === id, false),
    health(
      "/agent/health/service/name/*",
      ({ definition }, name) => definition.service === name,
      true,
    ),
    get("/agent/self", ({ caller }) => {
      requireAccess(caller, "read", "agent", local.name);
      const isReadable = caller.kind === "token" || caller.can("read", "node", local.name);
      const node = (isReadable ? local.own.node() : undefined) ?? {
        ...example.node,
        name: local.name,
        isAlive: true,
      };
      const Config = {
        Datacenter: context.datacenter,
        PrimaryDatacenter: context.datacenter,
        NodeName: local.name,
        NodeID: local.own.node()?.definition.id ?? idOf(local.name),
        Server: false,
        Revision: "quorate",
        Version: consulVersion,
      };
      return {
        Config,
        DebugConfig: { ...Config, ...noMesh, ...(isReadable && context.debugConfig()) },
        Member: memberOf(context, node),
        Stats: {},
        Meta: node.definition.meta,
      };
    }),
    get(
      "/agent/members",
      ({ caller }) =>
        catalog
          .nodes()
          .filter((node) => !node.definition.isExternal && caller.can("read", "node", node.name))
          .map((node) => memberOf(context, node)),
      catalogParts.nodes,
    ),
    // Clients only ask whether there is one.
    get("/status/leader", () =>
      catalog.isStale || catalog.ageMillis > 10_000 ? "" : hostsOf(context)[0],
    ),
    get("/status/peers", () => hostsOf(context)),
  ];
}

/** Takes a heartbeat. Another agent of this node may have registered its check a moment ago. */
function beat(
  context: Context,
  call: ApiCall,
  status: Status,
  output: string,
  isSynced = false,
): Promise<void> | undefined {
  const { local } = context;
  const found = local.own.check(call.rest);
  if (found === undefined && !isSynced)
    return local.own.sync().then(() => beat(context, call, status, output, true));
  if (found === undefined)
    throw new CatalogError(
      "not-found",
      `Unknown check ID "${call.rest}"; register its service again`,
    );
  if (call.caller.identity !== 0) requireWrite(call.caller, local.name, found.instance);
  if (found.check.definition?.probe.kind !== "ttl")
    throw new HttpError(400, `CheckID "${call.rest}" does not have associated TTL`);
  return local.report(found.check.id, { status, output, by: authorOf(context, call.caller) });
}

/** The instances with an id that have registered themselves on this host, unless the agent has it. */
async function selfRegisteredWith(
  { catalog, local }: Context,
  id: string,
): Promise<readonly Instance[]> {
  if (local.own.instance(id) !== undefined) return [];
  await catalog.acquireHost(local.name);
  await local.own.sync();
  const isWanted = ({ origin, definition }: Instance) =>
    origin !== undefined && definition.id === id;
  return catalog.instancesOn(local.name).filter(isWanted);
}

/** Requires the permission to change an instance, or the node if the id is empty. */
async function permit(context: Context, { caller }: ApiCall, id: string): Promise<void> {
  const { local } = context;
  if (id !== nodeItself && local.own.instance(id) === undefined) await local.own.sync();
  const instance = local.own.instance(id);
  if (id !== nodeItself && instance === undefined)
    throw new CatalogError("not-found", `Unknown service ID "${id}" on node "${local.name}"`);
  requireWrite(caller, local.name, instance);
}

async function checkAllowed(
  { refusalOf, local }: Context,
  caller: ApiCall["caller"],
  checks: readonly CheckDefinition[],
): Promise<void> {
  for (const { probe } of checks) {
    // An alias shows the status of its target.
    if (probe.kind !== "external" || probe.runs?.kind !== "alias") continue;
    const node = probe.runs.node || local.name;
    const id = probe.runs.serviceId;
    if (node !== local.name) await local.catalog.acquire(catalogParts.node(node));
    const target =
      node === local.name ? local.own.instance(id) : local.catalog.instancesOf(node).get(id);
    if (target === undefined) requireAccess(caller, "read", "node", node);
    else requireAccess(caller, "read", "service", target.definition.service);
  }
  const refusal = checks.map(refusalOf).find(Boolean);
  if (refusal !== undefined) throw new HttpError(400, `Invalid check: ${refusal}`);
}

function serviceIdOf({ rest }: ApiCall): string {
  if (rest === "") throw new HttpError(400, "Missing service ID");
  return rest;
}

function readable(context: Context, { caller }: ApiCall): readonly Instance[] {
  const { local } = context;
  return local.own
    .instances()
    .filter((each) => caller.can("read", "service", each.definition.service));
}

function localCheck(
  { shapes, local }: Context,
  check: Check,
  node: Node,
  instance?: Instance,
): Shape {
  return { ...shapes.check(check, node, instance), Output: local.outputOf(check) };
}

/** The first check of a node is the life of its agent, which an agent does not list. */
function nodeChecks(context: Context): readonly Shape[] {
  const node = context.local.own.node();
  return node?.checks.slice(1).map((check) => localCheck(context, check, node)) ?? [];
}

const httpStatuses = { passing: 200, warning: 429, critical: 503 } as const;

function respondWithHealth(
  context: Context,
  { request, response, query, rest, caller }: ApiCall,
  instances: readonly Instance[],
  isList: boolean,
): void {
  if (instances.length === 0) throw new HttpError(404, `Service "${rest}" not found`);
  const status = worstOf(instances);
  // As in Consul, a token needs no right to the node.
  const isNodeShown = caller.kind === "token" || caller.can("read", "node", context.local.name);
  const ofNode = isNodeShown ? nodeChecks(context) : [];
  const shapes = instances.map((each) => ({
    AggregatedStatus: isInMaintenance(each) ? "maintenance" : each.status,
    Service: context.shapes.service(each),
    Checks: [...each.checks.map((check) => localCheck(context, check, each.node, each)), ...ofNode],
  }));
  const isText = query.get("format") === "text" || request.headers.accept === "text/plain";
  if (isText)
    respondWithText(
      response,
      httpStatuses[status],
      instances.some(isInMaintenance) ? "maintenance" : status,
    );
  else respondWithJson(response, httpStatuses[status], isList ? shapes : shapes[0]);
}

/** Serf's statuses: 1 is alive, 4 has failed. */
function memberOf({ datacenter }: Context, { name, definition, isAlive }: Node): Shape {
  const Tags = {
    role: "node",
    dc: datacenter,
    id: definition.id ?? idOf(name),
    build: `${consulVersion}:quorate`,
    segment: "",
    vsn: "2",
  };
  const Status = isAlive ? 1 : 4;
  return { Name: name, Addr: definition.address, Port: 0, Tags, Status, ...gossipVersions };
}

function hostsOf({ catalog }: Context): readonly string[] {
  return catalog.client.endpoints.map((endpoint) => endpoint.replace(/^\w+:\/\/|\/$/g, ""));
}
