/** Changes of the catalog by an operator, with all that an agent would do after them. */
import {
  type Catalog,
  CatalogWriter,
  HistoryRecorder,
  type Instance,
  type Maintenance,
} from "@quorate/registry";
import {
  isDenied,
  isProgram,
  setProgramMaintenance,
  updateRegistryCopies,
} from "@quorate/registry/internal";

/**
 * Makes a change of one node. Unless the node's agent runs, it also updates the copies that `Registry`
 * and the exporter read, and the history.
 *
 * @returns False if the user may not update the copies, so that they wait for an agent.
 */
export async function changeNode(
  catalog: Catalog,
  name: string,
  change: (writer: CatalogWriter) => Promise<void>,
): Promise<boolean> {
  const { client, keys, registryRoot } = catalog;
  const [node, instances] = [catalog.node(name), [...catalog.instancesOf(name)]];
  await change(new CatalogWriter(catalog));
  if (node?.isAlive === true && !node.definition.isExternal) return true;
  await using history = new HistoryRecorder(client, keys.root.replace(/catalog\/$/, "history/"));
  const changed = catalog.node(name);
  if (node !== undefined && changed !== undefined) history.recordNode(node, changed);
  for (const [id, previous] of instances)
    history.recordInstance(previous, catalog.instancesOf(name).get(id));
  // For a user who may not read the registry, an empty prefix of the catalog stands in its place.
  if (registryRoot.startsWith(keys.root)) return false;
  try {
    await updateRegistryCopies(catalog, name);
    return true;
  } catch (error) {
    if (isDenied(error)) return false;
    throw error;
  }
}

/**
 * Begins or ends maintenance.
 *
 * @param id - Of an instance or a program; empty for the whole node.
 * @returns As {@link changeNode}.
 */
export async function changeMaintenance(
  catalog: Catalog,
  node: string,
  id: string,
  maintenance: Maintenance | undefined,
): Promise<boolean> {
  const program = catalog.instancesOf(node).has(id)
    ? undefined
    : instancesWith(catalog, id, node).find(isProgram);
  if (program === undefined)
    return await changeNode(catalog, node, (writer) =>
      writer.setMaintenance(node, id, maintenance),
    );
  await setProgramMaintenance(catalog, program, maintenance);
  return true;
}

/** The instances with an id, on one node or on any. O(instances). */
export function instancesWith(
  catalog: Catalog,
  id: string,
  node: string | undefined,
): readonly Instance[] {
  return catalog
    .services()
    .flatMap(({ instances }) => instances)
    .filter((each) => each.definition.id === id && (node ?? each.node.name) === each.node.name);
}
