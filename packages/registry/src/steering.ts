/** An operator's changes to an instance that registers itself. */
import {
  catalogParts,
  type Client,
  compare,
  type Comparison,
  op,
  parseInstance,
  type Steering,
  steerInstance,
} from "@quorate/client";
import type { Catalog } from "./catalog.ts";
import { CatalogWriter } from "./catalog-writer.ts";
import type { Maintenance, ServiceDefinition } from "./definitions.ts";
import { CatalogError } from "./errors.ts";
import { noLease, noNode } from "./states.ts";
import type { Instance } from "./views.ts";

const syncMillis = 5_000;

/**
 * Changes the steering in an instance's row, and leaves the row's lease.
 *
 * @param further - Conditions of the change.
 * @returns False if the row has changed meanwhile, or a condition does not hold.
 * @throws CatalogError if the instance is gone; errors of the store.
 */
export async function steer(
  client: Client,
  { origin, definition: { service, id } }: Instance,
  change: (present: Steering) => Steering,
  further: readonly Comparison[] = [],
): Promise<boolean> {
  const row = await client.get(origin?.key ?? "");
  if (row === undefined || "problem" in parseInstance(`${service}/${id}`, row.text()))
    throw ended(id);
  const value = steerInstance(row.text(), change);
  if (value === row.text()) return true;
  const { succeeded } = await client
    .txn()
    .if(compare.modRevision(row.key, "==", row.modRevision), ...further)
    .then(op.put(row.key, value, { ignoreLease: true }))
    .commit();
  return succeeded;
}

/**
 * Begins or ends the maintenance of an instance. If it has begun already, its first reason stays.
 *
 * @throws CatalogError if the instance is gone, or cannot be steered; errors of the store.
 */
export async function setOwnMaintenance(
  catalog: Catalog,
  instance: Instance,
  wanted: Maintenance | undefined,
): Promise<void> {
  if (instance.origin?.kind === "program")
    return await setProgramMaintenance(catalog, instance, wanted);
  await steerUntilDone(catalog, instance, (present) => {
    return { ...present, maintenance: wanted && (present.maintenance ?? wanted) };
  });
}

/**
 * Sets the weights of an instance, for as long as its process runs.
 *
 * @throws CatalogError if the instance is gone, or cannot be steered; errors of the store.
 */
export async function setOwnWeights(
  catalog: Catalog,
  instance: Instance,
  weights: ServiceDefinition["weights"],
): Promise<void> {
  await steerUntilDone(catalog, instance, (present) => ({ ...present, weights }));
}

/**
 * Deletes what no lease will: a witness, or a row that was written without a lease.
 *
 * @throws CatalogError if a process keeps the instance registered; errors of the store.
 */
export async function removeLeftOver(catalog: Catalog, instance: Instance): Promise<void> {
  const { origin, definition, checks, modRevision } = instance;
  if (checks[0]?.lease !== noLease)
    throw new CatalogError(
      "conflict",
      `Cannot deregister instance "${definition.id}": its own process keeps it registered; stop that, or begin its maintenance`,
    );
  const programKey = catalog.keys.instance(noNode, definition);
  const key = catalog.revisionOf(programKey) === modRevision ? programKey : (origin?.key ?? "");
  const isUnchanged = compare.modRevision(key, "==", modRevision);
  const { succeeded } = await catalog.client.txn().if(isUnchanged).then(op.delete(key)).commit();
  if (!succeeded)
    throw new CatalogError(
      "outdated",
      `Cannot deregister instance "${definition.id}": it has just changed; try again`,
    );
}

async function steerUntilDone(
  catalog: Catalog,
  instance: Instance,
  change: (present: Steering) => Steering,
): Promise<void> {
  const { id } = instance.definition;
  if (instance.origin?.kind === "witness") throw ended(id);
  if (instance.origin?.kind !== "steerable")
    throw new CatalogError(
      "conflict",
      `Cannot change instance "${id}": its own process keeps it registered, and would undo that; register it with a current "join" or "quoratectl run", or begin the maintenance of its node`,
    );
  for (let isDone = false; !isDone;) isDone = await steer(catalog.client, instance, change);
  await catalog.sync(syncMillis);
}

/**
 * `quoratectl run` of 0.6.0 takes its maintenance from a row in the catalog, under its own lease,
 * and has no row in the registry meanwhile.
 */
async function setProgramMaintenance(
  catalog: Catalog,
  { key, definition: { service, id } }: Instance,
  wanted: Maintenance | undefined,
): Promise<void> {
  const registryKey = `${catalog.registryRoot}${service}/${id}`;
  const catalogKey = catalog.keys.instance(noNode, { service, id });
  let lease = noLease;
  await catalog.acquire(catalogParts.service(service));
  await new CatalogWriter(catalog).commit(() => {
    const program = catalog.service(service).instances.find((each) => each.key === key);
    const [check] = program?.checks ?? [];
    if (program === undefined || check === undefined) throw ended(id);
    const { definition, modRevision } = program;
    const { status, output, sinceMillis, by, ttlSeconds } = check;
    const revision = catalog.revisionOf(catalogKey);
    const conditions = [compare.modRevision(catalogKey, "==", revision)];
    if (revision === 0) conditions.push(compare.modRevision(registryKey, "==", modRevision));
    lease = check.lease;
    if ((wanted === undefined) === (definition.maintenance === undefined))
      return { conditions, operations: [] };
    const state = { status, output, sinceMillis, by, ttlSeconds };
    const value = JSON.stringify({ ...definition, maintenance: wanted, program: state });
    return { conditions, operations: [op.put(catalogKey, value, { lease })] };
  });
  // The program would delete this row, too, but the caller may stop the program's work once this
  // returns.
  if (wanted !== undefined)
    await catalog.client
      .txn()
      .if(compare.lease(registryKey, "==", lease))
      .then(op.delete(registryKey))
      .commit();
}

function ended(id: string): CatalogError {
  return new CatalogError("not-found", `Cannot change instance "${id}": its program has ended`);
}
