/**
 * Each instance's health and metadata as series. They are apart from `/metrics`, since they are the
 * same on every agent: Prometheus scrapes all agents for their own metrics, but one or two for
 * these.
 */
import { type Caller, finds } from "@quorate/consul-api";
import { type Call, HttpError } from "@quorate/http";
import {
  type Catalog,
  hostPortOf,
  type Instance,
  parseTargetQuery,
  scrapeTarget,
  zoneOf,
} from "@quorate/registry";
import { createMetricsHandler, type ExposedMetric, type Sample } from "@quorate/telemetry";
import { instanceCatalogue } from "./agent-catalogue.ts";
import { servicesFor, stateOf } from "./scrape-targets.ts";

type MetricName = keyof typeof instanceCatalogue;
type Samples = Readonly<Record<MetricName, readonly Sample[]>> & { readonly identity: string };

/** An older catalog is not served: another agent's series should decide. */
const maxAgeMillis = 30_000;
/** Instances between two chances for other work. */
export const instancesPerStep = 200;
const known = new WeakMap<Instance, Samples>();

/**
 * Serves the series of the instances that the caller may read. It takes `service` and `tag`, as
 * `/sd`.
 */
export async function serveInstanceSeries(
  catalog: Catalog,
  { request, response, query }: Call,
  caller: Caller,
): Promise<void> {
  const parameters = new URLSearchParams(query);
  parameters.delete("token");
  const parsed = parseTargetQuery(parameters);
  if (parsed.kind === "invalid") throw new HttpError(400, parsed.problem);
  const { services, tags } = parsed.query;
  const instances = (await servicesFor(catalog, services, caller))
    .flatMap((service) => service.instances)
    .filter(
      (each) => tags.every((tag) => each.definition.tags.includes(tag)) && finds(caller, each),
    );
  requireFreshCatalog(catalog);
  createMetricsHandler({ collect: (pause) => collect(instances, pause) })(request, response);
}

/** @throws HttpError 503 if the catalog is too old for the series of instances. */
export function requireFreshCatalog(catalog: Catalog): void {
  if (catalog.ageMillis > maxAgeMillis)
    throw new HttpError(
      503,
      `The store has not confirmed this agent's catalog for over ${maxAgeMillis / 1_000} s.`,
    );
}

async function* collect(
  instances: readonly Instance[],
  pause: () => Promise<void>,
): AsyncGenerator<ExposedMetric> {
  // Two formats of `--show` may name the same instance, and a series must not come twice.
  const distinct = new Map<string, Samples>();
  for (const [at, instance] of instances.entries()) {
    const samples = known.get(instance) ?? samplesOf(instance);
    known.set(instance, samples);
    distinct.set(samples.identity, samples);
    if (at % instancesPerStep === 0) await pause();
  }
  for (const name of ["quorate_instance_info", "quorate_instance_state"] as const) {
    const { help, type } = instanceCatalogue[name];
    yield { name, help, type, samples: [...distinct.values()].flatMap((each) => each[name]) };
    await pause();
  }
}

function samplesOf(instance: Instance): Samples {
  const { service, id, tags, meta } = instance.definition;
  const address = hostPortOf(instance);
  const group = scrapeTarget(instance.url ?? address);
  const [target = address] = "problem" in group ? [] : group.targets;
  const labels = { service, node: instance.node.name, id, instance: target };
  const metadata = Object.entries(meta).map(
    ([name, value]) => [`metadata_${name.replaceAll(/\W/g, "_")}`, value] as const,
  );
  const details = {
    address,
    zone: zoneOf(instance),
    tags: tags.length === 0 ? "" : `,${tags.join(",")},`,
    ...Object.fromEntries(metadata),
  };
  return {
    identity: JSON.stringify(labels),
    quorate_instance_info: [
      { metricName: "quorate_instance_info", labels: { ...labels, ...details }, value: 1 },
    ],
    quorate_instance_state: stateSamplesOf(instance, labels),
  };
}

/** The samples of `quorate_instance_state` for one instance. */
export function stateSamplesOf(instance: Instance, labels: Sample["labels"]): readonly Sample[] {
  const present = stateOf(instance);
  return instanceCatalogue.quorate_instance_state.labels.state.map((state) => ({
    metricName: "quorate_instance_state",
    labels: { ...labels, state },
    value: Number(state === present),
  }));
}
