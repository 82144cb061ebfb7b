import type { Client } from "@quorate/client";
import { PlacementStore } from "@quorate/placement";
import {
  findInstances,
  findRecentInstances,
  type FoundInstances,
} from "../../aggregators/find-instances.ts";
import { type InstanceReport, readInstanceReports } from "../../aggregators/instance-status.ts";
import { readRouters, type RouterReport } from "../../aggregators/routers.ts";
import { callOptionsOf, type RequestOptions } from "../../io/remote-calls.ts";

/** The aggregator instances that are registered in the store, or that were given by URL. */
export interface AggregatorFacts extends Omit<FoundInstances, "instances"> {
  readonly instances: readonly InstanceReport[];
  /** The routers that are registered in the store; none if instances were given by URL. */
  readonly routers?: readonly RouterReport[];
}

/** Finds the aggregator instances, and reads the status of each. @throws Errors of the store, unless URLs are given. */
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
  const found =
    urls.length === 0
      ? await findInstances(client, prefix, callOptionsOf(options))
      : {
          prefix,
          instances: urls.map((url) => ({ url })),
          missing: [],
          placedIds: [],
          isUsed: true,
        };
  const store = () => Promise.resolve({ client, prefix });
  const recent =
    urls.length === 0 ? await findRecentInstances(client, prefix, callOptionsOf(options)) : [];
  const unelected = recent.filter(({ url }) => !found.instances.some((each) => each.url === url));
  const [elected, others, routers] = await Promise.all([
    readInstanceReports(found.instances, { ...options, store }),
    readInstanceReports(unelected, { ...options, store }),
    urls.length === 0 ? readRouters(client, prefix, options) : [],
  ]);
  // An instance without an election key that does not respond may have been retired.
  const running = others.filter(({ id, status }) => status?.id === id);
  return { ...found, instances: [...elected, ...running], routers };
}
