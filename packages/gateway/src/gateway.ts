import type { RequestListener } from "node:http";
import type { MemberInstruments } from "@quorate/telemetry";
import {
  type Access,
  anyone,
  type Call,
  createRouter,
  type GuardOptions,
  respondWithJson,
  respondWithText,
  type Route,
  route,
  type Router,
  type RouteTable,
} from "@quorate/http";
import type { Logger } from "@quorate/platform";
import {
  type CheckName,
  type CheckResult,
  livenessChecks,
  overallHealth,
  readinessChecks,
  runChecks,
  stateChecks,
} from "./health-checks.ts";
import type { MemberHealth, MemberVersions } from "./member-health.ts";

/** Settings of a gateway. */
export interface GatewayOptions extends GuardOptions {
  /** Time limit of a health check. etcd: 5 s + two election timeouts. @default 7000 */
  readonly healthTimeoutMillis: number;
}

/** The defaults of {@link GatewayOptions}. */
const defaultGatewayOptions: GatewayOptions = {
  allowedHosts: ["*"],
  corsOrigins: [],
  healthTimeoutMillis: 7_000,
};

/** What a gateway needs. */
export interface GatewayDependencies {
  readonly health: MemberHealth;
  /** The versions of `/version`. Without it there is no such path. */
  versions?(): MemberVersions;
  /** The variables of `/debug/vars`. Without it there is no such path. */
  variables?(): Readonly<Record<string, unknown>>;
  /** The JSON of `/debug/last-hour`. Without it there is no such path. */
  lastHour?(): unknown;
  /** Serves `/metrics`. */
  readonly metrics: RequestListener;
  /** Serves `/console/`, to which `/` then leads. @default there are no such paths */
  readonly console?: RequestListener;
  /** Count health checks. */
  readonly instruments?: HealthInstruments;
  readonly logger?: Logger;
  /**
   * Further handlers by path prefix, such as a JSON gateway at `/v3/`. The first one whose prefix
   * matches gets the request, after the Host check and with the common headers set.
   */
  readonly mounts?: readonly GatewayMount[];
  /** Further routes. @default none */
  readonly tables?: readonly RouteTable[];
}

/** A handler for all paths with a prefix: an entry of {@link GatewayDependencies.mounts}. */
export interface GatewayMount {
  /** Begins with `/`. Compared with the path as text. */
  readonly prefix: string;
  readonly handle: RequestListener;
}

/** The metrics that the gateway writes. */
export type HealthInstruments = Pick<
  MemberInstruments,
  | "etcd_server_health_success"
  | "etcd_server_health_failures"
  | "etcd_server_healthcheck"
  | "etcd_server_healthchecks_total"
>;

type CheckType = "livez" | "readyz";

/**
 * Creates the HTTP API of a member: `/health`, `/livez`, `/readyz`, `/version`, `/metrics`,
 * `/debug/vars` and the mounts. Any other path is 404.
 *
 * @returns A listener for `node:http`. It needs no closing.
 * @example
 * ```ts
 * const metrics = createMetricsHandler(registry);
 * http.createServer(createGateway({}, { health, versions, metrics })).listen(0);
 * ```
 */
export function createGateway(
  options: Partial<GatewayOptions>,
  dependencies: GatewayDependencies,
): Router {
  const settings = { ...defaultGatewayOptions, ...options };
  const { health, instruments, metrics, versions, variables, mounts = [], logger } = dependencies;
  const routes = [
    get("/health", serveHealth(settings, dependencies)),
    mounted("/metrics", anyone, (request, response) => {
      // The other checks appear with their first probe: a scrape must not count as a read.
      for (const result of stateChecks(health)) showCheck(instruments, "readyz", result);
      metrics(request, response);
    }),
  ];
  if (versions !== undefined) routes.push(get("/version", serveVersion(versions)));
  if (variables !== undefined)
    routes.push(mounted("/debug/vars", anyone, serveVariables(variables)));
  const { lastHour } = dependencies;
  if (lastHour !== undefined)
    routes.push(
      get("/debug/last-hour", ({ response }) => respondWithJson(response, 200, lastHour())),
    );
  for (const [type, names] of [
    ["livez", livenessChecks],
    ["readyz", readinessChecks],
  ] as const) {
    routes.push(get(`/${type}`, serveChecks(type, names, settings, dependencies)));
    for (const name of names)
      routes.push(get(`/${type}/${name}`, serveChecks(type, [name], settings, dependencies)));
  }
  if (dependencies.console !== undefined) {
    const lead: Handler = ({ response }) =>
      void response.writeHead(302, { Location: "console/" }).end();
    routes.push(
      get("/", lead),
      get("/console", lead),
      mounted("/console/*", byRpc, dependencies.console),
    );
  }
  for (const { prefix, handle } of mounts) routes.push(mounted(`${prefix}*`, byRpc, handle));
  return createRouter([{ routes }, ...(dependencies.tables ?? [])], { guard: settings, logger });
}

/** The handler makes RPCs with the caller's credentials, and each of those is checked. */
const byRpc: Access<undefined> = { ...anyone, name: "as its RPCs" };

type Handler = (call: Call) => Promise<void> | void;

function get(path: string, handle: Handler): Route {
  return route({ methods: ["GET"], path, access: anyone, handle });
}

function mounted(path: string, access: Access<undefined>, listener: RequestListener): Route {
  const handle: Handler = ({ request, response }) => listener(request, response);
  return route({ methods: "any", path, access, handle });
}

function serveHealth(settings: GatewayOptions, dependencies: GatewayDependencies): Handler {
  return async ({ query, response }) => {
    const result = await overallHealth(
      dependencies.health,
      {
        excluded: new Set(query.getAll("exclude")),
        isSerializable: query.get("serializable") === "true",
      },
      settings.healthTimeoutMillis,
    );
    const text = JSON.stringify(result);
    if (result.health === "true") {
      dependencies.instruments?.etcd_server_health_success.add();
      respondWithText(response, 200, text);
      return;
    }
    dependencies.instruments?.etcd_server_health_failures.add();
    dependencies.logger?.warn("health check failed", { path: "/health", reason: result.reason });
    respondWithText(response, 503, `${text}\n`);
  };
}

function serveChecks(
  type: CheckType,
  names: readonly CheckName[],
  settings: GatewayOptions,
  dependencies: GatewayDependencies,
): Handler {
  return async ({ query, response }) => {
    const excluded = query.getAll("exclude");
    const wanted = names.filter((name) => !excluded.includes(name));
    const results = await runChecks(dependencies.health, wanted, settings.healthTimeoutMillis);
    for (const result of results) {
      showCheck(dependencies.instruments, type, result);
      const status = result.failure === undefined ? "success" : "error";
      dependencies.instruments?.etcd_server_healthchecks_total
        .with({ type, name: result.name, status })
        .add();
    }
    const lines = results.map(({ name, failure }) =>
      failure === undefined ? `[+]${name} ok\n` : `[-]${name} failed: ${failure}\n`,
    );
    const failed = results.filter(({ failure }) => failure !== undefined);
    if (failed.length === 0) {
      respondWithText(response, 200, `${query.has("verbose") ? lines.join("") : ""}ok\n`);
      return;
    }
    dependencies.logger?.warn("health check failed", {
      path: `/${type}`,
      checks: failed.map(({ name, failure }) => `${name}: ${failure ?? ""}`),
    });
    respondWithText(response, 503, `${lines.join("")}\n`);
  };
}

function showCheck(
  instruments: HealthInstruments | undefined,
  type: CheckType,
  { name, failure }: CheckResult,
): void {
  instruments?.etcd_server_healthcheck.with({ type, name }).set(failure === undefined ? 1 : 0);
}

function serveVersion(read: () => MemberVersions): Handler {
  return ({ response }) => {
    const { server, cluster, storage } = read();
    const text = JSON.stringify({
      etcdserver: server,
      etcdcluster: cluster ?? "not_decided",
      storage: storage ?? "unknown",
    });
    respondWithText(response, 200, text, "application/json");
  };
}

/** Writes one variable per line, as Go's `expvar` does. */
function serveVariables(read: () => Readonly<Record<string, unknown>>): RequestListener {
  return (_request, response) => {
    const lines = Object.entries(read()).map(
      ([name, value]) => `${JSON.stringify(name)}: ${JSON.stringify(value)}`,
    );
    respondWithText(
      response,
      200,
      `{\n${lines.join(",\n")}\n}\n`,
      "application/json; charset=utf-8",
    );
  };
}
