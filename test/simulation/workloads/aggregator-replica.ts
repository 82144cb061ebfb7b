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
import { pause } from "./pacing.ts";
import type { Surroundings } from "./workload.ts";

/** What all replicas have in common. */
export interface ReplicaOptions {
  readonly aggregator: Omit<PipelineOptions, "dataDirectory">;
  readonly receivers: readonly AggregatorReceiver[];
  /** All replicas, this one included. */
  readonly replicas: readonly AggregatorReplica[];
}

/** A process. */
interface Life {
  readonly machine: ClientMachine;
  /** Whoever waits for an answer, and hears it when the process ends. */
  readonly callers: Set<() => void>;
  replica: Replica | undefined;
}

/** Time until a supervisor starts an ended process again. */
const restartMillis = 500;

export class AggregatorReplica {
  readonly name: string;
  readonly #options: ReplicaOptions;
  readonly #surroundings: Surroundings;
  readonly #random: SeededRandom;
  readonly #files: SimFileSystem;
  #life: Life | undefined;
  #lives = 0;

  constructor(name: string, options: ReplicaOptions, surroundings: Surroundings) {
    const { world, random } = surroundings;
    this.name = name;
    this.#options = options;
    this.#surroundings = surroundings;
    this.#random = random.split(name);
    const timers = (): ClientMachine["timers"] | typeof world.outsideTimers =>
      this.#life?.machine.timers ?? world.outsideTimers;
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
    return this.#life !== undefined;
  }

  get isReady(): boolean {
    return this.#life?.replica?.pipeline?.isReady === true;
  }

  get isLeading(): boolean {
    return this.#life?.replica?.shardSet?.isLeading === true;
  }

  /** Begins the keys of its shard set; undefined if it is in none. */
  get shardSetKey(): string | undefined {
    return this.#life?.replica?.shardSet?.prefix;
  }

  /** Whether its shard set has sent a window. */
  get hasSetSent(): boolean {
    return this.#surroundings.world.truth.final.has(`${this.shardSetKey}sent/${windowMillis}/r1`);
  }

  /** The number of input series that it keeps. */
  get seriesCount(): number {
    return this.#life?.replica?.pipeline?.aggregation.seriesCount ?? 0;
  }

  get url(): string {
    return `http://${this.name}`;
  }

  /** The machine of the present process. */
  get machine(): ClientMachine | undefined {
    return this.#life?.machine;
  }

  /** Starts a process, and another one whenever it fails to start. */
  start(): void {
    if (this.#life !== undefined) return;
    this.#lives += 1;
    const { connect, world } = this.#surroundings;
    const life: Life = {
      ...{ machine: connect(`${this.name}.${this.#lives}`), callers: new Set<() => void>() },
      replica: undefined,
    };
    this.#life = life;
    world.trace(`${this.name} starts, life ${this.#lives}`);
    this.#run(life).catch((error: unknown) => {
      if (this.#life !== life) return;
      world.trace(`${this.name} cannot start: ${describeError(error)}`);
      this.kill();
      world.outsideTimers.setTimer(restartMillis, () => this.start());
    });
  }

  /** Ends the process at once. */
  kill(): void {
    const life = this.#life;
    if (life === undefined) return;
    this.#life = undefined;
    life.machine.kill();
    this.#files.killProcess();
    for (const breakOff of life.callers) breakOff();
    this.#surroundings.world.trace(`${this.name} ends`);
  }

  /** Ends the process in order, as SIGTERM does. */
  async close(): Promise<void> {
    const life = this.#life;
    if (life === undefined) return;
    const ended = new Promise<void>((resolve) => life.callers.add(resolve));
    await Promise.race([life.replica?.close(), ended]);
    if (this.#life === life) this.kill();
  }

  /** Replaces the disk by an empty one; the process ends. */
  wipe(): void {
    this.kill();
    this.#files.wipe();
  }

  resign(): void {
    this.#life?.replica?.shardSet?.resign().catch(() => undefined);
  }

  /** Takes samples as an HTTP server does. @param answer - Also called when the process ends */
  take(input: Omit<Input, "receivedMillis">, answer: (isTaken: boolean) => void): void {
    const life = this.#life;
    if (life === undefined) {
      answer(false);
      return;
    }
    const { client, timers } = life.machine;
    const breakOff = (): void => answer(false);
    life.callers.add(breakOff);
    const finish = (isTaken: boolean): void => {
      if (life.callers.delete(breakOff)) answer(isTaken);
    };
    timers.run(() => {
      const receivedMillis = client.runtime.clock.wallMillis();
      if (life.replica === undefined) {
        finish(false);
        return;
      }
      life.replica.write({ ...input, receivedMillis }).then(
        () => finish(true),
        (error: unknown) => {
          if (this.#life !== life) return;
          if (error instanceof Error && error.name === "NotReadyError") finish(false);
          else this.#surroundings.world.fail(error);
        },
      );
    });
  }

  /**
   * Accepts a router's connection.
   *
   * @param respond - Gets a receipt for each part in order, or an error if it is refused or the process ends.
   * @returns The function that hands a part to the process; undefined if none runs.
   */
  accept(respond: (outcome: Receipt | Error) => void): ((part: RoutedPart) => void) | undefined {
    const life = this.#life;
    const replica = life?.replica;
    if (life === undefined || replica === undefined) return undefined;
    life.callers.add(() => respond(new Error("the connection is lost")));
    let [responded, hasRefused] = [Promise.resolve(), false];
    const onError = (error: unknown): Error => {
      const isRefusal = error instanceof Error && error.name === "NotReadyError";
      if (!isRefusal && this.#life === life) this.#surroundings.world.fail(error);
      hasRefused = true;
      return new Error(describeError(error));
    };
    return (part) => {
      life.machine.timers.run(() => {
        if (hasRefused) return;
        const outcome = replica.writePart(part).catch(onError);
        responded = responded.then(async () => respond(await outcome));
      });
    };
  }

  #named(name: string): AggregatorReplica {
    const other = this.#options.replicas.find((each) => each.name === name);
    if (other === undefined) throw new Error(`nobody is called "${name}"`);
    return other;
  }

  async #run(life: Life): Promise<void> {
    const { world } = this.#surroundings;
    const { aggregator, receivers } = this.#options;
    const { client, timers } = life.machine;
    const matcher = new Matcher(client, {
      keys: ruleKeys,
      onChange: () => life.replica?.onRules(),
    });
    life.replica = new Replica(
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
            () => this.#named(name).#life,
            life,
            this.#random,
            (pipeline) => pipeline.state(),
          );
        },
        fetchTotals: (name, { windowMillis, afterMillis, onlyDigests }, signal) =>
          transfer(
            () => this.#named(name).#life,
            life,
            this.#random,
            ({ totals }) => totals.serve(windowMillis, afterMillis, onlyDigests),
            signal,
          ),
        fetchLastFlush: ({ url }, { windowMillis, afterMillis }, signal) =>
          transfer(
            () => this.#named(url).#life,
            life,
            this.#random,
            ({ lastFlushes }) => lastFlushes.serve(windowMillis, afterMillis),
            signal,
          ),
        askToResign: (name) => Promise.resolve(this.#named(name).resign()),
      },
    );
    await life.replica.start(this.name);
  }
}

/** Passes a state on from process to process. @throws Error if one of them cannot or ends */
async function* transfer(
  find: () => Life | undefined,
  to: Life,
  random: SeededRandom,
  partsOf: (pipeline: Pipeline) => AsyncIterable<TransferredState> | Iterable<TransferredState>,
  signal?: AbortSignal,
): AsyncGenerator<TransferredState> {
  const from = find();
  const aggregator = from?.replica?.pipeline;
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
  await pause(to.machine.timers, 1);
  for (const part of parts) yield decodeState(part);
}
