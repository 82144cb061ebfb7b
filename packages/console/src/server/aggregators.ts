/** The list of the page "Aggregators". */
import type { Client } from "@quorate/client";
import {
  findInstances,
  findRecentInstances,
  flattenReport,
  readOverview,
} from "@quorate/operations";

/** An instance that has left the election has probably gone, so the page does not wait long. */
const absentMillis = 2_000;

/**
 * The aggregators that run, and then those that should: those that have run lately and were not
 * shut down, and those that the placement names.
 */
export async function listAggregators(
  client: Client,
  options: Parameters<typeof readOverview>[1],
): Promise<readonly ReturnType<typeof flattenReport>[]> {
  const asking = { ...options, store: () => Promise.resolve({ client }) };
  const found = await findInstances(client);
  const absent = (await findRecentInstances(client, found.prefix)).filter(
    ({ id }) => !found.instances.some((each) => each.id === id),
  );
  const overviews = await Promise.all([
    readOverview(found, asking),
    readOverview({ instances: absent }, { ...asking, timeoutMillis: absentMillis }),
  ]);
  const asked = overviews.flatMap(({ instances }) => instances.map(flattenReport));
  const unknown = found.placedIds
    .filter((id) => !asked.some((each) => each.id === id))
    .map((id) => ({
      id,
      url: "",
      shardSet: undefined,
      error: "It is in the placement, but does not run",
    }));
  return [...asked, ...unknown];
}
