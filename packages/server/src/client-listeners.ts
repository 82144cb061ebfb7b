/** The ports for clients, and the servers behind them. */
import {
  type GrpcJsServer,
  Http2RpcServer,
  type PortServer,
  type PortServerDependencies,
  type RefusedReason,
  type RpcMethod,
} from "@quorate/grpc";
import { plainSettings, RefusalLog } from "@quorate/platform";
import type { ServerOptions } from "./config/options.ts";
import { ConsoleProcess } from "./console-process.ts";
import { noteHandshakeDelay } from "./handshake-delay.ts";
import { HeldConnections } from "./held-connections.ts";
import { apiGuardsOf, consoleGuardOf } from "./host-guard.ts";
import { createHttpServer } from "./http.ts";
import { openPorts } from "./listen-address.ts";
import { LastHour, readingOf } from "./node/last-hour.ts";
import { reportOverload } from "./node/overload-metrics.ts";
import { logSlowCalls } from "./node/slow-calls.ts";
import type { NodeRuntime } from "./node/node-runtime.ts";
import { EmbeddedClient } from "./services/embedded/embedded-client.ts";
import { createMethods } from "./services/methods.ts";
import { OpenStreams } from "./services/open-streams.ts";
import type { ServiceContext } from "./services/service-context.ts";
import { traceMethod } from "./tracing/trace-method.ts";

type ClientServer = Http2RpcServer | GrpcJsServer;

/** How long calls may take to finish when the server closes. */
const drainMillis = 5_000;

/**
 * Serves gRPC and HTTP on the client ports, and metrics and health on the metrics ports. HTTP is
 * available from the start, so that health checks work; gRPC waits until the member has joined its
 * cluster.
 */
export interface ClientListeners {
  readonly clientUrls: readonly string[];
  stopListening(): void;
  close(): Promise<void>;
}

/** Listens on all URLs. @throws ListenError for one that cannot be used. */
export async function openClientListeners(
  context: ServiceContext,
  options: ServerOptions,
  runtime: NodeRuntime,
): Promise<ClientListeners> {
  const streams = new OpenStreams(context);
  const { tracing } = runtime;
  const { member } = context;
  const onDelay = (millis: number): void => member.saturation.note(millis);
  const ports: PortServer[] = [];
  const methods = createMethods(context, streams)
    .map((method) => noteHandshakeDelay(method, ports, onDelay))
    .map((method) => (tracing === undefined ? method : traceMethod(tracing, method)));
  const rpc = await createRpcServer(methods, options, { ...runtime, onDelay });
  const held = new HeldConnections(rpc, runtime.timers);
  const { hasConsole, clientTls: tls, dataDirectory } = options.member;
  const guard = consoleGuardOf(options.member);
  const pages = new ConsoleProcess({ ...runtime, rpc: held, guard, tls, dataDirectory });
  const { instruments, registry } = runtime.metrics;
  const lastHour = new LastHour(
    () =>
      readingOf(instruments, member.isRestoring ? undefined : member.state.store.backend.sizeBytes),
    runtime,
  );
  const http = createHttpServer(context, runtime.metrics, {
    ...options.member,
    guards: apiGuardsOf(options.member),
    maxRequestBytes: maxRequestBytesOf(options),
    settings: plainSettings({ ...options.cluster, ...options.member }),
    client: new EmbeddedClient(methods, context.logger),
    lastHour,
    recoveryRoutes: runtime.host?.routes,
    serveConsole: hasConsole === true ? pages.handle.bind(pages) : undefined,
  });
  registry.onCollect(() => {
    instruments.quorate_grpc_connections.set(rpc.connectionCount);
    instruments.quorate_watch_buffered_bytes.set(streams.watchBufferedBytes);
  });
  reportOverload(runtime.metrics, context);
  const onRefused = createRefusalListener(runtime);
  const { certificates, maxConnections } = runtime;
  member.saturation.shedConnections = () => held.shed();
  if (member.hasJoined) held.open();
  else void member.joined.then(() => held.open());
  const listen = (
    urls: readonly string[],
    handlers: PortServerDependencies,
  ): Promise<readonly string[]> =>
    openPorts(urls, { certificates, maxConnections }, { ...handlers, onRefused }, ports);
  let clientUrls: readonly string[];
  try {
    const { listenClientUrls, listenClientHttpUrls = [], listenMetricsUrls } = options.member;
    const isShared = listenClientHttpUrls.length === 0;
    const { server, metricsServer } = http;
    const shared = isShared ? { rpc: held, http: server } : { rpc: held };
    clientUrls = await listen(listenClientUrls, shared);
    await listen(listenClientHttpUrls, { http: server });
    await listen(listenMetricsUrls, { http: metricsServer });
  } catch (error) {
    lastHour.close();
    await Promise.all(ports.map((port) => port.close()));
    throw error;
  }
  return {
    clientUrls,
    stopListening: () => {
      for (const port of ports) port.stopListening();
    },
    close: async () => {
      lastHour.close();
      await pages.close();
      http.sockets?.close();
      streams.close();
      context.slices.stop();
      await rpc.close(drainMillis);
      http.server.closeAllConnections();
      http.metricsServer.closeAllConnections();
      await Promise.all(ports.map((port) => port.close()));
    },
  };
}

/** Counts refused connections. Logs TLS problems and reaching the limit, at a bounded rate. */
function createRefusalListener({
  clock,
  logger,
  metrics: { instruments, refusedClients },
  maxConnections,
}: NodeRuntime): (reason: RefusedReason, peer: string, tlsProblem?: string) => void {
  const refusals = new RefusalLog({ clock, logger });
  let silentUntilMillis = 0;
  return (reason, peer, tlsProblem) => {
    instruments.quorate_connections_refused_total.with({ reason }).add();
    if (tlsProblem !== undefined) {
      refusals.add(peer, tlsProblem);
      refusedClients.addHandshake(peer);
    }
    const now = clock.monotonicMillis();
    if (reason !== "connection-cap" || now < silentUntilMillis) return;
    silentUntilMillis = now + 60_000;
    logger.warn("refusing clients: a listener has reached its limit of connections", {
      connectionsMax: maxConnections,
    });
  };
}

async function createRpcServer(
  methods: readonly RpcMethod[],
  options: ServerOptions,
  { metrics, clock, logger, onDelay }: NodeRuntime & { readonly onDelay: (millis: number) => void },
): Promise<ClientServer> {
  const { member } = options;
  // Load grpc-js only if it is selected.
  const Transport =
    member.grpcTransport === "native"
      ? Http2RpcServer
      : (await import("./grpc-js-server.ts")).GrpcJsServer;
  const rpc = new Transport(
    {
      maxRequestBytes: maxRequestBytesOf(options),
      maxConcurrentStreams: member.concurrentStreamsMax,
      minPingIntervalMillis: member.keepaliveMinMillis,
      keepaliveTimeMillis: member.keepaliveIntervalMillis,
      keepaliveTimeoutMillis: member.keepaliveTimeoutMillis,
    },
    {
      observer: logSlowCalls(metrics.rpcObserver, member.warningRequestMillis, { clock, logger }),
      onDelay,
      onHandlerError: (path, error) => {
        metrics.instruments.quorate_handler_errors_total.add();
        logger.error("request handler failed", { method: path, error: String(error) });
      },
    },
  );
  for (const method of methods) rpc.addMethod(method);
  return rpc;
}

/** The transport takes somewhat more than the log, so that a larger request gets etcd's error. */
function maxRequestBytesOf({ cluster }: ServerOptions): number {
  return cluster.requestBytesMax + 512 * 1024;
}
