/**
 * Closes windows on the leader when they are due, and frees the series and the places that have
 * expired.
 */
import { inSpan, type Logger, nextTurn, type Runtime, sleep } from "@quorate/platform";
import type { Tracer } from "@opentelemetry/api";
import { findCollisions } from "../aggregate/collisions.ts";
import { findIncomplete } from "../aggregate/completeness.ts";
import { type Backlog, findBacklog, findFastRules } from "../aggregate/warnings.ts";
import { closingOf, type ClosingView } from "../decide/closing.ts";
import { type FlushWindow, passThroughWindow, type PassThroughProgress } from "../model/flush.ts";
import type { Watermark } from "../model/routed-part.ts";
import { nextTick } from "../model/next-tick.ts";
import { patientLatenesses, tickMillis } from "../model/times.ts";
import type { Entry, Settings } from "../storage/entry.ts";
import type { Log } from "./log.ts";
import { flushOf } from "./result-flush.ts";
import type { Senders } from "./senders.ts";
import { appendAdmissions, type Term } from "./term.ts";

export interface CloserOptions extends Pick<Settings, "latenessMillis" | "seriesTtlMillis"> {
  /**
   * Whether a window is closed before its lateness is over, once all its samples have arrived.
   * @default false
   */
  readonly closesEarly?: boolean;
  /** Whether late increases go into companions, where all receivers can use them. @default true */
  readonly writesCompanions?: boolean;
}

export interface CloserDependencies extends Pick<Runtime, "timers"> {
  readonly log: Log;
  readonly term: Term;
  readonly senders: Senders;
  readonly receivers: readonly { readonly takesCompanions?: boolean }[];
  readonly logger: Logger;
  readonly tracer: Tracer | undefined;
  /** Why senders are asked to retry; undefined if they are not. */
  problem(): string | undefined;
  /** The watermark of this process's own entrance, if senders write to it. */
  watermark(): Watermark | undefined;
}

/** Interval between progress records for pass-through samples. */
const passThroughStepMillis = 5_000;
/** Interval between searches for what the operator is warned of. */
const searchMillis = 30_000;

export class Closer {
  /** Warnings about output series with the same labels, as of the last search. */
  collisions: readonly string[] = [];
  /**
   * Warnings about rules that are faster than their scrapes, and the outputs that wait, as of that
   * search.
   */
  fastRules: readonly string[] = [];
  backlog: Backlog | undefined;
  /** Why windows wait beyond the lateness, as of the last tick; undefined if they do not. */
  reason: string | undefined;
  passThroughProgress: PassThroughProgress = { untilMillis: -Infinity, lastEndMillis: -Infinity };
  readonly #options: CloserOptions;
  readonly #dependencies: CloserDependencies;
  /**
   * For each window length, the first row that was not complete in the window that ends at
   * `endMillis`.
   */
  readonly #incomplete = new Map<number, { readonly endMillis: number; readonly row: number }>();
  readonly #beganMillis: number;
  #forgottenMillis = -Infinity;
  #searchedMillis = -Infinity;

  constructor(options: CloserOptions, dependencies: CloserDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#beganMillis = dependencies.senders.now.logMillis;
  }

  /**
   * Finishes the operation that the previous leader has left, if any.
   * @throws The reason of the term's signal.
   */
  async finish(): Promise<void> {
    const { log, term, timers } = this.#dependencies;
    const { state } = log;
    if (!state.isBusy) return;
    while (state.hasSteps) {
      await nextTurn(timers);
      term.append({ kind: "step" });
    }
    const { closing } = state;
    const flushed = closing && (await this.#inSlices(flushOf(state, closing)));
    term.append({ kind: "done", ...flushed });
  }

  /** Closes windows up to `endMillis`, whatever senders may still have for them. */
  async close({ windowMillis, endMillis }: FlushWindow): Promise<void> {
    const { log, senders, tracer, receivers } = this.#dependencies;
    for (let next; (next = log.state.aggregation.nextEnd(windowMillis, endMillis)) !== undefined;) {
      const window = { windowMillis, endMillis: next };
      const slowReachedMillis = log.state.deliveries.slowReachedMillis(senders.now);
      const hasSlowSenders = slowReachedMillis !== undefined || undefined;
      const isWanted = this.#options.writesCompanions !== false;
      const hasCompanions = isWanted && receivers.every((each) => each.takesCompanions);
      const close = (): Promise<void> =>
        this.#run({ kind: "close", ...window, hasSlowSenders, slowReachedMillis, hasCompanions });
      await inSpan(tracer, "close windows", window, close);
    }
  }

  /**
   * Runs until the term ends. Ticks continue during long work, since watermarks keep arriving
   * meanwhile.
   */
  async run(): Promise<void> {
    const { term, timers, problem } = this.#dependencies;
    const millis = this.#options.latenessMillis / 4;
    const pause = (): Promise<boolean> =>
      millis < tickMillis ? sleep(timers, millis, term.signal) : nextTick(timers, term.signal);
    let work: Promise<void> | undefined;
    let failure: { readonly error: unknown } | undefined;
    while (failure === undefined && (await pause())) {
      // Senders that must retry, or that await an acknowledgement, still hold samples of open
      // windows.
      if (problem() !== undefined) continue;
      const [closableMillis, earlyMillis] = this.#decide();
      await term.committed("synced");
      work ??= this.#work(closableMillis, earlyMillis)
        .catch((error: unknown) => void (failure = { error }))
        .finally(() => (work = undefined));
    }
    await work;
    if (failure !== undefined) throw failure.error;
  }

  /**
   * The time up to which all windows may be closed, and the time up to which complete windows may.
   */
  #decide(): readonly [closableMillis: number, earlyMillis: number] {
    const { log, senders, watermark } = this.#dependencies;
    const { now, watermarks } = senders;
    const { deliveries, closedMillis } = log.state;
    const { latenessMillis } = this.#options;
    const own = watermark();
    if (own !== undefined) watermarks.hear(own);
    const entrances = watermarks.view();
    const view: ClosingView = {
      ...entrances,
      clockMillis: now.wallMillis,
      latenessMillis,
      senders: deliveries.view(now, closedMillis, watermarks, entrances.outage?.isRecent),
    };
    const { untilMillis, reason } = closingOf(view);
    const isPatient = now.logMillis - this.#beganMillis <= patientLatenesses * latenessMillis;
    const awaitsFirst = isPatient && view.senders.newestMillis === -Infinity;
    this.reason =
      reason ?? (awaitsFirst && closedMillis > 0 ? "no sender has written yet" : undefined);
    if (awaitsFirst) return [-Infinity, -Infinity];
    return [untilMillis, closingOf(view, deliveries.delayMillis(now)).untilMillis];
  }

  async #work(closableMillis: number, earlyMillis: number): Promise<void> {
    const { state, queue } = this.#dependencies.log;
    const untilMillis = Math.floor(closableMillis / passThroughStepMillis) * passThroughStepMillis;
    const lastEndMillis = queue.lastEndMillis(passThroughWindow);
    if (state.config?.settings.passesOriginals === true)
      this.passThroughProgress = { untilMillis, lastEndMillis };
    const complete = await this.#completeWindows(closableMillis, earlyMillis);
    const limitOf = (windowMillis: number): number => complete.get(windowMillis) ?? closableMillis;
    for (let due; (due = state.aggregation.nextDue(limitOf));) await this.close(due);
    if (closableMillis - this.#forgottenMillis > this.#options.seriesTtlMillis / 4) {
      this.#forgottenMillis = closableMillis;
      await this.#run({ kind: "forget", closedMillis: closableMillis });
    }
    await this.#search(closableMillis);
    state.budgets.maintain();
    appendAdmissions(this.#dependencies);
  }

  async #run(first: Entry): Promise<void> {
    const { log, term, timers } = this.#dependencies;
    while (!log.isIdle) await log.idle();
    term.append(first);
    await this.finish();
    // After a backlog many windows are due, and heartbeats must get through between them.
    await nextTurn(timers);
  }

  async #search(closableMillis: number): Promise<void> {
    const { log, logger } = this.#dependencies;
    if (!(closableMillis - this.#searchedMillis >= searchMillis)) return;
    this.#searchedMillis = closableMillis;
    this.fastRules = findFastRules(log.state.aggregation, closableMillis);
    this.backlog = findBacklog(log.state.aggregation);
    const before = new Set(this.collisions);
    this.collisions = await this.#inSlices(findCollisions(log.state.aggregation, closableMillis));
    for (const problem of this.collisions.filter((each) => !before.has(each)))
      logger.warn("Results have the same labels", { problem });
  }

  /**
   * The windows that are complete before their lateness is over: the end of the next one, by
   * length.
   */
  async #completeWindows(
    closableMillis: number,
    earlyMillis: number,
  ): Promise<ReadonlyMap<number, number>> {
    const { aggregation } = this.#dependencies.log.state;
    const complete = new Map<number, number>();
    if (this.#options.closesEarly !== true) return complete;
    for (const [windowMillis, closedMillis] of aggregation.closed) {
      const endMillis = closedMillis + windowMillis;
      if (endMillis <= closableMillis || endMillis > earlyMillis) continue;
      const known = this.#incomplete.get(windowMillis);
      const fromRow = known?.endMillis === endMillis ? known.row : 0;
      const row = await this.#inSlices(
        findIncomplete(aggregation, { windowMillis, endMillis }, fromRow),
      );
      if (row === undefined) complete.set(windowMillis, endMillis);
      else this.#incomplete.set(windowMillis, { endMillis, row });
    }
    return complete;
  }

  /** Runs a generator to its end, with a turn of the event loop between its steps. */
  async #inSlices<Result>(steps: Iterator<undefined, Result>): Promise<Result> {
    const { term, timers } = this.#dependencies;
    for (;;) {
      term.signal.throwIfAborted();
      const step = steps.next();
      appendAdmissions(this.#dependencies);
      if (step.done === true) return step.value;
      await nextTurn(timers);
    }
  }
}
