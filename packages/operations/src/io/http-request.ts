import type { IncomingMessage } from "node:http";
import { StringDecoder } from "node:string_decoder";
import type { ConnectionOptions } from "node:tls";
import { OperationError } from "./operation-error.ts";
import { reasonOf } from "./files.ts";

const maxBodyBytes = 256 * 1024 * 1024;

/** A request to a server other than the store. */
export interface HttpRequest {
  readonly url: URL;
  /** @default GET */
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** `manual` returns a redirect as it is, as is always done with `tls`. @default it is followed */
  readonly redirect?: "manual";
  readonly signal: AbortSignal;
  /** The CAs to trust besides those of Node, and a client certificate. */
  readonly tls?: ConnectionOptions | undefined;
}

/** Sends a request and reads the whole response. @throws {@link OperationError} if nothing responds. */
export async function request(
  options: HttpRequest,
): Promise<{ readonly status: number; readonly body: string }> {
  const { status, text } = await openRequest(options);
  return { status, body: await readBody(text, options.url) };
}

/** Sends a request and streams the response. Reading the stream may throw an {@link OperationError} as well. */
export async function openRequest({
  url,
  tls,
  ...options
}: HttpRequest): Promise<{ readonly status: number; readonly text: AsyncIterable<string> }> {
  try {
    if (tls !== undefined) {
      const response = await requestWithTls(url, options, tls);
      return { status: response.statusCode ?? 0, text: decode(response, url) };
    }
    const response = await fetch(url, options);
    return { status: response.status, text: decode(response.body, url) };
  } catch (error) {
    throw failureOf(error, url);
  }
}

async function* decode(body: AsyncIterable<Uint8Array> | null, url: URL): AsyncGenerator<string> {
  const decoder = new StringDecoder();
  try {
    for await (const bytes of body ?? []) yield decoder.write(bytes);
  } catch (error) {
    throw failureOf(error, url);
  }
}

function failureOf(error: unknown, url: URL): OperationError {
  const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
  const isLate = cause instanceof Error && cause.name === "TimeoutError";
  const reason = isLate ? "it has not answered in time" : reasonOf(cause);
  return new OperationError("unreachable", `Cannot reach ${url.origin}: ${reason}`, error);
}

/** `fetch` takes no certificates. */
async function requestWithTls(
  url: URL,
  options: Omit<HttpRequest, "url" | "tls">,
  tls: ConnectionOptions,
): Promise<IncomingMessage> {
  const https = await import("node:https");
  return await new Promise((resolve, reject) => {
    const sent = https.request(url, { ...tls, ...options, agent: false }, resolve);
    sent.on("error", (error) => {
      // A proxy may have a certificate of a public CA. Nothing was sent to an unverified server.
      const isUnverified = Boolean(Reflect.get(sent.socket ?? {}, "authorizationError"));
      if (!isUnverified || tls.ca === undefined) return reject(error);
      const { ca: _ca, allowPartialTrustChain: _isPartial, ...others } = tls;
      requestWithTls(url, options, others).then(resolve, () => reject(error));
    });
    sent.end(options.body);
  });
}

/** Reads the whole of a response that {@link openRequest} has opened. */
export async function readBody(text: AsyncIterable<string>, url: URL): Promise<string> {
  let body = "";
  for await (const piece of text) {
    body += piece;
    if (body.length > maxBodyBytes)
      throw new OperationError(
        "bad-response",
        `The response of ${url.origin} is larger than 256 MiB: ask for less`,
      );
  }
  return body;
}
