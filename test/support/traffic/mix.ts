/**
 * What the Prometheus of a Kubernetes cluster sends by remote write 1.0. A quarter of the series
 * are histograms of applications, which the rules sum; a fifth are cAdvisor's, and the rest are
 * exporters'. There are over 900 names. Series are spread over several queues, and come with
 * exemplars, metadata and staleness markers.
 *
 * The same clock gives the same bytes.
 */
import protobuf from "protobufjs";
import { compressSync } from "snappy";
import {
  applicationPage,
  containerPage,
  digitsOf,
  exporterPage,
  histogramsOf,
  type Page,
  type PageSeries,
  prefixOf,
  times,
} from "./mix-pages.ts";
import type { Labels } from "./write-request.ts";

/** The start of all names that the rules match. */
export const summedPrefix = "app_";
const applications = 30;
const servicePods = 5;
const podSeries = 168;
/** In each scrape, one pod in this many is replaced. */
const podLifeScrapes = 100;

/** The selectors of that many rules. Each list matches the same series, each of them once. */
export const mixSelectors: Readonly<Record<1 | 30 | 300, readonly string[]>> = {
  1: [`{__name__=~"${summedPrefix}.+"}`],
  30: times(applications, (at) => `{__name__=~"${prefixOf(at)}_.+"}`),
  300: times(100, histogramsOf)
    .flat()
    .map((name) => `{__name__=~"${name}_(bucket|sum|count)"}`),
};

export interface MixRequest {
  /** A sender has one request of each queue under way at most. */
  readonly queue: number;
  /** The request, compressed. */
  readonly body: Uint8Array;
  readonly samples: number;
  /** How many of the samples no rule matches. */
  readonly passed: number;
  /** How much of the scrape interval is over when the request is full, from 0 to 1. */
  readonly share: number;
}

/** What the summed series of a pod have gained since its last scrape, all together. */
export interface Increase {
  readonly job: string;
  readonly atMillis: number;
  readonly amount: number;
}

/** The numbers of a page. Millions of objects would keep the garbage collector busy. */
interface Values {
  readonly starts: Float64Array;
  readonly steps: Float64Array;
  readonly haveExemplars: Uint8Array;
}

interface Target {
  readonly id: number;
  readonly values: Values;
  /** The number of a pod's service. */
  readonly service: number | undefined;
  /** The encoded labels of all series, and where those of each end. */
  readonly labels: Buffer;
  readonly ends: Uint32Array;
  scrapes: number;
  lastMillis: number;
}

/** Makes the requests of one scrape interval after the other. */
export class Mix {
  /**
   * How many series the sums without `instance`, `node` and `pod` have, and how many of those grow.
   */
  readonly sums: { readonly all: number; readonly growing: number };
  /** Called for each scrape of a pod but its first. */
  onIncrease: ((increase: Increase) => void) | undefined;
  readonly #queues: readonly Queue[];
  readonly #targets: Target[] = [];
  /** The page of each service. */
  readonly #pages: readonly Page[];
  readonly #metadata: readonly Uint8Array[];
  readonly #external: Labels;
  #ids = 0;
  #scrapes = 0;
  #isRolloutDue = false;

  /**
   * @param series - The number of series, at least 1,000.
   * @param requestSamples - Prometheus' `max_samples_per_send`, which includes exemplars.
   * @param queueCount - The number of Prometheus' shards.
   * @param external - More labels for all series, as Prometheus' `external_labels`.
   */
  constructor(
    series: number,
    requestSamples: number,
    queueCount: number = 8,
    external: Labels = {},
  ) {
    this.#external = external;
    this.#queues = times(queueCount, (queue) => new Queue(queue, requestSamples));
    const pods = Math.ceil(series / 4 / podSeries);
    const distinct = times(applications, applicationPage);
    const pages = times(Math.ceil(pods / servicePods), (at) => distinct[at % applications] ?? []);
    this.#pages = pages;
    let left = series;
    const add = (job: string, page: Page, service?: number): void => {
      this.#targets.push(
        this.#target(job, left < page.length ? page.slice(0, left) : page, service),
      );
      left -= page.length;
    };
    for (const service of times(pods, (pod) => pod % pages.length))
      add(`service-${service}`, pages[service] ?? [], service);
    for (let containers = Math.ceil(series / 5 / 25); containers > 0; containers -= 40)
      add("kubelet", containerPage(this.#ids, Math.min(40, containers)));
    const exporters = ["node", "prometheus", "ingress_controller", "etcd"];
    const shown = exporters.map(exporterPage);
    for (let at = 0; left > 0; at = (at + 1) % exporters.length)
      add(exporters[at] ?? "", shown[at] ?? []);
    this.#targets.sort((one, other) => scatter(one.id) - scatter(other.id));
    const sums = pages.flatMap((page) => page.slice(0, podSeries));
    this.sums = { all: sums.length, growing: sums.filter(({ step }) => step > 0).length };
    this.#metadata = metadataOf([...pages.slice(0, applications), ...shown, containerPage(0, 1)]);
  }

  /** Replaces a tenth of the applications' pods in the next scrape. */
  rollOut(): void {
    this.#isRolloutDue = true;
  }

  /**
   * Scrapes each target once. Samples that do not fill a request wait for the next scrape, or for
   * {@link Mix.rest}.
   *
   * @param clock - Gives the time in milliseconds when that share of the interval is over.
   */
  *scrape(clock: (share: number) => number): Generator<MixRequest> {
    this.#scrapes += 1;
    const lifeScrapes = this.#isRolloutDue ? 10 : podLifeScrapes;
    this.#isRolloutDue = false;
    for (const [at, known] of this.#targets.entries()) {
      const share = at / this.#targets.length;
      const { id, service, scrapes } = known;
      const isDue = (id + 37 * this.#scrapes) % lifeScrapes === 0;
      let target = known;
      if (isDue && service !== undefined && scrapes > 0) {
        yield* this.#append(known, clock(share), share, true);
        target = this.#targets[at] = this.#target(
          `service-${service}`,
          this.#pages[service] ?? [],
          service,
        );
      }
      yield* this.#append(target, clock(share), share, false);
    }
    if (this.#scrapes % 4 !== 2) return;
    for (const body of this.#metadata)
      yield { queue: this.#queues.length, body, samples: 0, passed: 0, share: 1 };
  }

  /** The requests that are not full yet. */
  rest(): readonly MixRequest[] {
    return this.#queues.filter((queue) => !queue.isEmpty).map((queue) => queue.take(1));
  }

  *#append(target: Target, millis: number, share: number, isGone: boolean): Generator<MixRequest> {
    target.scrapes += 1;
    target.lastMillis = Math.max(Math.floor(millis), target.lastMillis + 1);
    const time = new protobuf.Writer().int64(target.lastMillis).finish();
    // Both begin with the field's tag and length. A value of 0 is left out.
    const zero = Buffer.of(0x12, 1 + time.length, 0x10, ...time);
    const sample = Buffer.of(0x12, 10 + time.length, 0x09, ...Buffer.alloc(8), 0x10, ...time);
    if (isGone) sample.writeBigUInt64LE(0x7ff0_0000_0000_0002n, 3);
    const { starts, steps, haveExemplars } = target.values;
    const pace = 1 + (target.id % 5);
    if (target.service !== undefined && target.scrapes > 1 && !isGone) {
      const amount = pace * steps.subarray(0, podSeries).reduce((sum, step) => sum + step, 0);
      const job = `service-${target.service}`;
      this.onIncrease?.({ job, atMillis: target.lastMillis, amount });
    }
    for (let at = 0; at < steps.length; at++) {
      const queue = this.#queues[scatter(target.id * 2_048 + at) % this.#queues.length] as Queue;
      const labels = target.labels.subarray(target.ends[at - 1] ?? 0, target.ends[at]);
      const value =
        (starts[at] ?? 0) * (1 + (target.id % 17)) + (steps[at] ?? 0) * target.scrapes * pace;
      if (!isGone) sample.writeDoubleLE(value, 3);
      queue.samples += 1;
      if (target.service === undefined || at >= podSeries) queue.passed += 1;
      if (queue.add(labels, value === 0 && !isGone ? zero : sample)) yield queue.take(share);
      if (haveExemplars[at] === 1 && !isGone && queue.add(labels, exemplarOf(target, at)))
        yield queue.take(share);
    }
  }

  #target(job: string, page: Page, service: number | undefined): Target {
    const id = this.#ids++;
    const own = {
      ...{ cluster: "prod-eu-central-1", prometheus: "monitoring/main", container: "application" },
      ...this.#external,
      job,
      instance: `10.64.${id >> 8}.${id % 256}:9090`,
      namespace: `team-${(service ?? id) % 20}`,
      node: `ip-10-1-${id % 11}-${id % 89}.eu-central-1.internal`,
      pod: `${job}-${digitsOf(job, 9)}-${digitsOf(id, 5)}`,
    };
    const encoded = new Map(
      Object.entries(own).map(([name, value]) => [name, labelOf(name, value)]),
    );
    const all = page.map((series) => labelsOf(series, encoded));
    let end = 0;
    const ends = Uint32Array.from(all, ({ length }) => (end += length));
    const labels = Buffer.from(all.join(""), "latin1");
    return { id, values: valuesOf(page), service, labels, ends, scrapes: 0, lastMillis: 0 };
  }
}

/** The next request of one of Prometheus' shards. */
class Queue {
  samples = 0;
  passed = 0;
  readonly #number: number;
  readonly #capacity: number;
  readonly #bytes: Buffer;
  #entries = 0;
  #end = 0;

  constructor(number: number, capacity: number) {
    this.#number = number;
    this.#capacity = capacity;
    this.#bytes = Buffer.alloc(capacity * 1_024);
  }

  get isEmpty(): boolean {
    return this.#entries === 0;
  }

  /** Adds a series of 128 to 1,021 bytes. @returns Whether the request is full. */
  add(labels: Uint8Array, point: Uint8Array): boolean {
    const length = labels.length + point.length;
    this.#bytes[this.#end] = 0x0a;
    this.#bytes[this.#end + 1] = 0x80 | length;
    this.#bytes[this.#end + 2] = length >> 7;
    this.#bytes.set(labels, this.#end + 3);
    this.#bytes.set(point, this.#end + 3 + labels.length);
    this.#end += 3 + length;
    return ++this.#entries === this.#capacity;
  }

  take(share: number): MixRequest {
    const { samples, passed } = this;
    const body = compressSync(this.#bytes.subarray(0, this.#end));
    this.samples = this.passed = this.#entries = this.#end = 0;
    return { queue: this.#number, body, samples, passed, share };
  }
}

function scatter(number: number): number {
  const mixed = Math.imul(number + 1, 0x7feb_352d);
  return Math.imul(mixed ^ (mixed >>> 15), 0x846c_a68b) >>> 12;
}

const knownValues = new WeakMap<Page, Values>();

function valuesOf(page: Page): Values {
  const values = knownValues.get(page) ?? {
    starts: Float64Array.from(page, ({ start }) => start),
    steps: Float64Array.from(page, ({ step }) => step),
    haveExemplars: Uint8Array.from(page, ({ hasExemplar }) => Number(hasExemplar === true)),
  };
  knownValues.set(page, values);
  return values;
}

/** The sorted names of a series' labels, with those of its target. Many targets share a page. */
const labelNames = new WeakMap<PageSeries, readonly string[]>();

/** Encodes labels as one character for each byte, which is quick enough for ten million series. */
function labelsOf(series: PageSeries, ofTarget: ReadonlyMap<string, string>): string {
  const { labels } = series;
  let names = labelNames.get(series);
  if (names === undefined) {
    names = [...new Set([...ofTarget.keys(), ...Object.keys(labels)])].sort();
    labelNames.set(series, names);
  }
  let text = "";
  for (const name of names) {
    const value = labels[name];
    text += value === undefined ? ofTarget.get(name) : labelOf(name, value);
  }
  return text;
}

function labelOf(name: string, value: string): string {
  return fieldOf(0x0a, fieldOf(0x0a, name) + fieldOf(0x12, value));
}

/** A field of protobuf with less than 16 KiB of ASCII. */
function fieldOf(tag: number, text: string): string {
  const { length } = text;
  return length < 0x80
    ? String.fromCharCode(tag, length) + text
    : String.fromCharCode(tag, 0x80 | (length & 0x7f), length >> 7) + text;
}

function writeLabels(writer: protobuf.Writer, labels: Labels): protobuf.Writer {
  for (const name of Object.keys(labels).sort()) {
    const value = labels[name] ?? "";
    writer.uint32(0x0a).fork().uint32(0x0a).string(name).uint32(0x12).string(value).ldelim();
  }
  return writer;
}

function exemplarOf({ id, scrapes, lastMillis }: Target, series: number): Uint8Array {
  const labels = { trace_id: digitsOf(`${id} ${scrapes} ${series}`, 32) };
  const writer = writeLabels(new protobuf.Writer().uint32(0x1a).fork(), labels);
  return writer.uint32(0x11).double(0.21).uint32(0x18).int64(lastMillis).ldelim().finish();
}

/** Compressed requests with the type and the help of 500 metrics each. */
function metadataOf(pages: readonly Page[]): readonly Uint8Array[] {
  const types = new Map<string, number>();
  for (const { labels } of pages.flat()) {
    const name = labels["__name__"] ?? "";
    const family = name.replace(/_(bucket|sum|count)$/, "");
    types.set(family, family !== name ? 3 : name.endsWith("_total") ? 1 : 2);
  }
  return times(Math.ceil(types.size / 500), (request) => {
    const writer = new protobuf.Writer();
    for (const [name, type] of [...types].slice(500 * request, 500 * (request + 1))) {
      writer.uint32(0x1a).fork().uint32(0x08).uint32(type).uint32(0x12).string(name);
      writer.uint32(0x22).string(`The ${name} since the start of the process.`).ldelim();
    }
    return compressSync(writer.finish());
  });
}
