/**
 * Scrapes whose results follow from their times alone, and a receiver that says which ones it
 * lacks. `b6510989.tgz` and `80b8963e.tgz` hold these rules and samples, so they must not change.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { compressSync, uncompressSync } from "snappy";
import {
  decodeSamples,
  encodeMetadata,
  encodeSamples,
  type Sample,
} from "../../support/traffic/write-request.ts";

export const scrapeMillis = 200;
export const windowMillis = 2_000;
export const longWindowMillis = 10_000;
export const rules = [
  { match: "load", by: ["group"], interval: "2s" },
  { match: "hits_total", by: ["group"], interval: "2s" },
  { match: "size", by: ["group"], interval: "10s", outputs: ["sum_samples"] },
];

const groups = [1, 2, 3, 4, 5, 6, 7, 8];
const pods = [1, 2];
const gaugeAt = (millis: number): number => (millis / scrapeMillis) % 997;
const counterAt = (millis: number): number => millis / scrapeMillis;

/** Each value is multiplied by its group and its pod. No rule matches `passed`. */
export function scrapeAt(atMillis: number): Sample[] {
  const metrics = { load: gaugeAt, hits_total: counterAt, size: gaugeAt, passed: gaugeAt };
  return Object.entries(metrics).flatMap(([name, valueAt]) =>
    groups.flatMap((group) =>
      (name === "passed" ? [1] : pods).map((pod) => ({
        labels: { __name__: name, group: `${group}`, ...(name !== "passed" && { pod: `${pod}` }) },
        atMillis,
        value: group * pod * valueAt(atMillis),
      })),
    ),
  );
}

/** Sends one request of remote write, with the types of its gauges. The status is 0 if there was no response. */
export async function write(
  url: string,
  samples: readonly Sample[],
  types: Parameters<typeof encodeMetadata>[0] = { load: "gauge" },
) {
  try {
    const response = await fetch(`${url}/api/v1/write`, {
      method: "POST",
      headers: { "content-encoding": "snappy", "content-type": "application/x-protobuf" },
      body: compressSync(Buffer.concat([encodeSamples(samples), encodeMetadata(types)])),
      signal: AbortSignal.timeout(30_000),
    });
    return { status: response.status, text: await response.text() };
  } catch (error) {
    return { status: 0, text: String(error) };
  }
}

/** One queue of Prometheus: it sends in order, and retries unless the status is 2xx or 4xx. */
export class Sender implements AsyncDisposable {
  readonly #urls: readonly string[];
  readonly #write: typeof write;
  readonly #rejections: string[] = [];
  readonly #task: Promise<void>;
  #nextMillis: number;
  #lastResponse = "none";
  #isOver = false;

  /** @param urls - Take turns, as behind a load balancer. */
  constructor(urls: readonly string[], firstMillis: number, send = write) {
    this.#urls = urls;
    this.#write = send;
    this.#nextMillis = firstMillis;
    this.#task = this.#run();
  }

  /** Whether all scrapes before `endMillis` have had their response. */
  hasSent(endMillis: number): boolean {
    return this.#nextMillis >= endMillis;
  }

  /** Says what was not acknowledged of the scrapes before `endMillis`. */
  problems(endMillis: number): readonly string[] {
    if (this.hasSent(endMillis)) return this.#rejections;
    const since = `since ${timeOf(this.#nextMillis)}; the last response was ${this.#lastResponse}`;
    return [...this.#rejections, `${this.#urls.join()} has acknowledged nothing ${since}`];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await this.#task;
  }

  async #run(): Promise<void> {
    for (let turn = 0; !this.#isOver; turn++) {
      await pause(Math.max(0, this.#nextMillis - Date.now()));
      const due = steps(this.#nextMillis, Math.max(this.#nextMillis, Date.now()), scrapeMillis);
      const times = due.slice(0, 32);
      for (let failures = 0; !this.#isOver; turn++) {
        const url = this.#urls[turn % this.#urls.length] ?? "";
        const { status, text } = await this.#write(url, times.flatMap(scrapeAt));
        this.#lastResponse = `${status} ${text.trim()}`;
        if (status > 0 && status < 500 && status !== 429) {
          const scrapes = `the scrapes from ${timeOf(this.#nextMillis)}`;
          if (status >= 300) this.#rejections.push(`${url} rejected ${scrapes}: ${text.trim()}`);
          this.#nextMillis += times.length * scrapeMillis;
          break;
        }
        await pause(Math.min(5_000, 30 * 2 ** failures++));
      }
    }
  }
}

/** What a receiver is asked about. All times are multiples of {@link windowMillis}. */
export interface Span {
  /** The first scrape. */
  readonly firstMillis: number;
  /** The windows from here to `endMillis` are whole. */
  readonly beginMillis: number;
  readonly endMillis: number;
}

/**
 * Takes remote write 1.0. As Prometheus does, it rejects a whole request for one sample that is out
 * of order.
 */
export class Receiver implements AsyncDisposable {
  /** The accepted samples in order of time, by series such as `load,3`. */
  readonly series = new Map<string, [number, Sample["value"]][]>();
  /** The first sample out of order in each request that was rejected. */
  readonly rejected: string[] = [];
  readonly #server = createServer((request, response) => {
    // An aggregator to which a Prometheus writes asks whether its receiver is that Prometheus.
    if (request.method === "GET") return void response.writeHead(404).end();
    const respond = (body: Buffer): void => {
      const isLater = request.headers["content-type"]?.includes(".v2.");
      const [status, text] = isLater ? [415, ""] : this.take(body);
      response.writeHead(status).end(text);
    };
    buffer(request).then(respond, () => response.destroy());
  });

  /** @returns The URL for remote write. */
  async listen(port = 0, address = "127.0.0.1"): Promise<string> {
    await once(this.#server.listen(port, address), "listening");
    return `http://${address}:${(this.#server.address() as AddressInfo).port}/api/v1/write`;
  }

  /** @returns The status and the text of the response. */
  take(body: Buffer): readonly [number, string] {
    const samples = decodeSamples(Buffer.from(uncompressSync(body))).map(
      ({ labels, ...sample }) => ({ name: Object.values(labels).join(), ...sample }),
    );
    for (const { name, atMillis, value } of samples) {
      const [lastMillis = 0, last] = this.series.get(name)?.at(-1) ?? [];
      if (atMillis > lastMillis || (atMillis === lastMillis && value === last)) continue;
      this.rejected.push(`${name} at ${timeOf(atMillis)}, after ${timeOf(lastMillis)}`);
      return [
        400,
        atMillis < lastMillis ? "out of order sample" : "duplicate sample for timestamp",
      ];
    }
    for (const { name, atMillis, value } of samples) {
      const stored = this.series.get(name) ?? [];
      if (atMillis > (stored.at(-1)?.[0] ?? 0)) stored.push([atMillis, value]);
      this.series.set(name, stored);
    }
    return [204, ""];
  }

  /**
   * Whether every series has got to `endMillis`, so that nothing before it can still be accepted.
   */
  hasReached(endMillis: number): boolean {
    const sizeMillis = endMillis - (endMillis % longWindowMillis);
    const ends = { load: endMillis, hits_total: endMillis, passed: endMillis, size: sizeMillis };
    return Object.entries(ends).every(([name, millis]) =>
      groups.every((group) => (this.series.get(`${name},${group}`)?.at(-1)?.[0] ?? 0) >= millis),
    );
  }

  /** Says in one line for each series what is missing or wrong. */
  problems(span: Span): readonly string[] {
    const { firstMillis, beginMillis, endMillis } = span;
    const scrapes = steps(firstMillis, endMillis, scrapeMillis);
    const ends = steps(beginMillis + windowMillis, endMillis, windowMillis);
    const longEnds = ends.filter(
      (end) => end % longWindowMillis === 0 && end - longWindowMillis >= beginMillis,
    );
    const sizeUntil = (end: number): number =>
      sum(steps(end - longWindowMillis, end - 1, scrapeMillis).map(gaugeAt));
    return groups.flatMap((group) => {
      const factor = group * sum(pods);
      return [
        ...this.#compare(`passed,${group}`, scrapes, (at) => group * gaugeAt(at)),
        ...this.#compare(`load,${group}`, ends, (end) => factor * gaugeAt(end - scrapeMillis)),
        ...this.#compare(`size,${group}`, longEnds, (end) => factor * sizeUntil(end)),
        ...this.#compareTotal(`hits_total,${group}`, factor, ends),
      ];
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.close().closeAllConnections();
    await once(this.#server, "close");
  }

  #compare(
    name: string,
    times: readonly number[],
    expectedAt: (millis: number) => number,
    values: ReadonlyMap<number, unknown> = new Map(this.series.get(name)),
  ): string[] {
    const missing = times.filter((at) => !values.has(at));
    const wrong = times.filter((at) => values.has(at) && values.get(at) !== expectedAt(at));
    const some = (list: readonly number[]): string =>
      `${list.length} of ${times.length} samples, from ${timeOf(list[0])} to ${timeOf(list.at(-1))}`;
    const [at = 0] = wrong;
    const first = `the first is ${String(values.get(at))}, expected ${expectedAt(at)}`;
    return [
      ...(missing.length > 0 ? [`${name} lacks ${some(missing)}`] : []),
      ...(wrong.length > 0 ? [`${name} is wrong in ${some(wrong)}: ${first}`] : []),
    ];
  }

  #compareTotal(name: string, factor: number, ends: readonly number[]) {
    const [beginMillis = 0] = ends;
    const increases = new Map<number, number>();
    const restarts: string[] = [];
    let increase = 0;
    let before = 0;
    for (const [at, value] of this.series.get(name) ?? []) {
      if (value === "stale") continue;
      if (value < before) restarts.push(timeOf(at));
      if (at > beginMillis) increase += value < before ? value : value - before;
      increases.set(at, increase);
      before = value;
    }
    const expectedAt = (end: number): number => factor * (counterAt(end) - counterAt(beginMillis));
    const what = `the increase of ${name} since ${timeOf(beginMillis)}`;
    return [
      ...this.#compare(what, ends, expectedAt, increases),
      ...(restarts.length > 0 ? [`${name} fell at ${restarts.join(", ")}`] : []),
    ];
  }
}

/** The time of day, as in the logs. */
export function timeOf(millis = 0): string {
  return new Date(millis).toISOString().slice(11, -1);
}

/** Both ends are included. */
export function steps(first: number, last: number, step: number): number[] {
  return Array.from(
    { length: Math.floor((last - first) / step) + 1 },
    (_, at) => first + at * step,
  );
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
