import type { RequestListener } from "node:http";
import { createApp, type GuardOptions, guardOf, type Router, targetOf } from "@quorate/http";
import { aggregationRuleRoutes, checkM3Change } from "@quorate/operations";
import { ruleApi, type RuleStore } from "@quorate/rule-store";
import type { Context } from "../program/context.ts";
import { type ListenFlags, serveRoutes } from "../program/serve-routes.ts";
import { openRules } from "./rule-access.ts";

/** Flags of `quoratectl rules serve`. */
export interface ServeFlags extends ListenFlags {
  readonly "user-header": string | undefined;
  readonly environment: string | undefined;
}

/** Serves the HTTP APIs for rules until the program is interrupted. */
export async function serve(context: Context, flags: ServeFlags): Promise<void> {
  const guard = guardOf({ ...flags, listenHost: flags.listen.host });
  const router = ruleRouter(await openRules(context, flags), guard, flags["user-header"]);
  await serveRoutes(context, flags, router, "/r2/v1 and /api/v1/rules");
}

/**
 * Routes the API for aggregation rules, and M3's. @param userHeader - Names the author of a change.
 */
export function ruleRouter(store: RuleStore, guard: GuardOptions, userHeader?: string): Router {
  const auth =
    userHeader === undefined
      ? {}
      : { auth: { userIdHeader: userHeader, originatorIdHeader: userHeader } };
  const table = aggregationRuleRoutes(store, auth);
  const notFound = `There is nothing here; ${table.root}/openapi.json lists the paths`;
  const own = createApp([table], { guard, logger: store.client.runtime.logger, notFound });
  const m3 = ruleApi(store, { ...auth, guard, check: checkM3Change });
  const listener: RequestListener = (request, response) =>
    (targetOf(request).path.startsWith(`${table.root}`) ? own : m3)(request, response);
  return Object.assign(listener, { routes: [...own.routes, ...m3.routes] });
}
