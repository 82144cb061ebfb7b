/** Sends a mix as a Prometheus does that has a load balancer in front of its receivers. */
import { request } from "node:http";
import { setTimeout as pause } from "node:timers/promises";
import type { Mix, MixRequest } from "../../support/traffic/mix.ts";

const headers = { "content-type": "application/x-protobuf", "content-encoding": "snappy" };
/** Prometheus' `remote_timeout` and `min_backoff`, and the longest pause between its tries. */
const timeoutMillis = 30_000;
const backoffMillis = { min: 30, max: 5_000 };
/** The bench gives a request up after this time. */
const patienceMillis = 600_000;
/** The balancer leaves a target out for this long after a failure. */
const downMillis = 2_000;

export class BalancedSender {
  samples = 0;
  /** How many of the samples must pass through. */
  passed = 0;
  /** The longest time that a request has taken, with its retries. */
  slowestMillis = 0;
  /** How far it is behind the scrapes. */
  behindMillis = 0;
  readonly #mix: Mix;
  readonly #targets: { readonly url: string; failedMillis: number }[];
  readonly #scrapeMillis: number;
  /** The last request of each queue. */
  readonly #queues = new Map<number, Promise<unknown>>();
  #nextMillis = Date.now();
  #turn = 0;

  constructor(mix: Mix, urls: readonly string[], scrapeMillis: number) {
    this.#mix = mix;
    this.#targets = urls.map((url) => ({ url: `${url}/api/v1/write`, failedMillis: 0 }));
    this.#scrapeMillis = scrapeMillis;
  }

  /** Sends the next scrape. Its timestamps keep to the schedule, however late it is sent. */
  async scrape(): Promise<void> {
    const startMillis = this.#nextMillis;
    this.#nextMillis += this.#scrapeMillis;
    const clock = (share: number): number => startMillis + share * this.#scrapeMillis;
    for (const next of this.#mix.scrape(clock)) {
      const earlyMillis = clock(next.share) - Date.now();
      this.behindMillis = Math.max(0, -earlyMillis);
      if (earlyMillis > 0) await pause(earlyMillis);
      await this.#send(next);
    }
  }

  /** Sends the requests that are not full, and waits for all responses. */
  async finish(): Promise<void> {
    for (const next of this.#mix.rest()) await this.#send(next);
    await Promise.all(this.#queues.values());
  }

  /**
   * Resolves when the request is under way.
   * @throws What the request before it in its queue has thrown
   */
  async #send({ queue, body, samples, passed }: MixRequest): Promise<void> {
    await this.#queues.get(queue);
    this.samples += samples;
    this.passed += passed;
    const sent = this.#deliver(body);
    sent.catch(() => undefined);
    this.#queues.set(queue, sent);
  }

  async #deliver(body: Uint8Array): Promise<void> {
    const beginMillis = Date.now();
    for (let millis = backoffMillis.min; Date.now() - beginMillis < patienceMillis; millis *= 2) {
      const up = this.#targets.filter(({ failedMillis }) => Date.now() - failedMillis > downMillis);
      const targets = up.length > 0 ? up : this.#targets;
      const target = targets[this.#turn++ % targets.length];
      if (target === undefined) break;
      const status = await statusOf(target.url, body);
      this.slowestMillis = Math.max(this.slowestMillis, Date.now() - beginMillis);
      if (status < 300) return;
      if (status < 500) throw new Error(`Cannot send samples to ${target.url}: status ${status}`);
      target.failedMillis = Date.now();
      await pause(Math.min(millis, backoffMillis.max));
    }
    throw new Error("Cannot send samples: a request was not taken for ten minutes");
  }
}

/** A failed connection counts as the balancer's 502. */
function statusOf(url: string, body: Uint8Array): Promise<number> {
  return new Promise((resolve) => {
    request(url, { method: "POST", headers, timeout: timeoutMillis })
      .on("response", (response) => resolve(response.resume().statusCode ?? 502))
      .on("timeout", function (this: { destroy(): void }) {
        this.destroy();
      })
      .on("error", () => resolve(502))
      .end(body);
  });
}
