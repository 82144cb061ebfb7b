/**
 * `/metrics/instances` on the port of `--metrics-address`, which is on the network without TLS.
 * It has the states that the alerts need, and no tag, metadata or address.
 */
import { createHash } from "node:crypto";
import { type Caller, finds } from "@quorate/consul-api";
import { type Call, HttpError } from "@quorate/http";
import type { Catalog, Instance } from "@quorate/registry";
import { createMetricsHandler, type ExposedMetric, type Sample } from "@quorate/telemetry";
import { instanceCatalogue } from "./agent-catalogue.ts";
import { instancesPerStep, requireFreshCatalog, stateSamplesOf } from "./instance-series.ts";
import { deniedOnMetricsPort, mayListServices, servicesFor } from "./scrape-targets.ts";

const hidden = "hidden";

/** Serves the states of the instances that a caller may find. It takes `service`. */
export async function serveInstanceStates(
  catalog: Catalog,
  { request, response, query }: Call,
  caller: Caller,
): Promise<void> {
  // A filter by tags would tell whether a guessed tag exists.
  const unknown = [...query.keys()].find((name) => name !== "service" && name !== "token");
  if (unknown !== undefined)
    throw new HttpError(400, `parameter "${unknown}" is not known on this port, expected service`);
  const names = query.getAll("service");
  if (!mayListServices(catalog, names, caller)) throw deniedOnMetricsPort();
  const instances = (await servicesFor(catalog, names, caller))
    .flatMap((service) => service.instances)
    .filter((each) => finds(caller, each));
  requireFreshCatalog(catalog);
  createMetricsHandler({ collect: (pause) => collect(instances, pause) })(request, response);
}

async function* collect(
  instances: readonly Instance[],
  pause: () => Promise<void>,
): AsyncGenerator<ExposedMetric> {
  const samples: Sample[] = [];
  const uses = new Map<string, number>();
  for (const [at, instance] of instances.entries()) {
    const { service, node, id: shown } = namesOf(instance);
    // Instances that one transaction has registered share a stand-in, and no series may come twice.
    const key = JSON.stringify([service, node, shown]);
    const use = (uses.get(key) ?? 0) + 1;
    uses.set(key, use);
    const id = use === 1 ? shown : `${shown}#${use}`;
    // Without `instance`, Prometheus would add the agent's address, and alert once for each agent.
    samples.push(...stateSamplesOf(instance, { service, node, id, instance: id }));
    if (at % instancesPerStep === 0) await pause();
  }
  const { help, type } = instanceCatalogue.quorate_instance_state;
  yield { name: "quorate_instance_state", help, type, samples };
}

/**
 * The names of an instance, except those that contain its address. An instance that registers
 * directly in the store has its address as its id by default, and as its node if its host has none.
 */
function namesOf(instance: Instance): Readonly<Record<"service" | "node" | "id", string>> {
  const { definition, node } = instance;
  const addresses = [instance.address, node.definition.address].filter((each) => each !== "");
  const hasAddress = (name: string): boolean => addresses.some((each) => name.includes(each));
  const isNodeHidden = hasAddress(node.name);
  // An id is unique only on its node, except in the store's own registry.
  const isAmbiguous = isNodeHidden && instance.source === "catalog";
  const id = hasAddress(definition.id) || isAmbiguous ? standInOf(instance) : definition.id;
  return { service: definition.service, node: isNodeHidden ? hidden : node.name, id };
}

/**
 * An id that is the same on all agents for as long as the instance is registered. A hash of the
 * real id would not do, because all addresses of a network are soon tried.
 */
function standInOf(instance: Instance): string {
  // A program of 0.6.0 moves to another row when its health changes, but keeps its lease.
  const origin =
    instance.origin?.kind === "program" ? instance.checks[0]?.lease : instance.createRevision;
  return `${hidden}-${createHash("sha256").update(String(origin)).digest("hex").slice(0, 12)}`;
}
