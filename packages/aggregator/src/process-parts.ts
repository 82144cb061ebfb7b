/** What the processes of an aggregating instance and of a router have in common. */
import { readFile } from "node:fs/promises";
import type { ServerResponse } from "node:http";
import type { ConnectionOptions } from "node:tls";
import { type Client, EtcdError, StoreGuard } from "@quorate/client";
import {
  anyone,
  createRouter,
  guardOf,
  healthRoutes,
  HttpError,
  type HttpListener,
  respondWithText,
  type Route,
  route,
  type Router,
  type RouteTable,
} from "@quorate/http";
import { aggregationRuleRoutes, checkM3Change } from "@quorate/operations";
import { PlacementStore, routerPrefix } from "@quorate/placement";
import { type FileSystem, type Logger, parseFields } from "@quorate/platform";
import { ruleRoutes, RuleStore } from "@quorate/rule-store";
import { createMetricsHandler, type MetricRegistry } from "@quorate/telemetry";
import type { Counting } from "./counts/counting.ts";
import type { SeriesTaps } from "./input/series-taps.ts";
import type { ProgramOptions } from "./options.ts";
import { placementRoutes } from "./placement/http/placement-api.ts";
import type { Config } from "./storage/entry.ts";

export interface ProcessDependencies {
  /** The connection to etcd or Quorate. The caller must close it. */
  readonly client: Client;
  readonly files: FileSystem;
  readonly logger: Logger;
  /**
   * Whether to run a warm-up of half a second before becoming ready, so that V8 compiles the hot
   * code.
   * @default false
   */
  readonly warmsUp?: boolean;
  /** The flags that Node was started with: those of `NODE_OPTIONS`, and then of the command line. */
  readonly nodeFlags?: string;
  /** The file of rules of an aggregator that runs alone, and why that file is not in force. */
  readonly rulesFile?: { readonly problem: string | undefined };
  /** Lists the arriving series of both the router and the instance of a worker. */
  readonly taps?: SeriesTaps;
  /** A worker's router counts series together with its instance, which starts and closes this. */
  readonly counting?: Counting;
  /**
   * Carries the rules of a worker that starts without the store from its instance to its router.
   */
  readonly recalled?: PromiseWithResolvers<Config>;
  /** A worker's router shares the guard of its instance, which starts and closes it. */
  readonly storeGuard?: StoreGuard;
}

/** Keeps a process away from a store that has lost its users or its history. */
export function guardStore(
  { client, files }: ProcessDependencies,
  { role, id }: ProgramOptions,
  directory: string | undefined,
): StoreGuard {
  return new StoreGuard(client, {
    kept: directory === undefined ? undefined : { files, directory },
    own: { program: role === "router" ? role : "aggregator", name: id },
  });
}

/**
 * Routes a process's own paths, and those for health, metrics, rules and placements.
 *
 * @param parts - `problem` says why the process accepts no samples, if it does not.
 */
export function processRouter(
  own: readonly Route[],
  options: ProgramOptions,
  parts: {
    readonly client: Client;
    readonly logger: Logger;
    readonly notFound: string;
    /** The routes that take samples. */
    readonly inputs: readonly Route[];
    readonly registry: Pick<MetricRegistry, "collect">;
    problem(): string | undefined;
  },
): Router {
  const { client, logger, notFound, inputs, registry, problem } = parts;
  const serveMetrics = createMetricsHandler(registry);
  const get = (path: string, handle: (response: ServerResponse) => void): Route =>
    route({ methods: ["GET"], path, access: anyone, handle: ({ response }) => handle(response) });
  const routes = [
    ...healthRoutes(problem),
    route({
      methods: "any",
      path: "/metrics",
      access: anyone,
      handle: ({ request, response }) => serveMetrics(request, response),
    }),
    get("/health", (response) => respondWithJson(response, 200, { state: "OK" })),
    get("/ready", (response) => {
      const ready = problem() === undefined;
      respondWithJson(response, ready ? 200 : 503, { ready });
    }),
    ...own,
  ];
  const table: RouteTable = {
    routes,
    describe: (error) =>
      error instanceof EtcdError
        ? new HttpError(503, `The request to the store failed: ${error.message}`)
        : undefined,
    respondWithError: (response, { status, message }) =>
      respondWithJson(response, status, { error: message }),
  };
  const onDemand = [
    ruleRoutes(new RuleStore(client), { check: checkM3Change }),
    aggregationRuleRoutes(new RuleStore(client), { settings: options }),
    placementRoutes(new PlacementStore(client, { prefix: options.prefix })),
  ];
  const guard = guardOf(options);
  return createRouter([table, { routes: inputs }], { guard, logger, notFound, onDemand });
}

/**
 * The URLs of the other workers of this machine, or else of the other routers.
 * @throws The store's error.
 */
export async function otherEntrances(
  client: Client,
  { id, prefix, fixedPlacement }: ProgramOptions,
): Promise<readonly string[]> {
  const all =
    fixedPlacement?.instances ??
    (await client.range({ prefix: routerPrefix(prefix) })).kvs.map((kv) => parseFields(kv.text()));
  return all.filter((each) => each.id !== id).map(({ url }) => String(url));
}

/** Starts to listen. @returns The URL at which the process can be reached. */
export async function listen(listener: HttpListener, options: ProgramOptions): Promise<string> {
  const { address, family, port } = await listener.listen(options.listenHost, options.listenPort);
  const host = family === "IPv6" ? `[${address}]` : address;
  return options.advertiseUrl ?? `${listener.scheme}://${host}:${port}`;
}

/**
 * The TLS options for requests to instances. Their certificates may come from the CAs of
 * `--cacert`, or from those of `--tls-client-ca-file` or else of Node.
 */
export async function instanceTls(
  listener: HttpListener,
  { caFile }: ProgramOptions,
): Promise<readonly ConnectionOptions[]> {
  const own = listener.peerTls ?? {};
  // The file is read each time, since it may be replaced. If it is missing meanwhile, the other CAs
  // remain.
  const ca = caFile && (await readFile(caFile).catch(() => undefined));
  return ca ? [{ ...own, ca, allowPartialTrustChain: true }, own] : [own];
}

export function respondWithJson(response: ServerResponse, status: number, value: unknown): void {
  respondWithText(response, status, `${JSON.stringify(value, null, 2)}\n`, "application/json");
}
