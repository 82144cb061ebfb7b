import { setTimeout as sleep } from "node:timers/promises";
import type { ConnectionOptions } from "node:tls";
import { type Client, op } from "@quorate/client";
import { HttpError } from "@quorate/http";
import {
  findInstances,
  findRouters,
  openArrivals,
  OperationError,
  type TextSource,
} from "@quorate/operations";
import { createTicket, shardSetPrefix, workerShardSets, workersOf } from "@quorate/placement";
import { codeOf, messageOf, redactUrl } from "@quorate/platform";
import type { Costs } from "../api.ts";
import { ArrivalList } from "./arrival-list.ts";

/** When sampling began and ends, why series are missing, and where senders write. */
export type SamplingState = Pick<
  Costs,
  "fromMillis" | "untilMillis" | "isListening" | "problem" | "writeUrls"
>;

/** The series that have arrived so far. */
export interface ArrivalSample {
  readonly state: SamplingState;
  /**
   * A list of the series that no longer changes, with an id for caches; undefined before the first
   * series.
   */
  readonly series: (TextSource & { readonly id: number }) | undefined;
  /** The label names of each metric. */
  readonly labels: ReadonlyMap<string, ReadonlySet<string>>;
}

/** Options of an {@link ArrivalSampler}. */
export interface SamplerOptions {
  readonly tls: () => Promise<ConnectionOptions | undefined>;
  /** The current Unix time in milliseconds. */
  readonly now: () => number;
  readonly signal: AbortSignal;
}

/** A router or a shard set, with the key prefix under which a ticket for it is written. */
interface Entrance {
  /**
   * The router's URL, or those of the replicas with the leader's first. Any of them can give the
   * list.
   */
  readonly urls: readonly string[];
  readonly keys: string;
  /** The shard set's number; undefined for a router. */
  readonly shardSet: number | undefined;
}

/** Prometheus scrapes at least once a minute by default, and sends its metadata as often. */
const listenMillis = 70_000;
/**
 * While sampling runs, the list is first published after this long, and then each time the elapsed
 * time doubles.
 */
const firstStepMillis = 1_000;
/** How long the request that starts sampling waits for the routers and instances to respond. */
const openMillis = 20_000;

/**
 * Lists the series that arrive at the routers and aggregators, in memory. All visitors share one
 * sample.
 */
export class ArrivalSampler {
  readonly #options: SamplerOptions;
  #sample: ArrivalSample | undefined;
  /** The key prefixes of the tickets that the sample has needed. */
  #ticketKeys = new Set<string>();
  /** Settles once each entrance has responded or failed, or after `openMillis`. */
  #opened: Promise<unknown> = Promise.resolve();
  /** The entrances of the sample, as JSON, if one of them has failed. */
  #failedEntrances: string | undefined;
  #lastId = 0;

  constructor(options: SamplerOptions) {
    this.#options = options;
  }

  /**
   * Returns the sample so far, and starts sampling on first use. The aggregators are looked up with
   * the visitor's client, so only visitors who may read their keys see the sample. If senders need
   * credentials, a visitor must also be allowed to write those keys.
   *
   * @param options - `restarts` takes a new sample, unless sampling is still running.
   * @returns Undefined if no aggregator runs.
   */
  async sample(
    client: Client,
    { restarts = false }: { readonly restarts?: boolean } = {},
  ): Promise<ArrivalSample | undefined> {
    const entrances = await entrancesOf(client);
    if (entrances.length === 0) return undefined;
    // A sample that failed is taken again once the processes have changed, as after the death of
    // one.
    const isOutdated = ![undefined, JSON.stringify(entrances)].includes(this.#failedEntrances);
    if (this.#sample === undefined || ((restarts || isOutdated) && !this.#sample.state.isListening))
      void this.#listen(client, entrances);
    const sample = this.#sample;
    const ticketKeys = this.#ticketKeys;
    // The visitor's client ends with this request, so the tickets must be written before that.
    await this.#opened;
    // The store checks the permission for a branch that it does not run, too.
    for (const keys of ticketKeys) {
      const check = client.txn().else(op.put(`${keys}tickets/`, ""));
      await check.commit().catch((error: unknown) => {
        if (codeOf(error) !== "permission-denied") throw error;
        throw new HttpError(
          403,
          `Senders need credentials, so to see their series you need the permission to write ${keys}`,
        );
      });
    }
    return sample;
  }

  async #listen(client: Client, entrances: readonly Entrance[]): Promise<void> {
    const { now } = this.#options;
    const fromMillis = now();
    const untilMillis = fromMillis + listenMillis;
    const writeUrls = writeUrlsOf(entrances);
    const state = { fromMillis, untilMillis, isListening: true, writeUrls };
    const list = new ArrivalList();
    const problems: string[] = [];
    let published = 0;
    let dueMillis = firstStepMillis;
    let isDenied = false;
    let series: ArrivalSample["series"];
    this.#sample = { state, series, labels: list.labels };
    this.#ticketKeys = new Set();
    const publish = (): void => {
      if (list.chunks.length !== published && list.count > 0) {
        const snapshot = [...list.chunks];
        series = { id: ++this.#lastId, name: "the aggregators", open: () => snapshot };
        published = snapshot.length;
        dueMillis = 2 * (now() - fromMillis);
      }
      const problem = problems[0] ?? list.problem;
      this.#sample = { state: { ...state, problem }, series, labels: list.labels };
    };
    const timer = setInterval(() => now() - fromMillis >= dueMillis && publish(), firstStepMillis);
    const opening = entrances.map((entrance) => this.#openAny(client, entrance));
    this.#opened = Promise.race([
      Promise.allSettled(opening),
      sleep(openMillis, undefined, { ref: false }),
    ]);
    await Promise.all(
      opening.map((opened) =>
        opened
          .then((text) => list.read(text))
          .catch((error: unknown) => {
            isDenied ||= codeOf(error) === "permission-denied";
            problems.push(messageOf(error));
          }),
      ),
    );
    clearInterval(timer);
    // After a denial no entrances compare equal, so the next visitor takes the sample again.
    const failed = isDenied ? "" : JSON.stringify(entrances);
    this.#failedEntrances = problems.length > 0 ? failed : undefined;
    publish();
    const ended = { ...this.#sample.state, untilMillis: now(), isListening: false };
    this.#sample = { ...this.#sample, state: ended };
  }

  /**
   * Opens the list of the first replica that responds. A dead leader keeps its key until its lease
   * ends.
   */
  async #openAny(client: Client, { urls, keys }: Entrance): Promise<AsyncIterable<string>> {
    const errors: unknown[] = [];
    for (const url of urls) {
      try {
        return await this.#open(client, url, keys);
      } catch (error) {
        errors.push(error);
      }
    }
    throw errors[0];
  }

  /** Asks for the list, and asks again with a ticket if it is only for senders. */
  async #open(client: Client, url: string, keys: string): Promise<AsyncIterable<string>> {
    const { tls, signal } = this.#options;
    const ticketKeys = this.#ticketKeys;
    const source = { url, tls: await tls(), signal };
    try {
      return await openArrivals(source, listenMillis);
    } catch (error) {
      if (!(error instanceof OperationError) || error.remedy !== "credentials") throw error;
    }
    ticketKeys.add(keys);
    const ticket = await createTicket(client, keys);
    return await openArrivals({ ...source, ticket }, listenMillis);
  }
}

/** Lists all routers, since each gets a part of the requests, and all shard sets. */
async function entrancesOf(client: Client): Promise<readonly Entrance[]> {
  const { prefix, instances } = await findInstances(client);
  if (instances.length === 0) return [];
  const routers = (await findRouters(client, prefix)).map(({ url }) => ({
    urls: [url],
    keys: shardSetPrefix(prefix, 0),
    shardSet: undefined,
  }));
  const shardSets = [...new Set(instances.map(({ shardSet }) => shardSet))].map((shardSet) => ({
    urls: instances.filter((each) => each.shardSet === shardSet).map(({ url }) => url),
    keys: shardSetPrefix(prefix, shardSet),
    shardSet,
  }));
  return [...routers, ...shardSets];
}

/** A sender writes to one router. Without routers, it writes to every instance. */
function writeUrlsOf(entrances: readonly Entrance[]): readonly string[] {
  const router = entrances.find(({ shardSet }) => shardSet === undefined);
  return (router ? [router] : entrances).flatMap(({ urls, shardSet = 0 }) => {
    const workers = workersOf(shardSet);
    if (workers > 1 && shardSet !== workerShardSets(workers)[0]) return [];
    return urls.map((text) => {
      const url = new URL("api/v1/write", text.replace(/\/*$/, "/"));
      // Workers share the port before that of the first one.
      if (workers > 1) url.port = String(Number(url.port) - 1);
      return redactUrl(url.href);
    });
  });
}
