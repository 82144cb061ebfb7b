/** HTTP checks. As in Consul, only the status counts: a body may be cut short, or never end. */
import { once } from "node:events";
import { STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import { unescape } from "node:querystring";
import { codeOf, toFields } from "@quorate/platform";
import { hasSecrets, type HttpProbe } from "../secrets/concealed-probe.ts";
import { hostOf } from "./allowed-targets.ts";
import { type Attempt, openTcp, openTls } from "./connect.ts";
import { type ResponseHead, ResponseReader } from "./http-response.ts";
import { startHttp2 } from "./http2-probes.ts";
import { maxOutputBytes, type ProbeResult } from "./probe-result.ts";

interface Request {
  readonly url: URL;
  readonly method: string;
  /** The headers, by their names in lower case. */
  readonly headers: ReadonlyMap<string, readonly [name: string, values: readonly string[]]>;
  readonly body: string;
}

interface Response {
  readonly head: ResponseHead;
  /** The part of the body that has arrived so far. */
  readonly text: () => string;
  /** Resolves when there is nothing more to wait for. */
  readonly ended: Promise<unknown>;
}

const maxRedirects = 10;
/** How long the result waits for a body that stays open. */
const bodyMillis = 500;
const token = /^[\w!#$%&'*+.^`|~-]+$/;

/** Makes the request, and follows its redirects. @throws If there is no response. */
export async function probeHttp(probe: HttpProbe, attempt: Attempt): Promise<ProbeResult> {
  let { method, body } = probe;
  let url = new URL(probe.url);
  for (let redirects = 0; redirects <= maxRedirects; redirects++) {
    const headers = headersOf(probe, { url, method, body });
    const { head, text, ended } = await send({ url, method, headers, body }, probe, attempt);
    const { code, reason, location } = head;
    if (!probe.followsRedirects || !location || ![301, 302, 303, 307, 308].includes(code)) {
      const status = code >= 200 && code < 300 ? "passing" : code === 429 ? "warning" : "critical";
      // A response may repeat the secrets in any encoding, and was meant only for who has them.
      if (hasSecrets(probe)) return { status, output: `${code} ${STATUS_CODES[code] ?? ""}` };
      attempt.atDeadline = () => ({ status, output: `${code} ${reason} Output: ${text()}` });
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, bodyMillis);
        void ended.then(() => resolve(clearTimeout(timer)));
      });
      return attempt.atDeadline();
    }
    url = new URL(location, url);
    if (!/^https?:$/.test(url.protocol))
      throw new Error("redirected to a URL without http or https");
    if (code < 307) {
      method = method === "HEAD" ? method : "GET";
      body = "";
    }
  }
  throw new Error(`stopped after ${maxRedirects} redirects`);
}

function headersOf(
  probe: HttpProbe,
  { url, method, body }: Omit<Request, "headers">,
): Request["headers"] {
  const headers = new Map<string, readonly [string, readonly string[]]>();
  const set = (name: string, ...values: readonly string[]): void => {
    if (!token.test(name) || values.some((value) => /[\r\n\0]/.test(value)))
      throw new Error(`the header ${JSON.stringify(name)} is not valid`);
    headers.set(name.toLowerCase(), [name, values]);
  };
  set("Host", url.host);
  set("User-Agent", "Consul Health Check");
  set("Accept", "text/plain, text/*, */*");
  set("Connection", "close");
  if (url.username || url.password) {
    const credentials = Buffer.from(unescape(`${url.username}:${url.password}`));
    set("Authorization", `Basic ${credentials.toString("base64")}`);
  }
  // The check's headers may hold credentials, so they do not follow a redirect to another host.
  if (url.hostname === new URL(probe.url).hostname)
    for (const [name, values] of Object.entries(probe.headers))
      if (!/^(content-length|transfer-encoding)$/i.test(name))
        if (values.some(Boolean) || !headers.has(name.toLowerCase())) set(name, ...values);
  if (body !== "" || /^(POST|PUT|PATCH)$/.test(method))
    set("Content-Length", String(Buffer.byteLength(body)));
  return headers;
}

async function send(request: Request, { tls }: HttpProbe, attempt: Attempt): Promise<Response> {
  const { url, method } = request;
  if (!token.test(method)) throw new Error(`the method ${JSON.stringify(method)} is not valid`);
  const isSecure = url.protocol === "https:";
  const endpoint = { host: hostOf(url), port: Number(url.port || (isSecure ? 443 : 80)) };
  if (!isSecure) return sendHttp1(await openTcp(endpoint, attempt), request);
  try {
    return await sendHttp1(
      await openTls(endpoint, { ...tls, protocol: "http/1.1" }, attempt),
      request,
    );
  } catch (error) {
    if (!String(codeOf(error)).endsWith("NO_APPLICATION_PROTOCOL")) throw error;
    return sendHttp2(await openTls(endpoint, { ...tls, protocol: "h2" }, attempt), request);
  }
}

function sendHttp1(socket: Socket, { url, method, headers, body }: Request): Promise<Response> {
  const lines = [...headers.values()].flatMap(([name, values]) =>
    values.map((value) => `${name}: ${value}\r\n`),
  );
  socket.write(`${method} ${url.pathname}${url.search} HTTP/1.1\r\n${lines.join("")}\r\n${body}`);
  const reader = new ResponseReader(method);
  const ended = new Promise((resolve) => socket.on("close", resolve));
  return new Promise((resolve, reject) => {
    socket.on("error", reject);
    socket.on("close", () => reject(new Error("the connection was closed without a response")));
    socket.on("data", (chunk: Buffer) => {
      try {
        reader.add(chunk);
      } catch (error) {
        socket.destroy(error instanceof Error ? error : undefined);
      }
      if (reader.head === undefined) return;
      resolve({ head: reader.head, text: () => reader.body().text, ended });
      if (reader.body().isEnough) socket.destroy();
    });
  });
}

/** Sends the request over HTTP/2, for a server that does not accept HTTP/1.1. */
async function sendHttp2(
  socket: Socket,
  { url, method, headers, body }: Request,
): Promise<Response> {
  const fields = [...headers]
    .filter(([name]) => name !== "connection")
    .map(([name, [, values]]) => [name === "host" ? ":authority" : name, values.join(", ")]);
  const stream = startHttp2(socket, url.origin).request(
    { ...Object.fromEntries(fields), ":method": method, ":path": url.pathname + url.search },
    { endStream: body === "" },
  );
  if (body !== "") stream.end(body);
  let bytes = Buffer.alloc(0);
  stream.on("error", () => undefined);
  stream.on("data", (chunk: Buffer) => {
    bytes = Buffer.concat([bytes, chunk]).subarray(0, maxOutputBytes);
    if (bytes.length === maxOutputBytes) stream.destroy();
  });
  const ended = new Promise<[]>((resolve) => stream.on("close", () => resolve([])));
  const [response] = await Promise.race([once(stream, "response"), ended]);
  const { ":status": code, location } = toFields(response);
  if (typeof code !== "number") throw new Error("the stream was closed without a response");
  const head = { code, reason: "", location: typeof location === "string" ? location : undefined };
  return { head, text: () => bytes.toString(), ended };
}
