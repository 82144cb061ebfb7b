/** Reads text through the HTTP client, and reports a failure as an {@link OperationError}. */
import { pipeline, Readable } from "node:stream";
import { StringDecoder } from "node:string_decoder";
import type { ConnectionOptions } from "node:tls";
import { createGunzip } from "node:zlib";
import * as client from "@quorate/http";
import { softwareVersion } from "@quorate/program";
import { OperationError } from "./operation-error.ts";

const maxBodyBytes = 256 * 1024 * 1024;

/**
 * A request to a server other than the store. It follows redirects, unless `followsRedirects` is
 * false.
 */
export interface HttpRequest extends Omit<client.HttpRequest, "tls"> {
  /** The CAs to trust besides those of Node, and a client certificate. */
  readonly tls?: ConnectionOptions | undefined;
}

/** The status of a response, and where it has redirected to. */
export type ResponseHead = Pick<client.HttpResponse, "status" | "redirection">;

/**
 * Sends a request and reads the whole response. @throws {@link OperationError} if nothing responds.
 */
export async function request(
  options: HttpRequest,
): Promise<ResponseHead & { readonly body: string }> {
  for (let { onRetry } = options; ; onRetry = undefined) {
    const { text, ...head } = await openRequest(options);
    try {
      return { ...head, body: await readBody(text, options.url) };
    } catch (error) {
      const isCut = error instanceof OperationError && error.code === "unreachable";
      if (!isCut || onRetry === undefined || options.signal?.aborted) throw error;
      // A response that was still coming at the time limit would take as long again.
      if (error.cause instanceof client.LateError) throw error;
      await onRetry("broke off its response", 0);
    }
  }
}

/**
 * Sends a request and streams the response. Reading the stream may throw an {@link OperationError}
 * as well.
 */
export async function openRequest({
  tls,
  ...options
}: HttpRequest): Promise<ResponseHead & { readonly text: AsyncIterable<string> }> {
  const { url } = options;
  // A proxy in front of the server may have a certificate of a public CA.
  const { ca, allowPartialTrustChain: _isPartial, ...withPublicCas } = tls ?? {};
  // A gateway that checks credentials may rewrite Accept-Encoding, which SigV4 would have signed.
  const signsIn = (options.reach?.sigv4 ?? options.reach?.oauth2) !== undefined;
  const own = {
    "user-agent": `quorate/${softwareVersion}`,
    ...(!signsIn && { "accept-encoding": "gzip" }),
  };
  const response = await client
    .send({
      followsRedirects: true,
      ...options,
      headers: { ...own, ...options.headers },
      tls: tls && [tls, ...(ca === undefined ? [] : [withPublicCas])],
    })
    .catch((error: unknown) => {
      if (error instanceof OperationError) throw error;
      throw failureOf(url, (tls ? client.reasonOf : client.connectionReason)(error), error);
    });
  const { status, redirection } = response;
  if (status < 300) return { status, redirection, text: decode(response, url) };
  return { status, redirection, text: Readable.from([await readFailure(response, url)]) };
}

/** Reads the text of a response that is no success, without the credentials that it may repeat. */
export async function readFailure(response: client.HttpResponse, url: URL): Promise<string> {
  return response.mask(await readBody(decode(response, url), url));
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

async function* decode({ headers, body }: client.HttpResponse, url: URL): AsyncGenerator<string> {
  const decoder = new StringDecoder();
  const isPacked = headers["content-encoding"] === "gzip";
  // The error of either stream comes out of the last one.
  const chunks: AsyncIterable<Buffer> = isPacked ? pipeline(body, createGunzip(), () => {}) : body;
  try {
    for await (const bytes of chunks) yield decoder.write(bytes);
  } catch (error) {
    throw failureOf(url, client.reasonOf(error), error);
  }
}

function failureOf({ origin }: URL, reason: string, cause: unknown): OperationError {
  return new OperationError("unreachable", `Cannot reach ${origin}: ${reason}`, cause);
}
