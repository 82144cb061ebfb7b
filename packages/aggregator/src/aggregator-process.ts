import { readFile } from "node:fs/promises";
import type { ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { pipeline as pipe } from "node:stream/promises";
import type { ConnectionOptions } from "node:tls";
import { type Client, EtcdError } from "@quorate/client";
import { collectProcessMetrics, createMetricsHandler, MetricRegistry } from "@quorate/telemetry";
import {
  anyone,
  guardOf,
  HttpError,
  HttpListener,
  respondWithText,
  type Route,
  route,
  type RouteTable,
  healthRoutes,
} from "@quorate/http";
import { aggregationRuleRoutes } from "@quorate/operations/api";
import { layoutWarnings } from "@quorate/operations/rules";
import { type FileSystem, type Logger } from "@quorate/platform";
import { Matcher, ruleRoutes, RuleStore, type RuleView } from "@quorate/rule-store";
import type { RuleSet } from "@quorate/rules";
import { presencePrefix } from "@quorate/placement/internal";
import { createApp } from "@quorate/http/express";
import { PlacementStore, shardSetPrefix, createTicket, shardSetWriter } from "@quorate/placement";
import type { TransferredState } from "./storage/saved-state.ts";
import { aggregatorCatalogue } from "./aggregator-metrics.ts";
import { collectMetrics } from "./collect-metrics.ts";
import type { ProgramOptions } from "./options.ts";
import { InputHandler } from "./input/input-handler.ts";
import { OtlpGrpcListener } from "./input/otlp-grpc-listener.ts";
import { SenderCredentials } from "./input/sender-credentials.ts";
import { SeriesTaps } from "./input/series-taps.ts";
import { StatsdListener } from "./input/statsd-listener.ts";
import { LayoutWatch } from "./remote-write/layout-watch.ts";
import { newest, policyWarnings } from "./remote-write/policy-warnings.ts";
import { latestContentType, renderLatest } from "./remote-write/render-latest.ts";
import { RemoteWriter } from "./remote-write/remote-writer.ts";
import { placementRoutes } from "./placement/http/placement-api.ts";
import type { Pipeline } from "./pipeline/pipeline.ts";
import { keepPresent } from "./replica/presence.ts";
import { Replica } from "./replica/replica.ts";
import type { ResultReceiver } from "./replica/shard-set.ts";
import {
  askToResign,
  encodeTransfer,
  fetchState,
  parseTotalsQuery,
  statePath,
  totalsPath,
  transferSilenceMillis,
} from "./storage/state-transfer.ts";
import { Status } from "./status.ts";
import { statusFor } from "./status-access.ts";

export interface ProcessDependencies {
  /** The connection to etcd or Quorate. The caller must close it. */
  readonly client: Client;
  readonly files: FileSystem;
  readonly logger: Logger;
  /**
   * Whether to run a warm-up of half a second before becoming ready, so that V8 compiles the hot code.
   * @default false
   */
  readonly warmsUp?: boolean;
}

/** The stand-in receiver when results are only scraped. It accepts every flush, so that none stays queued. */
const nobody: ResultReceiver = { name: "nobody", send: () => Promise.resolve() };

const notFound =
  "There is nothing here, expected /status, /results, /metrics, /livez, /readyz, POST /resign, " +
  "samples at /api/v1/write, or rules at /api/v1/rules/namespaces and /r2/v1/namespaces";

/** One aggregator instance with its HTTP server, as `quorate-aggregator` runs it. */
export class AggregatorProcess {
  /** All HTTP routes that the process serves. */
  readonly routes: readonly Route[];
  readonly #options: ProgramOptions;
  readonly #dependencies: ProcessDependencies;
  readonly #listener: HttpListener;
  readonly #registry = new MetricRegistry();
  readonly #writers: readonly RemoteWriter[];
  readonly #matcher: Matcher;
  readonly #replica: Replica;
  readonly #statsd: StatsdListener | undefined;
  readonly #otlpGrpc: OtlpGrpcListener | undefined;
  readonly #status: Status;
  readonly #credentials: SenderCredentials;
  readonly #taps: SeriesTaps;
  readonly #layout: LayoutWatch;
  #ruleSets: readonly RuleSet[] | undefined;
  readonly #closed = new AbortController();
  #present: Promise<void> | undefined;
  #warnings: readonly string[] = [];

  constructor(options: ProgramOptions, dependencies: ProcessDependencies) {
    const { client, logger } = dependencies;
    const { clock, timers, random, tracer } = client.runtime;
    this.#options = options;
    this.#credentials = new SenderCredentials(options, { clock, logger });
    this.#dependencies = dependencies;
    this.#taps = new SeriesTaps(timers);
    this.#statsd =
      options.statsd &&
      new StatsdListener(
        { ...options.statsd, mappingFile: options.statsdMappingFile },
        {
          clock,
          timers,
          logger,
          ingest: async (input) => {
            await this.#replica.write(input);
          },
        },
      );
    this.#writers = options.receivers.map(
      (receiver) =>
        new RemoteWriter(receiver, {
          clock,
          timers,
          random,
          logger,
          tenants: () => inputs.tenants,
        }),
    );
    this.#layout = new LayoutWatch(options, { clock, timers, onChange: () => this.#warn() });
    this.#matcher = new Matcher(client, { onChange: (view) => this.#onRules(view) });
    this.#replica = new Replica(options, {
      ...dependencies,
      matcher: this.#matcher,
      taps: this.#taps,
      expectsDisorder: () => inputs.expectsDisorder,
      fetchState: (url, signal) => this.#fetchState(url, statePath, signal),
      fetchTotals: (url, { windowMillis, afterMillis, onlyDigests }, signal) =>
        this.#fetchState(
          url,
          `${totalsPath}?window=${windowMillis}&after=${afterMillis}${onlyDigests === true ? "&digests" : ""}`,
          signal,
        ),
      askToResign: async (url, signal) => {
        const ticket = await createTicket(client, this.#shardSetPrefix(), { signal });
        await askToResign(url, signal, ticket, await this.#replicaTls());
      },
      receivers: this.#writers.length === 0 ? [nobody] : this.#writers,
    });
    const sources = {
      clock,
      replica: this.#replica,
      matcher: this.#matcher,
      layout: this.#layout,
      writers: this.#writers,
    };
    this.#status = new Status(options, sources);
    const instruments = this.#registry.add(aggregatorCatalogue);
    collectProcessMetrics(this.#registry);
    this.#registry.onCollect(() =>
      collectMetrics(instruments, { ...sources, status: this.#status, statsd: this.#statsd }),
    );
    const inputs = new InputHandler(options, {
      clock,
      logger,
      tracer,
      credentials: this.#credentials,
      write: (input) => this.#replica.write(input),
      onPrometheus: (host, path) => this.#layout.noteRequest(host, path),
      onDelayed: (source) =>
        instruments.quorate_aggregator_delayed_requests_total.with({ source }).add(),
    });
    this.#otlpGrpc =
      options.otlpGrpcAddress &&
      new OtlpGrpcListener(options.otlpGrpcAddress, options.listenTls, {
        clock,
        logger,
        tracer,
        credentials: this.#credentials,
        accept: (input) => inputs.accept(input),
      });
    const tables = [
      this.#ownRoutes(),
      ruleRoutes(new RuleStore(client)),
      aggregationRuleRoutes(new RuleStore(client), { settings: options }),
      placementRoutes(new PlacementStore(client, { prefix: options.prefix })),
    ];
    const hot = { routes: inputs.routes() };
    const router = createApp(tables, { guard: guardOf(options), logger, notFound, hot });
    this.routes = router.routes;
    this.#listener = new HttpListener(router, logger, options.listenTls);
  }

  /**
   * Starts listening. Samples are accepted once the state is restored and the rules are read from etcd
   * or Quorate; until then, senders are asked to retry.
   *
   * @returns The URL at which the instance can be reached.
   */
  async start(): Promise<string> {
    const { listenHost, listenPort, advertiseUrl, endpoints, id, prefix } = this.#options;
    const address = await this.#listener.listen(listenHost, listenPort);
    const url = advertiseUrl ?? urlOf(this.#listener.scheme, address);
    await this.#otlpGrpc?.start();
    this.#warn();
    const { client, logger } = this.#dependencies;
    const entry = { key: presencePrefix(prefix) + id, value: JSON.stringify({ id, url }) };
    this.#present = keepPresent(client, entry, this.#closed.signal).catch((error: unknown) =>
      logger.warn("Cannot register this instance for the doctor", { reason: String(error) }),
    );
    // Logged beforehand, because the next step waits for as long as etcd or Quorate is unreachable.
    logger.info("Reading the rules in the store", { endpoints });
    await this.#replica.start(url);
    await this.#statsd?.start();
    return url;
  }

  /** Resigns as leader, stops listening, and keeps the state for the next start. */
  async close(): Promise<void> {
    this.#closed.abort();
    this.#taps.close();
    this.#layout.close();
    await this.#statsd?.close();
    await this.#otlpGrpc?.close();
    await this.#replica.close();
    this.#matcher.close();
    await this.#listener.close();
    await this.#present;
  }

  #onRules({ ruleSets }: RuleView): void {
    this.#replica.onRules();
    this.#ruleSets = [...ruleSets.values()].map(({ rules }) => rules.ruleSet);
    this.#warn();
  }

  /** Updates the warnings about rules, receivers and senders, and logs the new ones. */
  #warn(): void {
    const ruleSets = this.#ruleSets;
    const rules = (ruleSets ?? []).flatMap(({ tombstoned, aggregationRules = [] }) =>
      tombstoned ? [] : newest(aggregationRules),
    );
    const byMessage = {
      "Rules and receivers have different storage policies":
        ruleSets === undefined ? [] : policyWarnings(ruleSets, this.#options),
      "Receivers do not get the right series": layoutWarnings(this.#layout.status, rules),
    };
    const before = new Set(this.#warnings);
    this.#warnings = Object.values(byMessage).flat();
    for (const [message, problems] of Object.entries(byMessage))
      for (const problem of problems)
        if (!before.has(problem)) this.#dependencies.logger.warn(message, { problem });
  }

  #ownRoutes(): RouteTable {
    const { client } = this.#dependencies;
    const serveMetrics = createMetricsHandler(this.#registry);
    const writer = shardSetWriter(client, () => this.#shardSetPrefix());
    const get = (path: string, handle: (response: ServerResponse) => Promise<void> | void): Route =>
      route({ methods: ["GET"], path, access: anyone, handle: ({ response }) => handle(response) });
    const routes = [
      ...healthRoutes(() => (this.#replica.isReady ? undefined : this.#status.state())),
      route({
        methods: "any",
        path: "/metrics",
        access: anyone,
        handle: ({ request, response }) => serveMetrics(request, response),
      }),
      route({
        methods: ["GET"],
        path: "/status",
        access: anyone,
        handle: async ({ request, response }) => {
          const status = await this.#status.report(this.#warnings);
          const { isStoreSilent } = this.#replica;
          const { timers } = client.runtime;
          const access = { writer, senders: this.#credentials, isStoreSilent, timers };
          respondWithJson(response, 200, await statusFor(request, status, access));
        },
      }),
      get("/health", (response) => respondWithJson(response, 200, { state: "OK" })),
      get("/ready", (response) => {
        const { isReady } = this.#replica;
        respondWithJson(response, isReady ? 200 : 503, { ready: isReady });
      }),
      route({
        methods: ["GET"],
        path: "/results",
        access: this.#credentials,
        handle: ({ request, response }) => {
          const tenant = String(request.headers["x-scope-orgid"] ?? "");
          response.writeHead(200, { "content-type": latestContentType });
          const latest = this.#replica.pipeline?.latest ?? [];
          return pipe(renderLatest(latest, client.runtime.timers, tenant), response);
        },
      }),
      this.#taps.route(this.#credentials),
      route({
        methods: ["POST"],
        path: "/resign",
        access: writer,
        handle: async ({ response }) => {
          await this.#replica.shardSet?.resign();
          respondWithJson(response, 200, { state: "OK" });
        },
      }),
      route({
        methods: ["GET"],
        path: statePath,
        access: writer,
        handle: ({ response }) => this.#serveState(response, (pipeline) => pipeline.state()),
      }),
      route({
        methods: ["GET"],
        path: totalsPath,
        access: writer,
        handle: ({ response, query }) => {
          const { windowMillis, afterMillis } = parseTotalsQuery(query);
          return this.#serveState(response, ({ totals }) =>
            totals.serve(windowMillis, afterMillis, query.has("digests")),
          );
        },
      }),
    ];
    return {
      routes,
      describe: (error) =>
        error instanceof EtcdError
          ? new HttpError(503, `The request to the store failed: ${error.message}`)
          : undefined,
      respondWithError: (response, { status, message }) =>
        respondWithJson(response, status, { error: message }),
    };
  }

  #shardSetPrefix(): string {
    return shardSetPrefix(this.#options.prefix, this.#replica.shardSetNumber ?? 0);
  }

  async #serveState(
    response: ServerResponse,
    partsOf: (pipeline: Pipeline) => AsyncIterable<TransferredState>,
  ): Promise<void> {
    const { pipeline } = this.#replica;
    if (pipeline?.isReady !== true) throw new HttpError(503, "this instance is starting");
    // No window is closed while the state is being read, so a replica that stops reading is
    // disconnected.
    response.setTimeout(transferSilenceMillis, () => response.destroy());
    response.writeHead(200, { "content-type": "application/octet-stream" });
    await pipe(encodeTransfer(partsOf(pipeline)), response);
  }

  async *#fetchState(
    url: string,
    path: string,
    signal: AbortSignal,
  ): AsyncGenerator<TransferredState> {
    const { client } = this.#dependencies;
    const ticket = await createTicket(client, this.#shardSetPrefix(), { signal });
    yield* fetchState(url, signal, ticket, await this.#replicaTls(), path);
  }

  /**
   * The TLS options for requests to other replicas. Their certificates may come from the CAs of
   * `--cacert`, or from those of `--tls-client-ca-file` or else of Node.
   */
  async #replicaTls(): Promise<readonly ConnectionOptions[]> {
    const { caFile } = this.#options;
    const own = this.#listener.peerTls ?? {};
    // The file is read each time, since it may be replaced. If it is missing meanwhile, the other CAs remain.
    const ca = caFile && (await readFile(caFile).catch(() => undefined));
    return ca ? [{ ...own, ca, allowPartialTrustChain: true }, own] : [own];
  }
}

function urlOf(scheme: string, address: AddressInfo): string {
  const host = address.family === "IPv6" ? `[${address.address}]` : address.address;
  return `${scheme}://${host}:${address.port}`;
}

function respondWithJson(response: ServerResponse, status: number, value: unknown): void {
  respondWithText(response, status, `${JSON.stringify(value, null, 2)}\n`, "application/json");
}
