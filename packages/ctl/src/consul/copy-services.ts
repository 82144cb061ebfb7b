/** Copies the nodes that have no agent, with their services and checks. */
import { isDeepStrictEqual } from "node:util";
import {
  type CheckRegistration,
  locality,
  parseCheck,
  parseService,
  parseWith,
} from "@quorate/consul-api";
import { HttpError } from "@quorate/http";
import { counted, openCatalog } from "@quorate/operations";
import {
  agentCheckId,
  type Catalog,
  CatalogError,
  CatalogWriter,
  findProblem,
  type NodeDefinition,
  type ServiceDefinition,
} from "@quorate/registry";
import { z } from "zod";
import type { Counts, Job } from "./job.ts";

const pairs = z.record(z.string(), z.string()).nullish();
const nodes = z.array(
  z.object({
    ID: z.string(),
    Node: z.string(),
    Address: z.string(),
    TaggedAddresses: pairs,
    Meta: pairs,
    Locality: z.preprocess((given) => given ?? undefined, locality),
  }),
);
const checks = z.array(z.looseObject({ Node: z.string(), CheckID: z.string() }));
const services = z.object({ Services: z.record(z.string(), z.unknown()).nullish() }).optional();

/** The fields of a check's `Definition` that say what to probe. */
const probeFields = /^(HTTP|TCP|UDP|GRPC|H2PING|TTL|ScriptArgs|OSService|Alias\w+|SessionName)$/;
/**
 * The programs that mirror another registry into Consul, by the `external-source` that they set.
 */
const mirrors = new Map([
  ["kubernetes", "consul-k8s"],
  ["aws", "consul-aws"],
]);

/** A node or one of its instances, with the checks that Consul has for it. */
interface Part<Definition> {
  readonly definition: Definition;
  readonly checks: readonly CheckRegistration[];
}

/** Plans to make the external nodes of the store equal to those of Consul. */
export async function copyServices(job: Job): Promise<void> {
  const all = parseWith(nodes, await job.source.get("catalog/nodes"));
  const checksByNode = new Map<string, z.output<typeof checks>>();
  for (const check of parseWith(checks, await job.source.get("health/state/any")))
    checksByNode.set(check.Node, [...(checksByNode.get(check.Node) ?? []), check]);
  const external = all.filter(
    ({ Node }) => !checksByNode.get(Node)?.some(({ CheckID }) => CheckID === agentCheckId),
  );
  if (external.length < all.length)
    job.leaveOut(
      `${counted(all.length - external.length, "node")} with an agent, and their services: these register with the new agents`,
    );
  const { catalog } = await openCatalog(job.client, job.prefix, { signal: job.signal });
  job.keep(catalog);
  const writer = new CatalogWriter(catalog);
  const instanceCounts = job.countsOf("external instances", 0);
  const counts = job.countsOf("external nodes", external.length);
  /**
   * Whether a part is skipped as unchecked. An earlier copy of it is just as stale, so it is
   * pruned.
   */
  const isUnchecked = (what: string, part: Part<NodeDefinition | ServiceDefinition>): boolean => {
    const keeper = job.isCopyingUnchecked ? undefined : keeperOf(part);
    if (keeper !== undefined)
      job.leaveOut(
        `${what}: ${keeper}, and here nothing would; register it with an agent, or give --unchecked`,
      );
    return keeper !== undefined;
  };
  const wanted = new Set(all.map(({ Node }) => Node));
  for (const node of external) {
    const name = node.Node;
    try {
      requireNoAgent(catalog, name);
      const given = (checksByNode.get(name) ?? []).map((each) => parseCheck(each, true));
      const definition = {
        id: node.ID || undefined,
        address: node.Address,
        taggedAddresses: node.TaggedAddresses ?? {},
        meta: node.Meta ?? {},
        locality: node.Locality,
        isExternal: true,
      };
      const own = partOf({ ...definition, checks: [] }, given, "");
      if (isUnchecked(`node "${name}" with its instances`, own)) {
        wanted.delete(name);
        continue;
      }
      copyPart(job, catalog, counts, { name, node: own });
      const { Services } =
        parseWith(services, await job.source.get(`catalog/node/${encodeURIComponent(name)}`)) ?? {};
      const extra = new Set(catalog.instancesOf(name).keys());
      for (const [id, service] of Object.entries(Services ?? {})) {
        try {
          const instance = partOf(parseService(service, {}, true).definition, given, id);
          if (isUnchecked(describe(name, id), instance)) continue;
          copyPart(job, catalog, instanceCounts, { name, node: own, instance });
        } catch (error) {
          job.leaveOut(`${describe(name, id)}: ${reasonOf(error)}`);
        }
        extra.delete(id);
      }
      instanceCounts.extra += extra.size;
      for (const id of job.isPruning ? extra : [])
        planChange(job, catalog, name, id, () => writer.deregister(name, id));
    } catch (error) {
      job.leaveOut(`${describe(name)}: ${reasonOf(error)}`);
    }
  }
  for (const { name, definition } of catalog.nodes()) {
    // The catalog also lists nodes that it derives from other programs' registrations. Those have
    // no node key, and are not pruned.
    if (
      !definition.isExternal ||
      wanted.has(name) ||
      (await job.client.get(catalog.keys.node(name))) === undefined
    )
      continue;
    counts.extra += 1;
    if (job.isPruning) planChange(job, catalog, name, undefined, () => writer.deregisterNode(name));
  }
}

/**
 * Names what keeps a node or instance current in Consul; undefined if there is no sign of such a
 * program.
 */
function keeperOf({ definition }: Part<NodeDefinition | ServiceDefinition>): string | undefined {
  const { "external-source": source = "", "synthetic-node": isSynthetic } = definition.meta;
  const mirror = isSynthetic === "true" ? "consul-k8s or consul-ecs" : mirrors.get(source);
  if (mirror !== undefined) return `${mirror} keeps it current`;
  const probed = definition.checks.find(
    ({ id, probe }) =>
      id === "externalNodeHealth" ||
      (probe.kind === "external" &&
        Object.keys(probe.details ?? {}).some((field) => probeFields.test(field))),
  );
  return probed && `a program such as consul-esm runs its check "${probed.id}"`;
}

function describe(node: string, id?: string): string {
  return id === undefined ? `node "${node}"` : `instance "${id}" of node "${node}"`;
}

function requireNoAgent(catalog: Catalog, node: string): void {
  if (catalog.node(node)?.definition.isExternal === false)
    throw new CatalogError("conflict", "an agent here has its name");
}

/** Plans a change of a node or of its instance `id`, which is left out if it meets a conflict. */
function planChange(
  job: Job,
  catalog: Catalog,
  node: string,
  id: string | undefined,
  change: () => Promise<void>,
): void {
  job.plan(async () => {
    try {
      requireNoAgent(catalog, node);
      await change();
    } catch (error) {
      job.leaveOut(`${describe(node, id)}: ${reasonOf(error)}`);
    }
  });
}

function partOf<Definition extends NodeDefinition | ServiceDefinition>(
  definition: Definition,
  all: readonly CheckRegistration[],
  serviceId: string,
): Part<Definition> {
  const own = all.filter((each) => each.serviceId === serviceId);
  const marker = own.find((each) => /^_(node|service)_maintenance/.test(each.definition.id));
  const plain = own.filter((each) => each !== marker);
  const maintenance = marker && { reason: marker.definition.notes, sinceMillis: 0, by: "consul" };
  return {
    definition: { ...definition, checks: plain.map((each) => each.definition), maintenance },
    checks: plain,
  };
}

/** Plans to copy `instance` if it is given, and otherwise the node. */
function copyPart(
  job: Job,
  catalog: Catalog,
  counts: Counts,
  {
    name,
    node,
    instance,
  }: {
    readonly name: string;
    readonly node: Part<NodeDefinition>;
    readonly instance?: Part<ServiceDefinition>;
  },
): void {
  const present = instance
    ? catalog.instancesOf(name).get(instance.definition.id)
    : catalog.node(name);
  const part = instance ?? node;
  const problem = findProblem(instance ? "instance" : "node", part.definition);
  if (problem !== undefined) throw new CatalogError("conflict", problem);
  const sinceMillis = job.client.runtime.clock.wallMillis();
  const states = part.checks.flatMap(({ definition: { id }, status, output: whole }) => {
    const known = catalog.check(name, id)?.check;
    const output = whole.slice(0, 4_096);
    if (known?.status === status && known.output === output) return [];
    return [
      [
        id,
        { state: { status, output, sinceMillis, by: "consul", ttlSeconds: 0 }, lease: 0n },
      ] as const,
    ];
  });
  const isSame =
    states.length === 0 &&
    isDeepStrictEqual(JSON.parse(JSON.stringify(part.definition)), present?.definition);
  const instances = instance ? [instance.definition] : [];
  const change = { node: node.definition, instances, states: new Map(states) };
  if (!isSame)
    planChange(job, catalog, name, instance?.definition.id, () =>
      new CatalogWriter(catalog).changeNode(name, () => change),
    );
  counts[isSame ? "same" : present === undefined ? "added" : "changed"] += 1;
}

/**
 * The reason why a node or instance is invalid or conflicts with another. Rethrows any other error.
 */
function reasonOf(error: unknown): string {
  if (error instanceof HttpError || (error instanceof CatalogError && error.code === "conflict"))
    return error.message;
  throw error;
}
