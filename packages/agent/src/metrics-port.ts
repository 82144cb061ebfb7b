/**
 * The port of `--metrics-address`. It is open to the network without TLS, and takes no passwords.
 */
import {
  anyone,
  type Call,
  createRouter,
  guardOf,
  HttpListener,
  type Route,
  route,
} from "@quorate/http";
import { type Logger, messageOf } from "@quorate/platform";
import type { AgentOptions } from "./options.ts";

/** The handlers of the port's pages. */
export interface MetricsPages {
  metrics(call: Call): Promise<void>;
  instances(call: Call): Promise<void>;
  targets(call: Call): Promise<void>;
}

const retryMillis = 2_000;

/** Serves an agent's metrics apart from its API. */
export class MetricsPort {
  readonly routes: readonly Route[];
  readonly #address: AgentOptions["metricsAddress"];
  readonly #logger: Logger;
  readonly #listener: HttpListener;
  #problem: string | undefined;
  #retry: NodeJS.Timeout | undefined;
  #trying: Promise<void> | undefined;

  constructor(options: AgentOptions, pages: MetricsPages, logger: Logger) {
    const routes = [
      route({ methods: "any", path: "/metrics", access: anyone, handle: pages.metrics }),
      route({
        methods: ["GET"],
        path: "/metrics/instances",
        access: anyone,
        handle: pages.instances,
      }),
      route({ methods: ["GET"], path: "/sd", access: anyone, handle: pages.targets }),
    ];
    const guard = guardOf({ ...options, listenHost: options.metricsAddress?.host ?? "" });
    const router = createRouter([{ routes }], { guard, logger });
    this.routes = router.routes;
    this.#address = options.metricsAddress;
    this.#logger = logger;
    this.#listener = new HttpListener(router, logger);
    // Its clients must not use up the descriptors that checks need.
    this.#listener.limitConnections({ total: 32, perClient: 8 });
  }

  /** Why the port could not listen; undefined if it does, or has no address. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /**
   * Listens, if it has an address. A failure is only logged, since the host needs its DNS and
   * checks. The port may become free, or the address appear, so it goes on trying.
   */
  async start(): Promise<void> {
    if (this.#address === undefined) return;
    try {
      await this.#listener.listen(this.#address.host, this.#address.port);
      if (this.#problem !== undefined) this.#logger.info("listening on --metrics-address");
      this.#problem = undefined;
    } catch (error) {
      if (this.#problem === undefined)
        this.#logger.error("cannot listen on --metrics-address, so the agent serves without it", {
          error: messageOf(error),
        });
      this.#problem = messageOf(error);
      this.#retry = setTimeout(() => void (this.#trying = this.start()), retryMillis).unref();
    }
  }

  async close(): Promise<void> {
    await this.#trying;
    clearTimeout(this.#retry);
    await this.#listener.close();
  }
}
