/**
 * Runs the health check of a program, and keeps its registration in the store in line with the
 * result, through any failure of the store.
 *
 * It never takes over an instance id from another process. A second copy of a server that cannot
 * bind its port still passes the check, because the first copy responds. When it exits, it must not
 * remove the first copy's registration.
 */
import { type Client, EtcdError, type Lease, Mirror } from "@quorate/client";
import { failureReason, oneLine } from "@quorate/operations";
import { Deadline, onAbort, redactUrls, sleep, within } from "@quorate/platform";
import {
  type ActiveProbe,
  AllowedTargets,
  type CheckState,
  HistoryRecorder,
  type Instance,
  type ProgramOutcome,
  ProgramRows,
  type ProgramRowsOptions,
  runProbe,
  type Status,
  Thresholds,
} from "@quorate/registry";

/** Options of a {@link Registration}. */
export interface RegistrationOptions extends Omit<ProgramRowsOptions, "onView"> {
  /** The health check. Without one, the program is healthy until {@link Registration.end}. */
  readonly probe: ActiveProbe | undefined;
  readonly intervalMillis: number;
  readonly timeoutMillis: number;
  /** Number of consecutive failed probes after which the instance is critical. */
  readonly failures: number;
  readonly ttlSeconds: number;
  /** Called with a sentence for the user at each change of the registration. */
  readonly note: (sentence: string) => void;
}

/** Probe interval while the program starts, until a probe first succeeds. */
const startupMillis = 250;
const retryMillis = 500;
const maxOutputLength = 4_096;
const outputDelayMaxMillis = 60_000;

/** The registration of one program in the store, from its start to its end. */
export class Registration {
  readonly #client: Client;
  readonly #options: RegistrationOptions;
  readonly #rows: ProgramRows;
  readonly #history: HistoryRecorder;
  readonly #ended = new AbortController();
  /** The state of the health check; undefined before the first result. */
  #state: CheckState | undefined;
  /** When `#state.output` was last updated. */
  #outputMillis = 0;
  /** Aborted to wake the update loop when the check's state or a stored row changes. */
  #changed = new AbortController();
  /** The instance as it was last read from the store. */
  #view: Instance | undefined;
  /** Whether the last update left a row in the store. */
  #hasRow = false;
  #keeping: Promise<void> | undefined;
  #lastNote = "";

  constructor(client: Client, options: RegistrationOptions) {
    this.#client = client;
    this.#options = options;
    this.#history = new HistoryRecorder(client, `${options.prefix}history/`);
    this.#rows = new ProgramRows(client, { ...options, onView: (view) => this.#record(view) });
  }

  /** Starts checking and registering. Call it once, when the program has started. */
  begin(): void {
    const { probe } = this.#options;
    if (probe === undefined) this.#report("passing", "The program runs");
    else void this.#check(probe);
  }

  /**
   * Deregisters the program for good. Waits for about the TTL at most, after which the lease
   * expires anyway. Idempotent.
   */
  async end(): Promise<void> {
    this.#ended.abort();
    if (this.#keeping !== undefined)
      await within(this.#client.runtime.timers, this.#leaveMillis, this.#keeping);
  }

  /** Writes the pending entries of the health history. Call it after {@link Registration.end}. */
  async close(): Promise<void> {
    await this.#history.close();
  }

  /** Time limit for deregistering: the TTL, plus the round trips that revoking the lease takes. */
  get #leaveMillis(): number {
    return this.#options.ttlSeconds * 1_000 + 3 * this.#client.responseMillis;
  }

  async #check(probe: ActiveProbe): Promise<void> {
    const { intervalMillis, timeoutMillis, failures } = this.#options;
    const { timers } = this.#client.runtime;
    const { signal } = this.#ended;
    // Every target is allowed: the user has chosen it, and could call it directly anyway.
    const targets = new AllowedTargets(["0.0.0.0/0", "::/0"]);
    const thresholds = new Thresholds({ passing: 1, warning: failures, critical: failures });
    let waitMillis = Math.min(startupMillis, intervalMillis);
    while (await sleep(timers, waitMillis, signal)) {
      using deadline = new Deadline(timers, timeoutMillis);
      const result = await runProbe(probe, targets, AbortSignal.any([deadline.signal, signal]));
      if (signal.aborted) return;
      const before = this.#state?.status;
      const status = thresholds.add(result.status, before);
      if (status !== "critical") waitMillis = intervalMillis;
      else if (before !== "critical")
        this.#note(
          `is not healthy${before === undefined ? " yet" : ""}: ${oneLine(result.output).slice(0, 300)}`,
        );
      this.#report(status, redactUrls(result.output).slice(0, maxOutputLength));
    }
  }

  #report(status: Status, output: string): void {
    const nowMillis = this.#client.runtime.clock.wallMillis();
    const state = this.#state;
    if (state?.status === status) {
      // The output of a failing check is updated, because a starting program first refuses
      // connections and only later reports the real problem. The delay doubles with each update, up
      // to a limit, since the output may differ on every probe.
      const delayMillis = Math.min(this.#outputMillis - state.sinceMillis, outputDelayMaxMillis);
      const isDue = nowMillis - this.#outputMillis > delayMillis;
      if (status === "passing" || output === state.output || !isDue) return;
      this.#state = { ...state, output };
    } else {
      const { ttlSeconds } = this.#options;
      this.#state = { status, output, sinceMillis: nowMillis, by: "quoratectl run", ttlSeconds };
    }
    this.#outputMillis = nowMillis;
    this.#changed.abort();
    this.#keeping ??= this.#keep();
  }

  /**
   * Keeps the registration under a lease, and gets a new lease whenever one is lost, until the
   * program ends.
   */
  async #keep(): Promise<void> {
    const { signal } = this.#ended;
    let lease: Lease | undefined;
    do {
      try {
        if (lease?.isAlive() !== true) {
          // The old lease is released, not revoked, so that its rows stay until the new lease takes
          // them over.
          lease?.release();
          lease = await this.#client.lease.hold(this.#options.ttlSeconds, { signal });
        }
        await this.#serve(lease);
      } catch (error) {
        if (signal.aborted) break;
        if (error instanceof EtcdError && error.code === "lease-not-found") {
          lease?.release();
          lease = undefined;
        }
        const why = failureReason(error);
        this.#note(`is not registered; trying again: ${why}`);
      }
    } while (await sleep(this.#client.runtime.timers, retryMillis, signal));
    await this.#leave(lease);
  }

  /** Updates the rows after each change, until the lease is lost or the program ends. */
  async #serve(lease: Lease): Promise<void> {
    const failed = new AbortController();
    const signal = AbortSignal.any([this.#ended.signal, lease.lost, failed.signal]);
    const { registryKey, catalogKey } = this.#rows;
    const isInCatalog = await this.#rows.checkPermission({ signal });
    try {
      for (const key of isInCatalog ? [registryKey, catalogKey] : [registryKey])
        new Mirror(this.#client, key, { parse: () => true, verifyMillis: Infinity, signal }).start({
          onUpdate: () => this.#changed.abort(),
        });
      while (!signal.aborted && this.#state !== undefined) {
        this.#changed = new AbortController();
        const woken = AbortSignal.any([signal, this.#changed.signal]);
        this.#noteOutcome(await this.#rows.update(this.#state, lease.id, { signal }));
        if (!woken.aborted) await new Promise<void>((resolve) => onAbort(woken, resolve));
      }
    } finally {
      failed.abort();
    }
  }

  async #leave(lease: Lease | undefined): Promise<void> {
    const isGone = await lease?.revoke({ deadlineMillis: this.#leaveMillis }).then(
      () => true,
      () => false,
    );
    this.#record(undefined);
    if (this.#hasRow)
      this.#note(
        isGone ? "is deregistered." : "cannot be deregistered now; it goes when its lease ends.",
      );
  }

  #record(view: Instance | undefined): void {
    this.#history.recordInstance(this.#view, view);
    this.#view = view;
  }

  #noteOutcome(outcome: ProgramOutcome): void {
    const sentences: Record<ProgramOutcome, string> = {
      registered: `is registered at ${this.#options.instance.address}.`,
      critical: "is listed as critical, and gets no traffic.",
      maintenance: "is in maintenance, and gets no traffic.",
      absent: `is deregistered. To stay listed as critical, it needs the permission for "${this.#rows.catalogKey}".`,
      taken:
        "is not registered; trying again: its id is in use; if that lasts longer than --ttl, give another --id",
    };
    if (outcome !== "absent" || this.#hasRow) this.#note(sentences[outcome]);
    this.#hasRow = outcome !== "absent" && outcome !== "taken";
  }

  #note(words: string): void {
    if (words === this.#lastNote) return;
    this.#lastNote = words;
    this.#options.note(`Instance "${this.#options.instance.id}" ${redactUrls(words)}`);
  }
}
