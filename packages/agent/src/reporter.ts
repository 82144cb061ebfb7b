import { type Client, LeaseLostError, programReporter, RefusalAnnouncer } from "@quorate/client";
import { messageOf, sleep, within } from "@quorate/platform";
import { versionText } from "@quorate/program";
import { type AgentReport, agentReportPrefix } from "@quorate/registry";
import type { AgentOptions } from "./options.ts";
import type { SelfExamination } from "./self-examination.ts";

const ttlSeconds = 60;
const tickMillis = 5_000;
const renewalMillis = 20_000;
/** An unchanged report is written this often, in case its row was deleted or restored. */
const rewriteMillis = 3_600_000;
/** An agent that ends waits no longer than this for the store. */
const endMillis = 1_000;

/**
 * Keeps an agent's report for the doctor in the store, or tells a member that the store refuses it.
 */
export class Reporter {
  readonly #options: AgentOptions;
  readonly #client: Client;
  readonly #examination: SelfExamination;
  readonly #describe: ReturnType<typeof programReporter>;
  readonly #announcer: RefusalAnnouncer;
  readonly #closed = new AbortController();
  #loop: Promise<void> | undefined;
  #lease: { readonly id: bigint; renewedMillis: number } | undefined;
  #written = { value: "", atMillis: 0 };

  constructor(options: AgentOptions, client: Client, examination: SelfExamination) {
    this.#options = options;
    this.#client = client;
    this.#examination = examination;
    this.#describe = programReporter(versionText, options);
    this.#announcer = new RefusalAnnouncer(client, { program: "agent", name: options.node });
  }

  start(): void {
    const { signal } = this.#closed;
    this.#loop = (async () => {
      do await this.#update(signal);
      while (await sleep(this.#client.runtime.timers, tickMillis, signal));
    })();
  }

  /** Reports why the agent cannot start, and stops. That report stays until its lease expires. */
  async fail(error: unknown): Promise<void> {
    if (this.#closed.signal.aborted) return;
    this.#examination.noteFailure(error);
    this.#closed.abort();
    await this.#loop;
    const late = new AbortController();
    await within(this.#client.runtime.timers, endMillis, this.#update(late.signal));
    late.abort();
    this.#lease = undefined;
  }

  /** Removes the report. */
  async close(): Promise<void> {
    this.#closed.abort();
    await this.#loop;
    if (this.#lease === undefined) return;
    await this.#client.lease
      .revoke(this.#lease.id, { deadlineMillis: endMillis })
      .catch(() => undefined);
  }

  /** Whether this is the only agent that reports for this node. @throws Errors of the store. */
  async isAlone(): Promise<boolean> {
    const prefix = `${agentReportPrefix(this.#options.prefix)}${this.#options.node}/`;
    const { kvs } = await this.#client.range({ prefix }, { limit: 2 });
    return kvs.length === 1 && kvs[0]?.lease === this.#lease?.id;
  }

  async #update(signal: AbortSignal): Promise<void> {
    try {
      await this.#write(signal);
      await this.#announcer.succeeded(signal);
    } catch (error) {
      this.#written = { value: "", atMillis: 0 };
      this.#examination.noteStoreFailure();
      this.#client.runtime.logger?.debug("cannot report to the doctor", {
        error: messageOf(error),
      });
      await this.#announcer.failed(error, signal);
    }
  }

  async #write(signal: AbortSignal): Promise<void> {
    const { node, advertiseAddress: address, dataDir, prefix } = this.#options;
    const report: AgentReport = {
      node,
      address,
      hasDataDirectory: dataDir !== undefined,
      problems: await this.#examination.problems(signal),
      ...(await this.#describe()),
    };
    const value = JSON.stringify(report);
    const atMillis = this.#client.runtime.clock.monotonicMillis();
    const lease = await this.#keepLease(signal);
    if (value === this.#written.value && atMillis < this.#written.atMillis + rewriteMillis) return;
    const key = `${agentReportPrefix(prefix)}${node}/${lease.toString(16)}`;
    await this.#client.put(key, value, { lease, signal });
    this.#written = { value, atMillis };
  }

  /**
   * Renews the lease in this loop, which spares a slow store a keep-alive stream and retried
   * renewals.
   */
  async #keepLease(signal: AbortSignal): Promise<bigint> {
    const { lease: leases, runtime } = this.#client;
    const held = this.#lease;
    const renewedMillis = runtime.clock.monotonicMillis();
    try {
      if (held !== undefined && renewedMillis >= held.renewedMillis + renewalMillis) {
        await leases.keepAliveOnce(held.id, { signal });
        held.renewedMillis = renewedMillis;
      }
      if (held !== undefined) return held.id;
    } catch (error) {
      if (!(error instanceof LeaseLostError)) throw error;
    }
    this.#lease = { id: (await leases.grant(ttlSeconds, { signal })).id, renewedMillis };
    this.#written = { value: "", atMillis: 0 };
    return this.#lease.id;
  }
}
