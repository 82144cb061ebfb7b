import type { Catalog } from "./catalog.ts";

/**
 * Runs the removal of a node, and then revokes the leases of its checks, whose TTLs may be long.
 */
export async function withLeasesRevoked(
  catalog: Catalog,
  node: string,
  remove: () => Promise<void>,
): Promise<void> {
  const owners = [catalog.node(node), ...catalog.instancesOf(node).values()];
  const leases = new Set(owners.flatMap((each) => each?.checks.map(({ lease }) => lease) ?? []));
  await remove();
  const { lease } = catalog.client;
  try {
    for (const id of leases)
      if (id !== 0n && (await lease.timeToLive(id, { keys: true })).keys.length === 0)
        await lease.revoke(id);
  } catch {
    // They end by themselves.
  }
}
