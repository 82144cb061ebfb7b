/**
 * Plays a job's pods and senders: the requests to the aggregator, and what a store of raw data
 * keeps of them.
 */
import { SeededRandom } from "../../support/sim/index.ts";
import type { Input } from "@quorate/samples";
import { encodeMetadata, encodeSamples, type Sample } from "../../support/traffic/write-request.ts";
import { daySeconds, isIn, type Job, type Slot } from "./plan.ts";

export interface Request {
  /** The second of the day in which it arrives. */
  readonly second: number;
  readonly source: string;
  readonly body: Pick<Input, "format" | "bytes">;
  readonly raw: readonly Sample[];
}

const series: readonly Sample["labels"][] = [
  { __name__: "requests_total", code: "200" },
  { __name__: "requests_total", code: "500" },
  { __name__: "queue_length" },
];
/** Prometheus sends the types once a minute. Without them, the gauge would pass through. */
const metadata = {
  format: "prometheus-1",
  bytes: encodeMetadata({ requests_total: "counter", queue_length: "gauge" }),
} as const;
/** A value for each of {@link series}. */
type Values = [number, number, number];

interface Pod {
  readonly name: string;
  readonly place: number;
  readonly born: number;
  ends: number;
  /** The second of an interval in which each sender reads this pod. */
  readonly phases: readonly number[];
  readonly values: Values;
  /** The senders whose last scrape has succeeded, and which so owe a staleness marker. */
  readonly seenBy: Set<number>;
  /** The values at its last export, and the sums of the deltas that were delivered. */
  exported: Values;
  delivered: Values;
  storedSecond: number;
}

/** The usual length of all queues of a job together. */
export const usualQueue = 100;
/**
 * The raw store keeps one scraper of an HA pair, and like Mimir turns to the other after this much
 * silence.
 */
const failoverSeconds = 30;

export class Traffic {
  readonly requests: Request[] = [];
  readonly #job: Job;
  readonly #begin: number;
  readonly #random: SeededRandom;
  readonly #pods: Pod[] = [];
  /** When each sender has last started. */
  readonly #starts = [-86_400, -86_400];
  #elected = { sender: 0, second: 0 };

  /** @param begin - The day's beginning, in seconds since 1970. */
  constructor(job: Job, seed: number, begin: number) {
    this.#job = job;
    this.#begin = begin;
    this.#random = new SeededRandom(BigInt(seed)).split(`traffic of ${job.name}`);
    for (let place = 0; place < job.pods; place++) {
      let pod = this.#addPod(place, -86_400);
      for (const { kind, from, to } of job.slots.map(({ trouble }) => trouble)) {
        if (kind !== "rollout") continue;
        pod.ends = Math.round(from + ((to - from) * place) / job.pods);
        pod = this.#addPod(place, pod.ends);
      }
    }
    for (let second = 0; second < daySeconds; second++) this.#tick(second);
  }

  #addPod(place: number, born: number): Pod {
    const counted = born < 0 ? 1e7 : 0;
    const values: Values = [counted, counted / 100, 0];
    const pod: Pod = {
      ...{ name: `pod-${this.#pods.length}`, place, born, ends: Infinity, values },
      phases: [0, 1].map(() => this.#random.nextInt(this.#job.scrapeSeconds)),
      ...{ seenBy: new Set(), exported: [...values], delivered: [0, 0, 0], storedSecond: -1 },
    };
    this.#pods.push(pod);
    return pod;
  }

  #tick(second: number): void {
    const { slots, path, senders, scrapeSeconds } = this.#job;
    const slot = slots.find((each) => isIn(each, second));
    const trouble = isIn(slot?.trouble, second) ? slot?.trouble : undefined;
    const down = trouble?.kind.endsWith("restart") === true ? trouble.sender : undefined;
    if (down !== undefined) this.#starts[down] = second;
    const isOtlp = path.includes("collector") || path === "deltas";
    if (!isOtlp && second % 60 === 59)
      for (let sender = 0; sender < senders; sender++)
        if (sender !== down) this.#send(sender, second, metadata, []);
    for (const pod of this.#pods) {
      const lives = pod.born <= second && second < pod.ends;
      if (lives)
        this.#serve(pod, second, isIn(slot?.incident, second) ? slot?.incident : undefined);
      for (const [turn, phase] of pod.phases.entries()) {
        if (second % scrapeSeconds !== phase || (turn > 0 && path !== "HA pair")) continue;
        if (isOtlp) {
          const drawn = this.#random.nextInt(senders);
          const sender = drawn === down ? (drawn + 1) % senders : drawn;
          if (lives && sender !== down) this.#export(pod, sender, second);
          pod.exported = [...pod.values];
          continue;
        }
        const sender = path === "HA pair" ? turn : pod.place % senders;
        const flaps = trouble?.kind === "flapping" && pod.place < trouble.pods;
        const responds = lives && (!flaps || this.#random.chance(trouble.responds));
        if (sender !== down) this.#scrape(pod, sender, second, responds);
      }
    }
  }

  #serve({ values, place }: Pod, second: number, incident: Slot["incident"]): void {
    const { traffic, pods } = this.#job;
    const whole = (count: number): number => Math.floor(count + this.#random.nextFloat());
    const load = (1 + 0.05 * Math.sin(second / 700)) * (0.8 + 0.4 * this.#random.nextFloat());
    const all = whole((load * traffic * (incident?.traffic ?? 1)) / pods);
    const share = incident && place < incident.pods ? (incident.errors * pods) / incident.pods : 0;
    const failed = whole(all * Math.max(0.005, share));
    values[0] += all - failed;
    values[1] += failed;
    values[2] = whole((load * usualQueue * (incident?.queue ?? 1)) / pods);
  }

  #scrape(pod: Pod, sender: number, second: number, responds: boolean): void {
    if (responds) pod.seenBy.add(sender);
    else if (!pod.seenBy.delete(sender)) return;
    const { path, skewSeconds, scrapeSeconds } = this.#job;
    const stamp = second + sender * skewSeconds;
    const values = responds ? pod.values : undefined;
    const silence = second - this.#elected.second;
    if (sender === this.#elected.sender || silence > Math.max(failoverSeconds, scrapeSeconds))
      this.#elected = { sender, second };
    const isPair = path === "HA pair";
    const isKept = !isPair || (this.#elected.sender === sender && stamp > pod.storedSecond);
    if (isKept) pod.storedSecond = stamp;
    const bytes = encodeSamples(
      this.#samplesOf(pod, stamp, values, isPair ? { replica: `${sender}` } : {}),
    );
    this.#send(
      sender,
      second,
      { format: "prometheus-1", bytes },
      isKept ? this.#samplesOf(pod, stamp, values) : [],
    );
  }

  /**
   * Each collector in the row adds its name. After its restart, that is new, and so are the start
   * times.
   */
  #export(pod: Pod, sender: number, second: number): void {
    const { name, path, scrapeSeconds } = this.#job;
    const isDelta = path === "deltas";
    const started = this.#starts[sender] ?? 0;
    const nanos = (at: number): string => `${this.#begin + at}250000000`;
    const attributes = (all: Record<string, string>) =>
      Object.entries(all).map(([key, stringValue]) => ({ key, value: { stringValue } }));
    const timeUnixNano = nanos(second);
    const startTimeUnixNano = nanos(Math.max(pod.born, isDelta ? second - scrapeSeconds : started));
    const counts = ([0, 1] as const).map((at) => pod.values[at] - (isDelta ? pod.exported[at] : 0));
    // An SDK sends no delta for what has not happened.
    const dataPoints = counts.flatMap((asInt, at) => {
      const code = attributes({ code: at === 0 ? "200" : "500" });
      return isDelta && asInt === 0
        ? []
        : { attributes: code, startTimeUnixNano, timeUnixNano, asInt };
    });
    const sum = { aggregationTemporality: isDelta ? 1 : 2, isMonotonic: true, dataPoints };
    const gauge = { dataPoints: [{ timeUnixNano, asInt: pod.values[2] }] };
    const metrics = [
      { name: "requests", sum },
      { name: "queue_length", gauge },
    ];
    const resource = {
      attributes: attributes({
        ...{ "service.name": name, "service.instance.id": pod.name },
        ...{ "k8s.node.name": `node-${pod.place}`, "host.name": `gateway-${sender}-${started}` },
      }),
    };
    const resourceMetrics = [{ resource, scopeMetrics: [{ scope: { name }, metrics }] }];
    const bytes = Buffer.from(JSON.stringify({ resourceMetrics }));
    const [good = 0, failed = 0] = counts;
    const before = pod.delivered;
    pod.delivered = [before[0] + good, before[1] + failed, pod.values[2]];
    this.#send(
      sender,
      second,
      { format: "otlp-json", bytes },
      this.#samplesOf(pod, second, isDelta ? pod.delivered : pod.values),
    );
  }

  #samplesOf(
    pod: Pod,
    second: number,
    values: Values | undefined,
    more: object = { side: "raw" },
  ): Sample[] {
    return series.map((labels, at) => ({
      labels: { ...labels, instance: pod.name, job: this.#job.name, ...more },
      atMillis: 1_000 * (this.#begin + second) + 250,
      value: values?.[at] ?? "stale",
    }));
  }

  /** Senders flush every five seconds, and deliver a backlog in order. */
  #send(sender: number, second: number, body: Request["body"], raw: readonly Sample[]): void {
    let arrival = 5 * Math.ceil((second + 1) / 5);
    for (const { kind, from, to, speed, ...which } of this.#job.slots.map(
      ({ trouble }) => trouble,
    )) {
      const isCut =
        kind === "backlog of one" ? which.sender === sender : kind.startsWith("backlog");
      if (isCut && second >= from)
        arrival = Math.max(arrival, Math.ceil(to + (second - from) / speed));
    }
    this.requests.push({ second: arrival, source: `${this.#job.name}-${sender}`, body, raw });
  }
}
