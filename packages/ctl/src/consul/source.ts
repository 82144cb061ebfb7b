/** Reads a running Consul. */
import type { ConnectionOptions } from "node:tls";
import { readBytes, request } from "@quorate/operations";
import { decodeSecret, sleep, NodeTimers } from "@quorate/platform";
import { CommandLineError } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";

/** A response of Consul. */
export interface Reply {
  readonly status: number;
  readonly body: string;
}

/** The HTTP API of a Consul. */
export interface Source {
  readonly origin: string;
  /**
   * Sends a GET, or a PUT if there is a body. Retries while Consul has no leader or limits the
   * rate.
   */
  send(path: string, body?: unknown): Promise<Reply>;
  /**
   * Gets a path and parses its JSON; undefined if it does not exist.
   * @throws {@link Failure} for other errors.
   */
  get(path: string): Promise<unknown>;
}

const requestMillis = 120_000;
const attempts = 6;

/** Finds the address, the token and the certificates as Consul's own command does. */
export async function openSource(
  { environment, signal }: Context,
  given: string | undefined,
  tokenFile: string | undefined,
): Promise<Source> {
  const address = given ?? (environment["CONSUL_HTTP_ADDR"] || "127.0.0.1:8500");
  const scheme = /^(1|t|true)$/i.test(environment["CONSUL_HTTP_SSL"] ?? "") ? "https" : "http";
  const base = URL.parse(address.includes("://") ? address : `${scheme}://${address}`);
  if (base === null || !/^https?:$/.test(base.protocol) || base.password !== "")
    throw new CommandLineError([
      "the address of Consul is invalid: expected a URL such as http://127.0.0.1:8500",
    ]);
  const path = tokenFile ?? environment["CONSUL_HTTP_TOKEN_FILE"];
  const token = (
    path ? decodeSecret(await readBytes(path)) : (environment["CONSUL_HTTP_TOKEN"] ?? "")
  ).trim();
  // Checked here, because the error for an invalid header value would print the token.
  if (/[^ -~]/.test(token))
    throw new Failure("invalidInput", "Cannot use the token: expected one line of ASCII");
  const tls: ConnectionOptions = {};
  for (const [name, variable] of [
    ["ca", "CONSUL_CACERT"],
    ["cert", "CONSUL_CLIENT_CERT"],
    ["key", "CONSUL_CLIENT_KEY"],
  ] as const)
    if (environment[variable]) tls[name] = Buffer.from(await readBytes(environment[variable]));

  const send = async (rest: string, body?: unknown): Promise<Reply> => {
    for (let attempt = 1; ; attempt += 1) {
      const reply = await request({
        url: new URL(`${base.pathname.replace(/\/$/, "")}/v1/${rest}`, base.origin),
        headers: token === "" ? {} : { "X-Consul-Token": token },
        ...(body !== undefined && { method: "PUT", body: JSON.stringify(body) }),
        // Following a redirect would send the token to another host.
        followsRedirects: false,
        signal: AbortSignal.any([signal, AbortSignal.timeout(requestMillis)]),
        tls: base.protocol === "https:" ? tls : undefined,
      });
      if (![429, 500, 503].includes(reply.status) || isOff(reply) || attempt === attempts)
        return reply;
      await sleep(new NodeTimers(), 100 * 2 ** attempt, signal);
    }
  };
  const get = async (rest: string): Promise<unknown> => {
    const reply = await send(rest);
    // Consul responds with 403 for a token or policy that was deleted after it was listed.
    const isGone =
      reply.status === 403 &&
      /^acl\/\w+\/[\da-f-]{36}$/.test(rest) &&
      reply.body.includes("ACL not found");
    if (reply.status === 404 || isGone) return undefined;
    if (reply.status !== 200) throw refusal(base.origin, rest, reply);
    return jsonOf(reply) ?? undefined;
  };
  return { origin: base.origin, send, get };
}

/** Whether a response says that this Consul lacks a feature, or has it disabled. */
export function isOff({ status, body }: Reply): boolean {
  const words = /ACL support disabled|must be enabled|invalid config entry kind/;
  return status === 404 || (status !== 200 && words.test(body));
}

/** Parses a JSON body. `Flags` fields become strings, because they are 64-bit integers. */
export function jsonOf({ body }: Reply): unknown {
  try {
    return JSON.parse(body.replace(/(?<!\\)("Flags":\s*)(\d+)/g, '$1"$2"'));
  } catch {
    // The parser's message would quote the body, which may hold a secret.
    throw new Failure(
      "serverError",
      "Cannot read a response: expected JSON from Consul's HTTP API",
    );
  }
}

/** The failure to throw for an error response of Consul. */
export function refusal(origin: string, path: string, { status, body }: Reply): Failure {
  const hint =
    status === 403 ? "; expected a management token in --token-file or CONSUL_HTTP_TOKEN" : "";
  return new Failure(
    "serverError",
    `Cannot read ${origin}/v1/${path}: ${status} ${body.trim().slice(0, 200)}${hint}`,
  );
}
