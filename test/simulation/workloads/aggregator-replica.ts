/** One replica of the aggregator. Its disk outlives its processes, which end at any instant. */
import { onAbort } from "@quorate/platform";
import type { Input } from "@quorate/aggregator";
import { SimFileSystem, type SeededRandom } from "@quorate/platform/sim";
import { Matcher } from "@quorate/rule-store";

import type { TransferredState } from "../../../packages/aggregator/src/storage/saved-state.ts";
import type {
  Pipeline,
  PipelineOptions,
} from "../../../packages/aggregator/src/pipeline/pipeline.ts";
import { decodeState, encodeState } from "../../../packages/aggregator/src/storage/state-format.ts";
import type { Receipt, RoutedPart } from "../../../packages/aggregator/src/model/routed-part.ts";
import { Replica } from "../../../packages/aggregator/src/replica/replica.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import { Disk } from "../world/disk.ts";
import { describeError } from "../world/machine.ts";
import type { AggregatorReceiver } from "./aggregator-receiver.ts";
import { prefix, ruleKeys, ttlSeconds, windowMillis } from "./aggregator-settings.ts";
import { isRefusal, type Life, Supervisor } from "./aggregator-supervisor.ts";
import { pause } from "./pacing.ts";
import type { Surroundings } from "./workload.ts";

/** What all replicas have in common. */
export interface ReplicaOptions {
  readonly aggregator: Omit<PipelineOptions, "dataDirectory">;
  readonly receivers: readonly AggregatorReceiver[];
  /** All replicas, this one included. */
  readonly replicas: readonly AggregatorReplica[];
}

/** Time until a supervisor starts an ended process again. */
const restartMillis = 500;

export class AggregatorReplica {
  readonly name: string;
  readonly #options: ReplicaOptions;
  readonly #surroundings: Surroundings;
  readonly #random: SeededRandom;
  readonly #files: SimFileSystem;
  readonly #supervisor: Supervisor<Replica>;

  constructor(name: string, options: ReplicaOptions, surroundings: Surroundings) {
    const { world, random } = surroundings;
    this.name = name;
    this.#options = options;
    this.#surroundings = surroundings;
    this.#random = random.split(name);
    this.#supervisor = new Supervisor<Replica>(
      {
        name,
        restartMillis,
        create: (machine) => this.#create(machine),
        start: (replica) => replica.start(name),
        onEnd: () => this.#files.killProcess(),
      },
      surroundings,
    );
    const timers = (): ClientMachine["timers"] | typeof world.outsideTimers =>
      this.#supervisor.life?.machine.timers ?? world.outsideTimers;
    this.#files = new SimFileSystem({
      random: this.#random.split("disk"),
      timers: {
        setTimer: (millis, callback) => timers().setTimer(millis, callback),
        setImmediate: (callback) => timers().setImmediate(callback),
      },
    });
    const disk = new Disk(this.#files, world.plan.machine.syncMillis, this.#random.split("delays"));
    if (this.#random.chance(0.5)) disk.slow({ maxMillis: 30, isEverything: true });
  }

  get isRunning(): boolean {
    return this.#supervisor.life !== undefined;
  }

  get isReady(): boolean {
    return this.#supervisor.life?.program.pipeline?.isReady === true;
  }

  get isLeading(): boolean {
    return this.#supervisor.life?.program.shardSet?.isLeading === true;
  }

  /** Begins the keys of its shard set; undefined if it is in none. */
  get shardSetKey(): string | undefined {
    return this.#supervisor.life?.program.shardSet?.prefix;
  }

  /** Whether its shard set has sent a window. */
  get hasSetSent(): boolean {
    return this.#surroundings.world.truth.final.has(`${this.shardSetKey}sent/${windowMillis}/r1`);
  }

  /** The number of input series that it keeps. */
  get seriesCount(): number {
    return this.#supervisor.life?.program.pipeline?.aggregation.seriesCount ?? 0;
  }

  get url(): string {
    return `http://${this.name}`;
  }

  /** The machine of the present process. */
  get machine(): ClientMachine | undefined {
    return this.#supervisor.life?.machine;
  }

  /** Starts a process, and another one whenever it fails to start. */
  start(): void {
    this.#supervisor.start();
  }

  /** Ends the process at once. */
  kill(): void {
    this.#supervisor.kill();
  }

  /** Ends the process in order, as SIGTERM does. */
  async close(): Promise<void> {
    const { life } = this.#supervisor;
    if (life === undefined) return;
    const ended = new Promise<void>((resolve) => life.callers.add(resolve));
    await Promise.race([life.program.close(), ended]);
    if (this.#supervisor.life === life) this.kill();
  }

  /** Replaces the disk by an empty one; the process ends. */
  wipe(): void {
    this.kill();
    this.#files.wipe();
  }

  resign(): void {
    this.#supervisor.life?.program.shardSet?.resign().catch(() => undefined);
  }

  take(input: Omit<Input, "receivedMillis">, answer: (isTaken: boolean) => void): void {
    this.#supervisor.take(input, answer);
  }

  /**
   * Accepts a router's connection.
   *
   * @param respond - Gets a receipt for each part in order, or an error if it is refused or the process ends.
   * @returns The function that hands a part to the process; undefined if none runs.
   */
  accept(respond: (outcome: Receipt | Error) => void): ((part: RoutedPart) => void) | undefined {
    const { life } = this.#supervisor;
    if (life === undefined) return undefined;
    life.callers.add(() => respond(new Error("the connection is lost")));
    let [responded, hasRefused] = [Promise.resolve(), false];
    const onError = (error: unknown): Error => {
      if (!isRefusal(error) && this.#supervisor.life === life) this.#surroundings.world.fail(error);
      hasRefused = true;
      return new Error(describeError(error));
    };
    return (part) => {
      life.machine.timers.run(() => {
        if (hasRefused) return;
        const outcome = life.program.writePart(part).catch(onError);
        responded = responded.then(async () => respond(await outcome));
      });
    };
  }

  #named(name: string): AggregatorReplica {
    const other = this.#options.replicas.find((each) => each.name === name);
    if (other === undefined) throw new Error(`nobody is called "${name}"`);
    return other;
  }

  #create(machine: ClientMachine): Replica {
    const { world } = this.#surroundings;
    const { aggregator, receivers } = this.#options;
    const { client, timers } = machine;
    const matcher = new Matcher(client, {
      keys: ruleKeys,
      onChange: () => replica.onRules(),
    });
    const replica: Replica = new Replica(
      { ...aggregator, id: this.name, prefix, ttlSeconds, dataDirectory: "/data" },
      {
        ...{ client, matcher, files: this.#files, logger: world.story.logger(this.name) },
        receivers: receivers.map((receiver) => ({
          name: receiver.name,
          send: (flush, signal) => {
            const shardSet = this.shardSetKey ?? "";
            return receiver.send(flush, { name: this.name, shardSet, timers, signal });
          },
        })),
        fetchState: (name) => {
          return transfer(
            () => this.#named(name).#supervisor.life,
            machine,
            this.#random,
            (pipeline) => pipeline.state(),
          );
        },
        fetchTotals: (name, { windowMillis, afterMillis, onlyDigests }, signal) =>
          transfer(
            () => this.#named(name).#supervisor.life,
            machine,
            this.#random,
            ({ totals }) => totals.serve(windowMillis, afterMillis, onlyDigests),
            signal,
          ),
        fetchLastFlush: ({ url }, { windowMillis, afterMillis }, signal) =>
          transfer(
            () => this.#named(url).#supervisor.life,
            machine,
            this.#random,
            ({ lastFlushes }) => lastFlushes.serve(windowMillis, afterMillis),
            signal,
          ),
        askToResign: (name) => Promise.resolve(this.#named(name).resign()),
      },
    );
    return replica;
  }
}

/** Passes a state on from process to process. @throws Error if one of them cannot or ends */
async function* transfer(
  find: () => Life<Replica> | undefined,
  to: ClientMachine,
  random: SeededRandom,
  partsOf: (pipeline: Pipeline) => AsyncIterable<TransferredState> | Iterable<TransferredState>,
  signal?: AbortSignal,
): AsyncGenerator<TransferredState> {
  const from = find();
  const aggregator = from?.program.pipeline;
  if (from === undefined || aggregator?.isReady !== true)
    throw new Error("the leader has no state");
  const millis = random.pick([0, 10, 1_000]);
  const parts: Uint8Array[] = [];
  const read = async (): Promise<void> => {
    for await (const part of partsOf(aggregator)) {
      parts.push(encodeState(part));
      await pause(from.machine.timers, millis * random.nextFloat());
    }
  };
  await Promise.race([
    read(),
    new Promise((_, reject) => {
      from.callers.add(() => reject(new Error("the leader has ended")));
      onAbort(signal, () => reject(new Error("the request was aborted")));
    }),
  ]);
  await pause(to.timers, 1);
  for (const part of parts) yield decodeState(part);
}
