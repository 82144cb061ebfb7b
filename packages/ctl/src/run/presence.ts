/**
 * Keeps an instance registered while its check passes, whatever fails meanwhile.
 *
 * It never takes an id from another process. A second copy of a server that cannot get its port
 * passes the check, because the first responds; it must not take the first one's row with it.
 */
import type { Instance } from "@quorate/client";
import {
  Deadline,
  LinkedSignal,
  messageOf,
  onAbort,
  redactUrls,
  sleep,
  within,
} from "@quorate/platform";
import { InstanceConflictError, type Registration, type Registry } from "@quorate/recipes";
import { type ActiveProbe, AllowedTargets, runProbe, Thresholds } from "@quorate/registry/probes";
import { oneLine } from "../services/instance-text.ts";

/** Options of a {@link Presence}. */
export interface PresenceOptions {
  readonly instance: Instance;
  /** Undefined: it is healthy until {@link Presence.end}. */
  readonly probe: ActiveProbe | undefined;
  readonly intervalMillis: number;
  readonly timeoutMillis: number;
  /** Failed probes in a row that take it out. */
  readonly failures: number;
  readonly ttlSeconds: number;
  /** Gets each change, as a sentence. */
  readonly note: (sentence: string) => void;
}

/** A program that starts is probed this often until it first passes. */
const startupMillis = 250;
const retryMillis = 500;

/** See the head of the file. */
export class Presence {
  readonly #registry: Registry;
  readonly #options: PresenceOptions;
  readonly #ended = new AbortController();
  /** Exists while the instance is healthy, and aborts when that ends. */
  #health: AbortController | undefined;
  /** Registrations follow one another. */
  #last: Promise<void> = Promise.resolve();
  #lastNote = "";

  constructor(registry: Registry, options: PresenceOptions) {
    this.#registry = registry;
    this.#options = options;
  }

  /** Call it once, when the program has started. */
  begin(): void {
    const { probe } = this.#options;
    if (probe === undefined) this.#setHealthy();
    else void this.#check(probe);
  }

  /** Deregisters for good. It waits for about the TTL, after which the store does it. Idempotent. */
  async end(): Promise<void> {
    this.#ended.abort();
    this.#health?.abort();
    await within(this.#registry.client.runtime.timers, this.#leaveMillis, this.#last);
  }

  /** The TTL, and the time that a distant store takes to revoke the lease and to confirm that. */
  get #leaveMillis(): number {
    return this.#options.ttlSeconds * 1_000 + 3 * this.#registry.client.responseMillis;
  }

  async #check(probe: ActiveProbe): Promise<void> {
    const { intervalMillis, timeoutMillis, failures } = this.#options;
    const { timers } = this.#registry.client.runtime;
    const { signal } = this.#ended;
    // The check is the user's own, and nobody else sees its output.
    const targets = new AllowedTargets(["0.0.0.0/0", "::/0"]);
    const thresholds = new Thresholds({ passing: 1, warning: failures, critical: failures });
    let status: ReturnType<Thresholds["add"]> | undefined;
    let waitMillis = Math.min(startupMillis, intervalMillis);
    while (await sleep(timers, waitMillis, signal)) {
      using deadline = new Deadline(timers, timeoutMillis);
      using either = new LinkedSignal(deadline.signal, signal);
      const result = await runProbe(probe, targets, either.signal);
      if (signal.aborted) return;
      const before = status;
      status = thresholds.add(result.status, status);
      if (status !== "critical") {
        waitMillis = intervalMillis;
        this.#setHealthy();
      } else if (before !== "critical") {
        this.#note(
          `is not healthy${before === undefined ? " yet" : ""}: ${oneLine(result.output).slice(0, 300)}`,
        );
        this.#health?.abort();
        this.#health = undefined;
      }
    }
  }

  #setHealthy(): void {
    if (this.#health !== undefined || this.#ended.signal.aborted) return;
    this.#health = new AbortController();
    const { signal } = this.#health;
    this.#last = this.#last.then(() => this.#keep(signal));
  }

  /** Keeps the row until the signal aborts. */
  async #keep(signal: AbortSignal): Promise<void> {
    const { instance, ttlSeconds } = this.#options;
    const { timers } = this.#registry.client.runtime;
    while (!signal.aborted) {
      try {
        const registration = await this.#registry.register(instance, {
          ttlSeconds,
          onConflict: "fail",
          onEvent: ({ state, cause }) => {
            if (state === "registered") this.#note(`is registered at ${instance.address}.`);
            else if (state !== "closed") this.#noteFailure(cause);
          },
        });
        await this.#hold(registration, signal);
      } catch (error) {
        if (!signal.aborted) this.#noteFailure(error);
      }
      await sleep(timers, retryMillis, signal);
    }
  }

  async #hold(registration: Registration, signal: AbortSignal): Promise<void> {
    using over = new LinkedSignal(signal, registration.lost);
    if (!over.aborted) await new Promise<void>((resolve) => onAbort(over.signal, resolve));
    await registration.close();
    if (!signal.aborted) return;
    // Closing does not say whether the store has heard of it.
    const deadlineMillis = this.#leaveMillis;
    const isGone = await this.#registry.client.get(registration.key, { deadlineMillis }).then(
      (row) => row?.createRevision !== registration.token,
      () => false,
    );
    this.#note(
      isGone ? "is deregistered." : "cannot be deregistered now; it goes when its lease ends.",
    );
  }

  #noteFailure(error: unknown): void {
    const why =
      error instanceof InstanceConflictError
        ? "its id is in use; if that lasts longer than --ttl, give another --id"
        : messageOf(error).replace(/^\/\S+ failed: /, "");
    this.#note(`is not registered; trying again: ${why}`);
  }

  #note(words: string): void {
    if (words === this.#lastNote) return;
    this.#lastNote = words;
    this.#options.note(`Instance "${this.#options.instance.id}" ${redactUrls(words)}`);
  }
}
