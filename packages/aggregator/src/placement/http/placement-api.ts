import { EtcdError } from "@quorate/client";
import {
  type Call,
  HttpError,
  type Method,
  readJson,
  respondWithJson,
  route,
  type RouteTable,
  type Schema,
  storeUser,
} from "@quorate/http";

import {
  addInstances,
  removeInstances,
  replaceInstances,
  placementProblems,
  InstanceNotPlacedError,
  InvalidPlacementError,
  PlacementConflictError,
  type PlacementEdit,
  PlacementError,
  PlacementExistsError,
  PlacementNotFoundError,
  PlacementVersionNotFoundError,
  settle,
  type PlacementStore,
  type StoredPlacement,
} from "@quorate/placement";
import { toM3Placement } from "./m3-form.ts";
import { bodies } from "./m3-bodies.ts";

/** Options of {@link placementRoutes}. */
interface PlacementApiOptions {
  /** The HTTP path of the placement. @default "/api/v1/services/m3aggregator/placement" */
  readonly root?: string;
  /**
   * The name of the M3 environment that is served. Requests for any other get 404.
   * @default "default_env"
   */
  readonly environment?: string;
  /** Largest body that is accepted. @default 8388608 */
  readonly maxBodyBytes?: number;
}

/** A parsed request to the placement API. */
interface ApiCall {
  readonly store: PlacementStore;
  readonly zone: string;
  readonly isDryRun: boolean;
  readonly query: URLSearchParams;
  /** The instance id at the end of the path; empty if the path has none. */
  readonly id: string;
  readonly body: <Value>(schema: Schema<Value>) => Promise<Value>;
}

type Handler = (call: ApiCall) => Promise<object>;

const routes: readonly (readonly [Method, string, Handler])[] = [
  ["GET", "", get],
  ["POST", "/init", init],
  ["POST", "", add],
  ["POST", "/remove", async (call) => remove(call, (await call.body(bodies.remove)).instanceIds)],
  ["POST", "/replace", replace],
  ["POST", "/set", set],
  ["DELETE", "", ({ store }) => store.delete().then(() => ({ deleted: true }))],
  ["DELETE", "/:id", (call) => remove(call, [call.id])],
];

/**
 * The HTTP API of M3's coordinator for aggregator placements, so that tools made for M3 work.
 *
 * A request acts with the credentials in its `Authorization` header, not with those of the store's
 * client.
 *
 * A change never has to wait until all shards are available, so `force` has no effect. Two things
 * that M3 silently allows are rejected: instances that fit into no shard set, and invalid
 * placements.
 */
export function placementRoutes(
  store: PlacementStore,
  options: PlacementApiOptions = {},
): RouteTable {
  const { root = "/api/v1/services/m3aggregator/placement" } = options;
  const access = storeUser(store.client, (client) =>
    client.get(`${store.prefix}placement`, { keysOnly: true }),
  );
  return {
    root,
    routes: routes.map(([method, path, respond]) =>
      route({
        methods: [method],
        path,
        access,
        handle: async (call, client) => {
          const body = await respond(toApiCall(store.withClient(client), call, options));
          respondWithJson(call.response, 200, body);
        },
      }),
    ),
    describe,
    respondWithError: (response, { status, message }) =>
      respondWithJson(response, status, { status: "error", error: message }),
  };
}

/**
 * Limits on a JSON body. A body of the largest size, 8 MiB of M3's shards, has about 400,000
 * values.
 */
const jsonLimits = { maxDepth: 64, maxValues: 500_000, maxMembers: 10_000 };

function toApiCall(
  store: PlacementStore,
  { request, query, parameters }: Call,
  { environment = "default_env", maxBodyBytes: maxBytes = 8 * 1024 * 1024 }: PlacementApiOptions,
): ApiCall {
  const { headers } = request;
  const wanted = headers["cluster-environment-name"] ?? environment;
  if (wanted !== environment) {
    const problem = `There is no environment "${wanted}": expected "${environment}"`;
    throw new HttpError(404, problem);
  }
  return {
    store,
    query,
    id: parameters["id"] ?? "",
    zone: String(headers["cluster-zone-name"] ?? "embedded"),
    isDryRun: headers["dry-run"] === "true",
    body: (schema) => readJson(request, { ...jsonLimits, maxBytes }, schema),
  };
}

async function get({ store, query, zone }: ApiCall): Promise<object> {
  const version = query.get("version");
  if (version === null) return toResponse((await store.get()) ?? notFound(), zone);
  if (!/^\d{1,15}$/.test(version)) {
    throw new HttpError(400, `The version is "${version}", expected a whole number`);
  }
  return toResponse(await store.getVersion(Number(version)), zone);
}

async function init({ store, isDryRun, zone, body }: ApiCall): Promise<object> {
  const { instances, numShards: shards, replicationFactor: replicas } = await body(bodies.init);
  return toResponse(await store.create(instances, { shards, replicas, isDryRun }), zone);
}

async function add(call: ApiCall): Promise<object> {
  const { instances } = await call.body(bodies.add);
  return await change(call, (present, times) => addInstances(present, instances, times));
}

function remove(call: ApiCall, ids: readonly string[]): Promise<object> {
  return change(call, (present, times) => removeInstances(present, ids, times));
}

async function replace(call: ApiCall): Promise<object> {
  const { leavingInstanceIDs: ids, candidates } = await call.body(bodies.replace);
  return await change(call, (present, times) => replaceInstances(present, ids, candidates, times));
}

async function change({ store, isDryRun, zone }: ApiCall, edit: PlacementEdit): Promise<object> {
  return toResponse(await store.change(edit, { isDryRun }), zone);
}

/** Replaces the whole placement. Without `confirm` in the request, it is a dry run. */
async function set({ store, isDryRun, zone, body }: ApiCall): Promise<object> {
  const { version, confirm, placement: given } = await body(bodies.set);
  const dryRun = isDryRun || !confirm;
  const stored = await store.put(
    (present) => {
      const { windowMillis = 60_000 } = present?.placement ?? {};
      // M3's form does not say how series are hashed, so a placement that exists keeps its way.
      const { wholeHistogramsMillis } = present?.placement ?? { wholeHistogramsMillis: 0 };
      const hashing = wholeHistogramsMillis !== undefined && { wholeHistogramsMillis };
      const placement = { ...given, windowMillis, ...hashing };
      const problems = placementProblems(placement);
      if (problems.length > 0) throw new InvalidPlacementError("set the placement", problems);
      return settle(placement, store.client.runtime.clock.wallMillis());
    },
    { isDryRun: dryRun, ...(version > 0 && { version }) },
  );
  return { ...toResponse(stored, zone), dryRun };
}

function toResponse({ placement, version }: StoredPlacement, zone: string): object {
  return { placement: toM3Placement(placement, zone), version };
}

function notFound(): never {
  throw new PlacementNotFoundError();
}

function statusOf(error: PlacementError): number {
  if (error instanceof InvalidPlacementError) return 400;
  if (error instanceof PlacementExistsError || error instanceof PlacementConflictError) return 409;
  const isMissing =
    error instanceof PlacementNotFoundError ||
    error instanceof PlacementVersionNotFoundError ||
    error instanceof InstanceNotPlacedError;
  return isMissing ? 404 : 500;
}

function describe(error: unknown): HttpError | undefined {
  if (error instanceof EtcdError) {
    return new HttpError(500, `The store does not answer as it should: ${error.code}`);
  }
  return error instanceof PlacementError
    ? new HttpError(statusOf(error), error.message)
    : undefined;
}
