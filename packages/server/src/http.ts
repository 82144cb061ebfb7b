/** The HTTP/1.1 server of a member: health, version, metrics. */
import type { RequestListener, Server } from "node:http";
import { AlarmType } from "@quorate/api";
import { createMetricsHandler } from "@quorate/telemetry";
import {
  createDirectoryGateway,
  createGateway,
  createJsonGateway,
  jsonPrefixes,
  JsonSockets,
  type AlarmName,
  type MemberHealth,
} from "@quorate/gateway";
import type { RouteTable } from "@quorate/http";
import type { Member } from "@quorate/member";
import type { PlainSettings } from "@quorate/platform";
import type { ApiGuards } from "./host-guard.ts";
import { debugVariables } from "./node/debug-variables.ts";
import type { LastHour } from "./node/last-hour.ts";
import type { NodeMetrics } from "./node/node-metrics.ts";
import type { EmbeddedClient } from "./services/embedded/embedded-client.ts";
import type { ServiceContext } from "./services/service-context.ts";
import { failureError } from "./services/status.ts";
import { protocolVersion } from "./version.ts";

// An import of this module would load all of `fetch` too.
const { createServer } = process.getBuiltinModule("node:http");

/** Settings of the HTTP server, and the client that its JSON gateway calls. */
export interface HttpOptions {
  readonly guards: ApiGuards;
  readonly hasJsonGateway?: boolean;
  readonly hasV2Api?: boolean;
  readonly maxRequestBytes: number;
  readonly client: EmbeddedClient;
  /** Shown in `/debug/vars`, for `quoratectl doctor --bundle`. @default none */
  readonly settings?: PlainSettings;
  readonly lastHour: LastHour;
  /** Serves `/console/`. @default there is no console */
  readonly serveConsole?: RequestListener | undefined;
  /** @default none, as without `--join` */
  readonly recoveryRoutes?: RouteTable | undefined;
}

/** The server, and the WebSockets that its clients have opened. */
export interface HttpServer {
  readonly server: Server;
  /** Metrics and health only: its ports are often open to those who have no certificate. */
  readonly metricsServer: Server;
  readonly sockets: JsonSockets | undefined;
}

/** Creates the server. It does not listen itself: `PortServer` passes connections to it. */
export function createHttpServer(
  { member, logger, options }: ServiceContext,
  metrics: NodeMetrics,
  {
    guards,
    hasJsonGateway = false,
    hasV2Api = true,
    maxRequestBytes,
    client,
    lastHour,
    serveConsole,
    recoveryRoutes,
    settings: shownSettings,
  }: HttpOptions,
): HttpServer {
  const { registry, instruments } = metrics;
  const calls = { client, maxRequestBytes, maxTxnOps: options.transactionOperationsMax, logger };
  const jsonGateway = createJsonGateway(calls);
  const healthTimeoutMillis = 5_000 + 2 * options.electionTimeoutMillis;
  const settings = { ...guards.clients, healthTimeoutMillis };
  const monitoring = {
    health: healthOf(member),
    metrics: createMetricsHandler(registry, {
      scrapes: instruments.promhttp_metric_handler_requests_total,
      inFlight: instruments.promhttp_metric_handler_requests_in_flight,
      sliceSeconds: instruments.quorate_scrape_duration_seconds,
    }),
    instruments,
    logger,
  };
  const gateway = createGateway(settings, {
    ...monitoring,
    versions: () => ({
      server: protocolVersion,
      cluster: member.state.clusterVersion,
      storage: member.state.clusterVersion,
    }),
    variables: () => ({ ...debugVariables(member), "quorate.settings": shownSettings }),
    lastHour: () => lastHour.report(),
    ...(serveConsole !== undefined && { console: serveConsole }),
    tables: recoveryRoutes === undefined ? [] : [recoveryRoutes],
    mounts: hasJsonGateway
      ? [
          ...jsonPrefixes.map((prefix) => ({ prefix, handle: jsonGateway })),
          ...(hasV2Api ? [{ prefix: "/v2/", handle: createDirectoryGateway(calls) }] : []),
        ]
      : [],
  });
  // The body of a watch may stay open for as long as its client likes.
  const server = createServer({ headersTimeout: 10_000, requestTimeout: 0 }, gateway);
  const sockets = hasJsonGateway
    ? new JsonSockets(server, { ...guards.clients, ...calls })
    : undefined;
  const metricsServer = createServer(
    { headersTimeout: 10_000 },
    createGateway({ ...guards.metrics, healthTimeoutMillis }, monitoring),
  );
  return { server, metricsServer, sockets };
}

function healthOf(member: Member): MemberHealth {
  return {
    alarms: () => member.state.alarms.list().map(({ alarm }) => alarmNames[alarm] ?? "UNKNOWN"),
    hasLeader: () => member.leader !== undefined,
    isLearner: () => member.isLearner,
    hasJoined: () => member.hasJoined,
    serializableRead: () =>
      new Promise((resolve, reject) => {
        // Reads as a request does. If the database is broken, this throws and the promise rejects.
        if (member.isRestoring) reject(failureError("timeout"));
        else resolve(void member.state.get("\0health"));
      }),
    linearizableRead: () =>
      new Promise((resolve, reject) => {
        member.readIndex((failure) => {
          if (failure !== undefined) reject(failureError(failure));
          else if (member.hasJoined) resolve();
          else reject(new Error("this member has not caught up with its cluster"));
        });
      }),
  };
}

const alarmNames: Readonly<Record<number, AlarmName>> = {
  [AlarmType.NOSPACE]: "NOSPACE",
  [AlarmType.CORRUPT]: "CORRUPT",
};
