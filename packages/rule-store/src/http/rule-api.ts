import { hostname } from "node:os";

import {
  anyone,
  createApp,
  type GuardOptions,
  healthRoutes,
  respondWithJson,
  route,
  type Router,
} from "@quorate/http";

import type { RuleStore } from "../rule-store.ts";
import { type RuleRouteOptions, ruleRoutes } from "./rule-routes.ts";

/** Options of {@link ruleApi}. */
export interface RuleApiOptions extends RuleRouteOptions {
  /** Which hosts and origins are accepted. @default all hosts, and no pages of other origins */
  readonly guard?: GuardOptions;
}

/** Serves {@link ruleRoutes} on a port of their own, with `GET /health` as M3's rule service has it. */
export function ruleApi(store: RuleStore, options: RuleApiOptions = {}): Router {
  const { guard = { allowedHosts: ["*"], corsOrigins: [] } } = options;
  const rules = ruleRoutes(store, options);
  const healthRoute = route({
    methods: ["GET"],
    path: "/health",
    access: anyone,
    handle: ({ response }) => respondWithJson(response, 200, health(store)),
  });
  const own = { ...rules, root: "", routes: [healthRoute, ...healthRoutes(() => undefined)] };
  return createApp([own, rules], {
    guard,
    logger: store.client.runtime.logger,
    notFound: `There is nothing here; the API is at ${rules.root}`,
  });
}

function health({ client }: RuleStore): object {
  const timestamp = new Date(client.runtime.clock.wallMillis()).toISOString();
  return { host: hostname(), timestamp, response_time: 0, status: "OK" };
}
