/** A receiver of remote write that notices a lost sample or a wrong total among millions. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import protobuf from "protobufjs";
import { uncompressSync } from "snappy";
import { summedPrefix } from "../../support/traffic/mix.ts";

/** A series begins with its name, after three tags, three lengths and `__name__`. */
const nameOffset = 14;
const prefix = Buffer.from(summedPrefix).readInt32LE();
const jobLabel = Buffer.from("\x0a\x03job\x12");
/** The numbers of a series in the table: its hash, its last timestamp and its last value. */
const entryLength = 3;

export class CheckingReceiver implements Disposable {
  /**
   * How many pass-through samples it has stored. As in Prometheus, each must be its series' newest.
   */
  samples = 0;
  /** How many samples were not the newest of their series. */
  repeated = 0;
  /**
   * The windows by their ends: what the sums of each job have gained, and when the last one came.
   */
  readonly windows: Map<
    number,
    { readonly increases: Map<string, number>; arrivedMillis: number }
  > = new Map();
  readonly #windowMillis: number;
  readonly #table: Float64Array;
  readonly #server = createServer((request, response) => {
    request.toArray().then(
      (chunks) => {
        this.#read(uncompressSync(Buffer.concat(chunks)) as Buffer);
        response.writeHead(204).end();
      },
      () => response.destroy(),
    );
  });

  private constructor(series: number, windowMillis: number) {
    this.#table = new Float64Array(2 * series * entryLength);
    this.#windowMillis = windowMillis;
  }

  static async start(series: number, windowMillis: number): Promise<CheckingReceiver> {
    const receiver = new CheckingReceiver(series, windowMillis);
    await once(receiver.#server.unref().listen(0, "127.0.0.1"), "listening");
    return receiver;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/api/v1/write`;
  }

  [Symbol.dispose](): void {
    this.#server.close();
  }

  #read(request: Buffer): void {
    const reader = new protobuf.Reader(request);
    const view = new DataView(request.buffer, request.byteOffset, request.length);
    while (reader.pos < reader.len) {
      const isSeries = reader.uint32() === 0x0a;
      const end = reader.uint32() + reader.pos;
      const begin = reader.pos;
      let entry = -1;
      while (isSeries && reader.pos < end) {
        const fieldBegin = reader.pos;
        const tag = reader.uint32();
        const fieldEnd = reader.uint32() + reader.pos;
        if (tag === 0x12) {
          if (entry < 0) entry = this.#entryOf(hashOf(view, begin, fieldBegin));
          this.#store(request, reader.pos, entry, begin);
        }
        reader.pos = fieldEnd;
      }
      reader.pos = end;
    }
  }

  #entryOf(hash: number): number {
    const table = this.#table;
    let entry = (hash % (table.length / entryLength)) * entryLength;
    while (table[entry] !== 0 && table[entry] !== hash)
      entry = (entry + entryLength) % table.length;
    table[entry] = hash;
    return entry;
  }

  /** Stores the sample at `at`, of the series whose labels are at `begin`. */
  #store(request: Buffer, at: number, entry: number, begin: number): void {
    const table = this.#table;
    const hasValue = request[at] === 0x09;
    const value = hasValue ? request.readDoubleLE(at + 1) : 0;
    const atMillis = varintAt(request, at + (hasValue ? 10 : 1));
    if (atMillis <= (table[entry + 1] ?? 0)) return void (this.repeated += 1);
    table[entry + 1] = atMillis;
    if (request.readInt32LE(begin + nameOffset) !== prefix) return void (this.samples += 1);
    if (Number.isNaN(value)) return;
    // As in PromQL, a total that falls has begun at 0 again.
    const last = table[entry + 2] ?? 0;
    const increase = value < last ? value : value - last;
    table[entry + 2] = value;
    const lengthAt = request.indexOf(jobLabel, begin) + jobLabel.length;
    const job = request.toString("latin1", lengthAt + 1, lengthAt + 1 + (request[lengthAt] ?? 0));
    const endMillis = Math.ceil(atMillis / this.#windowMillis) * this.#windowMillis;
    const window = this.windows.get(endMillis) ?? { increases: new Map(), arrivedMillis: 0 };
    this.windows.set(endMillis, window);
    window.increases.set(job, (window.increases.get(job) ?? 0) + increase);
    window.arrivedMillis = Date.now();
  }
}

/** A hash of 52 bits, never 0. */
function hashOf(view: DataView, begin: number, end: number): number {
  let low = end - begin;
  let high = 0x9e37_79b9;
  for (let at = begin; at < end; at += 4) {
    const word = view.getInt32(Math.min(at, end - 4), true);
    low = Math.imul(low ^ word, 0x85eb_ca6b);
    low ^= low >>> 15;
    high = Math.imul(high + word, 0xc2b2_ae35);
    high ^= high >>> 13;
  }
  return 1 + (low >>> 0) + 2 ** 32 * (high >>> 12);
}

function varintAt(bytes: Buffer, at: number): number {
  let value = 0;
  for (let factor = 1; ; factor *= 128) {
    const byte = bytes[at++] ?? 0;
    value += (byte & 0x7f) * factor;
    if (byte < 0x80) return value;
  }
}
