import type { IncomingMessage, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { pipeline } from "node:stream/promises";
import { type Client, EtcdError } from "@quorate/client";
import {
  collectProcessMetrics,
  createMetricsHandler,
  type Instruments,
  MetricRegistry,
} from "@quorate/telemetry";
import {
  anyone,
  type Call,
  guardOf,
  HttpError,
  HttpListener,
  respondWithText,
  type Route,
  route,
  type RouteTable,
  healthRoutes,
} from "@quorate/http";
import { type FileSystem, type Logger, redactUrl } from "@quorate/platform";
import { inSpan, inTraceOf } from "@quorate/platform/tracing";
import { Matcher, ruleRoutes, RuleStore } from "@quorate/rule-store";
import { formatDuration } from "@quorate/rules";
import { createApp } from "@quorate/http/express";
import { PlacementStore, shardSetPrefix, createTicket, shardSetWriter } from "@quorate/placement";
import {
  answerFailure,
  answerTaken,
  type HttpAnswer,
  readHttpBody,
  type SkipReason,
  httpInput,
  inputPaths,
} from "@quorate/samples";
import type { PassedState } from "./aggregate/saved-state.ts";
import { aggregatorCatalogue } from "./aggregator-metrics.ts";
import { NotReadyError } from "./aggregator.ts";
import type { ProgramOptions } from "./options.ts";
import { SenderLimit } from "./input/sender-limit.ts";
import { StatsdListener } from "./input/statsd-listener.ts";
import { latestContentType, renderLatest } from "./output/render-latest.ts";
import { RemoteWriter, type RemoteWriterStatus } from "./output/remote-writer.ts";
import { placementRoutes } from "./placement/http/placement-api.ts";
import { Replica } from "./replica/replica.ts";
import type { ResultReceiver } from "./replica/shard-set.ts";
import {
  encodeTransfer,
  fetchState,
  statePath,
  transferSilenceMillis,
} from "./replica/state-transfer.ts";

/** What an {@link AggregatorProcess} works with. */
export interface ProcessDependencies {
  /** The process does not close it. */
  readonly client: Client;
  readonly files: FileSystem;
  readonly logger: Logger;
}

/** For those who scrape the last results: nothing is kept for them. */
const nobody: ResultReceiver = { name: "nobody", send: () => Promise.resolve() };

const notFound =
  "There is nothing here, expected /status, /results, /metrics, /livez, /readyz, POST /resign, " +
  "samples at /api/v1/write, or rules at /r2/v1/namespaces";

/** What metrics call them. */
const skipCauses = {
  "invalid-labels": "invalid_labels",
  "native-histogram": "native_histogram",
  "invalid-line": "invalid_line",
  "gauge-change": "gauge_change",
  set: "set",
  event: "event",
} as const satisfies Record<SkipReason, string>;

/** One instance with its HTTP server, as `quorate-aggregator` runs it. */
export class AggregatorProcess {
  /** All that it serves. */
  readonly routes: readonly Route[];
  readonly #options: ProgramOptions;
  readonly #dependencies: ProcessDependencies;
  readonly #listener: HttpListener;
  readonly #registry = new MetricRegistry();
  readonly #instruments: Instruments<typeof aggregatorCatalogue>;
  readonly #writers: readonly RemoteWriter[];
  readonly #matcher: Matcher;
  readonly #replica: Replica;
  readonly #statsd: StatsdListener | undefined;
  readonly #limit: SenderLimit;

  constructor(options: ProgramOptions, dependencies: ProcessDependencies) {
    const { client, logger } = dependencies;
    const { clock, timers, random } = client.runtime;
    this.#options = options;
    this.#limit = new SenderLimit(options.maxSenderRate, clock);
    this.#dependencies = dependencies;
    this.#statsd =
      options.statsd &&
      new StatsdListener(options.statsd, {
        clock,
        timers,
        take: async (input) => {
          await this.#replica.write(input);
        },
      });
    this.#writers = options.remoteWriteUrls.map(
      (url) => new RemoteWriter({ url }, { clock, timers, random, logger }),
    );
    this.#matcher = new Matcher(client, { onChange: () => this.#replica.onRules() });
    this.#replica = new Replica(options, {
      ...dependencies,
      matcher: this.#matcher,
      fetchState: (url, signal) => this.#fetchState(url, signal),
      receivers: this.#writers.length === 0 ? [nobody] : this.#writers,
    });
    this.#instruments = this.#registry.add(aggregatorCatalogue);
    collectProcessMetrics(this.#registry);
    this.#registry.onCollect(() => this.#collect());
    const tables = [
      this.#ownRoutes(),
      ruleRoutes(new RuleStore(client)),
      placementRoutes(new PlacementStore(client, { prefix: options.prefix })),
    ];
    // The protocols report a wrong method in their own ways.
    const inputs = inputPaths.map((path) =>
      route({ methods: "any", path, access: anyone, handle: (call) => this.#serveInput(call) }),
    );
    const hot = { routes: inputs };
    const router = createApp(tables, { guard: guardOf(options), logger, notFound, hot });
    this.routes = router.routes;
    this.#listener = new HttpListener(router, logger, options.listenTls);
  }

  /**
   * Takes samples as soon as the earlier state is there, and rules if the store has any. Until then,
   * senders are asked to wait.
   *
   * @returns Where it listens.
   */
  async start(): Promise<string> {
    const { listenHost, listenPort, advertiseUrl, endpoints } = this.#options;
    const address = await this.#listener.listen(listenHost, listenPort);
    const url = advertiseUrl ?? urlOf(this.#listener.scheme, address);
    // It may take long if the store is away.
    this.#dependencies.logger.info("Reading the rules in the store", { endpoints });
    await this.#replica.start(url);
    await this.#statsd?.start();
    return url;
  }

  /** Gives up the leadership, and keeps the state for the next start. */
  async close(): Promise<void> {
    await this.#statsd?.close();
    await this.#replica.close();
    this.#matcher.close();
    await this.#listener.close();
  }

  #ownRoutes(): RouteTable {
    const { client } = this.#dependencies;
    const serveMetrics = createMetricsHandler(this.#registry);
    const writer = shardSetWriter(client, () => this.#shardSetPrefix());
    const get = (path: string, handle: (response: ServerResponse) => Promise<void> | void): Route =>
      route({ methods: ["GET"], path, access: anyone, handle: ({ response }) => handle(response) });
    const routes = [
      ...healthRoutes(() => (this.#replica.isReady ? undefined : this.#state())),
      route({
        methods: "any",
        path: "/metrics",
        access: anyone,
        handle: ({ request, response }) => serveMetrics(request, response),
      }),
      get("/status", async (response) => answerJson(response, 200, await this.#status())),
      get("/health", (response) => answerJson(response, 200, { state: "OK" })),
      get("/ready", (response) => {
        const { isReady } = this.#replica;
        answerJson(response, isReady ? 200 : 503, { ready: isReady });
      }),
      get("/results", (response) => {
        response.writeHead(200, { "content-type": latestContentType });
        const latest = this.#replica.aggregator?.latest ?? [];
        return pipeline(renderLatest(latest, client.runtime.timers), response);
      }),
      route({
        methods: ["POST"],
        path: "/resign",
        access: writer,
        handle: async ({ response }) => {
          await this.#replica.shardSet?.resign();
          answerJson(response, 200, { state: "OK" });
        },
      }),
      route({
        methods: ["GET"],
        path: statePath,
        access: writer,
        handle: ({ response }) => this.#serveState(response),
      }),
    ];
    return {
      routes,
      describe: (error) =>
        error instanceof EtcdError
          ? new HttpError(503, `The store does not answer as it should: ${error.code}`)
          : undefined,
      respondWithError: (response, { status, message }) =>
        answerJson(response, status, { error: message }),
    };
  }

  #shardSetPrefix(): string {
    return shardSetPrefix(this.#options.prefix, this.#replica.shardSetNumber ?? 0);
  }

  async #serveState(response: ServerResponse): Promise<void> {
    const { aggregator } = this.#replica;
    if (aggregator?.isReady !== true) throw new HttpError(503, "this instance is starting");
    // Inputs wait for whoever reads it.
    response.setTimeout(transferSilenceMillis, () => response.destroy());
    response.writeHead(200, { "content-type": "application/octet-stream" });
    await pipeline(encodeTransfer(aggregator.state()), response);
  }

  async *#fetchState(url: string, signal: AbortSignal): AsyncGenerator<PassedState> {
    const { client } = this.#dependencies;
    const ticket = await createTicket(client, this.#shardSetPrefix(), { signal });
    yield* fetchState(url, signal, ticket, this.#listener.peerTls);
  }

  async #serveInput({ request, response, path }: Call): Promise<void> {
    const { tracer } = this.#dependencies.client.runtime;
    const take = (): Promise<HttpAnswer> => this.#take(request, path);
    const { status, headers, body } = await inTraceOf(request.headers, () =>
      inSpan(tracer, `POST ${path}`, {}, take),
    );
    response.writeHead(status, headers).end(body);
  }

  async #take(request: IncomingMessage, path: string): Promise<HttpAnswer> {
    const { headers, method = "" } = request;
    try {
      const body = await readHttpBody(request);
      const input = httpInput({
        method,
        path,
        headers,
        body,
        source: request.socket.remoteAddress ?? "",
        receivedMillis: this.#dependencies.client.runtime.clock.wallMillis(),
      });
      const { source } = input;
      if (this.#limit.isExceeded(source)) {
        this.#instruments.quorate_aggregator_delayed_requests_total.with({ source }).add();
        const rate = this.#options.maxSenderRate;
        throw new NotReadyError(`Cannot take samples: ${source} sends more than ${rate} a second`);
      }
      const counts = await this.#replica.write(input);
      this.#limit.add(source, counts.samples + counts.histograms);
      return answerTaken(input.format, counts);
    } catch (error) {
      return answerFailure({ path, headers }, error);
    }
  }

  async #status(): Promise<unknown> {
    const { aggregator, shardSet, queue, shardSetNumber } = this.#replica;
    const aggregation = aggregator?.aggregation;
    const leader = await this.#replica.leader().catch(() => undefined);
    return {
      id: this.#options.id,
      shardSet: shardSetNumber ?? null,
      placementVersion: this.#replica.placement?.version ?? null,
      state: this.#state(),
      leader: leader === undefined ? null : { ...leader, url: redactUrl(leader.url) },
      fencingToken: shardSet?.fencingToken ?? null,
      windows: aggregation?.closed.map(([windowMillis, closedMillis]) => ({
        window: durationOf(windowMillis),
        closedUntil: timeOf(closedMillis),
        sentUntil: timeOf(shardSet?.sentMillis(windowMillis)),
        lagSeconds: this.#lagMillis(windowMillis, closedMillis) / 1_000,
      })),
      series: aggregation?.seriesCount,
      outputs: [...(aggregation?.outputCounts.values() ?? [])].reduce((a, b) => a + b, 0),
      samples: aggregation?.samples,
      refusedSamples: aggregation?.refused,
      queue: {
        samples: queue?.samples,
        bytes: queue?.sizeBytes,
        ageSeconds: (queue?.ageMillis ?? 0) / 1_000,
      },
      receivers: this.#receivers(),
      rules: this.#matcher.status,
    };
  }

  /** Receivers whose URLs differ only in their secrets are numbered. */
  #receivers(): readonly RemoteWriterStatus[] {
    const all = this.#writers.map(({ status }) => status);
    return all.map((status, index) => {
      const alike = all.slice(0, index).filter(({ url }) => url === status.url).length;
      return alike === 0 ? status : { ...status, url: `${status.url} (${alike + 1})` };
    });
  }

  #state(): "starting" | "waiting for the store" | "leader" | "follower" {
    const { aggregator, isReady, shardSet } = this.#replica;
    if (aggregator?.isReady !== true) return "starting";
    if (!isReady) return "waiting for the store";
    return shardSet?.isLeading === true ? "leader" : "follower";
  }

  /** How much too late the oldest results are that have not been sent. */
  #lagMillis(windowMillis: number, closedMillis: number): number {
    // Nothing is closed in the first seconds.
    if (!Number.isFinite(closedMillis)) return 0;
    const endMillis =
      this.#replica.queue?.oldestEndMillis(windowMillis) ?? closedMillis + windowMillis;
    const { clock } = this.#dependencies.client.runtime;
    return Math.max(0, clock.wallMillis() - this.#options.latenessMillis - endMillis);
  }

  #collect(): void {
    const i = this.#instruments;
    const { aggregator, shardSet, queue, shardSetNumber } = this.#replica;
    const aggregation = aggregator?.aggregation;
    i.quorate_aggregator_is_ready.set(this.#replica.isReady ? 1 : 0);
    // Another one after a change of the placement, or none.
    i.quorate_aggregator_is_leader.clear();
    if (shardSet !== undefined && shardSetNumber !== undefined) {
      const labels = { shard_set: String(shardSetNumber) };
      i.quorate_aggregator_is_leader.with(labels).set(shardSet.isLeading ? 1 : 0);
    }
    for (const [windowMillis, closedMillis] of aggregation?.closed ?? []) {
      const labels = { window: durationOf(windowMillis) };
      i.quorate_aggregator_window_seconds.with(labels).set(windowMillis / 1_000);
      const lagMillis = this.#lagMillis(windowMillis, closedMillis);
      i.quorate_aggregator_window_lag_seconds.with(labels).set(lagMillis / 1_000);
    }
    i.quorate_aggregator_series.set(aggregation?.seriesCount ?? 0);
    i.quorate_aggregator_outputs.clear();
    for (const [metric, count] of aggregation?.outputCounts ?? [])
      i.quorate_aggregator_outputs.with({ metric }).set(count);
    for (const [source, { samples, newSeries }] of aggregator?.sources ?? []) {
      i.quorate_aggregator_source_samples_total.with({ source }).value = samples;
      i.quorate_aggregator_source_new_series_total.with({ source }).value = newSeries;
    }
    i.quorate_aggregator_queued_samples.set(queue?.samples ?? 0);
    i.quorate_aggregator_queued_bytes.set(queue?.sizeBytes ?? 0);
    i.quorate_aggregator_queue_age_seconds.set((queue?.ageMillis ?? 0) / 1_000);
    const { silentMillis, lateChanges } = this.#matcher.status;
    i.quorate_aggregator_rules_silent_seconds.set(silentMillis / 1_000);
    i.quorate_aggregator_late_rule_changes_total.value = lateChanges;
    i.quorate_aggregator_samples_total.value = aggregation?.samples ?? 0;
    const refused = aggregation?.refused;
    for (const [cause, count = 0] of [
      ["repeated", refused?.repeated],
      ["late", refused?.late],
      ["future", refused?.future],
      ["too_many_series", refused?.tooManySeries],
      ["labels_too_long", refused?.labelsTooLong],
      ["not_summed", refused?.notSummed],
      ["too_fast", this.#statsd?.droppedLines],
    ] as const)
      i.quorate_aggregator_refused_samples_total.with({ cause }).value = count;
    for (const [reason, count] of aggregator?.skipped ?? []) {
      const cause = skipCauses[reason];
      i.quorate_aggregator_refused_samples_total.with({ cause }).value = count;
    }
    for (const { url, accepted, refused: rejected, isFailing } of this.#receivers()) {
      const sum = Object.values(rejected).reduce((a, b) => a + b, 0);
      i.quorate_aggregator_receiver_is_failing.with({ url }).set(isFailing ? 1 : 0);
      i.quorate_aggregator_sent_samples_total.with({ url }).value = accepted;
      i.quorate_aggregator_rejected_samples_total.with({ url }).value = sum;
    }
  }
}

function urlOf(scheme: string, address: AddressInfo): string {
  const host = address.family === "IPv6" ? `[${address.address}]` : address.address;
  return `${scheme}://${host}:${address.port}`;
}

function answerJson(response: ServerResponse, status: number, value: unknown): void {
  respondWithText(response, status, `${JSON.stringify(value, null, 2)}\n`, "application/json");
}

function durationOf(millis: number): string {
  return formatDuration(BigInt(millis) * 1_000_000n);
}

function timeOf(millis: number | undefined): string | null {
  return millis === undefined || !Number.isFinite(millis) ? null : new Date(millis).toISOString();
}
