/**
 * One worker of an aggregator with `--workers`. It is both a router and an instance, so that
 * reading requests is spread over the cores too:
 *
 * ```text
 * senders ─► :7206, shared ─┬─► worker 1: router ─┬─► instance on :7207
 *                           └─► worker 2: router ─┴─► instance on :7208
 * ```
 */
import cluster from "node:cluster";
import { workerPlacement } from "@quorate/placement";
import { AggregatorProcess } from "./aggregator-process.ts";
import { SeriesTaps } from "./input/series-taps.ts";
import type { ProgramOptions } from "./options.ts";
import type { ProcessDependencies } from "./process-parts.ts";
import { RouterProcess } from "./router-process.ts";
import type { Config } from "./storage/entry.ts";
import { send, SharedMetrics } from "./workers/shared-metrics.ts";

export class WorkerProcess {
  readonly #instance: AggregatorProcess;
  readonly #router: RouterProcess;

  /** @param number - Which worker this is, counted from 1. */
  constructor(number: number, options: ProgramOptions, dependencies: ProcessDependencies) {
    const { workers = 1, listenPort, listenHost, listenTls } = options;
    const host = listenHost.includes(":") ? `[${listenHost.replace(/^\[|\]$/g, "")}]` : listenHost;
    const front = options.advertiseUrl ?? `${listenTls ? "https" : "http"}://${host}:${listenPort}`;
    const nameOf = (each: number): { readonly id: string; readonly url: string } => {
      const url = new URL(front);
      url.port = String(Number(url.port || (url.protocol === "https:" ? 443 : 80)) + each);
      return { id: `${options.id}-${each}`, url: url.origin };
    };
    const { id, url } = nameOf(number);
    const own: ProgramOptions = {
      ...options,
      id,
      dataDirectory: `${options.dataDirectory}/worker-${number}-of-${workers}`,
      fixedPlacement: workerPlacement(Array.from({ length: workers }, (_, at) => nameOf(at + 1))),
      maxSeries: Math.ceil(options.maxSeries / workers),
      maxSenderRate: Math.ceil(options.maxSenderRate / workers),
    };
    const taps = new SeriesTaps(dependencies.client.runtime.timers);
    const parts = {
      ...dependencies,
      taps,
      recalled: Promise.withResolvers<Config>(),
      logger: dependencies.logger.child({ worker: number }),
    };
    this.#instance = new AggregatorProcess(
      {
        ...own,
        listenPort: listenPort + number,
        advertiseUrl: url,
        statsd: undefined,
        otlpGrpcAddress: undefined,
      },
      parts,
    );
    const metrics = new SharedMetrics(number, workers, () => [
      this.#instance.registry,
      this.#router.registry,
    ]);
    const { counting, storeGuard } = this.#instance;
    this.#router = new RouterProcess(own, { ...parts, counting, storeGuard }, metrics);
  }

  /** @returns The URL that all workers share. */
  async start(): Promise<string> {
    const [, url] = await Promise.all([this.#instance.start(), this.#router.start()]);
    send({ kind: "serving" });
    return url;
  }

  async close(): Promise<void> {
    await this.#router.close();
    await this.#instance.close();
    cluster.worker?.disconnect();
  }
}
