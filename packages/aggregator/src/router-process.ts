import { programReporter, type StoreGuard } from "@quorate/client";
import { anyone, HttpListener, type Route, route } from "@quorate/http";
import {
  routerPrefix,
  type RouterStatus,
  shardSetPrefix,
  shardSetWriter,
} from "@quorate/placement";
import { versionText } from "@quorate/program";
import { Matcher } from "@quorate/rule-store";
import { collectProcessMetrics, MetricRegistry } from "@quorate/telemetry";
import { Counting } from "./counts/counting.ts";
import { Inputs } from "./input/inputs.ts";
import { sendersOrTicket } from "./input/sender-credentials.ts";
import type { ProgramOptions } from "./options.ts";
import {
  guardStore,
  instanceTls,
  listen,
  otherEntrances,
  type ProcessDependencies,
  processRouter,
  respondWithJson,
} from "./process-parts.ts";
import { httpPeers } from "./replication/http-peers.ts";
import { keepPresent } from "./replication/presence.ts";
import { collectRouterMetrics, routerCatalogue } from "./router-metrics.ts";
import { WriteUrls } from "./remote-write/write-urls.ts";
import { Router } from "./routing/router.ts";
import { KeptFields } from "./storage/kept-fields.ts";

const notFound =
  "There is nothing here, expected /status, /counts, /metrics, /livez, /readyz, " +
  "samples at /api/v1/write, or rules at /api/v1/rules/namespaces and /r2/v1/namespaces";

/** One router with its HTTP server, as `quorate-aggregator --role router` runs it. */
export class RouterProcess {
  /** All HTTP routes that the process serves. */
  readonly routes: readonly Route[];
  readonly registry: MetricRegistry = new MetricRegistry();
  readonly #options: ProgramOptions;
  readonly #dependencies: ProcessDependencies;
  readonly #listener: HttpListener;
  readonly #storeGuard: StoreGuard;
  readonly #matcher: Matcher;
  readonly #router: Router;
  readonly #inputs: Inputs;
  readonly #ownCounting: Counting | undefined;
  readonly #closed = new AbortController();
  #present: Promise<void> | undefined;

  /** @param metrics - What `/metrics` serves, if not the router's own. */
  constructor(
    options: ProgramOptions,
    dependencies: ProcessDependencies,
    metrics?: Pick<MetricRegistry, "collect">,
  ) {
    const { client, logger, files, recalled } = dependencies;
    const tls = (): ReturnType<typeof instanceTls> => instanceTls(this.#listener, options);
    const tickets = recalled && new KeptFields(files, options.dataDirectory, "router-tickets");
    this.#options = options;
    this.#dependencies = dependencies;
    this.#storeGuard = dependencies.storeGuard ?? guardStore(dependencies, options, undefined);
    const { registry } = this;
    const instruments = registry.add(routerCatalogue);
    const urls = new WriteUrls(client, options.prefix, this.#closed.signal);
    const inputs = new Inputs(options, {
      ...dependencies,
      write: (input, inspect) => router.write(input, inspect),
      onPrometheus: (url) => urls.note(url),
      passesOriginals: () => router.passesOriginals,
      onDelayed: () =>
        instruments.quorate_router_retried_requests_total.with({ cause: "too_fast" }).add(),
    });
    this.#matcher = new Matcher(client, { onChange: () => router.onRules() });
    const counting = dependencies.counting ?? new Counting(options, { client, logger, tls });
    this.#ownCounting = counting === dependencies.counting ? undefined : counting;
    const router: Router = new Router(options, {
      client,
      logger,
      matcher: this.#matcher,
      taps: inputs.taps,
      counter: counting.counter,
      recalled: recalled?.promise,
      connect: httpPeers(client, options.prefix, tls, tickets).connect,
    });
    this.#inputs = inputs;
    this.#router = router;
    collectProcessMetrics(registry);
    registry.onCollect(() => {
      collectRouterMetrics(instruments, router);
      for (const [kind, value] of this.#storeGuard.conflicts)
        instruments.quorate_router_store_conflict.with({ kind }).set(value);
      instruments.quorate_router_dropped_statsd_lines_total.value =
        inputs.statsd?.droppedLines ?? 0;
    });
    // A router belongs to no shard set, so its tickets are among the keys of the first.
    const writer = shardSetWriter(client, () => shardSetPrefix(options.prefix, 0));
    const describe = programReporter(versionText, options);
    const own = [
      route({
        methods: ["GET"],
        path: "/status",
        access: anyone,
        handle: async ({ response }) =>
          respondWithJson(response, 200, { ...this.#status(), program: await describe() }),
      }),
      ...counting.routes(inputs.credentials),
      inputs.taps.route(sendersOrTicket(inputs.credentials, writer), () =>
        otherEntrances(client, options),
      ),
    ];
    const workersProblem = (): string | undefined =>
      router.isConfirmed ? undefined : (router.setProblems[0] ?? "the workers are starting");
    const app = processRouter(own, options, {
      client,
      logger,
      notFound,
      inputs: inputs.handler.routes(),
      registry: metrics ?? registry,
      // All routers would fail together for a shard set, so only workers report one: their machine
      // has a replica.
      problem: () =>
        this.#storeGuard.problem ?? router.problem ?? (options.fixedPlacement && workersProblem()),
    });
    this.routes = app.routes;
    this.#listener = new HttpListener(app, logger, options.listenTls);
  }

  /**
   * Starts listening. Senders are asked to retry until the rules and the placement are read.
   *
   * @returns The URL at which the router can be reached.
   */
  async start(): Promise<string> {
    const { endpoints, id, prefix } = this.#options;
    const { client, logger } = this.#dependencies;
    const url = await listen(this.#listener, this.#options);
    if (this.#dependencies.storeGuard === undefined) this.#storeGuard.start();
    await this.#inputs.otlpGrpc?.start();
    const entry = { role: "router", prefix: routerPrefix(prefix), id, url } as const;
    // A worker is found as an instance.
    if (this.#options.fixedPlacement === undefined)
      this.#present = keepPresent(client, entry, this.#closed.signal).catch((error: unknown) =>
        logger.warn("Cannot register this router in the store", { reason: String(error) }),
      );
    logger.info("Reading the rules in the store", { endpoints });
    await this.#router.start();
    this.#ownCounting?.start(url);
    await this.#inputs.statsd?.start();
    return url;
  }

  async close(): Promise<void> {
    this.#closed.abort();
    await this.#storeGuard.close();
    await this.#ownCounting?.close();
    await this.#inputs.close();
    await this.#router.close();
    this.#matcher.close();
    await this.#listener.close();
    await this.#present;
  }

  #status(): RouterStatus {
    const { problem, setProblems, routes, tally, watch } = this.#router;
    const { oldRulesMillis } = watch;
    return {
      id: this.#options.id,
      role: "router",
      problem,
      placementVersion: watch.placement?.version ?? null,
      oldRulesSeconds: oldRulesMillis && Math.floor(oldRulesMillis / 1_000),
      samples: tally.samples,
      routes,
      warnings: [...[this.#storeGuard.problem ?? []].flat(), ...setProblems],
    };
  }
}
