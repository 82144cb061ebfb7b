import type { Clock } from "../clock.ts";
import type { Logger } from "../logger.ts";

/** What a {@link RefusalLog} needs. */
export interface RefusalLogDependencies {
  readonly clock: Pick<Clock, "monotonicMillis">;
  readonly logger: Logger;
}

const periodMillis = 60_000;
/** Lines in one period. */
const linesMax = 20;

/**
 * Logs refused TLS connections at a bounded rate: each host and reason once a minute, and at most
 * 20 lines a minute. The next line says how many were left out.
 */
export class RefusalLog {
  readonly #clock: RefusalLogDependencies["clock"];
  readonly #logger: Logger;
  readonly #logged = new Set<string>();
  #periodEndMillis = 0;
  #suppressed = 0;

  constructor({ clock, logger }: RefusalLogDependencies) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** @param address - `host:port` */
  add(address: string, reason: string): void {
    const nowMillis = this.#clock.monotonicMillis();
    if (nowMillis >= this.#periodEndMillis) {
      this.#logged.clear();
      this.#periodEndMillis = nowMillis + periodMillis;
    }
    const key = `${address.replace(/:\d+$/, "")} ${reason}`;
    if (this.#logged.has(key) || this.#logged.size >= linesMax) {
      this.#suppressed += 1;
      return;
    }
    this.#logged.add(key);
    const suppressed = this.#suppressed;
    this.#suppressed = 0;
    this.#logger.warn("refused a TLS connection", {
      address,
      reason,
      ...(suppressed > 0 && { suppressed }),
    });
  }
}
