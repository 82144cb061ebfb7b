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
    .map((instance) => {
      const { service, id, tags: own, meta } = instance.definition;
      const labels = {
        __meta_quorate_node: instance.node.name,
        __meta_quorate_health: stateOf(instance),
      };
      return {
        service,
        id,
        address: instance.url ?? hostPortOf(instance),
        tags: own,
        metadata: meta,
        labels,
      };
    });
  response
    .setHeader("Age", Math.floor(catalog.ageMillis / 1_000))
    .setHeader("Cache-Control", "no-cache");
  respondWithText(
    response,
    200,
    JSON.stringify(targetGroups(records, { services: [], tags })),
    "application/json; charset=utf-8",
  );
}
