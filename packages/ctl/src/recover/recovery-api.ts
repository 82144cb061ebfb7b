/** Reaches the route `/recovery` of a member, which speaks to its peers. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import http, { type IncomingMessage } from "node:http";
import https, { type RequestOptions } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import type { ConnectionOptions } from "node:tls";
import { codeOf, messageOf, parseFields } from "@quorate/platform";
import { type Plan, recoverySocketName } from "@quorate/snapshot/internal";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { tlsOf } from "../program/tls.ts";

/** The data directories that `init` and the chart set. */
const usualDirectories = ["/var/lib/quorate", "/var/lib/quorate/data"];
/** A member waits five seconds for its peers. */
export const silenceMillis = 20_000;

/** A way to a member. */
export interface Way extends RequestOptions {
  readonly name: string;
}

/** The ways that the flags name. */
export async function waysOf(
  { globals }: Context,
  directory: string | undefined,
): Promise<readonly Way[]> {
  const toSocket = (each: string): Way => {
    const socketPath = join(each, recoverySocketName);
    return { name: socketPath, socketPath };
  };
  if (directory !== undefined) return [toSocket(directory)];
  const tls = await tlsOf(globals);
  if (tls?.cert !== undefined) {
    return globals.endpoints.map((name) => {
      return { ...wayTo(`https://${name.replace(/^\w+:\/\//, "")}`, tls), name };
    });
  }
  // The member of this host may be in another cluster than the endpoints that were given.
  const isLocal = globals.endpoints.every((each) =>
    /^(\w+:\/\/)?(127\.0\.0\.1|localhost):2379$/.test(each),
  );
  const found: Way[] = [];
  for (const way of isLocal ? usualDirectories.map(toSocket) : []) {
    const error = await stat(way.name).then(() => undefined, codeOf);
    if (error !== "ENOENT") found.push(way);
  }
  if (found.length > 0) return found;
  throw new Failure(
    "badArguments",
    "Cannot reach a member: expected root's certificate, by --profile or --cert, or the --data-dir of " +
      "a member that runs on this host with --join",
  );
}

/** The way to a URL of a member. */
export function wayTo(url: string, tls: ConnectionOptions | undefined): Way {
  const { protocol, hostname, port } = new URL(url);
  return { ...tls, name: url, protocol, host: hostname.replaceAll(/[[\]]/g, ""), port };
}

/**
 * Requests a plan, or carries out the one that `query.plan` names.
 *
 * @param more - The file to send, or the time after which to give up.
 * @throws {@link Failure}
 */
export async function requestPlan(
  { name, ...way }: Way,
  query: Readonly<Record<string, string>>,
  signal: AbortSignal,
  { upload, millis }: { readonly upload?: string | undefined; readonly millis?: number } = {},
): Promise<Plan> {
  const method = query["plan"] === undefined ? "GET" : "POST";
  const path = `/recovery?${new URLSearchParams(query).toString()}`;
  const options = { ...way, method, path, signal, agent: false, timeout: silenceMillis };
  const { status, body } = await new Promise<IncomingMessage>((resolve, reject) => {
    const request = (way.protocol === "https:" ? https : http).request(options, resolve);
    const giveUp = (): void => void request.destroy(new Error("no response"));
    // During a TLS handshake the socket's own timeout lasts twice as long.
    const timer = millis === undefined ? undefined : setTimeout(giveUp, millis);
    request
      .on("error", reject)
      .on("timeout", giveUp)
      .on("close", () => clearTimeout(timer));
    if (upload === undefined) request.end();
    else pipeline(createReadStream(upload), request).catch(reject);
  })
    .then(async (response) => ({ status: response.statusCode, body: await text(response) }))
    .catch((error: unknown) => {
      signal.throwIfAborted();
      throw new Failure("badConnection", `Cannot reach ${name}: ${reasonOf(error, way)}`, error);
    });
  if (status === 200) return toPlan(name, body);
  const old = "it runs without --join, or an earlier release; restart the members with --join";
  throw new Failure("error", `${name}: ${status === 404 ? old : body.trim()}`);
}

/** Whether a failure of {@link requestPlan} shows that a process runs: it has sent an HTTP response or a TLS message. */
export function isRefusal(error: unknown): boolean {
  if (!(error instanceof Failure)) return false;
  return error.cause === undefined || /CERT|SSL|TLS|SIGNATURE/.test(String(codeOf(error.cause)));
}

function toPlan(name: string, body: string): Plan {
  const fields: object = parseFields(body);
  if ("progress" in fields && "advice" in fields) return fields as Plan;
  throw new Failure("error", `${name} does not respond as a member of Quorate`);
}

function reasonOf(error: unknown, { socketPath }: RequestOptions): string {
  if (socketPath === undefined) return messageOf(error);
  if (codeOf(error) === "EACCES")
    return "permission denied; run this as root, or as the member's user";
  const isAbsent = codeOf(error) === "ENOENT" || codeOf(error) === "ECONNREFUSED";
  return isAbsent
    ? "no member with --join runs on this directory; start it first"
    : messageOf(error);
}
