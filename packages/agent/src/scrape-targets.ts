import { type Caller, finds } from "@quorate/consul-api";
import { type Call, HttpError, respondWithText } from "@quorate/http";
import {
  type Catalog,
  catalogParts,
  hostPortOf,
  type Instance,
  isInMaintenance,
  parseTargetQuery,
  type Service,
  targetGroups,
} from "@quorate/registry";

/** The tag by which an instance asks to be scraped. */
const scrapeTag = "metrics";
/** The keys of its metadata that say where. */
const scrapeKeys = ["metrics_path", "metrics_port"];

/** The health of an instance, with maintenance as a state of its own. */
export function stateOf(instance: Instance): Instance["status"] | "maintenance" {
  return isInMaintenance(instance) ? "maintenance" : instance.status;
}

/** Whether a caller may ask for these services, or for all if there are no names. */
export function mayListServices(
  catalog: Catalog,
  names: readonly string[],
  caller: Caller,
): boolean {
  if (names.some((name) => !caller.can("read", "service", name))) return false;
  return caller.user !== "" || caller.may("read", catalog.keys.root);
}

/**
 * The services that a query names, or all.
 *
 * @throws HttpError 403. Prometheus would take an empty response for the truth, but not an error.
 */
export async function servicesFor(
  catalog: Catalog,
  names: readonly string[],
  caller: Caller,
): Promise<readonly Service[]> {
  if (!mayListServices(catalog, names, caller))
    throw new HttpError(
      403,
      "Permission denied: send a token that may read these services, or the name and password of such a user",
    );
  await catalog.acquire(
    ...(names.length === 0 ? [catalogParts.whole] : names.map(catalogParts.service)),
  );
  if (names.length === 0) return catalog.services();
  return [...new Set(names.map((name) => catalog.service(name)))];
}

/** Serves `http_sd`: the available instances that the caller may read, or all with `health=any`. */
export async function serveScrapeTargets(
  catalog: Catalog,
  { response, query: given }: Call,
  caller: Caller,
): Promise<void> {
  const parameters = new URLSearchParams(given);
  const health = parameters.get("health") ?? "available";
  for (const name of ["health", "token"]) parameters.delete(name);
  const parsed = parseTargetQuery(parameters);
  if (parsed.kind === "invalid") throw new HttpError(400, `${parsed.problem}, or health`);
  if (health !== "available" && health !== "any")
    throw new HttpError(400, "health: expected available or any");
  const { services: names, tags } = parsed.query;
  const records = (await servicesFor(catalog, names, caller))
    .flatMap((service) => (health === "any" ? service.instances : service.available))
    .filter((instance) => finds(caller, instance))
    .map(recordOf);
  respondWithTargets(catalog, response, targetGroups(records, { services: [], tags }));
}

/**
 * Serves `http_sd` on the port of `--metrics-address`, which is on the network without TLS: the
 * instances with the tag `metrics` in any state, and of their tags and metadata only what a scrape
 * needs.
 *
 * @param caller - Undefined for one without a token of its own.
 */
export async function serveTaggedTargets(
  catalog: Catalog,
  { response, query }: Call,
  caller: Caller | undefined,
): Promise<void> {
  // A filter by tags would tell whether a guessed tag exists.
  const unknown = [...query.keys()].find((name) => name !== "token");
  if (unknown !== undefined)
    throw new HttpError(400, `parameter "${unknown}" is not known on this port, expected none`);
  if (caller === undefined || !mayListServices(catalog, [], caller)) throw deniedOnMetricsPort();
  const records = (await servicesFor(catalog, [], caller))
    .flatMap((service) => service.instances)
    .filter((each) => each.definition.tags.includes(scrapeTag) && finds(caller, each))
    .map(recordOf)
    .map((record) => {
      const shown = Object.entries(record.metadata).filter(([name]) => scrapeKeys.includes(name));
      return { ...record, tags: [scrapeTag], metadata: Object.fromEntries(shown) };
    });
  respondWithTargets(catalog, response, targetGroups(records, { services: [], tags: [] }));
}

/** The response of the port of `--metrics-address` to a caller who may not read the services. */
export function deniedOnMetricsPort(): HttpError {
  return new HttpError(
    403,
    "Permission denied: expected a token that may read these services, such as agent-token in " +
      "the folder that quoratectl init writes for Prometheus. This port takes no passwords",
  );
}

function recordOf(instance: Instance) {
  const { service, id, tags, meta } = instance.definition;
  const labels = {
    __meta_quorate_node: instance.node.name,
    __meta_quorate_health: stateOf(instance),
  };
  const address = instance.url ?? hostPortOf(instance);
  return { service, id, address, tags, metadata: meta, labels };
}

function respondWithTargets(
  catalog: Catalog,
  response: Call["response"],
  groups: ReturnType<typeof targetGroups>,
): void {
  response
    .setHeader("Age", Math.floor(catalog.ageMillis / 1_000))
    .setHeader("Cache-Control", "no-cache");
  respondWithText(response, 200, JSON.stringify(groups), "application/json; charset=utf-8");
}
