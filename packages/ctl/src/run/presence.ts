/**
 * Checks a program, and keeps its rows in the store as its health requires, whatever fails meanwhile.
 *
 * It never takes an id from another process. A second copy of a server that cannot get its port
 * passes the check, because the first responds; it must not take the first one's row with it.
 */
import { type Client, EtcdError, type Lease, Mirror } from "@quorate/client";
import {
  Deadline,
  LinkedSignal,
  messageOf,
  onAbort,
  redactUrls,
  sleep,
  within,
} from "@quorate/platform";
import { type CheckState, HistoryRecorder, type Instance, type Status } from "@quorate/registry";
import {
  type ProgramOutcome,
  ProgramRows,
  type ProgramRowsOptions,
} from "@quorate/registry/internal";
import { type ActiveProbe, AllowedTargets, runProbe, Thresholds } from "@quorate/registry/probes";
import { oneLine } from "../services/instance-text.ts";

/** Options of a {@link Presence}. */
export interface PresenceOptions extends Omit<ProgramRowsOptions, "onView"> {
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
const maxOutputLength = 4_096;

/** The presence of one program in the store, from its start to its end. */
export class Presence {
  readonly #client: Client;
  readonly #options: PresenceOptions;
  readonly #rows: ProgramRows;
  readonly #history: HistoryRecorder;
  readonly #ended = new AbortController();
  /** Undefined before the first result. */
  #state: CheckState | undefined;
  /** When the output of the state was taken. */
  #outputMillis = 0;
  /** Aborts when the state or a row changes. */
  #changed = new AbortController();
  /** The program as the store last showed it. */
  #view: Instance | undefined;
  /** Whether it has had a row since it last said that it has none. */
  #hasRow = false;
  #keeping: Promise<void> | undefined;
  #lastNote = "";

  constructor(client: Client, options: PresenceOptions) {
    this.#client = client;
    this.#options = options;
    this.#history = new HistoryRecorder(client, `${options.prefix}history/`);
    this.#rows = new ProgramRows(client, { ...options, onView: (view) => this.#record(view) });
  }

  /** Call it once, when the program has started. */
  begin(): void {
    const { probe } = this.#options;
    if (probe === undefined) this.#report("passing", "The program runs");
    else void this.#check(probe);
  }

  /** Deregisters for good. It waits for about the TTL, after which the store does it. Idempotent. */
  async end(): Promise<void> {
    this.#ended.abort();
    if (this.#keeping !== undefined)
      await within(this.#client.runtime.timers, this.#leaveMillis, this.#keeping);
  }

  /** Writes what its history lacks. Call it after {@link Presence.end}. */
  async close(): Promise<void> {
    await this.#history.close();
  }

  /** The TTL, and the time that a distant store takes to revoke the lease. */
  get #leaveMillis(): number {
    return this.#options.ttlSeconds * 1_000 + 3 * this.#client.responseMillis;
  }

  async #check(probe: ActiveProbe): Promise<void> {
    const { intervalMillis, timeoutMillis, failures } = this.#options;
    const { timers } = this.#client.runtime;
    const { signal } = this.#ended;
    // The user has chosen the target, and could call it anyway.
    const targets = new AllowedTargets(["0.0.0.0/0", "::/0"]);
    const thresholds = new Thresholds({ passing: 1, warning: failures, critical: failures });
    let waitMillis = Math.min(startupMillis, intervalMillis);
    while (await sleep(timers, waitMillis, signal)) {
      using deadline = new Deadline(timers, timeoutMillis);
      using either = new LinkedSignal(deadline.signal, signal);
      const result = await runProbe(probe, targets, either.signal);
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
      // A program that starts refuses connections before it says what is wrong. Each new reason
      // waits twice as long, since an output may differ every time.
      const isDue = nowMillis - this.#outputMillis > this.#outputMillis - state.sinceMillis;
      if (status !== "critical" || output === state.output || !isDue) return;
      this.#state = { ...state, output };
    } else {
      const { ttlSeconds } = this.#options;
      this.#state = { status, output, sinceMillis: nowMillis, by: "quoratectl run", ttlSeconds };
    }
    this.#outputMillis = nowMillis;
    this.#changed.abort();
    this.#keeping ??= this.#keep();
  }

  /** Holds one lease after the other, until the end. */
  async #keep(): Promise<void> {
    const { signal } = this.#ended;
    let lease: Lease | undefined;
    do {
      try {
        if (lease?.isAlive() !== true) {
          // Its rows stay until the next lease has taken them over.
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
        const why = messageOf(error).replace(/^\/\S+ failed: /, "");
        this.#note(`is not registered; trying again: ${why}`);
      }
    } while (await sleep(this.#client.runtime.timers, retryMillis, signal));
    await this.#leave(lease);
  }

  /** Updates the rows after each change, until the lease is lost or the program ends. */
  async #serve(lease: Lease): Promise<void> {
    const failed = new AbortController();
    using over = new LinkedSignal(this.#ended.signal, lease.lost, failed.signal);
    const { signal } = over;
    const { registryKey, catalogKey } = this.#rows;
    const isInCatalog = await this.#rows.checkPermission({ signal });
    try {
      for (const key of isInCatalog ? [registryKey, catalogKey] : [registryKey])
        new Mirror(this.#client, key, { parse: () => true, verifyMillis: Infinity, signal }).start({
          onUpdate: () => this.#changed.abort(),
        });
      while (!signal.aborted && this.#state !== undefined) {
        this.#changed = new AbortController();
        using woken = new LinkedSignal(signal, this.#changed.signal);
        this.#noteOutcome(await this.#rows.update(this.#state, lease.id, { signal }));
        if (!woken.aborted) await new Promise<void>((resolve) => onAbort(woken.signal, resolve));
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
