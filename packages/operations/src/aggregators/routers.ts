/** The routers in front of the aggregators: where they run, and what they report. */
import type { Client } from "@quorate/client";
import { PlacementStore, routerPrefix, type RouterStatus } from "@quorate/placement";
import { parseFields, redactUrl, toFields } from "@quorate/platform";
import { failureReason } from "../io/failure-reason.ts";
import { callOptionsOf, type RequestOptions, requestPath } from "../io/remote-calls.ts";
import { parseInstance } from "./find-instances.ts";

/**
 * A router with its status, or with the reason why that could not be read. Its URL has no secrets.
 */
export interface RouterReport extends Partial<RouterStatus> {
  readonly id: string;
  readonly role: "router";
  readonly url: string;
  readonly error?: string;
}

/**
 * Asks the routers that have run in the last day and were not shut down, so also those that have
 * crashed.
 *
 * @param prefix - The key prefix of the aggregators; by default `quorate-aggregator/`.
 * @throws Errors of the store; the reason of `options.signal`.
 */
export async function readRouters(
  client: Client,
  prefix: string | undefined,
  options: RequestOptions,
): Promise<readonly RouterReport[]> {
  const routers = await findRouters(client, prefix, options);
  return await readRouterReports(routers, options);
}

/** The ids and URLs of the routers that {@link readRouters} asks. */
export async function findRouters(
  client: Client,
  prefix: string | undefined,
  options: RequestOptions = {},
): Promise<readonly { readonly id: string; readonly url: string }[]> {
  const store = new PlacementStore(client, prefix === undefined ? {} : { prefix });
  const { kvs } = await client.range(
    { prefix: routerPrefix(store.prefix) },
    callOptionsOf(options),
  );
  return kvs.flatMap((kv) => parseInstance(kv.text()) ?? []);
}

/**
 * Gets the status of several routers at once. The URL stands in for an id that is unknown.
 *
 * @throws Only the reason of `options.signal`.
 */
export function readRouterReports(
  routers: readonly { readonly id?: string | undefined; readonly url: string }[],
  options: RequestOptions,
): Promise<readonly RouterReport[]> {
  return Promise.all(
    routers.map(async ({ id, url }) => {
      const shown = { id: id ?? redactUrl(url), role: "router", url: redactUrl(url) } as const;
      try {
        const { status, body } = await requestPath(url, "status", options);
        const value = parseFields(body);
        if (status === 200 && isRouterStatus(value)) return { ...shown, ...value };
        const problem = `it answers ${status}, expected the status of a router`;
        return { ...shown, error: `Cannot read the status of ${shown.url}: ${problem}` };
      } catch (error) {
        options.signal?.throwIfAborted();
        return { ...shown, error: failureReason(error) };
      }
    }),
  );
}

/**
 * A router in one row, as `quoratectl aggregator status` and the console show it. The count is
 * absent if it is down.
 */
export interface RouterSummary {
  readonly id: string;
  readonly url: string;
  /** `refusing` if it asks senders to retry all samples, or those of some shard set. */
  readonly state: "routing" | "refusing" | "no answer";
  readonly samples?: number | undefined;
  readonly problems: readonly string[];
}

export function summarizeRouter(report: RouterReport): RouterSummary {
  const { id, url, error, problem, warnings = [], samples } = report;
  const isRefusing = problem !== undefined || warnings.length > 0;
  return {
    id,
    url,
    samples,
    state: error === undefined ? (isRefusing ? "refusing" : "routing") : "no answer",
    problems: problemsOf(report),
  };
}

/**
 * One sentence for each reason why a router takes no samples, or does not deliver them to an
 * instance.
 */
function problemsOf(report: RouterReport): readonly string[] {
  const { id, error, problem, oldRulesSeconds, routes = [] } = report;
  return [
    ...(error === undefined ? [] : [`does not respond: ${error}`]),
    ...(problem === undefined ? [] : [`accepts no samples: ${problem}`]),
    ...(oldRulesSeconds === undefined
      ? []
      : [`uses old rules: it has not heard from the store for ${oldRulesSeconds}s`]),
    ...routes.flatMap((route) =>
      route.problem === undefined
        ? []
        : `cannot deliver to ${JSON.stringify(route.id)}: ${route.problem}`,
    ),
  ].map((text) => `Router ${JSON.stringify(id)} ${text}`);
}

function isRouterStatus(value: unknown): value is RouterStatus {
  const { id, role, routes } = toFields(value);
  return typeof id === "string" && role === "router" && Array.isArray(routes);
}
