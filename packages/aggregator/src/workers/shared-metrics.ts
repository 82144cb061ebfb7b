import type { ExposedMetric, MetricRegistry } from "@quorate/telemetry";
import type { Message } from "./messages.ts";

type Collector = Pick<MetricRegistry, "collect">;

/** How long a scrape waits for a worker. Prometheus gives up after ten seconds. */
const waitMillis = 5_000;

/**
 * The metrics of all workers, each with the label `worker`. Any worker may get a scrape of their
 * shared port.
 */
export class SharedMetrics implements Collector {
  readonly #number: number;
  readonly #count: number;
  readonly #scrapes = new Map<number, (metrics: readonly ExposedMetric[]) => void>();
  #lastScrape = 0;

  /** @param own - This worker's registries. Of two metrics with one name, the first is taken. */
  constructor(number: number, count: number, own: () => readonly Collector[]) {
    this.#number = number;
    this.#count = count;
    process.on("message", (message: Message) => {
      if (message.kind === "metrics") this.#scrapes.get(message.scrape)?.(message.metrics);
      else if (message.kind === "collect")
        void this.#read(own()).then((metrics) => send({ ...message, kind: "metrics", metrics }));
    });
  }

  async *collect(): AsyncGenerator<ExposedMetric> {
    const scrape = ++this.#lastScrape;
    const all = new Map<string, ExposedMetric>();
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, waitMillis);
    let missing = this.#count;
    this.#scrapes.set(scrape, (metrics) => {
      for (const metric of metrics) {
        const samples = [...(all.get(metric.name)?.samples ?? []), ...metric.samples];
        all.set(metric.name, { ...metric, samples });
      }
      if (--missing === 0) resolve();
    });
    send({ kind: "collect", asker: this.#number, scrape });
    await promise;
    clearTimeout(timer);
    this.#scrapes.delete(scrape);
    yield* all.values();
  }

  async #read(registries: readonly Collector[]): Promise<readonly ExposedMetric[]> {
    const worker = String(this.#number);
    const found = new Map<string, ExposedMetric>();
    for (const registry of registries) {
      for await (const metric of registry.collect(() => Promise.resolve())) {
        const samples = metric.samples.map((each) => ({
          ...each,
          labels: { ...each.labels, worker },
        }));
        if (!found.has(metric.name)) found.set(metric.name, { ...metric, samples });
      }
    }
    return [...found.values()];
  }
}

/** Sends a message to the supervisor, unless this worker has left it. */
export function send(message: Message): void {
  if (process.connected) process.send?.(message);
}
