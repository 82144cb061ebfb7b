/** Calls the route `/recovery` of a member, which in turn contacts its peers. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { ConnectionOptions } from "node:tls";
import { send } from "@quorate/http";
import { codeOf, messageOf, parseFields } from "@quorate/platform";
import { type Plan, recoverySocketName } from "@quorate/snapshot";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { tlsOf } from "../program/tls.ts";

/** The data directories that `init` and the chart set. */
const usualDirectories = ["/var/lib/quorate", "/var/lib/quorate/data"];
/** A member waits five seconds for its peers. */
export const silenceMillis = 20_000;

/** The kernel has accepted the connection for a process that is paused or busy. */
export class SlowFailure extends Failure {}

/** How to connect to a member. */
export interface Way {
  readonly name: string;
  readonly origin: string;
  readonly tls?: readonly ConnectionOptions[] | undefined;
  readonly socketPath?: string;
}

/** The connection settings for the members that the flags name. */
export async function waysOf(
  { globals }: Context,
  directory: string | undefined,
): Promise<readonly Way[]> {
  const toSocket = (each: string): Way => {
    const socketPath = join(each, recoverySocketName);
    return { name: socketPath, origin: "http://localhost", socketPath };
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

/** The connection settings for a member's URL. */
export function wayTo(url: string, tls: ConnectionOptions | undefined): Way {
  return { name: url, origin: new URL(url).origin, tls: tls && [tls] };
}

/**
 * Requests a plan, or carries out the one that `query.plan` names.
 *
 * @param more - The file to upload, or the timeout.
 * @throws {@link Failure}
 */
export async function requestPlan(
  { name, origin, ...way }: Way,
  query: Readonly<Record<string, string>>,
  signal: AbortSignal,
  { upload, millis }: { readonly upload?: string | undefined; readonly millis?: number } = {},
): Promise<Plan> {
  const method = query["plan"] === undefined ? "GET" : "POST";
  const limit =
    millis === undefined ? signal : AbortSignal.any([signal, AbortSignal.timeout(millis)]);
  let isAccepted = false;
  const { status, body } = await send({
    ...way,
    url: new URL(`/recovery?${new URLSearchParams(query).toString()}`, origin),
    method,
    signal: limit,
    agent: false,
    silenceMillis: millis === undefined ? silenceMillis : undefined,
    onConnection: ({ socket }) => socket?.once("connect", () => (isAccepted = true)),
    ...(upload !== undefined && {
      body: (own) =>
        createReadStream(upload)
          .on("error", (error) => own.destroy(error))
          .pipe(own),
    }),
  })
    .then(async (response) => ({ status: response.status, body: await text(response.body) }))
    .catch((error: unknown) => {
      signal.throwIfAborted();
      // A proxy in front of a dead member accepts too, but then it hangs up.
      if (isAccepted && limit.aborted)
        throw new SlowFailure(
          "badConnection",
          `${name} accepts connections, but has not responded in time`,
        );
      throw new Failure("badConnection", `Cannot reach ${name}: ${reasonOf(error, way)}`, error);
    });
  if (status === 200) return toPlan(name, body);
  const unserved = "it runs without --join; restart the members with --join";
  throw new Failure("error", `${name}: ${status === 404 ? unserved : body.trim()}`);
}

/**
 * Whether a failure of {@link requestPlan} shows a process that runs: by an HTTP or TLS response,
 * or as a {@link SlowFailure}.
 */
export function isRefusal(error: unknown): boolean {
  if (!(error instanceof Failure)) return false;
  return error.cause === undefined || /CERT|SSL|TLS|SIGNATURE/.test(String(codeOf(error.cause)));
}

function toPlan(name: string, body: string): Plan {
  const fields: object = parseFields(body);
  if ("progress" in fields && "names" in fields) return fields as Plan;
  throw new Failure("error", `${name} does not respond as a member of Quorate`);
}

function reasonOf(error: unknown, { socketPath }: Pick<Way, "socketPath">): string {
  if (socketPath === undefined) return messageOf(error);
  if (codeOf(error) === "EACCES")
    return "permission denied; run this as root, or as the member's user";
  const isAbsent = codeOf(error) === "ENOENT" || codeOf(error) === "ECONNREFUSED";
  return isAbsent
    ? "no member with --join runs on this directory; start it first"
    : messageOf(error);
}
