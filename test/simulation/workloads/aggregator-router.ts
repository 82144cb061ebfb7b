/**
 * One router, and its connections to the replicas. It has no disk, and its processes end at any
 * instant.
 */
import type { Input } from "@quorate/aggregator";
import type { RouteStatus } from "@quorate/placement";
import type { SeededRandom } from "../../support/sim/index.ts";
import { Matcher } from "@quorate/rule-store";

import { Router } from "../../../packages/aggregator/src/routing/router.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import { type Cut, peersOf } from "./aggregator-network.ts";
import type { AggregatorReplica } from "./aggregator-replica.ts";
import { prefix, ruleKeys } from "./aggregator-settings.ts";
import { breakOff, type Life, type Respond, Supervisor } from "./aggregator-supervisor.ts";
import type { Surroundings } from "./workload.ts";

/** Time until a supervisor starts an ended process again. */
const restartMillis = 200;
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
    this.#supervisor = new Supervisor<Router>(
      {
        name,
        restartMillis,
        onEnd: () => undefined,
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

  get life(): Life<Router> | undefined {
    return this.#supervisor.life;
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

  /**
   * Fails the requests that wait for a response, as a load balancer does after a failed health
   * check.
   */
  breakOff(): void {
    const { life } = this.#supervisor;
    if (life !== undefined) breakOff(life);
  }

  take(input: Omit<Input, "receivedMillis">, respond: Respond): void {
    let isOpen = true;
    // A load balancer's health check also finds a router that a fault of the whole plan has paused.
    const check = (): void => {
      if (isOpen && this.machine?.timers.isPaused === true) this.breakOff();
      if (isOpen) this.#surroundings.world.outsideTimers.setTimer(healthCheckMillis, check);
    };
    this.#surroundings.world.outsideTimers.setTimer(healthCheckMillis, check);
    this.#supervisor.take(input, (...outcome) => {
      isOpen = false;
      respond(...outcome);
    });
  }

  #create(machine: ClientMachine): Router {
    const { client } = machine;
    const callers = () => this.#supervisor.life?.callers;
    const caller = { machine, hosts: this.#replicas, cuts: this.cuts, callers };
    const router: Router = new Router(
      { prefix, id: this.name },
      {
        ...{ client, logger: this.#surroundings.world.story.logger(this.name) },
        matcher: new Matcher(client, { keys: ruleKeys, onChange: () => router.onRules() }),
        connect: peersOf(caller, this.#surroundings.world, this.#random).connect,
      },
    );
    return router;
  }
}
