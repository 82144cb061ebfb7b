import type { ServerResponse } from "node:http";
import { pipeline as pipe } from "node:stream/promises";
import { programReporter, type StoreGuard } from "@quorate/client";
import { versionText } from "@quorate/program";
import { collectProcessMetrics, MetricRegistry } from "@quorate/telemetry";
import { anyone, HttpError, HttpListener, type Route, route } from "@quorate/http";
import { layoutWarnings } from "@quorate/operations";
import { Matcher, RuleStore, type RuleView } from "@quorate/rule-store";
import type { RuleSet } from "@quorate/rules";
import { presencePrefix, shardSetPrefix, shardSetWriter } from "@quorate/placement";
import { aggregatorCatalogue } from "./aggregator-metrics.ts";
import { roomOfProcess } from "./capacity.ts";
import { collectMetrics } from "./collect-metrics.ts";
import { collectCountMetrics } from "./count-metrics.ts";
import { leadingLabelOf } from "./counts/collector.ts";
import { Counting } from "./counts/counting.ts";
import { harmToReceivers } from "./counts/explosion-responder.ts";
import { knownTypeOf } from "./counts/known-type.ts";
import type { ProgramOptions } from "./options.ts";
import { Inputs } from "./input/inputs.ts";
import { sendersOrTicket, trustedWriter } from "./input/sender-credentials.ts";
import {
  guardStore,
  instanceTls,
  listen,
  otherEntrances,
  type ProcessDependencies,
  processRouter,
  respondWithJson,
} from "./process-parts.ts";
import { LayoutWatch } from "./remote-write/layout-watch.ts";
import { newest, policyWarnings } from "./remote-write/policy-warnings.ts";
import { latestContentType, renderLatest } from "./remote-write/render-latest.ts";
import { RemoteWriter } from "./remote-write/remote-writer.ts";
import { WriteUrls } from "./remote-write/write-urls.ts";
import type { ResultReceiver } from "./replication/delivery.ts";
import { httpPeers, peerAccess, peerRoutes } from "./replication/http-peers.ts";
import type { StateQuery } from "./replication/peers.ts";
import { keepPresent } from "./replication/presence.ts";
import { Replica } from "./replication/replica.ts";
import { SavingsWatch } from "./savings/savings-watch.ts";
import { KeptFields } from "./storage/kept-fields.ts";
import {
  encodeTransfer,
  lastFlushPath,
  parseWindowQuery,
  placesPath,
  statePath,
  transferSilenceMillis,
} from "./storage/state-transfer.ts";
import { Status } from "./status.ts";
import { statusFor } from "./status-access.ts";

/**
 * The stand-in receiver when results are only scraped. It accepts every flush, so that none stays
 * queued.
 */
const nobody: ResultReceiver = { name: "nobody", send: () => Promise.resolve() };

const notFound =
  "There is nothing here, expected /status, /results, /metrics, /livez, /readyz, POST /resign, " +
  "samples at /api/v1/write, or rules at /api/v1/rules/namespaces and /r2/v1/namespaces";

/** One aggregator instance with its HTTP server, as `quorate-aggregator` runs it. */
export class AggregatorProcess {
  /** All HTTP routes that the process serves. */
  readonly routes: readonly Route[];
  readonly registry: MetricRegistry = new MetricRegistry();
  readonly counting: Counting;
  readonly storeGuard: StoreGuard;
  readonly #options: ProgramOptions;
  readonly #dependencies: ProcessDependencies;
  readonly #listener: HttpListener;
  readonly #writers: readonly RemoteWriter[];
  readonly #matcher: Matcher;
  readonly #replica: Replica;
  readonly #inputs: Inputs;
  readonly #status: Status;
  readonly #layout: LayoutWatch;
  readonly #savings: SavingsWatch;
  #ruleSets: readonly RuleSet[] | undefined;
  readonly #closed = new AbortController();
  #present: Promise<void> | undefined;
  #countingSavings: Promise<void> | undefined;
  #warnings: readonly string[] = [];

  constructor(options: ProgramOptions, dependencies: ProcessDependencies) {
    const { client, logger } = dependencies;
    const { clock, timers, random } = client.runtime;
    this.#options = options;
    this.#dependencies = dependencies;
    this.storeGuard = guardStore(dependencies, options, options.dataDirectory);
    const instruments = this.registry.add(aggregatorCatalogue);
    this.registry.onCollect(() => {
      for (const [kind, value] of this.storeGuard.conflicts)
        instruments.quorate_aggregator_store_conflict.with({ kind }).set(value);
      const isRejected = dependencies.rulesFile?.problem !== undefined;
      instruments.quorate_aggregator_rules_file_rejected.set(Number(isRejected));
    });
    const urls = new WriteUrls(client, options.prefix, this.#closed.signal);
    const inputs = new Inputs(options, {
      ...dependencies,
      write: (input, inspect) => this.#replica.write(input, inspect),
      onPrometheus: (url) => urls.note(url),
      onDelayed: (source) =>
        instruments.quorate_aggregator_delayed_requests_total.with({ source }).add(),
    });
    this.#inputs = inputs;
    const layout = new LayoutWatch(options.receivers, {
      clock,
      timers,
      logger,
      urls,
      // Unlike the store's rules, those of the log are known after a start without the store.
      rules: () => this.#replica.log?.state.aggregation.options.rules() ?? new Map(),
      onChange: () => this.#warn(),
    });
    this.#layout = layout;
    this.#writers = options.receivers.map(
      (receiver) => new RemoteWriter(receiver, { clock, timers, random, logger, layout }),
    );
    this.#matcher = new Matcher(client, { onChange: (view) => this.#onRules(view) });
    this.counting = this.#createCounting();
    const tls = (): ReturnType<typeof instanceTls> => instanceTls(this.#listener, options);
    this.#replica = new Replica(options, {
      ...dependencies,
      matcher: this.#matcher,
      taps: inputs.taps,
      counter: this.counting.counter,
      onRecall: dependencies.recalled?.resolve,
      peers: httpPeers(client, options.prefix, tls, this.#kept("tickets")),
      receivers: this.#writers.length === 0 ? [nobody] : this.#writers,
    });
    this.#savings = new SavingsWatch({
      clock,
      timers,
      logger,
      kept: this.#kept("usual-savings"),
      aggregation: () => this.#replica.log?.state.aggregation,
      isLeading: () => this.#replica.leadership !== undefined,
    });
    const sources = {
      clock,
      replica: this.#replica,
      matcher: this.#matcher,
      layout: this.#layout,
      labelOf: (metric: string) => leadingLabelOf(this.counting.counts, metric),
      writers: this.#writers,
      room: () => roomOfProcess(options.workers, dependencies.nodeFlags),
      savings: () => this.#savings.savings,
    };
    this.#status = new Status(options, sources);
    collectProcessMetrics(this.registry);
    this.registry.onCollect(() =>
      collectMetrics(instruments, { ...sources, status: this.#status, statsd: inputs.statsd }),
    );
    this.registry.onCollect(() => collectCountMetrics(instruments, this.counting.counts));
    const router = processRouter(this.#ownRoutes(), options, {
      client,
      logger,
      notFound,
      inputs: inputs.handler.routes(),
      registry: this.registry,
      problem: () =>
        this.storeGuard.problem ?? (this.#replica.isReady ? undefined : this.#status.state()),
    });
    this.routes = router.routes;
    this.#listener = new HttpListener(router, logger, options.listenTls);
  }

  /**
   * Starts listening. Samples are accepted once the state is restored and the rules are read from
   * etcd or Quorate; until then, senders are asked to retry.
   *
   * @returns The URL at which the instance can be reached.
   */
  async start(): Promise<string> {
    const { endpoints, id, prefix } = this.#options;
    this.#layout.start();
    const url = await listen(this.#listener, this.#options);
    this.storeGuard.start();
    await this.#inputs.otlpGrpc?.start();
    this.#warn();
    const { client, logger } = this.#dependencies;
    const entry = { role: "aggregator", prefix: presencePrefix(prefix), id, url } as const;
    this.#present = keepPresent(client, entry, this.#closed.signal).catch((error: unknown) =>
      logger.warn("Cannot register this instance for the doctor", { reason: String(error) }),
    );
    // Logged beforehand, because a first start waits for as long as etcd or Quorate is unreachable.
    logger.info("Reading the rules in the store", { endpoints });
    await this.#replica.start(url);
    this.counting.start(url);
    this.#countingSavings = this.#savings
      .run(this.#closed.signal)
      .catch((error: unknown) =>
        logger.error("Cannot count what the rules save", { reason: String(error) }),
      );
    await this.#inputs.statsd?.start();
    return url;
  }

  /** Resigns as leader, stops listening, and keeps the state for the next start. */
  async close(): Promise<void> {
    this.#closed.abort();
    this.#layout.close();
    await this.storeGuard.close();
    await this.counting.close();
    await this.#countingSavings;
    await this.#inputs.close();
    await this.#replica.close();
    this.#matcher.close();
    await this.#listener.close();
    await this.#present;
  }

  #createCounting(): Counting {
    const { client, logger } = this.#dependencies;
    return new Counting(this.#options, {
      client,
      logger,
      tls: () => instanceTls(this.#listener, this.#options),
      collecting: {
        store: new RuleStore(client),
        ruleSets: () => this.#ruleSets ?? [],
        objectionTo: (rule) => harmToReceivers(rule, this.#layout.status, this.#options.receivers),
        typeOf: (metric) => knownTypeOf(this.#replica.log?.state.aggregation.binder.types, metric),
      },
    });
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

  #ownRoutes(): readonly Route[] {
    const { client } = this.#dependencies;
    const { credentials, taps } = this.#inputs;
    const writer = shardSetWriter(client, () => this.#shardSetPrefix());
    const peer = peerAccess(client, writer, this.#replica.watch, this.#kept("admitted-tickets"));
    const describe = programReporter(versionText, this.#options);
    const stateRoute = (path: string, parse: (query: URLSearchParams) => StateQuery): Route =>
      route({
        methods: ["GET"],
        path,
        access: path === placesPath ? peer : writer,
        handle: ({ response, query }) => this.#serveState(response, parse(query)),
      });
    return [
      route({
        methods: ["GET"],
        path: "/status",
        access: anyone,
        handle: async ({ request, response }) => {
          const fileProblem = this.#dependencies.rulesFile?.problem ?? [];
          const report = this.#status.report(
            this.#warnings.concat(this.counting.warnings, fileProblem),
          );
          const storeProblem = this.storeGuard.problem ?? report.storeProblem;
          const explosions = this.counting.counts?.explosions;
          const status = { ...report, storeProblem, explosions, program: await describe() };
          const isStoreSilent = this.#replica.watch.isSilent;
          const { timers } = client.runtime;
          const access = {
            writer: trustedWriter(writer, credentials, client.auth),
            isStoreSilent,
            timers,
          };
          respondWithJson(response, 200, await statusFor(request, status, access));
        },
      }),
      route({
        methods: ["GET"],
        path: "/results",
        access: credentials,
        handle: ({ request, response }) => {
          const tenant = String(request.headers["x-scope-orgid"] ?? "");
          response.writeHead(200, { "content-type": latestContentType });
          const latest = [...(this.#replica.log?.state.latest.values() ?? [])];
          return pipe(renderLatest(latest, client.runtime.timers, tenant), response);
        },
      }),
      ...this.counting.routes(credentials),
      taps.route(sendersOrTicket(credentials, writer), () => otherEntrances(client, this.#options)),
      ...peerRoutes(peer, this.#replica),
      route({
        methods: ["POST"],
        path: "/resign",
        access: writer,
        handle: async ({ response, query }) => {
          const { leadership, keys } = this.#replica.shardSet ?? {};
          const hasOthers = (keys?.candidates.length ?? 0) > 1;
          if ((await leadership?.resign()) === false && hasOthers && !query.has("force"))
            throw new HttpError(409, "No other replica is in sync. Try again later");
          respondWithJson(response, 200, { state: "OK" });
        },
      }),
      stateRoute(statePath, () => ({ kind: "state" })),
      stateRoute(placesPath, (query) => ({
        kind: "places",
        places: query.get("places") === "direct" ? "direct" : "all",
      })),
      stateRoute(lastFlushPath, (query) => ({ kind: "last results", ...parseWindowQuery(query) })),
    ];
  }

  #kept(name: string): KeptFields {
    return new KeptFields(this.#dependencies.files, this.#options.dataDirectory, name);
  }

  #shardSetPrefix(): string {
    return shardSetPrefix(this.#options.prefix, this.#replica.shardSetNumber ?? 0);
  }

  async #serveState(response: ServerResponse, query: StateQuery): Promise<void> {
    if (this.#replica.log?.isEmpty !== false) throw new HttpError(503, "this instance is starting");
    response.setTimeout(transferSilenceMillis, () => response.destroy());
    response.writeHead(200, { "content-type": "application/octet-stream" });
    await pipe(encodeTransfer(this.#replica.serve(query)), response);
  }
}
