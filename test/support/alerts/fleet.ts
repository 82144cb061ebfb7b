/**
 * Pods for a real Prometheus to scrape. Their traffic is steady, and each value follows from the
 * clock. During an incident requests fail and are slow, orders are lost, backups stop, and a gauge
 * vanishes.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import protobuf from "protobufjs";
import type { Labels } from "../traffic/write-request.ts";

export const podCount = 12;
const perSecond = 200;
/**
 * The upper bounds of the fast and of the slow requests, in seconds: buckets -3 and 1 of schema 0.
 */
const bounds = { fast: 0.125, slow: 2 };
const typeNumbers = { counter: 0, gauge: 1, histogram: 4 };
const contentType =
  "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited";

interface Durations {
  readonly fast: number;
  readonly slow: number;
  readonly isNative: boolean;
}

interface Family {
  readonly name: string;
  readonly type: keyof typeof typeNumbers;
  readonly series: readonly (readonly [Labels, number | Durations])[];
}

export class Fleet implements Disposable {
  /** Pods with a lower number fail their scrapes, and go on counting. */
  unreachable = 0;
  /** The pods have run for an hour, so that a total that is counted again stands out. */
  readonly #startSeconds = Date.now() / 1_000 - 3_600;
  readonly #incidents: { readonly begin: number; end: number }[] = [];
  readonly #server = createServer((request, response) => {
    if (Number(request.url?.slice(1)) < this.unreachable) response.writeHead(503).end();
    else response.writeHead(200, { "content-type": contentType }).end(encode(this.#families()));
  });

  static async start(host: string): Promise<Fleet> {
    const fleet = new Fleet();
    await once(fleet.#server.listen(0, host), "listening");
    return fleet;
  }

  /** The `static_configs` of a scrape job. */
  get targets(): readonly object[] {
    const { address, port } = this.#server.address() as AddressInfo;
    return Array.from({ length: podCount }, (_, pod) => ({
      targets: [`${address}:${port}`],
      labels: { __metrics_path__: `/${pod}`, instance: `pod-${pod}` },
    }));
  }

  /** All series but the native histograms, as a file for `quoratectl rules suggest --series`. */
  listSeries(): string {
    const lines = this.#families().flatMap(({ name, type, series }) => [
      `# TYPE ${name} ${type}`,
      ...series.flatMap(([labels, value]) =>
        namesOf(name, labels, value).flatMap(([own, more]) =>
          Array.from({ length: podCount }, (_, pod) => {
            const all = Object.entries({ ...more, job: "shop", instance: `pod-${pod}` });
            return `${own}{${all.map(([key, text]) => `${key}="${text}"`).join()}} 1`;
          }),
        ),
      ),
    ]);
    return `${lines.join("\n")}\n`;
  }

  /** Begins an incident, which lasts until the result is disposed of. */
  incident(): Disposable {
    const incident = { begin: Date.now() / 1_000, end: Infinity };
    this.#incidents.push(incident);
    return { [Symbol.dispose]: () => void (incident.end = Date.now() / 1_000) };
  }

  hadIncident(beginMillis: number, endMillis: number): boolean {
    return this.#incidents.some(({ begin, end }) => {
      return begin * 1_000 < endMillis && end * 1_000 > beginMillis;
    });
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
  }

  #families(): readonly Family[] {
    const now = Date.now() / 1_000;
    const present = this.#incidents.find(({ end }) => end > now);
    const badSeconds = this.#incidents.reduce((sum, { begin, end }) => {
      return sum + Math.min(end, now) - begin;
    }, 0);
    const all = (now - this.#startSeconds) * perSecond;
    // rate() does not extrapolate below 0, so a young total that leaps from a very low rate would
    // read low.
    const exactlyBad = all * 0.04 + badSeconds * perSecond * 0.25;
    const good = Math.floor(all - exactlyBad);
    const bad = Math.floor(exactlyBad);
    const one = (name: string, type: Family["type"], value: number | Durations): Family => {
      return { name, type, series: [[{}, value]] };
    };
    const byCode = [[{ code: "200" }, good] as const, [{ code: "500" }, bad] as const];
    return [
      { name: "requests_total", type: "counter", series: byCode },
      one("orders_started_total", "counter", good + bad),
      one("orders_completed_total", "counter", good),
      one("classic_seconds", "histogram", { fast: good, slow: bad, isNative: false }),
      one("native_seconds", "histogram", { fast: good, slow: bad, isNative: true }),
      one("backup_timestamp_seconds", "gauge", present?.begin ?? now),
      ...(present === undefined ? [one("workers", "gauge", 4)] : []),
    ];
  }
}

function namesOf(name: string, labels: Labels, value: number | Durations): [string, Labels][] {
  if (typeof value === "number") return [[name, labels]];
  if (value.isNative) return [];
  const buckets = [bounds.fast, bounds.slow, "+Inf"].map((le): [string, Labels] => {
    return [`${name}_bucket`, { le: String(le) }];
  });
  return [...buckets, [`${name}_count`, {}], [`${name}_sum`, {}]];
}

/** Writes Prometheus' `MetricFamily` messages, since the text format has no native histograms. */
function encode(families: readonly Family[]): Uint8Array {
  const writer = new protobuf.Writer();
  for (const { name, type, series } of families) {
    writer.fork().uint32(0x0a).string(name).uint32(0x18).uint32(typeNumbers[type]);
    for (const [labels, value] of series) {
      writer.uint32(0x22).fork();
      for (const [key, text] of Object.entries(labels))
        writer.uint32(0x0a).fork().uint32(0x0a).string(key).uint32(0x12).string(text).ldelim();
      writer.uint32({ gauge: 0x12, counter: 0x1a, histogram: 0x3a }[type]).fork();
      if (typeof value === "number") writer.uint32(0x09).double(value);
      else encodeHistogram(writer, value);
      writer.ldelim().ldelim();
    }
    writer.ldelim();
  }
  return writer.finish();
}

function encodeHistogram(writer: protobuf.Writer, { fast, slow, isNative }: Durations): void {
  writer.uint32(0x08).uint64(fast + slow);
  writer.uint32(0x11).double(fast * 0.1 + slow * 1.5);
  if (isNative) {
    writer.uint32(0x31).double(2 ** -128);
    for (const offset of [-3, 3])
      writer.uint32(0x62).fork().uint32(0x08).sint32(offset).uint32(0x10).uint32(1).ldelim();
    for (const delta of [fast, slow - fast]) writer.uint32(0x68).sint64(delta);
    return;
  }
  for (const [count, bound] of [[fast, bounds.fast] as const, [fast + slow, bounds.slow] as const])
    writer.uint32(0x1a).fork().uint32(0x08).uint64(count).uint32(0x11).double(bound).ldelim();
}
