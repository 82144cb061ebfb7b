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
import type { AggregatorReplica } from "./aggregator-replica.ts";
import { prefix, ruleKeys } from "./aggregator-settings.ts";
import { breakOff, Supervisor } from "./aggregator-supervisor.ts";
import { pause } from "./pacing.ts";
import type { Surroundings } from "./workload.ts";

/** The direction in which a partition stops packets. */
export type Cut = "parts" | "receipts" | "both";

/** Time until a supervisor starts an ended process again, and between two retransmissions. */
const retryMillis = 200;
const healthCheckMillis = 1_000;

export class AggregatorRouter {
  readonly name: string;
  /** The partitions between this router and replicas. */
  readonly cuts: Set<{ readonly replica: AggregatorReplica; readonly cut: Cut }> = new Set();
  readonly #replicas: readonly AggregatorReplica[];
  readonly #surroundings: Surroundings;
  readonly #random: SeededRandom;
  readonly #supervisor: Supervisor<Router>;

  constructor(name: string, replicas: readonly AggregatorReplica[], surroundings: Surroundings) {
    this.name = name;
    this.#replicas = replicas;
    this.#surroundings = surroundings;
    this.#random = surroundings.random.split(name);
    const { coverage } = surroundings.world;
    const onEnd = ({ routes, tally }: Router): void => {
      const hasBacklog = routes.some(({ backlogBytes }) => backlogBytes > 0);
      coverage.sometimes("routers: a router died with a backlog", hasBacklog);
      coverage.sometimes("routers: a leader was deposed", tally.deposedLeaders > 0);
    };
    this.#supervisor = new Supervisor<Router>(
      {
        name,
        restartMillis: retryMillis,
        onEnd,
        create: (machine) => this.#create(machine),
        start: (router) => router.start(),
      },
      surroundings,
    );
  }

  /** Whether it passes a load balancer's health check. */
  get isReady(): boolean {
    const { life } = this.#supervisor;
    return (
      life !== undefined && !life.machine.timers.isPaused && life.program.problem === undefined
    );
  }

  get routes(): readonly RouteStatus[] {
    return this.#supervisor.life?.program.routes ?? [];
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

  /** Fails the requests that wait for a response, as a load balancer does after a failed health check. */
  breakOff(): void {
    const { life } = this.#supervisor;
    if (life !== undefined) breakOff(life);
  }

  take(input: Omit<Input, "receivedMillis">, answer: (isTaken: boolean) => void): void {
    let isOpen = true;
    // A load balancer's health check also finds a router that a fault of the whole plan has paused.
    const check = (): void => {
      if (isOpen && this.machine?.timers.isPaused === true) this.breakOff();
      if (isOpen) this.#surroundings.world.outsideTimers.setTimer(healthCheckMillis, check);
    };
    this.#surroundings.world.outsideTimers.setTimer(healthCheckMillis, check);
    this.#supervisor.take(input, (isTaken) => {
      isOpen = false;
      answer(isTaken);
    });
  }

  #create(machine: ClientMachine): Router {
    const { client } = machine;
    const router: Router = new Router(
      { prefix },
      {
        ...{ client, logger: this.#surroundings.world.story.logger(this.name) },
        matcher: new Matcher(client, { keys: ruleKeys, onChange: () => router.onRules() }),
        connect: ({ id }, signal) => this.#connect(machine, id, signal),
      },
    );
    return router;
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
