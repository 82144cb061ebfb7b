/**
 * The HTTP API of etcd's second version, in which keys are files in directories:
 *
 * ```text
 * curl http://127.0.0.1:2379/v2/keys/message -XPUT -d value="Hello"
 * {"action":"set","node":{"key":"/message","value":"Hello","modifiedIndex":4,"createdIndex":4}}
 * ```
 */
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { posix } from "node:path";
import { services } from "@quorate/api";
import { HttpError, readBody, respondWithText } from "@quorate/http";
import type { Logger } from "@quorate/platform";
import { HttpCaller } from "../json/http-caller.ts";
import type { RpcClient } from "../json/json-call.ts";
import { answerAuth } from "./directory-auth.ts";
import { DirectoryError } from "./directory-error.ts";
import { DirectoryStore, type Result } from "./directory-store.ts";
import { watchDirectory } from "./directory-watch.ts";
import { Fields } from "./fields.ts";
import { defaultMaxDepth, depthOf } from "./node.ts";
import { StoreCalls, type Credentials } from "./store-calls.ts";

/** What the handler needs. */
export interface DirectoryGatewayOptions {
  readonly client: RpcClient;
  readonly maxRequestBytes: number;
  /** The member's limit for transactions. A path may have half as many levels. @default 128 */
  readonly maxTxnOps?: number;
  /** Gets unexpected errors. Each ends only its own request. */
  readonly logger?: Logger;
}

const json = "application/json";

/** Makes the handler for all paths that begin with `/v2/`. */
export function createDirectoryGateway(options: DirectoryGatewayOptions): RequestListener {
  return (request, response) => {
    serve(options, request, response).catch((error: unknown) => {
      if (!(error instanceof DirectoryError) && !request.socket.destroyed)
        options.logger?.error("request failed", { path: "/v2/", error: String(error) });
      // A client that is still sending may not read the response before it is done.
      request.resume();
      if (response.headersSent) response.end();
      else if (error instanceof DirectoryError) {
        if (error.index > 0) response.setHeader("X-Etcd-Index", error.index);
        respondWithText(response, error.httpStatus, `${error.body}\n`, json);
      } else respondWithText(response, 500, "Internal Server Error\n");
    });
  };
}

async function serve(
  { client, maxRequestBytes, maxTxnOps = 0 }: DirectoryGatewayOptions,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const [, route = "", rest = "", query = ""] =
    /^\/v2\/(keys|auth|machines|members|stats\/self)(\/[^?]*)?(?:\?(.*))?$/.exec(
      request.url ?? "",
    ) ?? [];
  const caller = new HttpCaller(request, response, () => undefined);
  const calls = new StoreCalls(client, caller);
  const body = request.method === "GET" ? "" : await readText(request, maxRequestBytes);
  const credentials = credentialsOf(request);
  // They are no token.
  if (credentials !== undefined) caller.token = "";
  const signIn = async (): Promise<void> => {
    if (credentials !== undefined) await calls.signIn(credentials);
  };
  if (route === "auth") {
    const wish = { method: request.method ?? "", path: rest, body };
    const { status, content } = await answerAuth(calls, signIn, wish);
    if (calls.header) response.setHeader("X-Etcd-Cluster-Id", clusterIdOf(calls));
    if (status === 405) response.setHeader("Allow", "GET, HEAD, PUT, DELETE");
    respondWithText(response, status, content ? `${JSON.stringify(content)}\n` : "", json);
    return;
  }
  await signIn();
  if (route !== "keys") {
    await respondWithMembers(calls, route, response);
    return;
  }
  const path = toPath(rest);
  // A change reads the keys of a file and of a directory for each level.
  const maxDepth = Math.max(defaultMaxDepth, Math.floor(maxTxnOps / 2));
  if (depthOf(path) + (request.method === "POST" ? 1 : 0) > maxDepth)
    throw new DirectoryError(209, `the path has more than ${maxDepth} levels`);
  const fields = new Fields(query, body);
  if (request.method === "GET" && fields.flag("wait")) {
    await respondWithChanges(client, caller, { path, fields }, response);
    return;
  }
  const result = await change(new DirectoryStore(calls), request.method ?? "", path, fields);
  if (result === undefined) {
    response.setHeader("Allow", "GET, HEAD, PUT, POST, DELETE");
    respondWithText(response, 405, "Method Not Allowed\n");
    return;
  }
  const { action, node, prevNode, index, isNew } = result;
  response.setHeader("X-Etcd-Index", index);
  response.setHeader("X-Etcd-Cluster-Id", clusterIdOf(calls));
  response.setHeader("X-Raft-Term", calls.header?.raftTerm ?? 0);
  const answer = JSON.stringify({ action, node, prevNode });
  respondWithText(response, isNew ? 201 : 200, `${answer}\n`, json);
}

/** The path as etcd cleans it: `/a//b/../c/` is `/a/c`, and that of the root is empty. */
function toPath(given: string): string {
  try {
    const path = decodeURIComponent(given);
    // The store notes something behind such a byte.
    if (!path.includes("\0")) return posix.normalize(`/${path}`).replace(/\/$/, "");
  } catch {
    // Is no path either.
  }
  throw new DirectoryError(209, `invalid path "${given}"`);
}

/** @returns Undefined for a method that there is not. */
async function change(
  store: DirectoryStore,
  method: string,
  path: string,
  fields: Fields,
): Promise<Result | undefined> {
  const conditions = {
    prevValue: fields.previousValue(),
    prevIndex: fields.number("prevIndex", 203),
    prevExist: fields.optionalFlag("prevExist"),
  };
  const isDirectory = fields.flag("dir");
  const isRecursive = fields.flag("recursive");
  const ttl = fields.number("ttl", 202) ?? 0;
  const value = isDirectory ? "" : fields.text("value");
  switch (method) {
    case "GET":
    case "HEAD":
      return await store.get(path, isRecursive);
    case "PUT": {
      const isRefresh = fields.flag("refresh");
      return await store.put({ ...conditions, path, value, isDirectory, ttl, isRefresh });
    }
    case "POST":
      return await store.append(path, value, ttl);
    case "DELETE":
      return await store.delete(path, { ...conditions, isDirectory, isRecursive });
    default:
      return undefined;
  }
}

async function respondWithChanges(
  client: RpcClient,
  caller: HttpCaller,
  { path, fields }: { readonly path: string; readonly fields: Fields },
  response: ServerResponse,
): Promise<void> {
  const wish = {
    path,
    isRecursive: fields.flag("recursive"),
    fromIndex: fields.number("waitIndex", 203),
  };
  const begin = (index: number): void => {
    response.writeHead(200, { "Content-Type": json, "X-Etcd-Index": index });
    response.flushHeaders();
  };
  try {
    for await (const each of watchDirectory(client, caller, wish, begin)) {
      const hasRoom = response.write(`${JSON.stringify(each)}\n`);
      if (!fields.flag("stream") || caller.isCancelled) break;
      if (!hasRoom) await drainedOrClosed(response);
    }
    response.end();
  } finally {
    caller.cancel();
  }
}

async function drainedOrClosed(response: ServerResponse): Promise<void> {
  await new Promise<void>((resolve) => {
    const done = (): void => {
      response.off("drain", done).off("close", done);
      resolve();
    };
    response.on("drain", done).on("close", done);
  });
}

async function respondWithMembers(
  calls: StoreCalls,
  route: string,
  response: ServerResponse,
): Promise<void> {
  const { members } = await calls.call(services.cluster.memberList, {});
  if (route === "stats/self") {
    const { header, leader } = await calls.call(services.maintenance.status, {});
    const own = members.find(({ id }) => id === header?.memberId);
    const answer = {
      name: own?.name,
      id: own?.id.toString(16),
      state: leader === own?.id ? "StateLeader" : "StateFollower",
      leaderInfo: { leader: leader.toString(16) },
    };
    respondWithText(response, 200, `${JSON.stringify(answer)}\n`, json);
    return;
  }
  if (route === "machines") {
    respondWithText(response, 200, members.flatMap(({ clientUrls }) => clientUrls).join(", "));
  } else if (route === "members") {
    const list = members.map(({ id, name, peerUrls: peerURLs, clientUrls: clientURLs }) => {
      return { id: id.toString(16), name, peerURLs, clientURLs };
    });
    respondWithText(response, 200, `${JSON.stringify({ members: list })}\n`, json);
  } else respondWithText(response, 404, "404 page not found\n");
}

function clusterIdOf({ header }: StoreCalls): string {
  return (header?.clusterId ?? 0n).toString(16);
}

/** Clients of this version send name and password with each request. */
function credentialsOf({ headers }: IncomingMessage): Credentials | undefined {
  const [, encoded] = /^Basic +(.*)$/i.exec(headers.authorization ?? "") ?? [];
  if (encoded === undefined) return undefined;
  const [, name = "", password = ""] =
    /^([^:]*):([^]*)$/.exec(Buffer.from(encoded, "base64").toString()) ?? [];
  return { name, password };
}

async function readText(request: IncomingMessage, maxBytes: number): Promise<string> {
  try {
    return Buffer.from(await readBody(request, 2 * maxBytes)).toString();
  } catch (error) {
    throw error instanceof HttpError ? DirectoryError.tooLarge() : error;
  }
}
