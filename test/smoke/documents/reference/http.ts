import assert from "node:assert/strict";
import type { Route } from "@quorate/http";
import { openApi } from "../../../../packages/operations/src/api/openapi.ts";
import { httpRoutes } from "../../../integration/access/routes.ts";
import { code, page, prose, table } from "./markdown.ts";

interface Operation {
  readonly summary: string;
  readonly description?: string;
  readonly parameters?: readonly { name: string; in: string; description?: string }[];
}

/** What the routes are for. The first pattern that matches a path counts. */
const purposes: readonly (readonly [RegExp, string])[] = [
  [/^\/v1\/agent\/(services?|health)\b/, "the service instances of this agent"],
  [/^\/v1\/agent\/checks?\b/, "the health checks of this agent"],
  [/^\/v1\/agent\//, "the agent and its node"],
  [/^\/v1\/catalog\//, "the catalog"],
  [/^\/v1\/health\//, "instances and checks, with their health"],
  [/^\/v1\/(kv|txn)\b/, "keys and transactions"],
  [/^\/v1\/session\//, "Consul sessions"],
  [/^\/v1\/acl\//, "ACL tokens, policies and roles"],
  [/^\/v1\/(status|operator)\//, "the members of the store"],
  [/^\/sd$/, "scrape targets for Prometheus"],
  [/^\/metrics\b/, "[metrics](metrics.md)"],
  [/^\/livez\b/, "whether the process runs"],
  [/^\/(health|ready|readyz)\b/, "whether it is healthy or ready"],
  [/^\/version$/, "the version"],
  [/^\/debug\//, "figures for debugging"],
  [/^\/v3(beta)?\//, "etcd's API in JSON"],
  [/^\/v2\//, "version 2 of etcd's API, unless `--enable-v2=false`"],
  [/^\/api\/v1\/(prom\/remote\/)?write$/, "samples by remote write"],
  [/\/v1\/metrics$/, "samples by OTLP"],
  [/^\/api\/v1\/json\/write$/, "samples in M3's JSON"],
  [/^\/status$/, "the role, windows and receivers, in JSON"],
  [/^\/results$/, "the last results, for scraping"],
  [/^\/arrivals$/, "the series that arrive"],
  [/^\/counts$/, "the counts of active series"],
  [/^\/resign$/, "makes the leader resign"],
  [/^\/api\/v1\/(counts|routed|log|state)\b/, "internal: between aggregators and routers"],
  [/\/placement\b/, "the placement of shards, as in M3"],
  [/^\/r2\/v1\/.*mapping-rules/, "mapping rules"],
  [/^\/r2\/v1\/.*rollup-rules/, "rollup rules"],
  [/^\/r2\/v1\//, "namespaces and their rule sets"],
];

function routeTable(routes: readonly Route[] = [], wanted: RegExp): string {
  const listed = routes.filter(({ path }) => wanted.test(path));
  const byPurpose = Map.groupBy(listed, ({ path }) => {
    const [, purpose] = purposes.find(([pattern]) => pattern.test(path)) ?? [];
    return purpose ?? assert.fail(`${path} needs a purpose`);
  });
  const rows = [...byPurpose].flatMap(([purpose, group]) =>
    [...Map.groupBy(group, ({ path }) => path)].map(([path, same]) => {
      const methods = new Set(same.flatMap((each) => each.methods));
      // These take every method, and judge it themselves.
      const usual = purpose.startsWith("samples")
        ? "POST"
        : /^\/v\d/.test(path)
          ? "several"
          : "GET";
      return [code(path), methods.has("any") ? usual : [...methods].join(", "), purpose];
    }),
  );
  return table(["path", "methods", "subject"], rows);
}

function ruleRequests(): string {
  const { paths } = openApi() as { paths: Record<string, Record<string, Operation>> };
  const rows = Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, { summary, description = "", parameters = [] }]) => [
      code(`${method.toUpperCase()} ${path}`),
      prose(`${summary}. ${description}`),
      parameters
        .filter((each) => each.in === "query")
        .map(({ name, description: text }) => code(name) + (text ? `: ${prose(text)}` : ""))
        .join("<br>"),
    ]),
  );
  return table(["request", "what it does", "query parameters"], rows);
}

/** The HTTP routes of all programs, except those of the console's page. */
export async function httpPage(): Promise<string> {
  const { agent, aggregator, rules, exporter, http } = await httpRoutes();
  return page(
    "HTTP APIs",
    "In a path, `*` stands for the rest of the path, such as a name or a key, and `:name` or `{name}` for one segment. " +
      "[Access](../access.md) says which credentials a request needs.",
    "## The agent",
    "### Consul's routes",
    "The agent serves these routes of Consul's HTTP API, and no others.",
    routeTable(agent, /^\/v1\//),
    "### The agent's own routes",
    routeTable(agent, /^\/(?!v1\/)/),
    "## The aggregator",
    routeTable(aggregator, /^\/(?!r2\/|api\/v1\/rules\b)/),
    "## Rules",
    "Every aggregator and `quoratectl rules serve` offer this API. Send rule files as YAML or JSON; responses are JSON. " +
      "The OpenAPI description has the bodies, responses and errors.",
    ruleRequests(),
    "### M3's API for rules",
    routeTable(rules, /^\/r2\//),
    "## A member",
    "The client URLs serve etcd's gRPC API, the console at `/console`, and these routes.",
    routeTable(http, /^\/(?!console|$)/),
    "## The exporter",
    routeTable(exporter, /^\//),
  );
}
