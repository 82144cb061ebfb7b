/**
 * One instance with its part in the whole: which metrics it makes, who else makes them, and which of
 * these replicas sends the results.
 *
 * ```text
 * placement ─► shard set 2: a3, a4 ─► election ─► a4 leads: sends what is in its queue
 *                                                 a3: drops what a4 has sent
 * ```
 */
import { type Client, type WatchAge } from "@quorate/client";
import { type FileSystem, type Logger, messageOf, parseFields, sleep } from "@quorate/platform";
import { type Matcher } from "@quorate/rule-store";
import { PlacementStore, shardSetPrefix, type StoredPlacement } from "@quorate/placement";
import type { InputCounts, PackedInput } from "@quorate/samples";
import type { TransferredState } from "../storage/saved-state.ts";
import type { SeriesTaps } from "../input/series-taps.ts";
import { Pipeline, type PipelineOptions, NotReadyError } from "../pipeline/pipeline.ts";
import { passThroughWindow } from "../model/flush.ts";
import { FlushQueue } from "../storage/flush-queue.ts";
import type { PassThroughDelays } from "../remote-write/pass-through/pass-through-feed.ts";
import { SteadyClock } from "../pipeline/steady-clock.ts";
import { warmUp } from "../pipeline/warm-up.ts";
import { Ownership } from "../model/ownership.ts";
import { type ResultReceiver, ShardSet } from "./shard-set.ts";

/** Options of {@link Replica}. */
export interface ReplicaOptions extends PipelineOptions, PassThroughDelays {
  /** What placements call it. */
  readonly id: string;
  /** Begins all keys in the store. */
  readonly prefix: string;
  /** How long the store waits for a leader that is silent. */
  readonly ttlSeconds: number;
  readonly dataDirectory: string;
}

/** What a {@link Replica} works with. */
export interface ReplicaDependencies {
  readonly client: Client;
  readonly files: FileSystem;
  readonly logger: Logger;
  /** Tells the replica of each change by {@link Replica.onRules}. */
  readonly matcher: Matcher;
  /** At least one. */
  readonly receivers: readonly ResultReceiver[];
  /** Whether a sender is of a kind that reorders requests. */
  readonly expectsDisorder?: () => boolean;
  /** Gets each input. @default none */
  readonly taps?: SeriesTaps;
  /** See `warm-up.ts`. @default false */
  readonly warmsUp?: boolean;
  /** Reads the state of another replica. */
  fetchState(url: string, signal: AbortSignal): AsyncIterable<TransferredState>;
}

/** What the leader shows to the others. */
export interface Candidate {
  readonly id: string;
  readonly url: string;
}

/** A journal of so many samples has had the code compiled. */
const warmSamples = 50_000;
/** Pause after the state of another replica did not arrive. */
const retryMillis = 1_000;
/**
 * Who has not heard from the store for so long takes no samples: changes hold ten seconds after they
 * were made at the earliest, so one may hold by now that is not known here. Senders keep the samples.
 */
const storeSilenceMaxMillis = 7_500;
/** Senders do not keep samples for ever. While the whole store is away, nobody can change anything. */
const patienceMillis = 600_000;

/** See the head of the file. */
export class Replica {
  readonly #options: ReplicaOptions;
  readonly #dependencies: ReplicaDependencies;
  readonly #ownership: Ownership;
  /** A step of the wall clock would make a move of shards that is to come look long past. */
  readonly #clock: SteadyClock;
  readonly #closed = new AbortController();
  #queue: FlushQueue | undefined;
  #pipeline: Pipeline | undefined;
  #shardSet: ShardSet | undefined;
  #placement: StoredPlacement | undefined;
  #placementAge: WatchAge | undefined;
  #followed: Promise<void> = Promise.resolve();
  #joined: Promise<void> = Promise.resolve();
  #url = "";
  /** Why the placement cannot be followed, if the store has said. */
  #placementProblem: string | undefined;

  constructor(options: ReplicaOptions, dependencies: ReplicaDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#ownership = new Ownership(options.id);
    this.#clock = new SteadyClock(dependencies.client.runtime.clock);
  }

  /** Whether it takes samples. */
  get isReady(): boolean {
    return (
      this.#pipeline?.isReady === true &&
      this.#pipeline.diskProblem === undefined &&
      this.#hasCurrentRules()
    );
  }

  /** Why its rules or its placement may not be those that hold now; undefined if they are. */
  get storeProblem(): string | undefined {
    if (this.#pipeline !== undefined && this.#hasCurrentRules()) return undefined;
    // The empty key stands for all rules.
    const rules = this.#dependencies.matcher.status.unreadable.find(({ key }) => key === "");
    const known = rules?.problem ?? this.#placementProblem;
    if (known?.endsWith("user name is empty") === true) {
      return "the store requires credentials, expected --user and --password-file, or --cert";
    }
    return known ?? (this.#hasCurrentRules() ? undefined : "the store does not respond");
  }

  /** Undefined until rules and placement are known, as are the queue and the shard set. */
  get pipeline(): Pipeline | undefined {
    return this.#pipeline;
  }

  get queue(): FlushQueue | undefined {
    return this.#queue;
  }

  /** Also undefined if the placement does not have this instance. */
  get shardSet(): ShardSet | undefined {
    return this.#shardSet;
  }

  /** What it goes by; undefined if there is none. */
  get placement(): StoredPlacement | undefined {
    return this.#placement;
  }

  /** 0 without a placement; undefined if the placement does not have this instance. */
  get shardSetNumber(): number | undefined {
    return this.#ownership.shardSet;
  }

  /**
   * Reads rules and placement, gets the state that it lacks, and takes part from then on.
   *
   * @param url - Where the other replicas reach it.
   */
  async start(url: string): Promise<void> {
    const { client, files, logger, matcher } = this.#dependencies;
    const { dataDirectory, prefix } = this.#options;
    this.#url = url;
    await matcher.ready;
    const { signal } = this.#closed;
    const clock = this.#clock;
    const store = new PlacementStore(client, { prefix, clock });
    const age = store.watchAge();
    const placements = this.#watchPlacement(store, age);
    this.#placementAge = age;
    void age.keepAsking(signal);
    const first = await placements.next();
    if (first.done !== true) this.#usePlacement(first.value);
    const queue = await FlushQueue.open(
      { directory: `${dataDirectory}/results` },
      { files, clock, logger },
    );
    this.#queue = queue;
    this.#pipeline = new Pipeline(this.#options, {
      client,
      files,
      logger,
      queue,
      clock,
      rules: () => matcher.rules,
      ownership: this.#ownership,
      taps: this.#dependencies.taps,
      hasCurrentRules: () => this.#hasCurrentRules(),
      // A replica with a sound disk can go on sending.
      onDiskProblem: () => void this.#shardSet?.resign().catch(() => undefined),
    });
    const { replayedSamples } = await this.#pipeline.start();
    if (this.#dependencies.warmsUp === true && replayedSamples < warmSamples)
      await warmUp(this.#options, this.#dependencies);
    this.#joined = this.#join(this.#pipeline, queue, this.#ownership.shardSet);
    this.#followed = this.#followPlacement(placements, this.#pipeline, queue);
    await this.#joined;
  }

  /** Must be called when the rules have changed. */
  onRules(): void {
    this.#pipeline?.onChange();
  }

  /** As {@link Pipeline.write}. */
  async write(input: PackedInput): Promise<InputCounts> {
    const { storeProblem } = this;
    // Nobody repeats a datagram.
    if (storeProblem !== undefined && input.format !== "statsd") {
      throw new NotReadyError(`Cannot take samples without the current rules: ${storeProblem}`);
    }
    if (this.#pipeline === undefined) {
      throw new NotReadyError("Cannot take samples: this instance is starting");
    }
    return await this.#pipeline.write(input);
  }

  /** The present leader of the shard set. @throws The store's error. */
  async leader(): Promise<Candidate | undefined> {
    const leader = await this.#shardSet?.election.leader();
    return leader === undefined ? undefined : parseCandidate(leader.value.text());
  }

  /** Gives up the leadership, and keeps the state for the next start. */
  async close(): Promise<void> {
    this.#closed.abort();
    await this.#followed.catch(() => undefined);
    await this.#shardSet?.close();
    await this.#joined;
    await this.#pipeline?.close();
    await this.#queue?.close();
  }

  /** Whether its rules and its placement are those that hold now. */
  #hasCurrentRules(): boolean {
    const { silentMillis } = this.#dependencies.matcher;
    const millis = Math.max(silentMillis, this.#placementAge?.millis ?? 0);
    return millis < storeSilenceMaxMillis || millis > patienceMillis;
  }

  /** A permission can be taken away and given back while this instance runs. */
  async *#watchPlacement(
    store: PlacementStore,
    age: WatchAge,
  ): AsyncGenerator<StoredPlacement | undefined, void, undefined> {
    const { client, logger } = this.#dependencies;
    const { signal } = this.#closed;
    while (!signal.aborted && !client.closed.aborted) {
      try {
        yield* store.watch({ signal, age });
      } catch (error) {
        this.#placementProblem = messageOf(error);
        logger.warn("Cannot follow the placement", { reason: String(error) });
        await sleep(client.runtime.timers, retryMillis, signal);
      }
    }
  }

  async #followPlacement(
    placements: AsyncIterable<StoredPlacement | undefined>,
    pipeline: Pipeline,
    queue: FlushQueue,
  ): Promise<void> {
    for await (const stored of placements) {
      const before = this.#ownership.shardSet;
      this.#usePlacement(stored);
      pipeline.onChange();
      // It may take long, and changes of the shards have to be known in time.
      const { shardSet } = this.#ownership;
      if (shardSet !== before)
        this.#joined = this.#joined.then(() => this.#join(pipeline, queue, shardSet));
    }
  }

  #usePlacement(stored: StoredPlacement | undefined): void {
    this.#placement = stored;
    this.#placementProblem = undefined;
    this.#ownership.update(stored?.placement);
  }

  /** Becomes a replica of the shard set that the placement has said. */
  async #join(pipeline: Pipeline, queue: FlushQueue, wanted: number | undefined): Promise<void> {
    const { client, logger } = this.#dependencies;
    const { signal } = this.#closed;
    await this.#shardSet?.close();
    // If it says another by now, samples were taken for this one meanwhile, and the state fits neither.
    const isCurrent = wanted === this.#ownership.shardSet;
    const number = isCurrent ? wanted : undefined;
    const shardSet = isCurrent ? this.#createShardSet(pipeline, queue) : undefined;
    this.#shardSet = shardSet;
    while (!signal.aborted) {
      try {
        await pipeline.join(number, (hasOwn) => this.#stateOfLeader(shardSet, hasOwn));
        shardSet?.start();
        return;
      } catch (error) {
        if (!signal.aborted) logger.warn("Cannot get the state", { reason: String(error) });
        await sleep(client.runtime.timers, retryMillis, signal);
      }
    }
  }

  #createShardSet(pipeline: Pipeline, queue: FlushQueue): ShardSet | undefined {
    const { client, logger, receivers, expectsDisorder } = this.#dependencies;
    const { id, prefix, ttlSeconds, latenessMillis, originalsDelayMillis } = this.#options;
    const { shardSet } = this.#ownership;
    if (shardSet === undefined) {
      logger.warn("This instance makes no metrics: the placement does not have its id", { id });
      return undefined;
    }
    const self: Candidate = { id, url: this.#url };
    const options = { prefix: shardSetPrefix(prefix, shardSet), self: JSON.stringify(self) };
    return new ShardSet(
      { ...options, id, ttlSeconds, latenessMillis, originalsDelayMillis },
      {
        client,
        logger,
        queue,
        receivers,
        expectsDisorder,
        clock: this.#clock,
        windows: () => pipeline.finished,
        passThroughProgress: () => pipeline.passThroughProgress,
        formerOwners: (windowMillis) => {
          const { formerOwners, formerPassThroughOwners } = this.#ownership;
          const found = windowMillis === passThroughWindow ? formerPassThroughOwners : formerOwners;
          return found.map((former) => ({
            prefix: shardSetPrefix(prefix, former.shardSet),
            cutoverMillis: former.cutoverMillis,
          }));
        },
      },
    );
  }

  /** A new replica has missed what came before it; the leader has not. */
  async #stateOfLeader(
    shardSet: ShardSet | undefined,
    hasOwn: boolean,
  ): Promise<AsyncIterable<TransferredState> | undefined> {
    const text = await shardSet?.predecessor(hasOwn);
    const leader = text === undefined ? undefined : parseCandidate(text);
    return leader && this.#dependencies.fetchState(leader.url, this.#closed.signal);
  }
}

/** Undefined if another program has written it. */
function parseCandidate(text: string): Candidate | undefined {
  const { id, url } = parseFields(text);
  return typeof id === "string" && typeof url === "string" ? { id, url } : undefined;
}
