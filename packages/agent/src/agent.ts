import { type Client, StoreGuard } from "@quorate/client";
import { ConsulApi, findsOn, notServed } from "@quorate/consul-api";
import { DnsServer } from "@quorate/dns";
import {
  anyone,
  type Call,
  createRouter,
  guardOf,
  healthRoutes,
  HttpError,
  HttpListener,
  type Route,
  route,
} from "@quorate/http";
import { type Logger, messageOf, NodeFileSystem } from "@quorate/platform";
import type { Environment } from "@quorate/program";
import {
  Catalog,
  catalogParts,
  type CheckDefinition,
  followHistory,
  HistoryRecorder,
  LocalNode,
  type NodeDirectory,
} from "@quorate/registry";
import { collectProcessMetrics, type Instruments, MetricRegistry } from "@quorate/telemetry";
import { agentCatalogue } from "./agent-catalogue.ts";
import { createAgentMetrics } from "./agent-metrics.ts";
import { CheckScheduler } from "./check-scheduler.ts";
import { shareDescriptors } from "./descriptors.ts";
import { FileRegistrations } from "./file-registrations.ts";
import { debugConfigOf, ownInstanceOf, type Ports } from "./self-description.ts";
import { serveInstanceSeries } from "./instance-series.ts";
import { serveInstanceStates } from "./instance-states.ts";
import { type MetricsPages, MetricsPort } from "./metrics-port.ts";
import type { AgentOptions } from "./options.ts";
import { Prober } from "./prober.ts";
import { Reporter } from "./reporter.ts";
import { serveScrapeTargets, serveTaggedTargets, stateOf } from "./scrape-targets.ts";
import { SelfExamination } from "./self-examination.ts";
import { tokenOptionsOf } from "./token-options.ts";
import { traceRoutes } from "./traced-routes.ts";

/** What an agent gets from the program that runs it. */
export interface AgentHost {
  /**
   * The result of `openDataDirectory`; needed if the options name a directory. The agent closes it.
   */
  readonly directory?: NodeDirectory | undefined;
  /** Called when the node has left the catalog on request; the agent should be closed then. */
  readonly onLeft?: () => void;
  /** The variables that script checks inherit. @default none */
  readonly environment?: Environment;
}

/** One node's checks, and the catalog over HTTP and DNS. */
export class Agent {
  /** All that it serves over HTTP. */
  readonly routes: readonly Route[];
  readonly #options: AgentOptions;
  readonly #logger: Logger;
  readonly #guard: StoreGuard;
  readonly #catalog: Catalog;
  readonly #local: LocalNode;
  readonly #history: HistoryRecorder;
  readonly #scheduler: CheckScheduler;
  readonly #files: FileRegistrations | undefined;
  readonly #api: ConsulApi;
  readonly #http: HttpListener;
  readonly #metricsPort: MetricsPort;
  readonly #dns: DnsServer;
  readonly #examination: SelfExamination;
  readonly #reporter: Reporter;
  readonly #metrics = new MetricRegistry();
  readonly #instruments: Instruments<typeof agentCatalogue> = this.#metrics.add(agentCatalogue);
  readonly #descriptors = shareDescriptors();
  readonly #closed = new AbortController();
  #ports: Ports = { httpPort: 0, dnsPort: 0 };
  #hasStarted = false;
  /** Why the catalog cannot be served yet. */
  #problem: string | undefined = "This agent has not read the catalog yet.";

  /** @param client - The agent does not close it. @throws For files that cannot be read. */
  constructor(options: AgentOptions, client: Client, logger: Logger, host: AgentHost = {}) {
    const { directory, onLeft = () => undefined } = host;
    if (options.dataDir !== undefined && directory === undefined)
      throw new TypeError("Cannot use dataDir: expected the result of openDataDirectory as well");
    const { node, datacenter, prefix, allowedTargets, configDir } = options;
    const refusalOf = ({ probe }: CheckDefinition): string | undefined =>
      allowedTargets.refusalOf(probe);
    this.#options = options;
    this.#logger = logger;
    this.#guard = new StoreGuard(client, {
      kept: directory && { files: new NodeFileSystem(), directory: directory.path },
      own: { program: "agent", name: node },
    });
    this.#catalog = new Catalog(client, {
      ...options,
      root: `${prefix}catalog/`,
      registryRoot: `${prefix}registry/`,
      isPartial: true,
    });
    this.#local = new LocalNode(this.#catalog, {
      name: node,
      address: options.advertiseAddress,
      meta: options.nodeMeta,
      locality: options.zone === undefined ? undefined : { region: "", zone: options.zone },
      ttlSeconds: Math.ceil(options.nodeTtlMillis / 1_000),
      removeDeadAfterMillis: options.removeDeadAfterMillis,
      directory,
      isAlone: () => this.#reporter.isAlone(),
    });
    this.#files =
      configDir === undefined ? undefined : new FileRegistrations(this.#local, configDir, options);
    this.#history = new HistoryRecorder(client, `${prefix}history/`);
    const { deputy } = this.#local;
    followHistory(this.#catalog, this.#history, {
      name: node,
      deputy,
      signal: this.#closed.signal,
    });
    this.#scheduler = this.#createScheduler(host);
    this.#api = new ConsulApi(this.#local, {
      datacenter,
      root: `${prefix}consul/`,
      ...tokenOptionsOf(options, logger),
      refusalOf,
      reload: () => this.#files?.reload(),
      onLeft,
      debugConfig: () => debugConfigOf(options, this.#ports),
    });
    this.#examination = new SelfExamination({
      prefix,
      local: this.#local,
      api: this.#api,
      isStarting: () => !this.#hasStarted,
      areFilesApplied: () => this.#files?.problem === undefined,
      metricsPortProblem: () => this.#metricsPort.problem,
    });
    this.#reporter = new Reporter(options, client, this.#examination);
    const { tracer } = client.runtime;
    const tables = [this.#api.table, { routes: this.#ownRoutes() }];
    const router = createRouter(tracer ? tables.map((each) => traceRoutes(each, tracer)) : tables, {
      guard: guardOf(options),
      logger,
      notFound: notServed,
    });
    this.routes = router.routes;
    this.#http = new HttpListener(router, logger, options.listenTls);
    this.#limitConnections();
    this.#metricsPort = this.#createMetricsPort();
    this.#dns = this.#createDns();
    collectProcessMetrics(this.#metrics);
    this.#metrics.onCollect(() => this.#collect());
  }

  /**
   * Listens at once, and resolves when the catalog has been read, however long the store is
   * unavailable.
   *
   * @returns The addresses in use.
   * @throws For a missing `--config-dir`, an address for HTTP or DNS that is in use, and a
   *   name that another host has.
   */
  async start(): Promise<{ readonly httpPort: number; readonly dnsPort: number }> {
    this.#guard.start();
    this.#reporter.start();
    try {
      return await this.#start();
    } catch (error) {
      await Promise.all([this.#reporter.fail(error), this.#guard.close()]);
      throw error;
    }
  }

  async #start(): Promise<Ports> {
    const { httpAddress, dnsAddress } = this.#options;
    await this.#files?.read();
    const { port: httpPort } = await this.#http.listen(httpAddress.host, httpAddress.port);
    const { port: dnsPort } = await this.#dns.listen(dnsAddress.host, dnsAddress.port);
    await this.#metricsPort.start();
    this.#ports = { httpPort, dnsPort };
    const { isOwner } = this.#local;
    if (isOwner) void this.#files?.follow(this.#closed.signal);
    await this.#catalog.follow();
    const serve = (): void => {
      this.#catalog.standIn(ownInstanceOf(this.#options, this.#ports));
      this.#problem = undefined;
    };
    // Without a quorum the node cannot register, but the agent can serve the catalog that a member
    // has sent.
    if (this.#catalog.isStale) void this.#api.startReading().then(serve);
    await this.#local.start();
    this.#catalog.standIn(ownInstanceOf(this.#options, this.#ports));
    await this.#api.start();
    serve();
    this.#hasStarted = true;
    // A new directory has adopted the catalog's rows by now, and some may be of deleted files.
    if (isOwner) await this.#files?.reload().catch(() => undefined);
    else void this.#files?.follow(this.#closed.signal);
    return { httpPort, dnsPort };
  }

  /** Applies the service files at once, as `consul reload` does. @throws If one is invalid. */
  async reload(): Promise<void> {
    if (this.#local.isOwner || this.#hasStarted) await this.#files?.reload();
  }

  /**
   * Stops. Unless it is to leave, its instances stay in the catalog, for an agent that starts in
   * time.
   */
  async close(): Promise<void> {
    if (this.#options.leaveOnTerminate === true && this.#hasStarted && !this.#local.isClosed)
      await this.#local.leave().catch((error: unknown) => {
        this.#logger.warn("cannot leave the catalog", { error: messageOf(error) });
      });
    this.#closed.abort();
    this.#api.close();
    await this.#guard.close();
    await Promise.all([
      this.#http.close(),
      this.#metricsPort.close(),
      this.#dns.close(),
      this.#local.close(),
      this.#history.close(),
      this.#reporter.close(),
    ]);
    this.#catalog.close();
    this.#scheduler.close();
  }

  #createScheduler({ environment = {} }: AgentHost): CheckScheduler {
    const none = { byCheckId: new Map(), isComplete: true };
    const { allowedTargets } = this.#options;
    const scripts = () => this.#files?.scripts ?? none;
    return new CheckScheduler(this.#local, {
      prober: new Prober(this.#local, { targets: allowedTargets, scripts, environment }),
      onProbe: (kind, { status, isOwnTrouble }) => {
        if (isOwnTrouble === true) {
          this.#instruments.quorate_agent_skipped_probes_total.add();
          this.#examination.note("skipped-probe");
        } else this.#instruments.quorate_agent_probes_total.with({ kind, status }).add();
      },
    });
  }

  #limitConnections(): void {
    const { httpMaxConnections: total = this.#descriptors.httpConnections } = this.#options;
    const { httpMaxConnectionsPerClient: perClient = Math.ceil(0.75 * total) } = this.#options;
    const { clock } = this.#catalog.client.runtime;
    let loggedMillis = -Infinity;
    const connections = this.#http.limitConnections({
      total,
      perClient,
      onDropped: (outcome, client) => {
        this.#instruments.quorate_agent_http_dropped_connections_total.with({ outcome }).add();
        this.#examination.note("dropped-connection");
        if (clock.monotonicMillis() < loggedMillis + 10_000) return;
        loggedMillis = clock.monotonicMillis();
        this.#logger.warn("too many HTTP connections", { outcome, client, total, perClient });
      },
    });
    this.#metrics.onCollect(() =>
      this.#instruments.quorate_agent_http_connections.set(connections.count),
    );
  }

  #createMetricsPort(): MetricsPort {
    const metrics = createAgentMetrics(this.#metrics);
    const readerOf = async ({ request }: Call) => {
      if (this.#problem !== undefined) throw new HttpError(503, this.#problem);
      // The problem's own text may quote the store's addresses.
      if (this.#api.problem !== undefined)
        throw new HttpError(503, "This agent cannot check permissions; see its log.");
      return await this.#api.scraperOf(request, false);
    };
    const pages: MetricsPages = {
      metrics: async (call) => metrics(call, await this.#api.scraperOf(call.request, false)),
      instances: async (call) => serveInstanceStates(this.#catalog, call, await readerOf(call)),
      targets: async (call) => {
        const caller = await readerOf(call);
        // What this host's programs may read without a token is not meant for the network.
        const isStranger = caller.user === "" || caller.token === this.#api.anonymous.token;
        await serveTaggedTargets(this.#catalog, call, isStranger ? undefined : caller);
      },
    };
    return new MetricsPort(this.#options, pages, this.#logger);
  }

  #createDns(): DnsServer {
    const { node, datacenter, dnsZone, dnsTtlMillis, dnsOnlyPassing } = this.#options;
    return new DnsServer(this.#catalog, {
      node,
      datacenter,
      zone: dnsZone.replace(/\.?$/, "."),
      ttlSeconds: Math.ceil(dnsTtlMillis / 1_000),
      isOnlyPassing: dnsOnlyPassing,
      preferredZone: this.#options.dnsOwnZoneFirst === true ? this.#options.zone : undefined,
      maxAddresses: this.#options.dnsMaxAddresses,
      recursors: this.#options.recursors,
      maxConnections: this.#descriptors.dnsConnections,
      maxForwardedQueries: this.#descriptors.forwardedQueries,
      problem: () => this.#problem ?? this.#api.problem,
      mayRead: (key) => this.#api.dns.may("read", key),
      showsMetadata: (name) => this.#api.anonymous.can("read", "node", name),
      nodeFilter: () => {
        const { dns } = this.#api;
        return { id: dns.identity, has: (name) => findsOn(dns, name) };
      },
      onResponse: (rcode) =>
        this.#instruments.quorate_agent_dns_responses_total.with({ rcode }).add(),
      onShortfall: (kind) => this.#examination.note(kind),
      logger: this.#logger,
    });
  }

  #ownRoutes(): readonly Route[] {
    const metrics = createAgentMetrics(this.#metrics);
    return [
      route({
        methods: "any",
        path: "/metrics",
        access: anyone,
        handle: async (call) => metrics(call, await this.#api.scraperOf(call.request, true)),
      }),
      route({
        methods: ["GET"],
        path: "/sd",
        access: this.#api.access,
        handle: (call, caller) => {
          if (this.#problem !== undefined) throw new HttpError(503, this.#problem);
          return serveScrapeTargets(this.#catalog, call, caller);
        },
      }),
      route({
        methods: ["GET"],
        path: "/metrics/instances",
        access: this.#api.access,
        handle: (call, caller) => {
          if (this.#problem !== undefined) throw new HttpError(503, this.#problem);
          return serveInstanceSeries(this.#catalog, call, caller);
        },
      }),
      ...healthRoutes(
        () =>
          this.#guard.problem ??
          this.#api.problem ??
          this.#problem ??
          this.#catalog.problem ??
          this.#local.problem,
      ),
    ];
  }

  #collect(): void {
    const { quorate_agent_instances: instances, quorate_agent_protected_instances: kept } =
      this.#instruments;
    instances.clear();
    kept.clear();
    for (const each of this.#catalog.loaded.services()) {
      const service = each.instances[0]?.definition.service.toLowerCase() ?? "";
      if (!this.#catalog.has(catalogParts.service(service))) continue;
      // Zeros, too: an alert needs a series for a service that has no healthy instance.
      for (const state of agentCatalogue.quorate_agent_instances.labels.state)
        instances.with({ service, state }).set(0);
      for (const instance of each.instances)
        instances.with({ service, state: stateOf(instance) }).shift(1);
      kept.with({ service }).set(each.protected.size);
    }
    this.#instruments.quorate_agent_catalog_whole.set(Number(this.#catalog.isWhole));
    for (const [kind, value] of this.#guard.conflicts)
      this.#instruments.quorate_agent_store_conflict.with({ kind }).set(value);
    this.#instruments.quorate_agent_catalog_age_seconds.set(this.#catalog.ageMillis / 1_000);
    this.#instruments.quorate_agent_catalog_invalid_rows.set(this.#catalog.invalid.size);
    this.#instruments.quorate_agent_service_files_applied.set(
      this.#files?.problem === undefined ? 1 : 0,
    );
    this.#instruments.quorate_agent_unsynced_registrations.set(this.#local.unsyncedCount);
    this.#instruments.quorate_agent_history_unsaved.set(this.#history.unsavedCount);
    this.#instruments.quorate_agent_history_dropped_changes.set(this.#history.droppedCount);
    this.#instruments.quorate_agent_blocking_queries.set(this.#api.waitingQueries);
  }
}
