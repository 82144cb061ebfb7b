import { type Channel, type Client, connect } from "@quorate/client";
import { SimClock } from "../../support/sim/index.ts";
import { ProcessTimers } from "./process-timers.ts";
import type { World } from "./world.ts";

/** A machine on which a process with a real client runs; it may stand still. */
export class ClientMachine {
  readonly name: string;
  readonly client: Client;
  /** Timers for recipes and for waiting; they stop while the machine does. */
  readonly timers: ProcessTimers;
  /**
   * The virtual time at which the network last brought it the response to a read, or else that of
   * its start.
   */
  readMillis: number;
  readonly startedMillis: number;
  readonly #clock: SimClock;
  readonly #world: World;
  #openChannel: ((endpoint: string) => Channel) | undefined;

  constructor(name: string, endpoints: readonly string[], world: World) {
    this.name = name;
    this.#world = world;
    this.readMillis = this.startedMillis = world.scheduler.nowMillis;
    const random = world.random.split(`client ${name}`);
    this.#clock = new SimClock(world.scheduler, { rate: world.drawRate(random) });
    this.timers = new ProcessTimers(world.scheduler, this.#clock, {
      onUncaught: (error) => world.fail(error),
    });
    const who = name.replaceAll(" ", "/");
    const createChannel = world.clients.createChannel({
      name,
      deliver: (work) => this.timers.run(work),
      onRead: () => (this.readMillis = world.scheduler.nowMillis),
      tell: world.isDetailed ? (what) => world.story.detail(who, what) : undefined,
    });
    // Who is to know some members alone does not ask them for the others.
    const isAllKnown = endpoints.length === world.addresses.length;
    this.client = connect({
      endpoints,
      endpointSyncMillis: random.chance(0.3) && isAllKnown ? 3_000 : 0,
      defaultDeadlineMillis:
        random.pick([1_000, 5_000, 10_000]) + 4 * (world.plan.roundTripMillis ?? 0),
      runtime: {
        ...{ clock: this.#clock, timers: this.timers, random },
        createChannel: (endpoint, options, runtime) => {
          this.#openChannel = (other) => createChannel(other, options, runtime);
          return createChannel(endpoint, options, runtime);
        },
      },
    });
  }

  /** Ends the process at once. */
  kill(): void {
    this.timers.die();
    this.#world.clients.leave(this.name);
  }

  /** Milliseconds of the machine's clock, which may drift. */
  monotonicMillis(): number {
    return this.#clock.monotonicMillis();
  }

  /** Steps the machine's wall clock; negative steps it back. */
  jumpWall(millis: number): void {
    this.#clock.jumpWall(millis);
  }

  /** A connection of its own, beside the client's: for streams that are read as they come. */
  openChannel(endpoint: string): Channel {
    if (this.#openChannel === undefined) throw new Error("Cannot connect: no client yet");
    return this.#openChannel(endpoint);
  }
}
