/**
 * `/v1/catalog/register` and `deregister`: for hosts without an agent. Each request is one change.
 */
import { isDeepStrictEqual } from "node:util";
import { HttpError, respondWithJson, type Route } from "@quorate/http";
import {
  agentCheckId,
  CatalogError,
  catalogParts,
  hasResult,
  type LeasedState,
  type NodeChange,
  type NodeDefinition,
  nodeItself,
  type ServiceDefinition,
} from "@quorate/registry";
import { z } from "zod";
import { type Caller, requireAccess, requireWrite } from "../acl/caller.ts";
import { compiled, fields, flag, readFields, text } from "../consul-json.ts";
import {
  type CheckRegistration,
  locality,
  parseCheck,
  parseService,
  storedMeta,
} from "../registration.ts";
import {
  api,
  authorOf,
  checkDatacenter,
  endSessions,
  type ApiCall,
  type Context,
} from "./context.ts";

const nodeName = z.string().min(1).max(512);
const registerBody = fields({
  id: z
    .string()
    .regex(/^([\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12})?$/i, "expected a UUID")
    .default(""),
  node: nodeName,
  datacenter: text,
  address: text,
  taggedaddresses: z.record(z.string(), z.string()).default({}),
  nodemeta: storedMeta,
  locality,
  skipnodeupdate: flag,
  service: z.unknown().optional(),
  servicename: z.never('expected the service as an object in "Service"').optional(),
  check: z.unknown().optional(),
  checks: z.array(z.unknown()).max(50).default([]),
});
const compiledRegisterBody = compiled(registerBody);
const deregisterBody = fields({ node: nodeName, datacenter: text, serviceid: text, checkid: text });
const maintenanceId = /^_(node_maintenance$|service_maintenance:)/;

type RegisterBody = z.output<typeof registerBody>;

/** The routes. */
export function catalogChangeRoutes(context: Context): readonly Route[] {
  const put = (path: string, change: (context: Context, call: ApiCall) => Promise<void>): Route =>
    api(context, "PUT", path, async (call) => {
      await change(context, call);
      await endSessions(context);
      respondWithJson(call.response, 200, true);
    });
  return [put("/catalog/register", register), put("/catalog/deregister", deregister)];
}

/** Nobody runs these checks: registering one again sets its status. */
async function register(context: Context, { request, caller }: ApiCall): Promise<void> {
  const body = await readFields(request, compiledRegisterBody);
  checkDatacenter(body.datacenter, context.datacenter);
  const service =
    body.service === undefined ? undefined : parseService(body.service, {}, true).definition;
  if (service !== undefined && service.checks.length > 0)
    throw new HttpError(400, 'Invalid check: expected it in "Check" or "Checks", beside "Service"');
  const given = [...(body.check === undefined ? [] : [body.check]), ...body.checks];
  const checks = given.map((each) => parseCheck(each, true));
  await context.catalog.sync(5_000);
  if (body.id !== "") await context.catalog.acquire(catalogParts.id(body.id.toLowerCase()));
  await context.local.writer.changeNode(body.node, () =>
    planChange(context, caller, { body, service, checks }),
  );
}

function planChange(
  context: Context,
  caller: Caller,
  request: {
    readonly body: RegisterBody;
    readonly service: ServiceDefinition | undefined;
    readonly checks: readonly CheckRegistration[];
  },
): NodeChange {
  const { catalog } = context;
  const { body, service } = request;
  const present = catalog.instancesOf(body.node);
  let node = describeNode(context, body);
  const instances = new Map<string, ServiceDefinition>();
  if (service !== undefined) {
    const { checks = [], maintenance, isFromFile } = present.get(service.id)?.definition ?? {};
    instances.set(service.id, { ...service, checks, maintenance, isFromFile });
  }
  const states = new Map<string, LeasedState>();
  const sinceMillis = catalog.client.runtime.clock.wallMillis();
  const by = authorOf(context, caller);
  // The life of an agent is not for others to tell.
  const checks = request.checks.filter(
    ({ definition }) => node.isExternal || definition.id !== agentCheckId,
  );
  for (const { definition, serviceId, status, output } of checks) {
    const { id, notes: reason } = definition;
    const withCheck = <Owner extends NodeDefinition | ServiceDefinition>(owner: Owner): Owner => {
      if (maintenanceId.test(id))
        return { ...owner, maintenance: owner.maintenance ?? { reason, sinceMillis, by } };
      const all = new Map([...owner.checks, definition].map((each) => [each.id, each]));
      return { ...owner, checks: [...all.values()] };
    };
    const instance = instances.get(serviceId) ?? present.get(serviceId)?.definition;
    if (serviceId === nodeItself) node = withCheck(node);
    else if (instance !== undefined) instances.set(serviceId, withCheck(instance));
    else throw new CatalogError("not-found", `Unknown service ID "${serviceId}" for check "${id}"`);
    const known = catalog.check(body.node, id)?.check;
    const since = known?.status === status && hasResult(known) ? known.sinceMillis : sinceMillis;
    const state = { status, output: output.slice(0, 4_096), sinceMillis: since, by, ttlSeconds: 0 };
    const isSame = since !== sinceMillis && known?.output === state.output && known.lease === 0n;
    if (!isSame && !maintenanceId.test(id)) states.set(id, { state, lease: 0n });
  }
  const isNodeChanged =
    checks.some(({ serviceId }) => serviceId === nodeItself) ||
    !isDeepStrictEqual(JSON.parse(JSON.stringify(node)), catalog.node(body.node)?.definition);
  // As in Consul, a token needs only a service's permission to add it to a node that is there.
  if (caller.kind !== "token" || isNodeChanged) requireAccess(caller, "write", "node", body.node);
  for (const [id, instance] of instances)
    for (const each of [instance, present.get(id)?.definition ?? instance])
      requireAccess(caller, "write", "service", each.service);
  return { node, instances: [...instances.values()], states };
}

function describeNode({ catalog }: Context, body: RegisterBody): NodeDefinition {
  const present = catalog.node(body.node)?.definition;
  // A node with an agent describes itself.
  if (present !== undefined && (!present.isExternal || body.skipnodeupdate)) return present;
  if (body.address === "" && !body.skipnodeupdate)
    throw new HttpError(400, "Must provide address if SkipNodeUpdate is not set");
  const id = body.id.toLowerCase() || present?.id;
  const isNewId = id !== undefined && id !== present?.id;
  if (isNewId) catalog.need(catalogParts.id(id));
  const twin = isNewId && catalog.loaded.nodes().find(({ definition }) => definition.id === id);
  if (twin) throw new HttpError(400, `Cannot register the node: node "${twin.name}" has its ID`);
  return {
    id,
    address: body.address,
    taggedAddresses: body.taggedaddresses,
    meta: body.nodemeta,
    locality: body.locality,
    isExternal: true,
    checks: present?.checks ?? [],
    maintenance: present?.maintenance,
  };
}

async function deregister(context: Context, { request, caller }: ApiCall): Promise<void> {
  const { catalog, local } = context;
  const { node, datacenter, serviceid, checkid } = await readFields(request, deregisterBody);
  checkDatacenter(datacenter, context.datacenter);
  await catalog.acquire(catalogParts.node(node));
  await catalog.sync(5_000);
  const maintained = maintenanceId.test(checkid) ? checkid.replace(maintenanceId, "") : undefined;
  const instance =
    catalog.instancesOf(node).get(serviceid || (maintained ?? "")) ??
    (serviceid === "" ? catalog.check(node, checkid)?.instance : undefined);
  if (!caller.can("write", "node", node)) requireWrite(caller, node, instance);
  try {
    if (serviceid !== "") await local.writer.deregister(node, serviceid);
    else if (maintained !== undefined)
      await local.writer.setMaintenance(node, maintained, undefined);
    else if (checkid !== "") await local.writer.removeCheck(node, checkid);
    else await local.writer.deregisterNode(node);
  } catch (error) {
    if (!(error instanceof CatalogError && error.code === "not-found")) throw error;
  }
}
