/**
 * The part that one instance or router has in counting the series of the cluster.
 *
 * ```text
 * router, instance ── its sketches, each round ──► the leader that has run longest: the collector
 *                  ◄── the cluster's counts ──────
 * ```
 *
 * Each process thus has the counts and their history. The collector's next successors also get the
 * usual sizes, so an explosion stays known when it dies.
 */
import { json } from "node:stream/consumers";
import type { ConnectionOptions } from "node:tls";
import type { Client } from "@quorate/client";
import { HttpError, readBody, respondWithJson, type Route, route } from "@quorate/http";
import { findInstances } from "@quorate/operations";
import {
  countsPrefix,
  createTicket,
  isSeriesCounts,
  type SeriesCounts,
  shardSetWriter,
} from "@quorate/placement";
import { type Logger, messageOf, sleep, toFields } from "@quorate/platform";
import { type SenderCredentials, trustedWriter } from "../input/sender-credentials.ts";
import { inTurns } from "../model/in-turns.ts";
import { openRequest, StatusError } from "../storage/state-transfer.ts";
import { Collector, type CollectorDependencies } from "./collector.ts";
import type { CountOptions } from "./count-settings.ts";
import type { Baselines } from "./explosion-detector.ts";
import { selectorOf } from "./explosion-rule.ts";
import { epochsInWindow, SeriesCounter } from "./series-counter.ts";

export interface CountingDependencies {
  readonly client: Client;
  readonly logger: Logger;
  /** The TLS options for requests to instances. */
  tls(): Promise<readonly ConnectionOptions[]>;
  /** What an instance needs to collect. A router never does. */
  readonly collecting?: Omit<CollectorDependencies, "logger">;
}

const exchangePath = "/api/v1/counts";
const roundsInWindow = 20;
/** Counts that are this many rounds old are out of date. A change of collector takes up to four. */
const staleRounds = 6;
const pointsMax = 720;
const successors = 3;
const censusBytesMax = 320 * 1024 * 1024;
const roundDeadlineMillis = 20_000;

export class Counting {
  /** Counts what senders write to this process; undefined if counting is off. */
  readonly counter: SeriesCounter | undefined;
  readonly #options: CountOptions & { readonly prefix: string };
  readonly #dependencies: CountingDependencies;
  readonly #collector: Collector | undefined;
  readonly #roundMillis: number;
  readonly #closed = new AbortController();
  #counts: SeriesCounts | undefined;
  /**
   * Monotonic times: when the counts last changed, and from when this instance may report its own.
   */
  #countedMillis = 0;
  #collectsFromMillis: number | undefined;
  #problem: string | undefined;
  #running: Promise<void> | undefined;

  constructor(
    options: CountOptions & { readonly prefix: string },
    dependencies: CountingDependencies,
  ) {
    const { client, collecting, logger } = dependencies;
    this.#options = options;
    this.#dependencies = dependencies;
    this.#roundMillis = options.countWindowMillis / roundsInWindow;
    this.counter = options.countWindowMillis > 0 ? new SeriesCounter(options.countBy) : undefined;
    this.#collector =
      this.counter &&
      collecting &&
      new Collector(options, { ...collecting, logger }, client.runtime.timers);
  }

  /** The counts of the cluster; undefined if there are none, or they are out of date. */
  get counts(): SeriesCounts | undefined {
    const ageMillis = this.#nowMillis() - this.#countedMillis;
    const limitMillis = staleRounds * this.#roundMillis + roundDeadlineMillis;
    return ageMillis < limitMillis ? this.#counts : undefined;
  }

  /** Warnings for `/status`. */
  get warnings(): readonly string[] {
    if (this.counts !== undefined) return this.counts.warnings;
    return this.#problem === undefined || this.#counts === undefined
      ? []
      : [`Cannot count series: ${this.#problem}`];
  }

  /** @param url - The URL by which this process appears in elections, if it takes part in one. */
  start(url: string): void {
    if (this.counter !== undefined) this.#running = this.#run(this.counter, url);
  }

  async close(): Promise<void> {
    this.#closed.abort();
    await this.#running;
  }

  routes(senders: SenderCredentials): readonly Route[] {
    const { client } = this.#dependencies;
    const writer = shardSetWriter(client, () => countsPrefix(this.#options.prefix));
    const access = trustedWriter(writer, senders, client.auth);
    const read = route({
      methods: ["GET"],
      path: "/counts",
      access,
      handle: ({ response }) => {
        if (this.counter === undefined) throw new HttpError(404, offMessage);
        if (this.counts === undefined)
          throw new HttpError(
            503,
            `There are no current counts: ${this.#problem ?? "try again in a minute"}`,
          );
        respondWithJson(response, 200, this.counts);
      },
    });
    if (this.#dependencies.collecting === undefined) return [read];
    const exchange = route({
      methods: ["POST"],
      path: exchangePath,
      access,
      handle: async ({ request, response, query }) => {
        const collector = this.#collector;
        const body = await readBody(request, censusBytesMax);
        if (collector === undefined) throw new HttpError(404, offMessage);
        try {
          await collector.add(body);
        } catch (error) {
          if (!(error instanceof RangeError)) throw error;
          throw new HttpError(400, "The body is cut off or invalid: expected encoded sketches");
        }
        const { counts } = this;
        const history = counts?.history.filter(
          ({ atMillis }) => atMillis > Number(query.get("after")),
        );
        respondWithJson(response, 200, {
          counts: counts && { ...counts, history },
          baselines: query.has("baselines") ? collector.baselines : undefined,
        });
      },
    });
    return [read, exchange];
  }

  #nowMillis(): number {
    return this.#dependencies.client.runtime.clock.monotonicMillis();
  }

  async #run(counter: SeriesCounter, url: string): Promise<void> {
    const { client, logger } = this.#dependencies;
    const epochMillis = this.#options.countWindowMillis / epochsInWindow;
    const beginMillis = this.#nowMillis();
    let epochs = 0;
    let rotatedMillis = beginMillis;
    // The first rounds are short, so that a new cluster soon has counts.
    const pauseMillis = (): number =>
      Math.min(this.#roundMillis, Math.max(1_000, (this.#nowMillis() - beginMillis) / 3));
    while (await sleep(client.runtime.timers, pauseMillis(), this.#closed.signal)) {
      const due = Math.floor((this.#nowMillis() - beginMillis) / epochMillis);
      for (epochs = Math.max(epochs, due - epochsInWindow - 1); epochs < due; epochs++)
        await inTurns(client.runtime.timers, counter.rotate());
      const round = new AbortController();
      const abort = (): void => round.abort(new Error("the round has taken too long"));
      const deadline = client.runtime.timers.setTimer(roundDeadlineMillis, abort);
      this.#closed.signal.addEventListener("abort", abort);
      try {
        await this.#exchange(counter, url, round.signal);
        this.#problem = undefined;
      } catch (error) {
        // One failed round is usual when the collector stops. It is worth a line once the counts
        // are gone.
        if (
          this.#counts !== undefined &&
          this.counts === undefined &&
          this.#countedMillis > -Infinity
        ) {
          logger.warn("Cannot count the series of the cluster", { reason: messageOf(error) });
          this.#countedMillis = -Infinity;
        }
        this.#problem = messageOf(error);
      }
      deadline.cancel();
      this.#closed.signal.removeEventListener("abort", abort);
      if (this.#nowMillis() - rotatedMillis < this.#roundMillis) continue;
      this.#collector?.rotate();
      rotatedMillis = this.#nowMillis();
    }
  }

  async #exchange(counter: SeriesCounter, ownUrl: string, signal: AbortSignal): Promise<void> {
    const { client } = this.#dependencies;
    // The instances are sorted by the age of their election keys, so the first one leads its shard
    // set.
    const { instances } = await findInstances(client, this.#options.prefix, { signal });
    const place = instances.findIndex(({ url }) => url === ownUrl);
    for (const [index, { url }] of instances.entries()) {
      if (index === place && this.#collector !== undefined)
        return await this.#collect(this.#collector, counter, signal);
      try {
        return await this.#report(url, counter, place >= 0 && place - index <= successors, signal);
      } catch (error) {
        // An instance of an earlier release, or one that does not count, leaves it to the next.
        if (!(error instanceof StatusError && error.status === 404)) throw error;
      }
    }
    throw new Error("no instance runs that counts series");
  }

  async #collect(collector: Collector, counter: SeriesCounter, signal: AbortSignal): Promise<void> {
    const { client, logger } = this.#dependencies;
    // A successor waits until all processes have sent it their sketches, or the counts would dip.
    this.#collectsFromMillis ??=
      this.#nowMillis() + (this.#counts === undefined ? 0 : 1.5 * this.#roundMillis);
    if (this.#nowMillis() < this.#collectsFromMillis) return;
    const counts = await collector.collect(
      await inTurns(client.runtime.timers, counter.encode()),
      client.runtime.clock.wallMillis(),
      signal,
    );
    const known = new Set(this.#counts?.explosions.map((each) => selectorOf(each) + each.state));
    for (const { labels, series, detail, ...each } of counts.explosions)
      if (!known.has(selectorOf(each) + each.state))
        logger.warn("A label explodes", { metric: selectorOf(each), labels, series, detail });
    this.#adopt(counts);
  }

  /** Sends this process's sketches to the collector, and adopts the counts in its response. */
  async #report(
    url: string,
    counter: SeriesCounter,
    isSuccessor: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const { client, tls } = this.#dependencies;
    const body = await inTurns(client.runtime.timers, counter.encode());
    const authorization = await createTicket(client, countsPrefix(this.#options.prefix), {
      signal,
    });
    const query = `after=${this.#counts?.atMillis ?? 0}${isSuccessor ? "&baselines" : ""}`;
    const options = {
      method: "POST",
      signal,
      authorization,
      tls: await tls(),
      body,
    };
    const { response } = await openRequest(new URL(`${exchangePath}?${query}`, url), options);
    const { counts, baselines } = toFields(await json(response));
    this.#collectsFromMillis = undefined;
    if (this.#collector !== undefined && isBaselines(baselines))
      this.#collector.baselines = baselines;
    if (isSeriesCounts(counts) && counts.atMillis !== this.#counts?.atMillis) this.#adopt(counts);
  }

  #adopt(counts: SeriesCounts): void {
    const beginMillis = counts.history[0]?.atMillis ?? Infinity;
    const older = this.#counts?.history.filter(({ atMillis }) => atMillis < beginMillis) ?? [];
    this.#counts = { ...counts, history: [...older, ...counts.history].slice(-pointsMax) };
    this.#countedMillis = this.#nowMillis();
  }
}

const offMessage = "This process does not count series: expected a --count-window above 0";

function isBaselines(value: unknown): value is Baselines {
  const { atMillis, metrics, jobs, cells } = toFields(value);
  return typeof atMillis === "number" && [metrics, jobs, cells].every(Array.isArray);
}
