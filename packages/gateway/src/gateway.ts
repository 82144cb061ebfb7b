import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import type { MemberInstruments } from "@quorate/exporter";
import type { Logger } from "@quorate/platform";
import { type AccessOptions, admitRequest, respondWithText } from "./access.ts";
import {
  type CheckName,
  type CheckResult,
  livenessChecks,
  overallHealth,
  readinessChecks,
  runChecks,
} from "./health-checks.ts";
import type { MemberHealth, MemberVersions } from "./member-health.ts";

/** Settings of a gateway. */
export interface GatewayOptions extends AccessOptions {
  /** Time limit of a health check. etcd: 5 s + two election timeouts. @default 7000 */
  readonly healthTimeoutMillis: number;
}

/** The defaults of {@link GatewayOptions}. */
export const defaultGatewayOptions: GatewayOptions = {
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
  /** Serves `/metrics`. */
  readonly metrics: RequestListener;
  /** Count health checks. */
  readonly instruments?: HealthInstruments;
  readonly logger?: Logger;
  /**
   * Further handlers by path prefix, such as a JSON gateway at `/v3/`. The first one whose prefix
   * matches gets the request, after the Host check and with the common headers set.
   */
  readonly mounts?: readonly GatewayMount[];
}

/** See {@link GatewayDependencies.mounts}. */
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
): RequestListener {
  const settings = { ...defaultGatewayOptions, ...options };
  const routes = new Map<string, AsyncListener>([
    ["/health", getOnly(serveHealth(settings, dependencies))],
    ["/metrics", dependencies.metrics],
  ]);
  const { versions, variables } = dependencies;
  if (versions !== undefined) routes.set("/version", getOnly(serveVersion(versions)));
  if (variables !== undefined) routes.set("/debug/vars", serveVariables(variables));
  for (const [type, names] of [
    ["livez", livenessChecks],
    ["readyz", readinessChecks],
  ] as const) {
    const serve = (checks: readonly CheckName[]): AsyncListener =>
      getOnly(serveChecks(type, checks, settings, dependencies));
    routes.set(`/${type}`, serve(names));
    for (const name of names) routes.set(`/${type}/${name}`, serve([name]));
  }
  const serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    if (!admitRequest(settings, request, response)) return;
    const path = pathOf(request);
    const mount = dependencies.mounts?.find(({ prefix }) => path.startsWith(prefix));
    const route: AsyncListener = routes.get(path) ?? mount?.handle ?? respondNotFound;
    await route(request, response);
  };
  return (request, response) => {
    serve(request, response).catch((error: unknown) => {
      // The text of an unexpected error goes to the log, never to the client.
      dependencies.logger?.error("request failed", {
        path: pathOf(request),
        error: String(error),
      });
      if (response.headersSent) response.destroy();
      else respondWithText(response, 500, "Internal Server Error\n");
    });
  };
}

function serveHealth(settings: GatewayOptions, dependencies: GatewayDependencies): AsyncListener {
  return async (request, response) => {
    const query = queryOf(request);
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
): AsyncListener {
  return async (request, response) => {
    const query = queryOf(request);
    const excluded = query.getAll("exclude");
    const wanted = names.filter((name) => !excluded.includes(name));
    const results = await runChecks(dependencies.health, wanted, settings.healthTimeoutMillis);
    for (const result of results) countCheck(dependencies.instruments, type, result);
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

function countCheck(
  instruments: HealthInstruments | undefined,
  type: CheckType,
  { name, failure }: CheckResult,
): void {
  const isOk = failure === undefined;
  instruments?.etcd_server_healthcheck.with({ type, name }).set(isOk ? 1 : 0);
  instruments?.etcd_server_healthchecks_total
    .with({ type, name, status: isOk ? "success" : "error" })
    .add();
}

function serveVersion(read: () => MemberVersions): AsyncListener {
  return (_request, response) => {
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
function serveVariables(read: () => Readonly<Record<string, unknown>>): AsyncListener {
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

type AsyncListener = (request: IncomingMessage, response: ServerResponse) => Promise<void> | void;

/** Refuses other methods, HEAD included, as etcd does. */
function getOnly(serve: AsyncListener): AsyncListener {
  return (request, response) => {
    if (request.method === "GET") return serve(request, response);
    response.setHeader("Allow", "GET");
    respondWithText(response, 405, "Method Not Allowed\n");
  };
}

function respondNotFound(_request: IncomingMessage, response: ServerResponse): void {
  respondWithText(response, 404, "404 page not found\n");
}

/** The path of a request. Proxies may send a whole URL. */
function pathOf({ url = "" }: IncomingMessage): string {
  return /^(?:https?:\/\/[^/?]*)?([^?]*)/i.exec(url)?.[1] ?? "";
}

function queryOf({ url = "" }: IncomingMessage): URLSearchParams {
  const mark = url.indexOf("?");
  return new URLSearchParams(mark === -1 ? "" : url.slice(mark + 1));
}
