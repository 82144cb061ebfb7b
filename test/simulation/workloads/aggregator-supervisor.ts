/** The processes of one replica or router, one after the other. Each may end at any instant. */
import type { Input } from "@quorate/aggregator";
import { responseToFailure } from "@quorate/samples";

import type { ClientMachine } from "../world/client-machine.ts";
import { describeError } from "../world/machine.ts";
import type { Surroundings } from "./workload.ts";

/** Gets the outcome of a request. @param isClosed - Whether its connection has ended with it. */
export type Respond = (isTaken: boolean, isClosed?: boolean) => void;

/** A process. */
export interface Life<Program> {
  readonly machine: ClientMachine;
  readonly program: Program;
  /** Whoever waits for a response, and hears when the process ends. */
  readonly callers: Set<() => void>;
}

export interface SupervisorOptions<Program> {
  readonly name: string;
  /** The pause after a failed start. */
  readonly restartMillis: number;
  create(machine: ClientMachine): Program;
  start(program: Program): Promise<void>;
  /** Called when a process has ended. */
  onEnd(program: Program): void;
}

export class Supervisor<Program extends { write(input: Input): Promise<unknown> }> {
  /** The present process, if one runs. */
  life: Life<Program> | undefined;
  readonly #options: SupervisorOptions<Program>;
  readonly #surroundings: Surroundings;
  #lives = 0;

  constructor(options: SupervisorOptions<Program>, surroundings: Surroundings) {
    this.#options = options;
    this.#surroundings = surroundings;
  }

  /** Starts a process, and another one whenever it fails to start. */
  start(): void {
    if (this.life !== undefined) return;
    const { name, restartMillis, create, start } = this.#options;
    const { connect, world } = this.#surroundings;
    const machine = connect(`${name}.${++this.#lives}`);
    const life = (this.life = { machine, program: create(machine), callers: new Set() });
    world.trace(`${name} starts, life ${this.#lives}`);
    start(life.program).catch((error: unknown) => {
      if (this.life !== life) return;
      world.trace(`${name} cannot start: ${describeError(error)}`);
      this.kill();
      world.outsideTimers.setTimer(restartMillis, () => this.start());
    });
  }

  /** Ends the process at once. */
  kill(): void {
    const { life } = this;
    if (life === undefined) return;
    this.life = undefined;
    life.machine.kill();
    this.#options.onEnd(life.program);
    breakOff(life);
    this.#surroundings.world.trace(`${this.#options.name} ends`);
  }

  /** Takes samples as an HTTP server does. @param respond - Also called when the process ends */
  take(input: Omit<Input, "receivedMillis">, respond: Respond): void {
    const { life } = this;
    if (life === undefined) return respond(false, true);
    const { client, timers } = life.machine;
    const fail = (): void => respond(false, true);
    life.callers.add(fail);
    const finish: Respond = (...outcome) => {
      if (life.callers.delete(fail)) respond(...outcome);
    };
    timers.run(() => {
      life.program.write({ ...input, receivedMillis: client.runtime.clock.wallMillis() }).then(
        () => finish(true),
        (error: unknown) => {
          const { headers } = responseToFailure({ path: "/api/v1/write", headers: {} }, error);
          if (isRefusal(error)) finish(false, headers["connection"] === "close");
          else if (this.life === life) this.#surroundings.world.fail(error);
        },
      );
    });
  }
}

/** Fails all who wait for a response of a process. */
export function breakOff({ callers }: Life<unknown>): void {
  for (const fail of callers) fail();
  callers.clear();
}

/** Whether an error asks the sender to retry. */
export function isRefusal(error: unknown): boolean {
  return error instanceof Error && error.name === "NotReadyError";
}
