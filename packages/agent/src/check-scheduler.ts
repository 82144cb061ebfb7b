import { isDeepStrictEqual } from "node:util";
import { Deadline, LinkedSignal, sleep } from "@quorate/platform";
import type { Check, CheckDefinition, LocalNode } from "@quorate/registry";
import { type ActiveProbe, type ProbeResult, Thresholds } from "@quorate/registry/probes";

/** Runs one probe, and never rejects. */
export type Prober = (probe: ActiveProbe, deadline: AbortSignal) => Promise<ProbeResult>;

/** A new check gets its first result within this time; the others are spread over their intervals. */
const firstProbeMillis = 500;

/** Runs the probes of a node's checks, as they come and go. Make it before the catalog starts. */
export class CheckScheduler {
  readonly #local: LocalNode;
  readonly #probe: Prober;
  readonly #running = new Map<
    string,
    { readonly definition: CheckDefinition; readonly stop: AbortController }
  >();

  constructor(local: LocalNode, probe: Prober) {
    this.#local = local;
    this.#probe = probe;
    local.own.onChecks((ids) => this.#update(ids));
  }

  /** Ends all probes. Close the catalog first. */
  close(): void {
    for (const { stop } of this.#running.values()) stop.abort();
  }

  #update(ids: readonly string[]): void {
    for (const id of ids) {
      const definition = this.#find(id)?.definition;
      const running = this.#running.get(id);
      if (isDeepStrictEqual(definition, running?.definition)) continue;
      running?.stop.abort();
      this.#running.delete(id);
      if (
        definition === undefined ||
        definition.probe.kind === "ttl" ||
        definition.probe.kind === "external"
      )
        continue;
      const stop = new AbortController();
      this.#running.set(id, { definition, stop });
      void this.#run(definition, definition.probe, stop.signal);
    }
  }

  async #run(definition: CheckDefinition, probe: ActiveProbe, signal: AbortSignal): Promise<void> {
    const { id, intervalMillis, timeoutMillis } = definition;
    const { timers, clock, random } = this.#local.catalog.client.runtime;
    const thresholds = new Thresholds(definition.thresholds);
    // A check that nobody has reported on has no status of its own yet.
    const { by = "", status: stored } = this.#find(id) ?? {};
    let status = by === "" ? undefined : stored;
    let waitMillis = random.nextInt(
      status === undefined ? firstProbeMillis : Math.ceil(intervalMillis),
    );
    while (await sleep(timers, waitMillis, signal)) {
      const dueMillis = clock.monotonicMillis() + intervalMillis;
      using deadline = new Deadline(timers, timeoutMillis);
      using either = new LinkedSignal(deadline.signal, signal);
      const result = await this.#probe(probe, either.signal);
      if (signal.aborted) return;
      status = thresholds.add(result.status, status);
      // The node keeps a result that the store did not take, and writes it later.
      this.#local
        .report(id, { status, output: result.output, by: this.#local.name })
        ?.catch(() => undefined);
      waitMillis = Math.max(0, dueMillis - clock.monotonicMillis());
    }
  }

  #find(id: string): Check | undefined {
    return this.#local.own.check(id)?.check;
  }
}
