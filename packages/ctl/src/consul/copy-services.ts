/** Copies the nodes that have no agent, with their services and checks. */
import { isDeepStrictEqual } from "node:util";
import { type CheckRegistration, parseCheck, parseService } from "@quorate/consul-api";
import { parseWith } from "@quorate/consul-api/internal";
import { HttpError } from "@quorate/http";
import { openCatalog } from "@quorate/operations/services";
import { counted } from "@quorate/operations/text";
import {
  agentCheckId,
  type Catalog,
  CatalogError,
  CatalogWriter,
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
  }),
);
const checks = z.array(z.looseObject({ Node: z.string(), CheckID: z.string() }));
const services = z.object({ Services: z.record(z.string(), z.unknown()).nullish() }).optional();

/** A node or one of its instances, with the checks that Consul has for it. */
interface Part<Definition> {
  readonly definition: Definition;
  readonly checks: readonly CheckRegistration[];
}

/** Makes the external nodes of the store equal to those of Consul. */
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
  using catalog = (await openCatalog(job.client, job.prefix, { signal: job.signal })).catalog;
  const writer = new CatalogWriter(catalog);
  const instanceCounts = job.countsOf("external instances", 0);
  const counts = job.countsOf("external nodes", external.length);
  for (const node of external) {
    try {
      if (catalog.node(node.Node)?.definition.isExternal === false)
        throw new CatalogError("conflict", "an agent here has its name");
      const given = (checksByNode.get(node.Node) ?? []).map((each) => parseCheck(each, true));
      const definition = {
        id: node.ID || undefined,
        address: node.Address,
        taggedAddresses: node.TaggedAddresses ?? {},
        meta: node.Meta ?? {},
        isExternal: true,
      };
      const own = partOf({ ...definition, checks: [] }, given, "");
      await copyPart(job, catalog, counts, { name: node.Node, node: own });
      const { Services } =
        parseWith(
          services,
          await job.source.get(`catalog/node/${encodeURIComponent(node.Node)}`),
        ) ?? {};
      for (const [id, service] of Object.entries(Services ?? {})) {
        try {
          const instance = partOf(parseService(service, {}, true).definition, given, id);
          await copyPart(job, catalog, instanceCounts, { name: node.Node, node: own, instance });
        } catch (error) {
          job.leaveOut(`instance "${id}" of node "${node.Node}": ${reasonOf(error)}`);
        }
      }
      for (const id of [...catalog.instancesOf(node.Node).keys()].filter(
        (each) => Services?.[each] === undefined,
      )) {
        instanceCounts.extra += 1;
        if (job.isPruning && !job.isDryRun) await writer.deregister(node.Node, id);
      }
    } catch (error) {
      job.leaveOut(`node "${node.Node}": ${reasonOf(error)}`);
    }
  }
  const known = new Set(all.map(({ Node }) => Node));
  for (const { name, definition } of catalog.nodes()) {
    // The catalog also lists nodes that it derives from other programs' registrations. Those have no
    // node key, and are not pruned.
    if (
      !definition.isExternal ||
      known.has(name) ||
      (await job.client.get(catalog.keys.node(name))) === undefined
    )
      continue;
    counts.extra += 1;
    if (job.isPruning && !job.isDryRun) await writer.deregisterNode(name);
  }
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

/** Copies `instance` if it is given, and otherwise the node. */
async function copyPart(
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
): Promise<void> {
  const present = instance
    ? catalog.instancesOf(name).get(instance.definition.id)
    : catalog.node(name);
  const part = instance ?? node;
  const sinceMillis = job.client.runtime.clock.wallMillis();
  const states = part.checks.flatMap(({ definition: { id }, status, output: whole }) => {
    const [known, output] = [catalog.check(name, id)?.check, whole.slice(0, 4_096)];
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
  if (!isSame && !job.isDryRun)
    await new CatalogWriter(catalog).changeNode(name, () => ({
      node: node.definition,
      instances: instance ? [instance.definition] : [],
      states: new Map(states),
    }));
  counts[isSame ? "same" : present === undefined ? "added" : "changed"] += 1;
}

/** The reason why a node or instance is invalid or conflicts with another. Rethrows any other error. */
function reasonOf(error: unknown): string {
  if (error instanceof HttpError || (error instanceof CatalogError && error.code === "conflict"))
    return error.message;
  throw error;
}
