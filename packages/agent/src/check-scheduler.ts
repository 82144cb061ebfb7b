import { isDeepStrictEqual } from "node:util";
import { messageOf, randomMillis, sleep } from "@quorate/platform";
import {
  type Check,
  type CheckDefinition,
  hasResult,
  type LocalNode,
  maxCheckMillis,
  type ProbeResult,
  type Status,
  Thresholds,
} from "@quorate/registry";
import { ProbeDeadline } from "./probe-deadline.ts";
import { probeOf, type Prober, type RunProbe } from "./prober.ts";

/** What a {@link CheckScheduler} works with. */
export interface SchedulerParts {
  readonly prober: Pick<Prober, "trusted" | "probe">;
  /** Gets the result of each probe, as for a counter. */
  readonly onProbe: (kind: Exclude<RunProbe["kind"], "concealed">, result: ProbeResult) => void;
}

/** What is known of one check from its probes. */
interface Run {
  readonly id: string;
  readonly probe: RunProbe;
  readonly thresholds: Thresholds;
  readonly signal: AbortSignal;
  last: { readonly status: Status; readonly output: string } | undefined;
  /** Failures in a row that were put down to a pause of this process. */
  excusedCount: number;
}

/**
 * A new check gets its first result within this time; the others are spread over their intervals.
 */
const firstProbeMillis = 500;
/** A probe that could not be made is tried again within this time. */
const retryMillis = 2_000;
/** A row may have any interval. */
const intervalMinMillis = 100;
/** An agent that pauses all the time must still notice a service that hangs. */
const excusedMax = 3;
const logEveryMillis = 10_000;

/** Runs the probes of a node's checks, as they come and go. Make it before the catalog starts. */
export class CheckScheduler {
  readonly #local: LocalNode;
  readonly #parts: SchedulerParts;
  readonly #running = new Map<
    string,
    { readonly definition: CheckDefinition; readonly stop: AbortController }
  >();
  #loggedMillis = -Infinity;

  constructor(local: LocalNode, parts: SchedulerParts) {
    this.#local = local;
    this.#parts = parts;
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
      this.#local.setUntested(id, false);
      const probe = definition && probeOf(definition);
      if (definition === undefined || probe === undefined) continue;
      const stop = new AbortController();
      this.#running.set(id, { definition, stop });
      const thresholds = new Thresholds(definition.thresholds);
      const run = { id, probe, thresholds, signal: stop.signal, last: undefined, excusedCount: 0 };
      void this.#repeat(definition, run);
    }
  }

  async #repeat(stored: CheckDefinition, run: Run): Promise<void> {
    const { timers, clock, random } = this.#local.catalog.client.runtime;
    const trusted = (): CheckDefinition => this.#parts.prober.trusted(stored);
    const hasResult = this.#storedResult(run.id) !== undefined;
    let waitMillis = randomMillis(random, hasResult ? intervalOf(trusted()) : firstProbeMillis);
    while (await sleep(timers, waitMillis, run.signal)) {
      const definition = trusted();
      const beginMillis = clock.monotonicMillis();
      let intervalMillis = intervalOf(definition);
      try {
        const result = await this.#probe(run, definition.timeoutMillis);
        if (run.signal.aborted) return;
        this.#parts.onProbe(run.probe.kind === "concealed" ? "http" : run.probe.kind, result);
        this.#local.setUntested(run.id, result.isOwnTrouble === true);
        if (result.isOwnTrouble === true) {
          intervalMillis = Math.min(intervalMillis, retryMillis);
          this.#keepStatus(run, result.output);
        } else this.#count(run, result);
      } catch (error) {
        this.#warn(run.id, messageOf(error));
      }
      waitMillis = Math.max(0, beginMillis + intervalMillis - clock.monotonicMillis());
    }
  }

  async #probe(run: Run, timeoutMillis: number): Promise<ProbeResult> {
    using deadline = new ProbeDeadline(this.#local.catalog.client.runtime, timeoutMillis);
    const either = AbortSignal.any([deadline.signal, run.signal]);
    const result = await this.#parts.prober.probe(run.id, run.probe, either);
    const isDoubtful = result.status === "critical" && deadline.hasStalled;
    run.excusedCount = isDoubtful ? run.excusedCount + 1 : 0;
    if (!isDoubtful || run.excusedCount > excusedMax) return result;
    return { ...result, output: `the agent stood still: ${result.output}`, isOwnTrouble: true };
  }

  #count(run: Run, { status: found, output }: ProbeResult): void {
    const present = (run.last ?? this.#storedResult(run.id))?.status;
    if (present === undefined && this.#local.catalog.ageMillis === Infinity) {
      // The store may have any status from before a restart, so the result must overcome its
      // opposite.
      const opposite = found === "critical" ? "passing" : "critical";
      if (run.thresholds.add(found, opposite) === found) this.#report(run, found, output);
    } else this.#report(run, run.thresholds.add(found, present), output);
  }

  #keepStatus(run: Run, reason: string): void {
    const last = run.last ?? this.#storedResult(run.id);
    // A result is written again, if the store loses it, only while it is reported.
    if (last !== undefined) this.#report(run, last.status, last.output);
    this.#warn(run.id, reason);
  }

  #report(run: Run, status: Status, output: string): void {
    run.last = { status, output };
    // The node keeps a result that the store did not take, and writes it later.
    this.#local.report(run.id, { status, output, by: this.#local.name })?.catch(() => undefined);
  }

  #warn(check: string, error: string): void {
    const { clock, logger } = this.#local.catalog.client.runtime;
    if (clock.monotonicMillis() < this.#loggedMillis + logEveryMillis) return;
    this.#loggedMillis = clock.monotonicMillis();
    logger?.warn("cannot probe a service; its check keeps its status", { check, error });
  }

  /** A check with its stored result; undefined if nobody has reported one, or it has expired. */
  #storedResult(id: string): Check | undefined {
    const check = this.#find(id);
    return check !== undefined && hasResult(check) ? check : undefined;
  }

  #find(id: string): Check | undefined {
    return this.#local.own.check(id)?.check;
  }
}

function intervalOf({ intervalMillis }: CheckDefinition): number {
  return Math.min(Math.max(intervalMillis, intervalMinMillis), maxCheckMillis);
}
