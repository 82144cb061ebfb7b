/** A receiver of remote write that counts what it gets. */
import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createTlsServer, Server as TlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import protobuf from "protobufjs";
import { uncompressSync } from "snappy";
import { summedPrefix } from "../../support/traffic/mix.ts";

/** A series begins with its name, after three tags, three lengths and `__name__`. */
const nameOffset = 14;

/** How a receiver differs from a plain one. */
export interface ReceiverKind {
  /** The certificate and its key. @default it has no TLS */
  readonly tls?: { readonly cert: string; readonly key: string };
  /** Whether it confirms samples of remote write 2.0, which an aggregator then prefers. */
  readonly takesVersion2?: boolean;
  /** Further headers of its responses. */
  readonly headers?: Readonly<Record<string, string>>;
}

export class Receiver {
  /** How many samples it has got, apart from the sums of the mix. */
  samples = 0;
  /**
   * The sums of the mix by their encoded labels: the last value of each, and how often it has
   * risen.
   */
  readonly sums = new Map<string, { readonly value: number; readonly rises: number }>();
  readonly #server: Server;

  private constructor({ tls, headers, takesVersion2 }: ReceiverKind) {
    const receive: RequestListener = (request, response) => {
      request.toArray().then(
        (chunks) => {
          const before = this.samples;
          const isVersion2 = request.headers["content-type"]?.includes("write.v2") === true;
          // A receiver of 1.0 finds no series in the request with which an aggregator tries 2.0.
          if (chunks.length > 0 && (takesVersion2 || !isVersion2))
            this.#count(uncompressSync(Buffer.concat(chunks)) as Buffer);
          if (takesVersion2 && isVersion2)
            response.setHeader("X-Prometheus-Remote-Write-Samples-Written", this.samples - before);
          response.writeHead(204, headers).end();
        },
        () => response.destroy(),
      );
    };
    this.#server = tls === undefined ? createServer(receive) : createTlsServer(tls, receive);
  }

  static async start(kind: ReceiverKind = {}): Promise<Receiver> {
    const receiver = new Receiver(kind);
    await once(receiver.#server.unref().listen(0, "127.0.0.1"), "listening");
    return receiver;
  }

  get url(): string {
    const scheme = this.#server instanceof TlsServer ? "https" : "http";
    return `${scheme}://127.0.0.1:${(this.#server.address() as AddressInfo).port}/api/v1/write`;
  }

  close(): void {
    this.#server.close();
  }

  #count(request: Buffer): void {
    const reader = new protobuf.Reader(request);
    const prefix = Buffer.from(summedPrefix);
    while (reader.pos < reader.len) {
      // A series is field 1 in remote write 1.0, and field 5 in 2.0.
      const field = reader.uint32() >> 3;
      const isSeries = field === 1 || field === 5;
      const end = reader.uint32() + reader.pos;
      const begin = reader.pos;
      const isSum = prefix.every((byte, at) => request[begin + nameOffset + at] === byte);
      let labelsEnd = begin;
      while (isSeries && reader.pos < end) {
        const tag = reader.uint32();
        const length = reader.uint32();
        const at = reader.pos;
        reader.skip(length);
        if (tag === 0x0a) labelsEnd = reader.pos;
        if (field === 1 && tag === 0x22) this.samples += 1; // A native histogram
        if (tag !== 0x12) continue;
        const value = request[at] === 0x09 ? request.readDoubleLE(at + 1) : 0;
        if (isSum) this.#keep(request.toString("latin1", begin, labelsEnd), value);
        else this.samples += 1;
      }
      reader.pos = end;
    }
  }

  #keep(labels: string, value: number): void {
    // If a busy machine makes the sender miss a scrape, the aggregator adds series for the gap.
    if (labels.includes("quorate-late-")) return;
    const last = this.sums.get(labels) ?? { value, rises: 0 };
    this.sums.set(labels, { value, rises: last.rises + Number(value > last.value) });
  }
}
