import { createHash } from "node:crypto";
import type { AddressInfo } from "node:net";
import {
  parseInstance,
  type Client,
  type Instance,
  Mirror,
  type KeyValue,
  type MirrorUpdate,
} from "@quorate/client";
import {
  anyone,
  type Call,
  createApp,
  guardOf,
  healthRoutes,
  HttpListener,
  respondWithText,
  type Route,
  route,
} from "@quorate/http";
import type { Clock, Logger } from "@quorate/platform";
import { parseTargetQuery, scrapeTarget, targetGroups } from "@quorate/registry";
import {
  collectProcessMetrics,
  createMetricsHandler,
  type Instruments,
  MetricRegistry,
} from "@quorate/telemetry";
import { ClusterPoller } from "./cluster-poller.ts";
import { type Candidate, toCandidate, viewElection } from "./election-view.ts";
import { exporterCatalogue } from "./exporter-catalogue.ts";
import type { ExporterOptions } from "./exporter-options.ts";

/** With more keys, a prefix is probably wrong. */
const maxRows = 200_000;
const reloadMillis = 300_000;

/** An instance that cannot be scraped has both. */
interface RegistryRow {
  readonly instance?: Instance;
  readonly problem?: string;
}

/** What an {@link ExporterProcess} needs. */
export interface ExporterDependencies {
  /** The exporter does not close it. */
  readonly client: Client;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The standalone exporter: watches the registry and elections, polls the members, and serves
 * metrics and scrape targets over HTTP.
 *
 * @example
 * ```ts
 * const exporter = new ExporterProcess(options, { client, clock, logger });
 * console.log(await exporter.start());
 * await exporter.close();
 * ```
 */
export class ExporterProcess {
  /** All that it serves. */
  readonly routes: readonly Route[];
  readonly #options: ExporterOptions;
  readonly #registry = new MetricRegistry();
  readonly #instruments: Instruments<typeof exporterCatalogue>;
  readonly #services: Mirror<RegistryRow>;
  readonly #elections: ReadonlyMap<string, Mirror<Candidate>>;
  readonly #logger: Logger;
  readonly #poller: ClusterPoller;
  readonly #listener: HttpListener;

  constructor(options: ExporterOptions, dependencies: ExporterDependencies) {
    this.#options = options;
    this.#instruments = this.#registry.add(exporterCatalogue);
    collectProcessMetrics(this.#registry);
    const { registryPrefix, pollMillis } = options;
    const mirror = <Row>(prefix: string, parse: (kv: KeyValue) => Row): Mirror<Row> =>
      new Mirror(
        dependencies.client,
        { prefix },
        { parse, verifyMillis: pollMillis, reloadMillis, maxRows },
      );
    this.#services = mirror(registryPrefix, (kv): RegistryRow => {
      const row = parseInstance(kv.keyText().slice(registryPrefix.length), kv.text());
      if ("absence" in row) return {};
      const target = "instance" in row ? scrapeTarget(row.instance.address) : row;
      return "problem" in target ? { ...row, problem: target.problem } : row;
    });
    this.#elections = new Map(
      options.elections.map((name) => [name, mirror(`${name}/`, toCandidate)]),
    );
    this.#logger = dependencies.logger;
    this.#poller = new ClusterPoller(pollMillis, {
      ...dependencies,
      instruments: this.#instruments,
    });
    this.#registry.onCollect(() => this.#collect());
    const { logger } = dependencies;
    this.routes = this.#createRoutes();
    const app = createApp([{ routes: this.routes }], { guard: guardOf(options), logger });
    this.#listener = new HttpListener(app, logger, options.listenTls);
  }

  /**
   * Starts to listen and to watch the cluster.
   *
   * @returns The address in use.
   * @throws The system error, such as EADDRINUSE.
   */
  async start(): Promise<AddressInfo> {
    const { listenHost, listenPort } = this.#options;
    const address = await this.#listener.listen(listenHost, listenPort);
    const onErrorOf =
      (prefix: string) =>
      (error: unknown): void =>
        this.#logger.warn("cannot follow prefix", { prefix, error: String(error) });
    this.#services.start({
      onError: onErrorOf(this.#options.registryPrefix),
      onUpdate: (update) => this.#logInvalidRows(update),
    });
    for (const [prefix, mirror] of this.#elections) mirror.start({ onError: onErrorOf(prefix) });
    this.#poller.start();
    return address;
  }

  /** Stops listening and watching. Idempotent. */
  async close(): Promise<void> {
    await this.#listener.close();
    for (const mirror of [this.#services, ...this.#elections.values()]) mirror.close();
    await this.#poller.close();
  }

  #createRoutes(): readonly Route[] {
    const metrics = createMetricsHandler(this.#registry);
    const get = (path: string, handle: (call: Call) => void): Route =>
      route({ methods: ["GET"], path, access: anyone, handle });
    return [
      route({
        methods: "any",
        path: "/metrics",
        access: anyone,
        handle: ({ request, response }) => metrics(request, response),
      }),
      get("/sd", (call) => this.#serveTargets(call)),
      ...healthRoutes(() => this.#registryProblem()),
    ];
  }

  #logInvalidRows({ changes }: MirrorUpdate<RegistryRow>): void {
    for (const { key, row, previous } of changes) {
      if (row?.problem === undefined || row.problem === previous?.problem) continue;
      this.#logger.warn("registry row is not a scrape target", { key, problem: row.problem });
    }
  }

  /** Why targets cannot be served now; undefined if they can. */
  #registryProblem(): string | undefined {
    const ageMillis = this.#services.ageMillis;
    if (ageMillis <= this.#options.stalenessLimitMillis) return undefined;
    if (ageMillis === Infinity) return "The registry has not been read yet.";
    return `The registry was last verified ${Math.round(ageMillis / 1_000)} s ago.`;
  }

  /**
   * Serves scrape targets. Prometheus keeps its targets if the response is an error, but drops them
   * if the list is empty. So the list may only be empty if the registry is known to be empty.
   */
  #serveTargets({ request, response, query }: Call): void {
    const count = (code: "200" | "304" | "400" | "503"): void => {
      this.#instruments.quorate_exporter_sd_requests_total.with({ code }).add();
    };
    const parsed = parseTargetQuery(query);
    if (parsed.kind === "invalid") {
      count("400");
      respondWithText(response, 400, `${parsed.problem}\n`);
      return;
    }
    const problem = this.#registryProblem();
    if (problem !== undefined) {
      count("503");
      respondWithText(response, 503, `${problem}\n`);
      return;
    }
    const records = [...this.#services.rows.values()].flatMap(({ instance }) => instance ?? []);
    const body = JSON.stringify(targetGroups(records, parsed.query));
    const tag = `"${createHash("sha256").update(body).digest("base64url")}"`;
    response.setHeader("ETag", tag).setHeader("Cache-Control", "no-cache");
    if (request.headers["if-none-match"] === tag) {
      count("304");
      response.writeHead(304).end();
      return;
    }
    count("200");
    respondWithText(response, 200, body, "application/json; charset=utf-8");
  }

  #collect(): void {
    const { stalenessLimitMillis } = this.#options;
    const instruments = this.#instruments;
    const ageMillis = this.#services.ageMillis;
    instruments.quorate_exporter_registry_up.set(ageMillis <= stalenessLimitMillis ? 1 : 0);
    instruments.quorate_exporter_registry_age_seconds.set(ageMillis / 1_000);
    const instances = instruments.quorate_exporter_registry_instances;
    instances.clear();
    let invalid = 0;
    for (const { instance, problem } of this.#services.rows.values()) {
      if (problem !== undefined) invalid += 1;
      if (instance !== undefined) instances.with({ service: instance.service }).shift(1);
    }
    instruments.quorate_exporter_registry_invalid_rows.set(invalid);
    instruments.quorate_exporter_election_holder_info.clear();
    for (const [election, mirror] of this.#elections) {
      const { candidates, term, holder } = viewElection(mirror.rows);
      instruments.quorate_exporter_election_candidates.with({ election }).set(candidates);
      instruments.quorate_exporter_election_term.with({ election }).set(term);
      instruments.quorate_exporter_election_age_seconds
        .with({ election })
        .set(mirror.ageMillis / 1_000);
      if (holder !== undefined) {
        instruments.quorate_exporter_election_holder_info.with({ election, holder }).set(1);
      }
    }
  }
}
