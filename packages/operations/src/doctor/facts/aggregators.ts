import type { Client } from "@quorate/client";
import { PlacementStore } from "@quorate/placement";
import {
  findInstances,
  findRecentInstances,
  type FoundInstances,
} from "../../aggregators/find-instances.ts";
import {
  type InstanceReport,
  readInstanceReports,
  type StatusOptions,
} from "../../aggregators/instance-status.ts";
import { readRouterReports, readRouters, type RouterReport } from "../../aggregators/routers.ts";
import { callOptionsOf, type RequestOptions } from "../../io/remote-calls.ts";

/** The aggregator instances that are registered in the store, or that were given by URL. */
export interface AggregatorFacts extends Omit<FoundInstances, "instances"> {
  readonly instances: readonly InstanceReport[];
  /** The routers that are registered in the store, or that were given by URL. */
  readonly routers?: readonly RouterReport[];
}

/**
 * Finds the aggregator instances, and reads the status of each.
 * @throws Errors of the store, unless URLs are given.
 */
export async function readAggregatorFacts(
  client: Client,
  options: RequestOptions & {
    readonly aggregatorUrls?: readonly string[];
    readonly aggregatorPrefix?: string;
  },
): Promise<AggregatorFacts> {
  const { aggregatorUrls: urls = [], aggregatorPrefix } = options;
  const { prefix } = new PlacementStore(
    client,
    aggregatorPrefix === undefined ? {} : { prefix: aggregatorPrefix },
  );
  const statusOptions = { ...options, store: () => Promise.resolve({ client, prefix }) };
  if (urls.length > 0) {
    const given = await readGiven(urls, statusOptions);
    return { prefix, ...given, missing: [], placedIds: [], isUsed: true };
  }
  const found = await findInstances(client, prefix, callOptionsOf(options));
  const recent = await findRecentInstances(client, prefix, callOptionsOf(options));
  const unelected = recent.filter(({ url }) => !found.instances.some((each) => each.url === url));
  const [elected, others, routers] = await Promise.all([
    readInstanceReports(found.instances, statusOptions),
    readInstanceReports(unelected, statusOptions),
    readRouters(client, prefix, options),
  ]);
  // An instance that has crashed is no loss if another one has taken its address.
  const unreplaced = others.filter(({ id, status }) => status === undefined || status.id === id);
  return { ...found, instances: [...elected, ...unreplaced], routers };
}

/**
 * A router responds at the URL of an aggregator with `--workers`, too. It names the instances
 * behind it.
 */
async function readGiven(
  urls: readonly string[],
  options: StatusOptions,
): Promise<Pick<AggregatorFacts, "instances" | "routers">> {
  const targets = urls.map((url) => ({ url }));
  const [asInstances, asRouters] = await Promise.all([
    readInstanceReports(targets, options),
    readRouterReports(targets, options),
  ]);
  const routers = asRouters.filter(({ error }) => error === undefined);
  const direct = asInstances.filter(({ url }) => !routers.some((each) => each.url === url));
  const behind = new Map(
    routers.flatMap(({ routes = [] }) =>
      routes.map(({ id, url, shardSet }) => [id, { id, url, shardSet }] as const),
    ),
  );
  for (const { status } of direct) behind.delete(status?.id ?? "");
  const routed = await readInstanceReports([...behind.values()], options);
  return { instances: [...direct, ...routed], routers };
}
