import type { ConnectionOptions } from "node:tls";
import type { Client } from "@quorate/client";
import { findInstances } from "@quorate/operations/aggregators";
import { openArrivals, type TextSource } from "@quorate/operations/series";
import { messageOf } from "@quorate/platform";
import type { Costs } from "../api.ts";

/** When sampling began and ends, and why series are missing. */
export type SamplingState = Pick<Costs, "fromMillis" | "untilMillis" | "isListening" | "problem">;

/** The series that have arrived so far. */
export interface ArrivalSample {
  readonly state: SamplingState;
  /** A list of the series that no longer changes, with an id for caches; undefined before the first series. */
  readonly series: (TextSource & { readonly id: number }) | undefined;
}

/** Options of an {@link ArrivalSampler}. */
export interface SamplerOptions {
  readonly tls: () => Promise<ConnectionOptions | undefined>;
  /** The current Unix time in milliseconds. */
  readonly now: () => number;
  readonly signal: AbortSignal;
}

/** Prometheus scrapes at least once a minute by default, and sends its metadata as often. */
const listenMillis = 70_000;
const maxSeries = 200_000;
const maxBytes = 64 * 1024 * 1024;
const maxLineLength = 1024 * 1024;
/** While sampling runs, the list is first published after this long, and then each time the elapsed time doubles. */
const firstStepMillis = 1_000;

/** Lists the series that arrive at an aggregator, in memory. All visitors share one sample. */
export class ArrivalSampler {
  readonly #options: SamplerOptions;
  #sample: ArrivalSample | undefined;
  #lastId = 0;

  constructor(options: SamplerOptions) {
    this.#options = options;
  }

  /**
   * Returns the sample so far, and starts sampling on first use. The aggregator is looked up with the
   * visitor's client, so only visitors who may read its keys see the sample.
   *
   * @param options - `restarts` takes a new sample, unless sampling is still running.
   * @returns Undefined if no aggregator runs.
   */
  async sample(
    client: Client,
    { restarts = false }: { readonly restarts?: boolean } = {},
  ): Promise<ArrivalSample | undefined> {
    const [instance] = (await findInstances(client)).instances;
    if (instance === undefined) return undefined;
    if (this.#sample === undefined || (restarts && !this.#sample.state.isListening))
      void this.#listen(instance.url);
    return this.#sample;
  }

  async #listen(url: string): Promise<void> {
    const { tls, now, signal } = this.#options;
    const fromMillis = now();
    const state = { fromMillis, untilMillis: fromMillis + listenMillis, isListening: true };
    const chunks: Uint8Array[] = [];
    let [count, sizeBytes, published, dueMillis] = [0, 0, 0, firstStepMillis];
    let series: ArrivalSample["series"];
    this.#sample = { state, series };
    const publish = (): void => {
      if (count === published) return;
      const snapshot = [...chunks];
      series = { id: ++this.#lastId, name: "the aggregator", open: () => snapshot };
      this.#sample = { state, series };
      published = count;
      dueMillis = 2 * (now() - fromMillis);
    };
    let problem: string | undefined;
    const timer = setInterval(() => now() - fromMillis >= dueMillis && publish(), firstStepMillis);
    try {
      let rest = "";
      for await (const piece of await openArrivals(
        { url, tls: await tls(), signal },
        listenMillis,
      )) {
        const lines = (rest + piece).split("\n");
        rest = lines.pop() ?? "";
        const chunk = Buffer.from(lines.map((line) => `${line}\n`).join(""));
        chunks.push(chunk);
        sizeBytes += chunk.length;
        count += lines.filter((line) => /^[^#]/.test(line)).length;
        problem ??= lines.find((line) => line.startsWith("# CUT "))?.slice(6);
        if (count < maxSeries && sizeBytes < maxBytes && rest.length < maxLineLength) continue;
        problem = `These are only the first ${count} series; quoratectl rules top takes all`;
        break;
      }
      publish();
    } catch (error) {
      problem = messageOf(error);
    }
    clearInterval(timer);
    this.#sample = {
      state: { fromMillis, untilMillis: now(), isListening: false, problem },
      series,
    };
  }
}
