import type { Clock, Timers } from "@quorate/platform";
import { Calls, drain, type DrainOptions, PortWatch, probePort } from "@quorate/registry";
import type { JoinOptions } from "./options.ts";
import { isHttp } from "./server.ts";

/** A service's options, with the address that is registered. */
interface ListenerOptions extends Pick<JoinOptions, "server" | "health"> {
  readonly host: string;
  readonly port: number;
}

interface Time {
  readonly clock: Clock;
  readonly timers: Timers;
}

/** The failure of a health check because nothing listens on the service's port. */
export class NotListeningError extends Error {}

/** Where a service listens: whether it can take calls, and whether it still gets any. */
export class Listener {
  readonly #time: Time;
  readonly #options: ListenerOptions;
  readonly #calls: Calls;
  /** Whether the server reports each call. */
  readonly #isHeard: boolean;

  constructor(time: Time, options: ListenerOptions) {
    this.#time = time;
    this.#options = options;
    this.#calls = new Calls(time.clock.monotonicMillis());
    const note = (): void => this.#calls.add(time.clock.monotonicMillis());
    this.#isHeard = options.server !== undefined && isHttp(options.server);
    if (this.#isHeard) options.server?.on("connection", note).prependListener("request", note);
  }

  /** The health check of the instance. @throws Why it must not be offered. */
  async check(signal: AbortSignal): Promise<void> {
    const { server, health, host, port } = this.#options;
    if (server?.listening === false) throw new Error("The server does not listen");
    if (server === undefined && health === undefined) {
      const { status, output } = await probePort(host, port);
      if (status === "critical") throw new NotListeningError(output);
    }
    if ((await health?.(signal)) === false) throw new Error("The health check returned false");
  }

  /** Leaves the catalog, and waits until callers have had time to notice. */
  async drain(options: Omit<DrainOptions, "calls" | "look">): Promise<void> {
    const { server, host, port } = this.#options;
    if (server?.listening === false) return await options.leave();
    const calls = this.#calls;
    if (this.#isHeard) return await drain(this.#time, { ...options, calls });
    const bound = server?.address();
    const ownPort = typeof bound === "object" && bound !== null ? bound.port : port;
    using watch = new PortWatch(host, ownPort, this.#time.clock);
    await drain(this.#time, { ...options, calls, look: () => watch.look(calls) });
  }
}
