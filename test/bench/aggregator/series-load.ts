/**
 * Counters as pods in Kubernetes have them: 12 labels, about 360 bytes in a request. A pod has 100
 * series, a service 50 pods, and a request 20 pods.
 */
import { SeededRandom } from "../../support/sim/index.ts";
import protobuf from "protobufjs";
import { compressSync } from "snappy";
import { encodeSamples, type Labels } from "../../support/traffic/write-request.ts";

export const requestSeries = 2_000;
const podSeries = 100;
const servicePods = 50;
/** A series in a request ends with the 8 bytes of its value, a tag, and the 6 bytes of its time. */
const sampleBytes = 15;

const ownLabels: readonly Labels[] = Array.from({ length: podSeries }, (_, index) => ({
  code: ["200", "204", "400", "404", "500"][index % 5] ?? "",
  method: index % 10 < 5 ? "GET" : "POST",
  route: `/api/v1/orders/${suffixOf(Math.floor(index / 10), 7)}`,
}));

/** Looks as random as the names that Kubernetes makes. */
function suffixOf(number: number, length: number): string {
  return (Math.imul(number + 1, 2_654_435_761) >>> 0).toString(36).padEnd(7, "q").slice(-length);
}

/** Makes the requests of one scrape after the other. */
export class SeriesLoad {
  readonly requests: number;
  readonly #name: string;
  readonly #services: number;
  readonly #firstPod: number;
  readonly #random = new SeededRandom(1n);
  /** The requests are encoded once, since that takes longer than to aggregate them. */
  readonly #encoded: { readonly bytes: Buffer; readonly ends: Uint32Array }[] = [];

  /**
   * @param count - Of series; a multiple of {@link requestSeries}.
   * @param firstPod - The number from which the names and addresses of pods are derived.
   */
  constructor(name: string, count: number, firstPod = 0) {
    this.#firstPod = firstPod;
    this.requests = count / requestSeries;
    this.#name = name;
    this.#services = Math.ceil(count / podSeries / servicePods);
    for (let request = 0; request < this.requests; request += 1) this.#encode(request, 0);
  }

  /** Replaces a tenth of the pods in remote write by new ones, another tenth for each scrape. */
  churn(scrape: number): void {
    for (let request = scrape % 10; request < this.requests; request += 10)
      this.#encode(request, scrape + 1);
  }

  /** A compressed request of remote write 1.0. */
  remoteWrite(
    request: number,
    scrape: number,
    isShuffled = false,
    atMillis = Date.now(),
  ): Uint8Array {
    const { bytes, ends } = this.#encoded[request] ?? { bytes: Buffer.alloc(0), ends: [] };
    const time = new protobuf.Writer().int64(atMillis).finish();
    for (const [index, end] of ends.entries()) {
      bytes.writeDoubleLE(valueOf(index, scrape), end - sampleBytes);
      bytes.set(time, end - time.length);
    }
    if (!isShuffled) return compressSync(bytes);
    const series = Array.from(ends, (end, index) => bytes.subarray(ends[index - 1] ?? 0, end));
    return compressSync(Buffer.concat(this.#random.shuffle(series)));
  }

  /** Lines of DogStatsD, one increment for each series. */
  statsd(request: number): Uint8Array {
    const tagsOf = (labels: Labels): string =>
      Object.entries(labels)
        .map(([name, value]) => `${name}:${value}`)
        .join();
    const own = ownLabels.map(tagsOf);
    const lines = this.#podsOf(request)
      .map(tagsOf)
      .flatMap((pod) => own.map((tags) => `${this.#name}:1|c|#${pod},${tags}\n`));
    return Buffer.from(lines.join(""));
  }

  /** An `ExportMetricsServiceRequest` of OTLP: each pod is a resource with a cumulative sum. */
  otlp(request: number, scrape: number): Uint8Array {
    const writer = new protobuf.Writer();
    const begin = (field: number): protobuf.Writer => writer.uint32(field * 8 + 2).fork();
    const attributes = (field: number, labels: Labels): void => {
      for (const [name, value] of Object.entries(labels)) {
        begin(field).uint32(0x0a).string(name);
        begin(2).uint32(0x0a).string(value).ldelim().ldelim();
      }
    };
    const startNanos = performance.timeOrigin * 1e6;
    const nowNanos = Date.now() * 1e6;
    for (const { service = "", instance = "", job: _, ...rest } of this.#podsOf(request)) {
      begin(1); // ResourceMetrics
      begin(1); // Resource
      attributes(1, { "service.name": service, "service.instance.id": instance, ...rest });
      writer.ldelim();
      begin(2); // ScopeMetrics
      begin(2).uint32(0x0a).string(this.#name); // Metric
      begin(7); // Sum
      for (const [index, labels] of ownLabels.entries()) {
        begin(1).uint32(0x11).fixed64(startNanos).uint32(0x19).fixed64(nowNanos);
        writer.uint32(0x21).double(valueOf(index, scrape));
        attributes(7, labels);
        writer.ldelim();
      }
      writer.uint32(0x10).uint32(2).uint32(0x18).bool(true); // Cumulative, monotonic
      writer.ldelim().ldelim().ldelim().ldelim();
    }
    return writer.finish();
  }

  /** The request of {@link SeriesLoad.otlp} as JSON. */
  otlpJson(request: number, scrape: number): Uint8Array {
    const attributesOf = (labels: Labels): readonly object[] =>
      Object.entries(labels).map(([key, stringValue]) => ({ key, value: { stringValue } }));
    const dataPoints = ownLabels.map((labels, index) => ({
      attributes: attributesOf(labels),
      startTimeUnixNano: `${Math.floor(performance.timeOrigin)}000000`,
      timeUnixNano: `${Date.now()}000000`,
      asDouble: valueOf(index, scrape),
    }));
    const sum = { dataPoints, aggregationTemporality: 2, isMonotonic: true };
    const scopes = JSON.stringify([{ metrics: [{ name: this.#name, sum }] }]);
    const resources = this.#podsOf(request).map((pod) => {
      const { service = "", instance = "", job: _, ...rest } = pod;
      const ids = { "service.name": service, "service.instance.id": instance };
      const resource = JSON.stringify({ attributes: attributesOf({ ...ids, ...rest }) });
      return `{"resource":${resource},"scopeMetrics":${scopes}}`;
    });
    return Buffer.from(`{"resourceMetrics":[${resources.join()}]}`);
  }

  /** The labels of each series in a request. */
  labelsOf(request: number, generation = 0): readonly Labels[] {
    return this.#podsOf(request, generation).flatMap((pod) =>
      ownLabels.map((own) => ({ __name__: this.#name, ...pod, ...own })),
    );
  }

  #encode(request: number, generation: number): void {
    const samples = this.labelsOf(request, generation).map((labels) => {
      return { labels, atMillis: Date.now(), value: 0 };
    });
    const bytes = Buffer.from(encodeSamples(samples));
    const reader = new protobuf.Reader(bytes);
    const ends = Uint32Array.from(samples, () => reader.skipType(reader.uint32() & 7).pos);
    this.#encoded[request] = { bytes, ends };
  }

  #podsOf(request: number, generation = 0): readonly Labels[] {
    const count = requestSeries / podSeries;
    return Array.from({ length: count }, (_, index) => {
      const pod = this.#firstPod + (generation * this.requests + request) * count + index;
      const number = (request * count + index) % this.#services;
      const service = `checkout-${suffixOf(number, 5)}`;
      return {
        ...{ cluster: "prod-eu-west-1", container: "application", job: "kubernetes-pods", service },
        instance: `10.${pod >> 16}.${(pod >> 8) % 256}.${pod % 256}:8080`,
        namespace: `team-payments-${number % 20}`,
        node: `ip-10-0-${pod % 7}-${pod % 97}.eu-west-1.internal`,
        pod: `${service}-${suffixOf(number, 7)}-${suffixOf(pod, 7)}`,
      };
    });
  }
}

/** The value of the series at an index of a request. */
export function valueOf(index: number, scrape: number): number {
  return 1_000 + 29 * index + scrape * (index % 13);
}
