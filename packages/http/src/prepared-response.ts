import type { IncomingMessage, ServerResponse } from "node:http";
import { gzipSync } from "node:zlib";
import { securityHeaders } from "./guard.ts";

// An import of this module would load all of `fetch` too, in Node 22 and later.
const { STATUS_CODES } = process.getBuiltinModule("node:http");

/** A smaller body fits into one packet as it is. */
const compressedMinBytes = 1_400;

interface Encoded {
  /** Names and values in turn, the form that costs `node:http` least. */
  readonly headers: string[];
  readonly body: Uint8Array | undefined;
}

/**
 * A response that is encoded once and sent many times, with the headers of every response.
 * A body in JSON is compressed for clients that accept gzip, when the first of them asks.
 */
// Hot: test/bench/discovery.
export class PreparedResponse {
  readonly #status: number;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #plain: Encoded;
  readonly #isCompressible: boolean;
  #compressed: Encoded | undefined;
  #whole: { readonly more: string; readonly bytes: Uint8Array } | undefined;

  /** @param headers - Without `Content-Length`. @param body - It must not change afterwards. */
  constructor(status: number, headers: Readonly<Record<string, string>> = {}, body?: Uint8Array) {
    this.#status = status;
    this.#headers = headers;
    this.#plain = encode(headers, body);
    this.#isCompressible =
      headers["Content-Type"] === "application/json" && (body?.length ?? 0) >= compressedMinBytes;
  }

  /** Ends a response. @param more - Names and values in turn, of headers for this one alone. */
  send(response: ServerResponse, more?: readonly string[]): void {
    const { headers, body } =
      this.#isCompressible && acceptsGzip(response.req) ? this.#compress() : this.#plain;
    response.writeHead(this.#status, more === undefined ? headers : headers.concat(more)).end(body);
  }

  /** All of it in HTTP/1.1, not compressed. @param more - Further lines of headers. @internal */
  toBytes(more: string): Uint8Array {
    if (this.#whole?.more === more) return this.#whole.bytes;
    const { headers, body = new Uint8Array(0) } = this.#plain;
    const lines = headers.map((each, at) => (at % 2 === 0 ? `${each}: ` : `${each}\r\n`)).join("");
    const head = `HTTP/1.1 ${this.#status} ${STATUS_CODES[this.#status]}\r\n${lines}${more}\r\n\r\n`;
    this.#whole = { more, bytes: Buffer.concat([Buffer.from(head, "latin1"), body]) };
    return this.#whole.bytes;
  }

  #compress(): Encoded {
    return (this.#compressed ??= encode(
      { ...this.#headers, "Content-Encoding": "gzip" },
      // A copy, because a short result is a view of a buffer of 16 KiB.
      new Uint8Array(gzipSync(this.#plain.body ?? "", { level: 1 })),
    ));
  }
}

function encode(given: Readonly<Record<string, string>>, body: Uint8Array | undefined): Encoded {
  const length = String(body?.length ?? 0);
  // There is no `Vary`, because `Cache-Control` forbids storing a response.
  const headers = [...securityHeaders, ...Object.entries(given), ["Content-Length", length]];
  return { headers: headers.flat(), body };
}

/** RFC 9110 §12.5.3: a weight of 0 refuses a coding. */
function acceptsGzip({ headers }: IncomingMessage): boolean {
  const codings = headers["accept-encoding"];
  if (codings === undefined) return false;
  return codings
    .split(",")
    .some((each) => /^gzip(\s*;\s*q=(1(\.0*)?|0\.0*[1-9]\d*))?$/i.test(each.trim()));
}
