/** A receiver of remote write that counts what it gets. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import protobuf from "protobufjs";
import { uncompressSync } from "snappy";
import { summedPrefix } from "../../support/traffic/mix.ts";

/** A series begins with its name, after three tags, three lengths and `__name__`. */
const nameOffset = 14;

export class Receiver {
  /** How many samples it has got, apart from the sums of the mix. */
  samples = 0;
  /**
   * The sums of the mix by their encoded labels: the last value of each, and how often it has
   * risen.
   */
  readonly sums = new Map<string, { readonly value: number; readonly rises: number }>();
  readonly #server = createServer((request, response) => {
    request.toArray().then(
      (chunks) => {
        this.#count(uncompressSync(Buffer.concat(chunks)) as Buffer);
        response.writeHead(204).end();
      },
      () => response.destroy(),
    );
  });

  static async start(): Promise<Receiver> {
    const receiver = new Receiver();
    await once(receiver.#server.unref().listen(0, "127.0.0.1"), "listening");
    return receiver;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/api/v1/write`;
  }

  close(): void {
    this.#server.close();
  }

  #count(request: Buffer): void {
    const reader = new protobuf.Reader(request);
    const prefix = Buffer.from(summedPrefix);
    while (reader.pos < reader.len) {
      const isSeries = reader.uint32() === 0x0a;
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
