/** One router, and its connections to the replicas. It has no disk, and its processes end at any instant. */
import type { Input } from "@quorate/aggregator";
import type { RouteStatus } from "@quorate/placement/internal";
import { onAbort } from "@quorate/platform";
import type { SeededRandom } from "@quorate/platform/sim";
import { Matcher } from "@quorate/rule-store";

import type { Receipt } from "../../../packages/aggregator/src/model/routed-part.ts";
import type { Connection } from "../../../packages/aggregator/src/routing/link.ts";
import { Router } from "../../../packages/aggregator/src/routing/router.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import { describeError } from "../world/machine.ts";
import type { AggregatorReplica } from "./aggregator-replica.ts";
import { prefix, ruleKeys } from "./aggregator-settings.ts";
import { pause } from "./pacing.ts";
import type { Surroundings } from "./workload.ts";

/** A process. */
interface Life {
  readonly machine: ClientMachine;
  readonly router: Router;
  /** The senders that wait for a response. */
  readonly callers: Set<(isTaken: boolean) => void>;
}

/** The direction in which a partition stops packets. */
export type Cut = "parts" | "receipts" | "both";

/** Time until a supervisor starts an ended process again, and between two retransmissions. */
const retryMillis = 200;

export class AggregatorRouter {
  readonly name: string;
  /** The partitions between this router and replicas. */
  readonly cuts: Set<{ readonly replica: AggregatorReplica; readonly cut: Cut }> = new Set();
  readonly #replicas: readonly AggregatorReplica[];
  readonly #surroundings: Surroundings;
  readonly #random: SeededRandom;
  #life: Life | undefined;
  #lives = 0;

  constructor(name: string, replicas: readonly AggregatorReplica[], surroundings: Surroundings) {
    this.name = name;
    this.#replicas = replicas;
    this.#surroundings = surroundings;
    this.#random = surroundings.random.split(name);
  }

  /** Whether it passes a load balancer's health check. */
  get isReady(): boolean {
    const life = this.#life;
    return life !== undefined && !life.machine.timers.isPaused && life.router.problem === undefined;
  }

  get routes(): readonly RouteStatus[] {
    return this.#life?.router.routes ?? [];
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
    const machine = connect(`${this.name}.${this.#lives}`);
    const { client } = machine;
    const router: Router = new Router(
      { prefix },
      {
        ...{ client, logger: world.story.logger(this.name) },
        matcher: new Matcher(client, { keys: ruleKeys, onChange: () => router.onRules() }),
        connect: ({ id }, signal) => this.#connect(machine, id, signal),
      },
    );
    const life = (this.#life = { machine, router, callers: new Set() });
    world.trace(`${this.name} starts, life ${this.#lives}`);
    router.start().catch((error: unknown) => {
      if (this.#life !== life) return;
      world.trace(`${this.name} cannot start: ${describeError(error)}`);
      this.kill();
      world.outsideTimers.setTimer(retryMillis, () => this.start());
    });
  }

  /** Ends the process at once. */
  kill(): void {
    const life = this.#life;
    if (life === undefined) return;
    const { world } = this.#surroundings;
    const hasBacklog = this.routes.some(({ backlogBytes }) => backlogBytes > 0);
    world.coverage.sometimes("routers: a router died with a backlog", hasBacklog);
    world.coverage.sometimes("routers: a leader was deposed", life.router.tally.deposedLeaders > 0);
    this.breakOff();
    this.#life = undefined;
    life.machine.kill();
    world.trace(`${this.name} ends`);
  }

  /** Fails the requests that wait for a response, as a load balancer does after a failed health check. */
  breakOff(): void {
    for (const answer of this.#life?.callers ?? []) answer(false);
    this.#life?.callers.clear();
  }

  /** Takes samples as an HTTP server does. @param answer - Also called when the process ends */
  take(input: Omit<Input, "receivedMillis">, answer: (isTaken: boolean) => void): void {
    const life = this.#life;
    if (life === undefined) return answer(false);
    const { client, timers } = life.machine;
    life.callers.add(answer);
    const finish = (isTaken: boolean): void => {
      if (life.callers.delete(answer)) answer(isTaken);
    };
    timers.run(() => {
      life.router.write({ ...input, receivedMillis: client.runtime.clock.wallMillis() }).then(
        () => finish(true),
        (error: unknown) => {
          if (error instanceof Error && error.name === "NotReadyError") finish(false);
          else if (this.#life === life) this.#surroundings.world.fail(error);
        },
      );
    });
  }

  /** Opens a connection that keeps the order in each direction, and that stalls in a partition, as TCP does. */
  async #connect(machine: ClientMachine, id: string, signal: AbortSignal): Promise<Connection> {
    const replica = this.#replicas.find(({ name }) => name === id);
    const isOpen = (): boolean => !signal.aborted && this.machine === machine;
    const isCut = (direction: Cut): boolean =>
      [...this.cuts].some(
        (each) => each.replica === replica && [direction, "both"].includes(each.cut),
      );
    do {
      await pause(machine.timers, 1 + this.#random.nextInt(retryMillis), signal);
      signal.throwIfAborted();
    } while (isCut("parts") || isCut("receipts"));
    const { outsideTimers } = this.#surroundings.world;
    const laneOf = (direction: Cut): ((deliver: () => void) => void) => {
      let isIntact = Promise.resolve(true);
      return (deliver) => {
        const arrival = pause(outsideTimers, this.#random.nextInt(10));
        isIntact = isIntact.then(async (wasIntact) => {
          await arrival;
          while (isCut(direction) && isOpen()) await pause(outsideTimers, retryMillis);
          if (!wasIntact || isCut(direction)) return false;
          deliver();
          return true;
        });
      };
    };
    const [there, back] = [laneOf("parts"), laneOf("receipts")];
    const arrived: (Receipt | Error)[] = [];
    let wake = (): void => undefined;
    const arrive = (outcome: Receipt | Error): void => {
      arrived.push(outcome);
      wake();
    };
    const take = replica?.accept((outcome) =>
      back(() => machine.timers.run(() => arrive(outcome))),
    );
    if (take === undefined) throw new Error("the connection is refused");
    onAbort(signal, () => arrive(new Error("the connection is closed")));
    async function* receipts(): AsyncGenerator<Receipt> {
      for (;;) {
        const outcome = arrived.shift();
        if (outcome instanceof Error) throw outcome;
        if (outcome === undefined) await new Promise<void>((resolve) => (wake = resolve));
        else yield outcome;
      }
    }
    return { write: (part) => there(() => take(part)), receipts: receipts() };
  }
}
