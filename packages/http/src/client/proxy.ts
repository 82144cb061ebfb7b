/** Requests through a proxy: `https` in a tunnel, and `http` with the whole URL as its path. */
import type { Agent, IncomingHttpHeaders } from "node:http";
import type { AgentOptions } from "node:https";
import { BlockList, connect, isIP, type Socket } from "node:net";
import { unescape } from "node:querystring";
import { Duplex } from "node:stream";
import { parseHttpUrl, parseList } from "@quorate/program";
import { connectionReason } from "./failure.ts";
import type { Reach } from "./reach.ts";

/**
 * The proxy for a URL; undefined if it is reached directly.
 * @throws Error if the proxy's URL is invalid.
 */
export function proxyFor(url: URL, reach: Reach): URL | undefined {
  if (isListed(url, reach.noProxy ?? [])) return undefined;
  const variable = reach.proxyFromEnvironment === true ? variableFor(url, reach) : undefined;
  const { name, value } = variable ?? { name: "proxy-url", value: reach.proxyUrl };
  if (value === undefined) return undefined;
  const proxy = parseHttpUrl(value.includes("://") ? value : `http://${value}`);
  if (proxy !== undefined) return proxy;
  throw new Error(`${name} is no HTTP proxy, expected a URL such as http://proxy:3128`);
}

/** A warning if a variable names a proxy for the URL, and no setting says whether to use it. */
export function unusedProxyWarning(url: URL, reach: Reach): string | undefined {
  const isDecided = reach.proxyUrl !== undefined || reach.proxyFromEnvironment === true;
  if (isDecided || isListed(url, reach.noProxy ?? [])) return undefined;
  const variable = variableFor(url, reach);
  return (
    variable &&
    `${variable.name} is set, but ${url.origin} is reached directly: set proxy-from-environment to use the proxy, or list the host in NO_PROXY`
  );
}

/** As in Go's `httpproxy`, the variables never apply to the loopback interface. */
function variableFor(
  url: URL,
  // oxlint-disable-next-line node/no-process-env -- The proxy variables are the same for all programs.
  { environment = process.env }: Reach,
): { readonly name: string; readonly value: string } | undefined {
  const find = (upper: string): ReturnType<typeof variableFor> =>
    [upper, upper.toLowerCase()]
      .map((name) => ({ name, value: environment[name] ?? "" }))
      .find(({ value }) => value !== "");
  const direct = ["localhost", "127.0.0.0/8", "::1", ...parseList(find("NO_PROXY")?.value ?? "")];
  if (isListed(url, direct)) return undefined;
  return find(url.protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY");
}

function isListed(url: URL, entries: readonly string[]): boolean {
  const { host, port } = placeOf(url);
  const family = isIP(host) === 6 ? "ipv6" : "ipv4";
  return entries.some((entry) => {
    const [, named = entry, ownPort = port] =
      /^\[(.*)\](?::(\d+))?$/.exec(entry) ?? /^([^:]*):(\d+)$/.exec(entry) ?? [];
    if (Number(ownPort) !== port) return false;
    const name = named.toLowerCase().replace(/^\*\./, ".");
    if (name === "*") return true;
    if (isIP(host) === 0) return host === name || host.endsWith(name.replace(/^\.?/, "."));
    const bitsMax = family === "ipv6" ? 128 : 32;
    const [, address = name, bits = bitsMax] = /^(.*)\/(\d+)$/.exec(name) ?? [];
    if (isIP(address) !== isIP(host) || Number(bits) > bitsMax) return false;
    const range = new BlockList();
    range.addSubnet(address, Number(bits), family);
    return range.check(host, family);
  });
}

function placeOf({ hostname, port, protocol }: URL): { host: string; port: number } {
  const host = hostname.replace(/^\[|\]$/g, "");
  return { host, port: Number(port || (protocol === "https:" ? 443 : 80)) };
}

/**
 * An agent whose connections lead through the proxy of their host. Its options for TLS concern the
 * server, not the proxy.
 */
export function agentFor(protocol: string, reach: Reach, options: AgentOptions): Agent {
  const isSecure = protocol === "https:";
  const agent = new (process.getBuiltinModule(isSecure ? "node:https" : "node:http").Agent)(
    options,
  );
  const direct = toConnector(agent);
  const createConnection = (target: { host: string; port: number }, ...rest: unknown[]): Socket => {
    const authority = `${isIP(target.host) === 6 ? `[${target.host}]` : target.host}:${target.port}`;
    const proxy = proxyFor(new URL(`${protocol}//${authority}`), reach);
    if (proxy === undefined) return direct.call(agent, target, ...rest);
    if (!isSecure) return connectTo(proxy);
    const socket = tunnel(proxy, authority);
    return direct.call(agent, { ...target, socket }).once("close", () => socket.destroy());
  };
  return Object.assign(agent, { createConnection });
}

/** An agent's own `createConnection`, which Node documents but its types lack. */
function toConnector(agent: Agent): (...given: unknown[]) => Socket {
  return Reflect.get(agent, "createConnection") as (...given: unknown[]) => Socket;
}

/** The path of a request for a URL, and the headers that are meant for its proxy. */
export function forwardingOf(
  url: URL,
  reach: Reach,
): { readonly path: string; readonly headers: Readonly<Record<string, string>> } {
  const path = url.pathname + url.search;
  const proxy = url.protocol === "http:" ? proxyFor(url, reach) : undefined;
  return proxy === undefined
    ? { path, headers: {} }
    : { path: url.origin + path, headers: headersFor(proxy) };
}

/**
 * @throws Error if a proxy has refused or failed to forward a request, which then is not the
 *   server's fault.
 */
export function checkForwarded(
  url: URL,
  reach: Reach,
  status: number,
  headers: IncomingHttpHeaders,
): void {
  const proxy = url.protocol === "http:" ? proxyFor(url, reach) : undefined;
  // tinyproxy responds to a wrong password with 401. After a 413, smaller requests may pass.
  const isOwn =
    status === 407 ||
    "x-squid-error" in headers ||
    String(headers["server"]).startsWith("tinyproxy");
  if (proxy !== undefined && isOwn && status > 400 && status !== 413)
    throw refusalOf(proxy, status);
}

function refusalOf({ origin }: URL, status: number): Error {
  const advice =
    status === 401 || status === 407 ? ", expected the right user:password@ in its URL" : "";
  const error = new Error(`the proxy ${origin} responds with ${status}${advice}`);
  proxyErrors.add(error);
  return error;
}

const proxyErrors = new WeakSet<Error>();

/** Whether a request has failed at the proxy. The message of such an error has no secrets. */
export function isProxyError(error: unknown): error is Error {
  return error instanceof Error && proxyErrors.has(error);
}

function headersFor({ username, password }: URL): Record<string, string> {
  const login = Buffer.from(`${unescape(username)}:${unescape(password)}`).toString("base64");
  return username === "" ? {} : { "proxy-authorization": `Basic ${login}` };
}

function connectTo(proxy: URL): Socket {
  const place = placeOf(proxy);
  const named = isIP(place.host) === 0 && { servername: place.host };
  const socket: Socket =
    proxy.protocol === "https:"
      ? process.getBuiltinModule("node:tls").connect({ ...place, ...named })
      : connect(place);
  return socket.setNoDelay(true).prependListener("error", (error) => {
    error.message = `the connection to the proxy ${proxy.origin} failed: ${connectionReason(error)}`;
    // With its code, the error would be reported as the server's.
    Reflect.deleteProperty(error, "code");
    proxyErrors.add(error);
  });
}

/**
 * A stream to a server, whose writes wait until the proxy has connected. It exists at once, so a
 * request's time limit and signal, and the agent's limit on connections, cover that wait too.
 */
function tunnel(proxy: URL, authority: string): Duplex {
  const socket = connectTo(proxy);
  const request = process.getBuiltinModule("node:http").request({
    method: "CONNECT",
    path: authority,
    headers: { host: authority, ...headersFor(proxy) },
    createConnection: () => socket,
  });
  const stream = new Duplex({
    read: () => void (stream.writableCorked === 0 && socket.resume()),
    write: (chunk: Buffer, _encoding, done) => void socket.write(chunk, done),
    final: (done) => void socket.end(done),
    destroy: (error, done) => {
      socket.destroy();
      done(error);
    },
  });
  const fail = (error: Error): void => void stream.destroy(error);
  stream.cork();
  request.on("error", fail).end();
  request.once("connect", ({ statusCode = 0 }) => {
    socket.on("error", fail);
    if (statusCode < 200 || statusCode > 299) return fail(refusalOf(proxy, statusCode));
    socket.on("data", (chunk: Buffer) => stream.push(chunk) || socket.pause());
    socket.once("end", () => stream.push(null));
    stream.uncork();
  });
  return stream;
}
