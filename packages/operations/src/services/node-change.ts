/**
 * An operator's changes to the catalog, including the follow-up writes that an agent would make.
 */
import { catalogParts } from "@quorate/client";
import {
  type Catalog,
  CatalogWriter,
  HistoryRecorder,
  type Instance,
  isDenied,
  type Maintenance,
  partsWithId,
  type ServiceDefinition,
  setOwnMaintenance,
  setOwnWeights,
  updateMaintenanceCopies,
  updateRegistryCopies,
} from "@quorate/registry";

/**
 * Changes one node, and the copies of its maintenance. Unless the node's agent runs, this also updates
 * the health history, and the copies of the instances that `Registry` and the exporter read.
 *
 * @returns False if the user may not update those copies, so that they stay outdated until an agent
 *   does.
 */
export async function changeNode(
  catalog: Catalog,
  name: string,
  change: (writer: CatalogWriter) => Promise<void>,
): Promise<boolean> {
  const { client, keys, registryRoot } = catalog;
  await catalog.acquireHost(name);
  const node = catalog.node(name);
  const instances = [...catalog.instancesOf(name)];
  await change(new CatalogWriter(catalog));
  const isCopied = await ifPermitted(updateMaintenanceCopies(catalog, name));
  if (node?.isAlive === true && !node.definition.isExternal) return true;
  await using history = new HistoryRecorder(client, keys.root.replace(/catalog\/$/, "history/"));
  const changed = catalog.node(name);
  if (node !== undefined && changed !== undefined) history.recordNode(node, changed);
  for (const [id, previous] of instances)
    history.recordInstance(previous, catalog.instancesOf(name).get(id));
  // If the user may not read the registry, `registryRoot` is an empty stand-in inside the catalog.
  if (registryRoot.startsWith(keys.root)) return false;
  return isCopied && (await ifPermitted(updateRegistryCopies(catalog, name)));
}

async function ifPermitted(writing: Promise<void>): Promise<boolean> {
  try {
    await writing;
    return true;
  } catch (error) {
    if (isDenied(error)) return false;
    throw error;
  }
}

/**
 * Begins maintenance, or ends it if `maintenance` is undefined.
 *
 * @param id - The id of an instance; empty for the whole node.
 * @returns False if the registry's copies could not be updated, as for {@link changeNode}.
 */
export async function changeMaintenance(
  catalog: Catalog,
  node: string,
  id: string,
  maintenance: Maintenance | undefined,
): Promise<boolean> {
  const own = selfRegisteredWith(catalog, node, id);
  for (const each of own) await setOwnMaintenance(catalog, each, maintenance);
  if (own.length > 0) return true;
  return await changeNode(catalog, node, (writer) => writer.setMaintenance(node, id, maintenance));
}

/** Sets an instance's share of the traffic. */
export async function changeWeights(
  catalog: Catalog,
  node: string,
  id: string,
  weights: ServiceDefinition["weights"],
): Promise<void> {
  const own = selfRegisteredWith(catalog, node, id);
  for (const each of own) await setOwnWeights(catalog, each, weights);
  if (own.length === 0)
    await changeNode(catalog, node, (writer) => writer.setWeights(node, id, weights));
}

/** Several services may share an id, as when one server has joined under two names. */
function selfRegisteredWith(catalog: Catalog, node: string, id: string): readonly Instance[] {
  return catalog.instancesOf(node).has(id) ? [] : instancesWith(catalog, id, node);
}

/**
 * Acquires the instances with an id and their nodes, and returns them as {@link instancesWith} does.
 * Unless the given node has registered the instance, this reads the keys of all instances.
 */
export async function acquireInstances(
  catalog: Catalog,
  id: string,
  node: string | undefined,
): Promise<readonly Instance[]> {
  await catalog.acquire(catalogParts.node(node ?? ""));
  if (!catalog.isWhole && (node === undefined || !catalog.instancesOf(node).has(id))) {
    await catalog.acquire(...(await partsWithId(catalog, id)));
    // The key of a witness does not have the id of the instance that has crashed.
    if (instancesWith(catalog, id, node).length === 0) await catalog.acquire(catalogParts.whole);
  }
  const nodes = instancesWith(catalog, id, node).map((each) => each.node.name);
  await catalog.acquire(...nodes.map(catalogParts.node));
  return instancesWith(catalog, id, node);
}

/** The instances in memory with an id, on one node or on any. O(instances in memory). */
export function instancesWith(
  catalog: Catalog,
  id: string,
  node: string | undefined,
): readonly Instance[] {
  return catalog.loaded
    .services()
    .flatMap(({ instances }) => instances)
    .filter((each) => each.definition.id === id && (node ?? each.node.name) === each.node.name);
}
