/** One replica of the aggregator. Its disk outlives its processes, which end at any instant. */
import type { Input } from "@quorate/aggregator";
import { SimFileSystem, type SeededRandom } from "../../support/sim/index.ts";
import { Matcher } from "@quorate/rule-store";

import { Replica } from "../../../packages/aggregator/src/replication/replica.ts";
import type { Settings } from "../../../packages/aggregator/src/storage/entry.ts";
import type { StateChecker } from "../checkers/aggregator-state-checker.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import { Disk } from "../world/disk.ts";
import { type Cut, peersOf } from "./aggregator-network.ts";
import type { AggregatorReceiver, Origin } from "./aggregator-receiver.ts";
import { prefix, ruleKeys, ttlSeconds, windowMillis } from "./aggregator-settings.ts";
import { type Life, type Respond, Supervisor } from "./aggregator-supervisor.ts";
import type { Surroundings } from "./workload.ts";

/** What all replicas have in common. */
export interface ReplicaOptions {
  readonly aggregator: Settings & { readonly closesEarly: boolean };
  readonly states: StateChecker;
  readonly receivers: readonly AggregatorReceiver[];
  /** All replicas, this one included. */
  readonly replicas: readonly AggregatorReplica[];
}

/** Time until a supervisor starts an ended process again. */
const restartMillis = 500;

export class AggregatorReplica {
  readonly name: string;
  /** The partitions between this replica and those that it calls. */
  readonly cuts: Set<{ readonly replica: AggregatorReplica; readonly cut: Cut }> = new Set();
  /** The shard sets that the present process has asked for their admitted series. */
  readonly asked: Set<number> = new Set();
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
        start: (replica) => replica.start(this.url),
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

  /** The present process, if one runs. */
  get life(): Life<Replica> | undefined {
    return this.#supervisor.life;
  }

  /** Whether it is in sync, and leads or follows. One that is in no shard set always is. */
  get isReady(): boolean {
    const { shardSet, leadership } = this.life?.program ?? {};
    return shardSet?.isReady ?? leadership !== undefined;
  }

  get isLeading(): boolean {
    return this.#supervisor.life?.program.shardSet?.isLeading === true;
  }

  /** Begins the keys of its shard set; undefined if it is in none. */
  get shardSetKey(): string | undefined {
    return this.#supervisor.life?.program.shardSet?.keys.prefix;
  }

  /** Whether its shard set has sent a window. */
  get hasSetSent(): boolean {
    return this.#surroundings.world.truth.final.has(`${this.shardSetKey}sent/${windowMillis}/r1`);
  }

  /**
   * Whether the store has it in sync. A leader that was replaced while it was cut off believes that
   * wrongly.
   */
  get isInSync(): boolean {
    const set = this.#surroundings.world.truth.final.get(`${this.shardSetKey}in-sync`);
    const { members = [] } = JSON.parse(set?.value ?? "{}") as { members?: readonly unknown[] };
    return members.includes(this.life?.program.log?.replica);
  }

  /** The number of input series that it keeps. */
  get seriesCount(): number {
    return this.#supervisor.life?.program.log?.state.aggregation.seriesCount ?? 0;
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
    this.#supervisor.life?.program.shardSet?.leadership?.resign().catch(() => undefined);
  }

  take(input: Omit<Input, "receivedMillis">, respond: Respond): void {
    this.#supervisor.take(input, respond);
  }

  #create(machine: ClientMachine): Replica {
    const { world } = this.#surroundings;
    const { aggregator, receivers } = this.#options;
    const { client, timers } = machine;
    this.asked.clear();
    const matcher = new Matcher(client, {
      keys: ruleKeys,
      onChange: () => replica.onRules(),
    });
    const originOf = (signal: AbortSignal): Origin => {
      const clocks = this.#options.replicas.map((each) => each.machine?.client.runtime.clock);
      const clockMillis = Math.min(...clocks.flatMap((clock) => clock?.wallMillis() ?? []));
      return { name: this.name, shardSet: this.shardSetKey ?? "", clockMillis, timers, signal };
    };
    const replica: Replica = new Replica(
      { ...aggregator, id: this.name, prefix, ttlSeconds, dataDirectory: "/data" },
      {
        ...{ client, matcher, files: this.#files, logger: world.story.logger(this.name) },
        receivers: receivers.map((receiver) => ({
          name: receiver.name,
          takesCompanions: receiver.takesCompanions,
          send: (flush, signal) => receiver.send(flush, originOf(signal)),
          hasRoom: (flush, signal) => receiver.hasRoom(flush, originOf(signal)),
        })),
        peers: peersOf(
          {
            machine,
            hosts: this.#options.replicas,
            cuts: this.cuts,
            asked: this.asked,
            callers: () => this.life?.callers,
          },
          world,
          this.#random,
        ),
      },
    );
    const random = this.#random.split(`twins of ${machine.name}`);
    this.#options.states.watch(this.name, replica, { ...client.runtime, random });
    return replica;
  }
}
