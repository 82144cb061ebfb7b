/**
 * Runs work under a lock or a leadership. All of them share one session, which is replaced when it
 * is lost.
 *
 * The store may grant a lock or leadership to the next task while the previous owner's work is
 * still stopping. Work in this process waits for it to stop. Work in other processes cannot, and
 * relies on the fencing token.
 */
import {
  callOptionNames,
  type CallOptions,
  checkOptions,
  type Client,
  ClientClosedError,
  EtcdError,
  InvalidArgumentError,
  isRefusal,
  type Txn,
} from "@quorate/client";
import {
  Backoff,
  codeOf,
  Deadline,
  inBackground,
  type Logger,
  messageOf,
  sleep,
  within,
} from "@quorate/platform";
import {
  Election,
  Mutex,
  openSession,
  type Ownership,
  type Session,
  tryLimitMillis,
  WaitCancelledError,
} from "@quorate/recipes";
import type { AppMetrics } from "./metrics.ts";

/** What work gets while it holds a lock or leads. */
export interface Owned {
  /**
   * Aborts when the work must stop: the lock or the leadership is lost, or the application closes.
   */
  readonly signal: AbortSignal;
  /** The fencing token, which is greater than that of every earlier owner. */
  readonly token: number;
  /** Begins a transaction that succeeds only while this ownership lasts. */
  readonly txn: () => Txn;
}

/** The function that runs under a lock or a leadership. */
export type Work<Result> = (owned: Owned) => Result | Promise<Result>;

/** Options of {@link App.withLock}. */
export interface LockOptions extends CallOptions {
  /** Limits the wait for the lock, and not the work. @default none */
  readonly deadlineMillis?: number;
  /** Cancels the whole call: it ends the wait, and later aborts the work's signal. @default none */
  readonly signal?: AbortSignal;
  /**
   * Gives up at once if somebody has the lock. `deadlineMillis` is then 10,000 by default.
   * This keeps runs from overlapping; a scheduled job needs `atLeastSeconds` to run only once.
   * @default false
   */
  readonly ifFree?: boolean;
  /**
   * Keeps the lock for so many seconds from the call, even if the work ends earlier or the process
   * exits. The call does not wait for that. Implies `ifFree`, and gives up on a store that has not
   * responded within half of this time.
   * @default none
   */
  readonly atLeastSeconds?: number;
}

/** Options of {@link App.lead}. */
export interface LeadOptions {
  /** Ends the campaign and the work. @default none */
  readonly signal?: AbortSignal;
  /**
   * What observers of the election see.
   * @default the instance's id, or the host's name and the process id
   */
  readonly value?: string;
}

interface Job<Result> {
  readonly name: string;
  readonly kind: "lock" | "leadership";
  /** Aborts the wait. */
  readonly signal: AbortSignal;
  readonly take: (session: Session) => Promise<Ownership>;
  readonly run: (ownership: Ownership) => Promise<Result>;
}

const foreverMillis = 2 ** 31 - 1;
const pauseMillis = 200;
/** A release that takes longer continues in the background. */
const releaseMillis = 1_000;
/** The backoff after a leader's work has failed, during which another candidate can take over. */
const failureBounds = { firstMillis: 1_000, lastMillis: 30_000 };
/** Errors after which a new attempt, perhaps with a new session, can succeed. */
const passingCodes = new Set(["session-lost", "lease-lost", "lease-not-found", "already-queued"]);

/** The locks and leaderships of an application. */
export class Owners {
  readonly #client: Client;
  readonly #ttlSeconds: number;
  readonly #logger: Logger;
  readonly #metrics: AppMetrics;
  readonly #resigned = new AbortController();
  readonly #closed = new AbortController();
  /** The work that runs under each name. */
  readonly #running = new Map<string, Promise<void>>();
  readonly #elections = new Set<string>();
  #session: Session | undefined;
  #opening: Promise<Session> | undefined;
  /**
   * The codes of the errors that were logged since the last success. An outage fails every waiting
   * task.
   */
  readonly #warned = new Set<unknown>();

  constructor(client: Client, ttlSeconds: number, logger: Logger, metrics: AppMetrics) {
    this.#client = client;
    this.#ttlSeconds = ttlSeconds;
    this.#logger = logger;
    this.#metrics = metrics;
  }

  /** @param holder - The name under which others see this process. */
  async withLock<Result>(
    name: string,
    work: Work<Result>,
    options: LockOptions,
    holder: string,
  ): Promise<Result> {
    const mutex = new Mutex(name);
    this.#check(`take the lock "${name}"`, name, work);
    const { ifFree, atLeastSeconds, deadlineMillis } = settingsOf(name, options);
    const { clock, timers } = this.#client.runtime;
    const askedMillis = clock.monotonicMillis();
    using deadline =
      deadlineMillis === undefined ? undefined : new Deadline(timers, deadlineMillis);
    const ended = AbortSignal.any(
      [options.signal, this.#closed.signal].filter((each) => each !== undefined),
    );
    const signal = AbortSignal.any([ended, deadline?.signal].filter((each) => each !== undefined));
    const run = async (lock: Ownership): Promise<Result> => {
      const seconds = (clock.monotonicMillis() - askedMillis) / 1_000;
      this.#metrics.add("quorate_client_locks_total", {});
      this.#metrics.add("quorate_client_lock_wait_seconds_total", {}, seconds);
      const result = await work(ownedOf(lock, AbortSignal.any([lock.lost, ended])));
      // Another holder may have run at the same time, so the result must not be reported as a
      // success.
      if (!lock.isHeld()) throw lock.lost.reason;
      return result;
    };
    const value = JSON.stringify({ holder, askedAt: new Date(clock.wallMillis()) });
    const take = (session: Session) =>
      ifFree
        ? mutex.tryLockAs(value, session, signal, atLeastSeconds)
        : mutex.lockAs(value, session, signal);
    const running = this.#running.get(name);
    if (ifFree && running !== undefined)
      throw new WaitCancelledError(`get the lock "${name}"`, undefined, holder);
    const warn = (): void => {
      if (this.#running.get(name) === running)
        this.#logger.warn("A lock still waits for work of this process; is withLock nested?", {
          name,
        });
    };
    const timer = running && timers.setTimer(this.#ttlSeconds * 1_000, warn);
    return await this.#own({ name, kind: "lock", signal, take, run }).finally(() =>
      timer?.cancel(),
    );
  }

  async lead(
    name: string,
    work: Work<unknown>,
    options: LeadOptions & { readonly value: string },
  ): Promise<void> {
    const election = new Election(this.#client, name);
    this.#check(`campaign for "${name}"`, name, work);
    checkOptions(`campaign for "${name}"`, options, { signal: true, value: true });
    const ended = AbortSignal.any(
      [options.signal, this.#resigned.signal].filter((each) => each !== undefined),
    );
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#elections.add(name);
    this.#metrics.set("quorate_client_leader", { election: name }, 0);
    inBackground(this.#client.runtime, () =>
      this.#campaign(election, work, options.value, ended).then(resolve, reject),
    );
    await promise.finally(() => this.#elections.delete(name));
  }

  /** Ends all campaigns, so that others take over while requests still drain here. */
  resign(): void {
    this.#resigned.abort(closing());
  }

  /** Tells all work to stop, and ends the session once it has. */
  async close(options: Required<CallOptions>): Promise<void> {
    this.#closed.abort(closing());
    const { timers } = this.#client.runtime;
    await within(timers, foreverMillis, Promise.all(this.#running.values()), options.signal);
    if (this.#running.size > 0) {
      const names = [...this.#running.keys()];
      this.#logger.warn("Work has not stopped in time; its locks and leaderships will expire", {
        names,
      });
      this.#session?.detach();
    } else await this.#session?.close(options).catch(() => undefined);
  }

  #check(doing: string, name: string, work: unknown): void {
    if (this.#closed.signal.aborted) throw new ClientClosedError();
    if (typeof work !== "function" || name === "")
      throw new InvalidArgumentError(`Cannot ${doing}: expected a name and a function`);
    if (this.#elections.has(name))
      throw new InvalidArgumentError(
        `Cannot ${doing}: this process campaigns under that name already`,
      );
  }

  async #campaign(
    election: Election,
    work: Work<unknown>,
    value: string,
    signal: AbortSignal,
  ): Promise<void> {
    const { name } = election;
    const { timers, random } = this.#client.runtime;
    const backoff = new Backoff(failureBounds, random);
    let isAdmitted = false;
    const take = (session: Session) =>
      election.campaign(session, value, { signal }).catch((error: unknown) => {
        isAdmitted ||= codeOf(error) === "session-lost";
        throw error;
      });
    const run = async (leadership: Ownership): Promise<void> => {
      isAdmitted = true;
      const stop = AbortSignal.any([leadership.lost, signal]);
      const show = (flag: number) =>
        this.#metrics.set("quorate_client_leader", { election: name }, flag);
      stop.addEventListener("abort", () => show(0));
      show(1);
      try {
        await work(ownedOf(leadership, stop));
        // Stay the leader after the work returns, since it may only have started something, such as
        // a timer.
        while (await sleep(timers, foreverMillis, stop));
      } catch (error) {
        if (!stop.aborted) throw error;
      }
    };
    while (!signal.aborted) {
      try {
        await this.#own({ name, kind: "leadership", signal, take, run });
        backoff.reset();
      } catch (error) {
        if (error instanceof WaitCancelledError && error.cause === signal.reason) return;
        // After a successful campaign, a refusal may only mean that the store is being restored.
        if (!isAdmitted || this.#client.closed.aborted) throw error;
        this.#logger.warn("Cannot lead; campaigning again", { name, error: messageOf(error) });
        await sleep(timers, backoff.next(), signal);
      }
    }
  }

  /**
   * Acquires the lock or leadership, retrying through outages and lost sessions, runs the job and
   * releases it.
   */
  async #own<Result>(job: Job<Result>): Promise<Result> {
    const { name, kind, signal } = job;
    const { timers } = this.#client.runtime;
    let failure = "the store has not responded in time";
    let holder: string | undefined;
    while (!signal.aborted && holder === undefined) {
      const ownership = await this.#take(job).catch(async (error: unknown) => {
        if (error instanceof WaitCancelledError) ({ holder } = error);
        if (signal.aborted || holder !== undefined) return;
        if (!isPassing(error)) throw error;
        failure = messageOf(error);
        if (!this.#warned.has(codeOf(error)))
          this.#logger.warn(`Cannot get a ${kind} so far`, { name, error: failure });
        this.#warned.add(codeOf(error));
        await sleep(timers, pauseMillis, signal);
      });
      if (ownership === undefined) continue;
      this.#warned.clear();
      const earlier = this.#running.get(name);
      if (earlier !== undefined) await this.#outwait(earlier, ownership, signal);
      if (this.#running.has(name) || !ownership.isHeld() || isAborted(signal))
        await this.#release(ownership, signal);
      else return await this.#run(job, ownership);
    }
    holder ??= this.#running.has(name) ? "this process" : undefined;
    const reason = holder === undefined ? ` (${failure})` : "";
    throw new WaitCancelledError(`get the ${kind} "${name}"${reason}`, signal.reason, holder);
  }

  async #take({ take, signal }: Job<unknown>): Promise<Ownership | undefined> {
    if (this.#session?.isAlive() === true) return await take(this.#session);
    this.#opening ??= openSession(this.#client, {
      ttlSeconds: this.#ttlSeconds,
      signal: this.#closed.signal,
    })
      .then((session) => (this.#session = session))
      .finally(() => (this.#opening = undefined));
    const session = await within(this.#client.runtime.timers, foreverMillis, this.#opening, signal);
    return session && (await take(session));
  }

  async #outwait(
    earlier: Promise<void>,
    { lost, key }: Ownership,
    signal: AbortSignal,
  ): Promise<void> {
    const waiting = AbortSignal.any([lost, signal]);
    const hasEnded = earlier.then(() => true);
    while (
      !(await within(this.#client.runtime.timers, this.#ttlSeconds * 1_000, hasEnded, waiting)) &&
      !waiting.aborted
    )
      this.#logger.warn("Earlier work has not stopped, although its signal has aborted", { key });
  }

  async #run<Result>({ name, kind, run }: Job<Result>, ownership: Ownership): Promise<Result> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#running.set(name, promise);
    const onLost = (): void => {
      this.#metrics.add("quorate_client_losses_total", { kind });
      this.#logger.warn(`A ${kind} is lost`, { name, reason: messageOf(ownership.lost.reason) });
    };
    ownership.lost.addEventListener("abort", onLost);
    try {
      return await run(ownership);
    } finally {
      ownership.lost.removeEventListener("abort", onLost);
      this.#running.delete(name);
      resolve();
      await this.#release(ownership);
    }
  }

  async #release(ownership: Ownership, signal?: AbortSignal): Promise<void> {
    const waiting = AbortSignal.any(
      [ownership.session.lost, signal].filter((each) => each !== undefined),
    );
    const released = Promise.resolve(ownership[Symbol.asyncDispose]());
    await within(this.#client.runtime.timers, releaseMillis, released, waiting);
  }
}

/** Checks the options of a lock, and fills in their defaults. */
function settingsOf(name: string, options: LockOptions) {
  const doing = `take the lock "${name}"`;
  checkOptions(doing, options, { ...callOptionNames, ifFree: true, atLeastSeconds: true });
  const { atLeastSeconds, ifFree = atLeastSeconds !== undefined, deadlineMillis } = options;
  const invalid = (why: string) => new InvalidArgumentError(`Cannot ${doing}: ${why}`);
  if (typeof ifFree !== "boolean") throw invalid("expected ifFree to be true or false");
  if (atLeastSeconds !== undefined) {
    if (!Number.isSafeInteger(atLeastSeconds) || atLeastSeconds < 1)
      throw invalid("expected atLeastSeconds to be a whole number above 0");
    if (!ifFree) throw invalid("with atLeastSeconds it never waits; leave out ifFree: false");
  }
  return {
    ifFree,
    atLeastSeconds,
    deadlineMillis: ifFree ? tryLimitMillis(atLeastSeconds, deadlineMillis) : deadlineMillis,
  };
}

function ownedOf(ownership: Ownership, signal: AbortSignal): Owned {
  return { signal, token: ownership.token, txn: () => ownership.txn() };
}

function isPassing(error: unknown): boolean {
  if (passingCodes.has(String(codeOf(error)))) return true;
  return error instanceof EtcdError && error.isTransient && !isRefusal(error);
}

/** Reading the flag through a function avoids TypeScript's narrowing from earlier checks. */
function isAborted(signal: AbortSignal): boolean {
  return signal.aborted;
}

function closing(): Error {
  return new DOMException("The application is closing", "AbortError");
}
