/**
 * Runs the health check of a program, and keeps its registration in the store in line with the
 * result, through any failure of the store.
 *
 * It never takes over an instance id from another process. A second copy of a server that cannot
 * bind its port still passes the check, because the first copy responds. When it exits, it must not
 * remove the first copy's registration.
 */
import { type Client, type Instance, Mirror } from "@quorate/client";
import { failureReason, oneLine } from "@quorate/operations";
import { Deadline, redactUrls, sleep } from "@quorate/platform";
import { Registration as Writer, type RegistrationEvent } from "@quorate/recipes";
import {
  type ActiveProbe,
  AllowedTargets,
  HistoryRecorder,
  type Instance as View,
  parseForeignRow,
  probePort,
  runProbe,
  type Status,
  Thresholds,
} from "@quorate/registry";

/** The check of a program that has a port, and for which the user has chosen none. */
interface PortProbe {
  readonly kind: "port";
  readonly host: string;
  readonly port: number;
}

/** Options of a {@link Registration}. */
export interface RegistrationOptions {
  readonly instance: Instance;
  /** The prefix of `registry/` and `history/`. */
  readonly prefix: string;
  /** The health check. Without one, the program is healthy until {@link Registration.end}. */
  readonly probe: ActiveProbe | PortProbe | undefined;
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

/** The registration of one program in the store, from its start to its end. */
export class Registration {
  readonly #client: Client;
  readonly #options: RegistrationOptions;
  readonly #history: HistoryRecorder;
  readonly #ended = new AbortController();
  /** The writer of the program's row; undefined before the first result of the check. */
  #writer: Writer | undefined;
  /** The program as it was last read from the store. */
  #view: View | undefined;
  #leaving: Promise<void> | undefined;
  #lastNote = "";

  constructor(client: Client, options: RegistrationOptions) {
    this.#client = client;
    this.#options = options;
    this.#history = new HistoryRecorder(client, `${options.prefix}history/`);
  }

  /** Starts checking and registering. Call it once, when the program has started. */
  begin(): void {
    const { probe } = this.#options;
    if (probe === undefined) this.#report("passing", "The program runs");
    else void this.#check(probe);
  }

  /**
   * Deregisters the program for good. Waits for about the TTL at most, after which the lease
   * expires anyway. Only the first call counts.
   *
   * @param exitCode - Any but 0 is a crash, which leaves the service listed as critical if this was
   *   its last instance.
   */
  async end(exitCode = 0): Promise<void> {
    this.#ended.abort();
    await (this.#leaving ??= this.#leave(exitCode));
  }

  /** Writes the pending entries of the health history. Call it after {@link Registration.end}. */
  async close(): Promise<void> {
    await this.#history.close();
  }

  async #check(probe: ActiveProbe | PortProbe): Promise<void> {
    const { intervalMillis, timeoutMillis, failures } = this.#options;
    const { timers } = this.#client.runtime;
    const { signal } = this.#ended;
    // Every target is allowed: the user has chosen it, and could call it directly anyway.
    const targets = new AllowedTargets(["0.0.0.0/0", "::/0"]);
    const thresholds = new Thresholds({ passing: 1, warning: failures, critical: failures });
    let status: Status | undefined;
    let waitMillis = Math.min(startupMillis, intervalMillis);
    while (await sleep(timers, waitMillis, signal)) {
      using deadline = new Deadline(timers, timeoutMillis);
      const result =
        probe.kind === "port"
          ? await probePort(probe.host, probe.port)
          : await runProbe(probe, targets, AbortSignal.any([deadline.signal, signal]));
      if (signal.aborted) return;
      const before = status;
      status = thresholds.add(result.status, before);
      if (status !== "critical") waitMillis = intervalMillis;
      else if (before !== "critical")
        this.#note(
          `is not healthy${before === undefined ? " yet" : ""}: ${oneLine(result.output).slice(0, 300)}`,
        );
      this.#report(status, result.output);
    }
  }

  #report(status: Status, output: string): void {
    if (this.#writer !== undefined) return void this.#writer.report({ status, output });
    const { instance, prefix, ttlSeconds } = this.#options;
    const key = `${prefix}registry/${instance.service}/${instance.id}`;
    this.#writer = Writer.start(this.#client, key, instance, {
      by: "quoratectl run",
      first: { status, output },
      ttlSeconds,
      onConflict: "fail",
      onEvent: (event) => this.#noteEvent(event),
    });
    this.#followHistory(this.#writer);
  }

  /** Records the changes of the program's row, since no agent may be there to do it. */
  #followHistory(writer: Writer): void {
    const source = { format: "registry", prefix: `${this.#options.prefix}registry/` } as const;
    const mirror = new Mirror(this.#client, writer.key, {
      parse: (kv) => parseForeignRow(source, kv),
      verifyMillis: Infinity,
      signal: this.#ended.signal,
    });
    mirror.start({
      onUpdate: ({ changes }) => {
        for (const { row } of changes)
          if (row?.kind === "instances" && row.lease === writer.leaseId)
            this.#record(row.instances[0]);
      },
    });
  }

  async #leave(exitCode: number): Promise<void> {
    const writer = this.#writer;
    if (writer === undefined) return;
    const hasRow = writer.state === "registered" || writer.state === "withdrawn";
    // Revoking the lease takes a few round trips.
    const deadlineMillis = this.#options.ttlSeconds * 1_000 + 3 * this.#client.responseMillis;
    if (exitCode === 0) await writer.close({ deadlineMillis });
    else await writer.abandon(`The program has ended with code ${exitCode}`, { deadlineMillis });
    this.#record(undefined);
    if (!hasRow) return;
    if (!writer.isRevoked) this.#note("cannot be deregistered now; it goes when its lease ends.");
    else if (exitCode === 0) this.#note("is deregistered.");
    else this.#note("has crashed. Its service is critical unless another instance is in service.");
  }

  #record(view: View | undefined): void {
    this.#history.recordInstance(this.#view, view);
    this.#view = view;
  }

  #noteEvent({ state, cause }: RegistrationEvent): void {
    const retrying = "is not registered; trying again:";
    if (state === "registered") this.#note(`is registered at ${this.#options.instance.address}.`);
    else if (state === "withdrawn") {
      const why = this.#writer?.isInMaintenance === true ? "in maintenance" : "listed as critical";
      this.#note(`is ${why}, and gets no traffic.`);
    } else if (state === "displaced")
      this.#note(
        `${retrying} its id is in use; if that lasts longer than --ttl, give another --id`,
      );
    else if (cause !== undefined) this.#note(`${retrying} ${failureReason(cause)}`);
  }

  #note(words: string): void {
    if (words === this.#lastNote) return;
    this.#lastNote = words;
    this.#options.note(`Instance "${this.#options.instance.id}" ${redactUrls(words)}`);
  }
}
