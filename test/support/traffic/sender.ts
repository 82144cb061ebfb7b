/** A scraper that writes to an aggregator and to a Prometheus, over HTTP. */
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import type { SeededRandom } from "../sim/index.ts";
import { until } from "../deadline.ts";
import { remoteWrite } from "../prometheus.ts";
import { Outbox } from "./outbox.ts";
import { type MetricName, metricTypes } from "./pod.ts";
import { Scraper, type ScraperOptions } from "./scraper.ts";
import { encodeMetadata, encodeSamples } from "./write-request.ts";

export interface SenderOptions extends Omit<ScraperOptions, "metrics"> {
  /** The sender's own address, on the loopback interface. */
  readonly address: string;
  /** How far its clock is ahead. */
  readonly aheadMillis: number;
  /** The longest that it keeps a sample, so that others may overtake it. */
  readonly delayMillis: number;
  readonly aggregatorUrl: string;
  /**
   * The URL of Prometheus; undefined if the aggregator has to reject all of this sender's samples.
   */
  readonly prometheusUrl: string | undefined;
}

const metrics = Object.keys(metricTypes) as MetricName[];

export class Sender {
  readonly #options: SenderOptions;
  readonly #random: SeededRandom;
  readonly #scraper: Scraper;
  readonly #outbox: Outbox;

  constructor(options: SenderOptions, random: SeededRandom) {
    const beginMillis = options.beginMillis + options.aheadMillis;
    this.#options = options;
    this.#random = random;
    this.#scraper = new Scraper({ ...options, beginMillis, metrics }, random.split("scraper"));
    this.#outbox = new Outbox(random.split("outbox"), options.delayMillis);
  }

  async sendMetadata(): Promise<void> {
    await this.#post(this.#options.aggregatorUrl, encodeMetadata(metricTypes), 204);
  }

  /** Scrapes until a true time, and sends what has waited long enough. */
  async advance(nowMillis: number): Promise<void> {
    const { aheadMillis, delayMillis, aggregatorUrl, prometheusUrl } = this.#options;
    const clockMillis = nowMillis + aheadMillis;
    this.#outbox.push(this.#scraper.scrapeUntil(clockMillis));
    const dueMillis = clockMillis - this.#random.nextInt(delayMillis);
    while (this.#outbox.oldestMillis < dueMillis) {
      const request = this.#outbox.next(1);
      const message = encodeSamples(request.flat());
      await Promise.all([
        this.#post(aggregatorUrl, message, prometheusUrl === undefined ? 400 : 204),
        prometheusUrl === undefined ? undefined : this.#post(prometheusUrl, message, 204),
      ]);
      this.#outbox.confirm(request);
    }
  }

  async #post(url: string, message: Uint8Array, expected: number): Promise<void> {
    await deliver(url, message, this.#options.address, expected);
  }
}

/**
 * Repeats after status 503, as senders do.
 * @throws AssertionError for another than the expected status.
 */
export async function deliver(
  url: string,
  message: Uint8Array,
  address = "127.0.0.1",
  expected = 204,
): Promise<void> {
  const { status, body } = await until(120_000, `${url} to take a request`, async () => {
    const response = await remoteWrite(url, message, address);
    return response.status === 503 ? await pause(100, undefined) : response;
  });
  assert.equal(status, expected, `status ${status} for the sender at ${address}: ${body}`);
}
