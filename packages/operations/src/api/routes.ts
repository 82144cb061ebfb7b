import { anyone, respondWithJson, route, type RouteTable, storeUser } from "@quorate/http";
import type { PlanOptions } from "@quorate/planner";
import { authorize, type RuleStore, type SimpleAuth } from "@quorate/rule-store";
import { DryRunner } from "./dry-runner.ts";
import { apiRoot, endpoints } from "./endpoints.ts";
import { bodyOf, toHttpError } from "./errors.ts";

/** Options of {@link aggregationRuleRoutes}. */
export interface AggregationRuleApiOptions {
  /**
   * The headers in which a proxy names the author of a change. @default the user of the credentials
   */
  readonly auth?: Pick<SimpleAuth, "userIdHeader" | "originatorIdHeader">;
  /**
   * The aggregator's settings, for dry runs.
   * @default pass-through and the default lateness are assumed
   */
  readonly settings?: PlanOptions;
}

/**
 * The HTTP API for aggregation rules. A request acts with the caller's credentials, never with
 * those of the store's client. The handlers load on the first request, so an unused API costs
 * almost nothing.
 */
export function aggregationRuleRoutes(
  store: RuleStore,
  { auth, settings }: AggregationRuleApiOptions = {},
): RouteTable {
  const access = storeUser(store.client, (client) =>
    client.get(store.keys.namespaces, { keysOnly: true }),
  );
  const dryRunner = new DryRunner(settings);
  const description = route({
    methods: ["GET"],
    path: "/openapi.json",
    access: anyone,
    handle: async ({ response }) =>
      respondWithJson(response, 200, (await import("./openapi.ts")).openApi()),
  });
  const routes = endpoints.map(({ id, method, path }) =>
    route({
      methods: [method],
      path,
      access,
      handle: async (call, client) => {
        const author = authorize(call.request, method === "GET" ? "read" : "write", auth);
        const { handlers } = await import("./handlers.ts");
        const namespace = call.parameters["namespace"] ?? "";
        const context = { ...call, store: store.withClient(client), namespace, author, dryRunner };
        respondWithJson(call.response, 200, await handlers[id].run(context));
      },
    }),
  );
  return {
    root: apiRoot,
    routes: [description, ...routes],
    describe: toHttpError,
    respondWithError: (response, error) => respondWithJson(response, error.status, bodyOf(error)),
  };
}
