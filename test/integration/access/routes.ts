/** The routes of all programs, from the tables that they serve. */
import { services } from "@quorate/api";
import { connect } from "@quorate/client";
import { type ConsoleOptions, createConsole } from "@quorate/console";
import { createMemberMetrics } from "@quorate/telemetry";
import type { Route, Router } from "@quorate/http";
import { NodeClock, NodeFileSystem, noopLogger as logger } from "@quorate/platform";
import { RuleStore } from "@quorate/rule-store";
import { Agent, commandLine as agentLine } from "../../../packages/agent/src/index.ts";
import { AggregatorProcess } from "../../../packages/aggregator/src/aggregator-process.ts";
import { commandLine as aggregatorLine } from "../../../packages/aggregator/src/options.ts";
import { ruleRouter } from "../../../packages/ctl/src/rules/serve.ts";
import { commandLine as exporterLine } from "../../../packages/exporter/src/standalone/exporter-options.ts";
import { ExporterProcess } from "../../../packages/exporter/src/standalone/exporter-process.ts";
import type { RoutedMethod } from "../../../packages/gateway/src/json/json-routes.ts";
import { createHttpServer } from "../../../packages/server/src/http.ts";

/** All methods of gRPC, by their paths. */
export const rpcMethods: ReadonlyMap<string, RoutedMethod> = new Map(
  Object.values(services)
    .flatMap((service): RoutedMethod[] => Object.values(service))
    .flatMap((method) => [
      method,
      { ...method, path: method.path.replace("reflection.v1", "$&alpha") },
    ])
    .map((method) => [method.path, method]),
);

/**
 * Returns the routes by the names of their listeners in the table. Nothing is started, and nothing
 * connects.
 */
export async function httpRoutes(): Promise<Readonly<Record<string, readonly Route[]>>> {
  const client = connect({ endpoints: "127.0.0.1:1" });
  const aggregator = aggregatorLine.parse(["--remote-write-url=none"], {});
  const exporter = exporterLine.parse([], {});
  const agent = agentLine.parse([], {});
  if (aggregator.kind !== "run" || exporter.kind !== "run" || agent.kind !== "run")
    throw new Error("Invalid flags");
  // Only the handlers use the member.
  const [context, metrics, options] = [
    { options: {} },
    createMemberMetrics({ rpcMethods: [], hasProcessMetrics: false }),
    { guards: {}, hasJsonGateway: true, serveConsole: () => undefined },
  ] as unknown as Parameters<typeof createHttpServer>;
  const { server, metricsServer } = createHttpServer(context, metrics, options);
  const files = new NodeFileSystem();
  const guard = { allowedHosts: [], corsOrigins: [] };
  await using pages = await createConsole({ ...({} as ConsoleOptions), client, guard });
  const routes = {
    http: [...(server.listeners("request")[0] as Router).routes, ...pages.router.routes],
    metrics: (metricsServer.listeners("request")[0] as Router).routes,
    aggregator: new AggregatorProcess(aggregator.options, { client, files, logger }).routes,
    rules: ruleRouter(new RuleStore(client), guard).routes,
    exporter: new ExporterProcess(exporter.options, { client, clock: new NodeClock(), logger })
      .routes,
    agent: new Agent(agent.options, client, logger).routes,
  };
  client.close();
  return routes;
}
