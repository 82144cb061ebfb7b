/**
 * Keeps one instance registered: its row exists under one of our leases, or we are working on it.
 *
 *   registering --> registered --(lease lost, row removed)--> registering --> registered
 *        |              |--(check fails, or maintenance)--> withdrawn --(that ends)--> registered
 *        |              `--(another process writes the row)--> displaced
 *        `-- (another process has the row) --> displaced --(its row goes)--> registering
 *
 * A registration takes all its lease ids from one range, so it recognises its own row by the lease.
 * It writes by compare-and-set on the mod revision. Suppose a write times out: we read the row. If
 * it has our lease, the write worked. If the row is unchanged, we write again. If another process
 * has replaced it, we leave it alone. Operators change the row's `steering` and leave its lease, and
 * we keep what they have set.
 */
import { setMaxListeners } from "node:events";

import {
  callOptionNames,
  type CallOptions,
  callOptionsOf,
  checkChoice,
  checkOptions,
  type Client,
  compare,
  type Comparison,
  EtcdError,
  formatInstance,
  formatWitness,
  type Instance,
  isUnavailable,
  type KeyValue,
  type Lease,
  LeaseLostError,
  op,
  type OptionNames,
  ServerError,
  type Steering,
  type Txn,
  WatchCompactedError,
  type WatchEvent,
} from "@quorate/client";
import { Backoff, inBackground, messageOf, onAbort, sleep, within } from "@quorate/platform";

import {
  InstanceConflictError,
  InvalidInstanceError,
  SessionLostError,
  WaitCancelledError,
} from "./errors.ts";
import { checkHealth, type HealthResult, ReportedCheck } from "./health-check.ts";
import { toInstance, type InstanceInit } from "./instance.ts";
import { LeaseIdRange } from "./lease-id-range.ts";
import { Session } from "./session.ts";
import { isAborted, untilAvailable } from "./signals.ts";
import { handOver, parseRow, witnessKeyOf } from "./witness.ts";

/** The state of a registration. */
export type RegistrationState = "registering" | "registered" | "withdrawn" | "displaced" | "closed";

/** A change of a registration's state, for logs and metrics. */
export interface RegistrationEvent {
  readonly state: RegistrationState;
  /** The error that caused the change, if any. */
  readonly cause: unknown;
}

/** Options of {@link Registry.register}. */
export interface RegistrationOptions {
  /** Time limit of the first write. @default the client's deadline, for each call */
  readonly deadlineMillis?: number;
  /**
   * Aborts the wait for the first write. It does not affect an established registration.
   * @default none
   */
  readonly signal?: AbortSignal;
  /** How long the row remains after the process dies. @default 15 */
  readonly ttlSeconds?: number;
  /**
   * What to do if the row exists: `replace` takes it over, as a restarted process needs to; `fail`
   * throws InstanceConflictError. @default "replace"
   */
  readonly onConflict?: "replace" | "fail";
  /**
   * Checks the instance, also before its first registration. While it throws, the instance is
   * critical, with the error's message as the reason, and gets no traffic. The signal aborts if the
   * check takes longer than the interval, which counts as a failure.
   * @default always healthy
   */
  readonly health?: (signal: AbortSignal) => void | Promise<void>;
  /** Time between two health checks. @default a third of the TTL */
  readonly healthIntervalMillis?: number;
  /** Called on each change of state. Must not throw. @default none */
  readonly onEvent?: (event: RegistrationEvent) => void;
}

const registrationOptionNames: OptionNames<RegistrationOptions> = {
  ...callOptionNames,
  ttlSeconds: true,
  onConflict: true,
  health: true,
  healthIntervalMillis: true,
  onEvent: true,
};

/** How long the first write is retried under new leases if it takes longer than their TTL. */
const firstWriteMillis = 10_000;
/** The time limit of `close`, unless it is given one. */
const leaveMillis = 10_000;
const retryBounds = { firstMillis: 100, lastMillis: 5_000 };
/** Time between two reads of a row that may disappear with its lease. */
const lookMillis = 1_000;
/** The longest time between two checks of an instance that has never been healthy. */
const startingMillis = 250;

/** An instance that is kept registered. */
export class Registration implements AsyncDisposable {
  readonly key: string;
  /** Whether closing has removed the row. If not, it goes when its lease ends. @internal */
  isRevoked = false;
  readonly #client: Client;
  readonly #options: RegistrationOptions;
  readonly #closed = new AbortController();
  readonly #leaseIds: LeaseIdRange;
  #lost = new AbortController();
  #instance: Instance;
  #session: Session | undefined;
  #state: RegistrationState = "registering";
  #token = 0;
  /** Mod revision of our last write of the row; 0 before the first. */
  #writtenRevision = 0;
  readonly #check: ReportedCheck;
  /** Why the health check fails; undefined if it passes. */
  #failure: unknown;
  #hasPassed = false;
  /** Whether the row lacks a change of the check, and no write is under way for it. */
  #isBehind = false;
  /** What operators have set, as last seen. It is kept here to survive the loss of the lease. */
  #steering: Steering = {};
  /** Tells the last event from the next, so that none is repeated. */
  #lastEvent = "registering";
  /** The last write of the row. Writes run one after another. */
  #lastWrite: Promise<unknown> = Promise.resolve();
  #loops: Promise<unknown> = Promise.resolve();
  #closing: Promise<void> | undefined;

  private constructor(
    client: Client,
    key: string,
    instance: Instance,
    options: RegistrationOptions,
    by: string,
  ) {
    this.#check = new ReportedCheck(by, options.ttlSeconds ?? 15);
    this.#client = client;
    this.#leaseIds = new LeaseIdRange(client.runtime.random);
    this.key = key;
    this.#instance = instance;
    this.#options = options;
    setMaxListeners(0, this.#closed.signal, this.#lost.signal);
  }

  /** Writes the row, then keeps it in the background. Throws if the first write fails. @internal */
  static async open(
    client: Client,
    key: string,
    instance: Instance,
    options: RegistrationOptions,
  ): Promise<Registration> {
    checkOptions(`register "${key}"`, options, registrationOptionNames);
    checkChoice(`register "${key}"`, "onConflict", options.onConflict, ["replace", "fail"]);
    const registration = new Registration(client, key, instance, options, "the instance");
    await registration.#open();
    return registration;
  }

  /**
   * Registers in the background, however long the store is away, for a supervisor that runs the
   * health check itself and calls {@link Registration.report}.
   * @internal
   */
  static start(
    client: Client,
    key: string,
    instance: Instance,
    options: RegistrationOptions & { readonly by: string; readonly first: HealthResult },
  ): Registration {
    const registration = new Registration(client, key, instance, options, options.by);
    registration.#take(options.first);
    registration.#loops = registration.#keep(undefined, 0);
    return registration;
  }

  /** The registered instance. */
  get instance(): Instance {
    return this.#instance;
  }

  get state(): RegistrationState {
    return this.#state;
  }

  /** Whether an operator has taken the instance or its node out of service. @internal */
  get isInMaintenance(): boolean {
    return isUnavailable({ steering: this.#steering });
  }

  /** Create revision of the row. Changes with each new registration. */
  get token(): number {
    return this.#token;
  }

  /** The current lease of the row; 0n if there is none. */
  get leaseId(): bigint {
    return this.#session?.leaseId ?? 0n;
  }

  /**
   * Aborts when another process has taken over the row, or the registration is closed. A displaced
   * registration gets a new signal when it registers again.
   */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Conditions for transactions: the row exists under our current lease. */
  guard(): readonly Comparison[] {
    return [
      compare.createRevision(this.key, "==", this.#token),
      compare.lease(this.key, "==", this.leaseId),
    ];
  }

  /** A transaction that already has the guard as its conditions. */
  txn(): Txn {
    return this.#client.txn().if(...this.guard());
  }

  /**
   * Changes address, metadata, tags or weight. A weight that an operator has set stays in force.
   *
   * @throws InvalidInstanceError; InstanceConflictError when displaced.
   */
  async update(
    changes: Partial<Pick<InstanceInit, "address" | "metadata" | "tags" | "weight">>,
  ): Promise<void> {
    const instance = toInstance({ ...this.#instance, ...changes });
    if (instance.service !== this.#instance.service || instance.id !== this.#instance.id)
      throw new InvalidInstanceError(["service and id cannot change: register a new instance"]);
    this.#instance = instance;
    if (this.#state === "displaced") throw new InstanceConflictError(this.key);
    const session = this.#session;
    if (session?.isAlive() === true) await this.#write(session);
  }

  /**
   * Takes the result of a health check. A write that fails is retried with the next result.
   * @internal
   */
  async report(result: HealthResult, failure?: unknown): Promise<void> {
    this.#take(result, failure);
    const session = this.#session;
    if (!this.#isBehind || session?.isAlive() !== true) return;
    this.#isBehind = false;
    try {
      await this.#write(session);
    } catch (error) {
      this.#isBehind = true;
      if (error instanceof InstanceConflictError) this.#displace(error);
    }
  }

  /**
   * Deletes the row and stops. If the store does not respond in time, the row expires with its TTL.
   * Idempotent.
   */
  async close(options: CallOptions = {}): Promise<void> {
    checkOptions(`deregister "${this.key}"`, options, callOptionNames);
    await (this.#closing ??= this.#close(options, undefined));
  }

  /** Runs the health check now, without waiting for its interval. @internal */
  async check(): Promise<void> {
    const failure = await this.#checkHealth(Infinity);
    await this.report(resultOf(failure), failure);
  }

  /**
   * Closes the registration of a program that has crashed, so that the crash shows.
   *
   * @param crash - A sentence that says how the program has ended.
   * @internal
   */
  async abandon(crash: string, options: CallOptions): Promise<void> {
    await (this.#closing ??= this.#close(options, crash));
  }

  /** Calls {@link Registration.close}. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #close(options: CallOptions, crash: string | undefined): Promise<void> {
    this.#closed.abort();
    const { timers, logger } = this.#client.runtime;
    const { deadlineMillis = Infinity, signal } = options;
    // A health check may take a whole interval to end.
    const stopped = within(timers, Math.min(deadlineMillis, 2 ** 31 - 1), this.#loops, signal);
    if (this.#state !== "displaced") this.#enter("closed", undefined);
    this.#lost.abort();
    const revoked = this.#leave(options, crash).catch((error: unknown) => {
      logger?.warn("Cannot deregister just now", { key: this.key, error: messageOf(error) });
    });
    await Promise.all([stopped, revoked]);
    this.#session = undefined;
  }

  /** Revoking the lease deletes the row in any case, but leaves the witness as a crash does. */
  async #leave(options: CallOptions, crash: string | undefined): Promise<void> {
    const { clock } = this.#client.runtime;
    const untilMillis = clock.monotonicMillis() + (options.deadlineMillis ?? leaveMillis);
    const limits = (): CallOptions => {
      return { ...options, deadlineMillis: Math.max(1, untilMillis - clock.monotonicMillis()) };
    };
    const remove = async (): Promise<boolean> => {
      for (;;)
        try {
          return await this.#handOver(true, limits);
        } catch (error) {
          const isTransient = error instanceof EtcdError && error.isTransient;
          if (!isTransient || limits().deadlineMillis === 1 || isAborted(options.signal))
            throw error;
          await sleep(this.#client.runtime.timers, retryBounds.firstMillis, options.signal);
        }
    };
    const isSettled = crash !== undefined || (await remove().catch(() => false));
    await this.#session?.close(limits());
    this.isRevoked = true;
    // A write that was under way may have arrived since. Without its lease, none can any more.
    if (!isSettled) await remove();
    if (crash !== undefined) await this.#describeCrash(crash, limits()).catch(() => undefined);
  }

  /** Adds the cause of a crash to the witness, if that describes this instance and no successor. */
  async #describeCrash(output: string, limits: CallOptions): Promise<void> {
    const key = witnessKeyOf(this.key);
    const sinceMillis = this.#client.runtime.clock.wallMillis();
    const check = { ...this.#check.value, status: "critical", output, sinceMillis } as const;
    await this.#client
      .txn()
      .if(
        compare.version(this.key, "==", 0),
        compare.value(key, "==", formatWitness(this.#instance)),
      )
      .then(op.put(key, formatWitness(this.#instance, check)))
      .commit(limits);
  }

  async #open(): Promise<void> {
    const { runtime, closed } = this.#client;
    const { deadlineMillis, signal } = this.#options;
    const beginMillis = runtime.clock.monotonicMillis();
    const untilMillis = beginMillis + (deadlineMillis ?? firstWriteMillis);
    const limits = (): CallOptions => {
      const leftMillis = Math.max(1, untilMillis - runtime.clock.monotonicMillis());
      return deadlineMillis === undefined ? {} : { deadlineMillis: leftMillis };
    };
    const stopWaiting = onAbort(signal, () => this.#closed.abort(signal?.reason));
    if (signal?.aborted === true) this.#closed.abort(signal.reason);
    try {
      const failure = await this.#checkHealth(
        deadlineMillis === undefined ? Infinity : deadlineMillis / 2,
      );
      this.#take(resultOf(failure), failure);
      for (;;) {
        let session: Session | undefined;
        try {
          const opened = (session = await this.#openSession(limits()));
          const revision = await this.#compareAndSet(opened, limits);
          return inBackground(runtime, () => {
            return (this.#loops = Promise.all([this.#keep(opened, revision), this.#watchHealth()]));
          });
        } catch (error) {
          // The call was cancelled because the lease was lost, not by the caller.
          const isCutOff = session?.lost.aborted === true && error instanceof EtcdError;
          const isLoss = !closed.aborted && (isCutOff || error instanceof LeaseLostError);
          // A busy store may take longer than a short TTL once and be faster on the retry.
          if (isLoss && runtime.clock.monotonicMillis() < untilMillis) continue;
          const cause = session?.lost.reason ?? error;
          await this.#giveUp(session, { ...callOptionsOf(this.#options), ...limits() });
          if (signal?.aborted === true)
            throw new WaitCancelledError(`register "${this.key}"`, signal.reason);
          throw isLoss ? new SessionLostError(`register "${this.key}"`, cause) : error;
        }
      }
    } finally {
      stopWaiting();
    }
  }

  /**
   * Closes a registration whose first write failed. A lease that cannot be revoked now is revoked
   * later.
   */
  async #giveUp(session: Session | undefined, options: CallOptions): Promise<void> {
    this.#closed.abort();
    await session?.close(options).catch(() => undefined);
  }

  /**
   * A lost lease is not revoked, so that it keeps the row in place until a new lease has taken
   * over.
   */
  async #openSession(options: CallOptions = {}): Promise<Session> {
    const lease = await this.#client.lease.hold(this.#options.ttlSeconds ?? 15, {
      ...options,
      id: this.#leaseIds.next(),
      signal: this.#closed.signal,
    });
    return this.#useLease(lease);
  }

  /**
   * Renews a lease again that was only not confirmed in time. A slow store keeps it for as long as
   * renewals arrive, while a new lease would need two writes.
   *
   * @returns Undefined if a new lease is needed.
   */
  async #resumeSession(): Promise<Session | undefined> {
    const lost = this.#session;
    if (lost === undefined || !isUnconfirmed(lost.lost.reason)) return undefined;
    try {
      const { signal } = this.#closed;
      return this.#useLease(await this.#client.lease.adopt(lost.leaseId, { signal }));
    } catch (error) {
      if (isUnconfirmed(error) || (error instanceof EtcdError && error.isTransient)) throw error;
      return undefined;
    }
  }

  #useLease(lease: Lease): Session {
    const session = new Session(this.#client, lease);
    if (this.#closed.signal.aborted) session.detach();
    this.#session = session;
    return session;
  }

  /** Keeps the row registered until closed, and opens a new session whenever one is lost. */
  async #keep(first: Session | undefined, firstRevision: number): Promise<void> {
    const over = AbortSignal.any([this.#closed.signal, this.#client.closed]);
    let session: Session | undefined = first;
    let revision = firstRevision;
    const backoff = new Backoff(retryBounds, this.#client.runtime.random);
    while (!over.aborted) {
      try {
        if (this.#state === "displaced") await this.#awaitVacancy(over);
        if (session === undefined) {
          session = (await this.#resumeSession()) ?? (await this.#openSession());
          revision = 0;
        }
        await this.#serve(session, revision);
      } catch (error) {
        if (isAborted(over)) return;
        if (error instanceof InstanceConflictError) this.#displace(error);
        else {
          if (this.#state !== "registering" && this.#state !== "displaced") backoff.reset();
          this.#enter("registering", error);
          // The store dropped the lease before the session expired by its own clock.
          if (isLeaseGone(error)) session?.detach();
          await sleep(this.#client.runtime.timers, backoff.next(), over);
        }
      }
      revision = 0;
      if (session?.isAlive() !== true) session = undefined;
    }
  }

  /** Waits until the row of the other process is gone. @throws The store's error. */
  async #awaitVacancy(signal: AbortSignal): Promise<void> {
    for (;;) {
      const { kvs, revision } = await this.#client.range(this.key, { signal });
      if (kvs[0] === undefined || this.#leaseIds.has(kvs[0].lease)) break;
      const options = { startRevision: revision + 1, resumptions: true, signal };
      await using watcher = this.#client.watch(this.key, { ...options, only: "deletes" });
      const { value: batch } = await watcher.batches().next();
      if (batch?.kind === "events") break;
      // The watch has had a break, in which the store may have been restored.
    }
    signal.throwIfAborted();
    this.#lost = new AbortController();
    setMaxListeners(0, this.#lost.signal);
    this.#state = "registering";
    this.#enter("registering", undefined);
  }

  /**
   * Watches the row while the session lives. Throws if the session ends or another process takes
   * the row over.
   */
  async #serve(session: Session, fromRevision: number): Promise<void> {
    const signal = AbortSignal.any([session.lost, this.#closed.signal, this.#client.closed]);
    let revision = fromRevision;
    for (;;) {
      // The state of the row is unknown. Writing it also shows whether another process has it.
      if (revision === 0) revision = await this.#write(session);
      try {
        const options = { startRevision: revision + 1, resumptions: true, signal };
        for await (const batch of this.#client.watch(this.key, options).batches()) {
          if (batch.kind === "events")
            for (const event of batch.events) await this.#react(session, event);
          // The watch has had a break, in which the store may have been restored.
          else await untilAvailable(this.#client, () => this.#write(session), signal);
        }
      } catch (error) {
        if (session.lost.aborted) {
          throw new SessionLostError(`keep "${this.key}" registered`, session.lost.reason);
        }
        if (!(error instanceof WatchCompactedError)) throw error;
        revision = 0;
      }
    }
  }

  /**
   * Mends the row after a change. @throws InstanceConflictError if another process has taken it.
   */
  async #react(session: Session, { type, kv }: WatchEvent): Promise<void> {
    if (type === "delete") {
      await this.#write(session);
    } else if (!this.#leaseIds.has(kv.lease)) {
      if (this.#writtenRevision > 0) throw new InstanceConflictError(this.key);
    } else if (kv.lease !== session.leaseId) {
      // A delayed write of ours arrived, bound to an old lease that is no longer renewed.
      await this.#write(session);
    } else if (kv.modRevision > this.#writtenRevision && kv.text() !== this.#value) {
      // The row may expire before we read it, and an operator's change must not go with it.
      this.#adoptSteering(kv);
      await this.#write(session);
    }
  }

  #adoptSteering(kv: KeyValue | undefined): void {
    const row = parseRow(kv);
    if (row !== undefined) this.#steering = row.steering ?? {};
  }

  get #value(): string {
    return formatInstance(this.#instance, { check: this.#check.value, steering: this.#steering });
  }

  /**
   * Writes the row and the service's witness. Only the first write takes the row over from another
   * process, and then keeps what operators have set.
   *
   * @returns A revision from which to watch the row.
   */
  #write(session: Session): Promise<number> {
    const write = this.#lastWrite.then(async () => {
      const revision = await this.#compareAndSet(session);
      // The crash of an instance that is still in service matters more than ours.
      if (this.isInMaintenance)
        await this.#handOver(false, () => ({ signal: this.#closed.signal }));
      return revision;
    });
    this.#lastWrite = write.catch(() => undefined);
    return write;
  }

  #handOver(isLeaving: boolean, limits: () => CallOptions): Promise<boolean> {
    return handOver(this.#client, { key: this.key, leaseIds: this.#leaseIds, isLeaving }, limits);
  }

  /** @param limits - Returns the deadline of the next call. */
  async #compareAndSet(session: Session, limits: () => CallOptions = () => ({})): Promise<number> {
    const signal = AbortSignal.any([session.lost, this.#closed.signal]);
    const mayReplace = this.#writtenRevision === 0 && this.#options.onConflict !== "fail";
    const backoff = new Backoff(retryBounds, this.#client.runtime.random);
    for (;;) {
      const { kvs, revision } = await this.#client.range(this.key, { ...limits(), signal });
      const [row] = kvs;
      if (row !== undefined && !mayReplace && !this.#leaseIds.has(row.lease)) {
        await this.#outlast(row, signal);
        continue;
      }
      if (row !== undefined && this.#leavesInService(row)) {
        this.#enter("withdrawn", this.#failure);
        return revision;
      }
      this.#adoptSteering(row);
      const value = this.#value;
      const cause = this.#whyWithdrawn();
      this.#isBehind = false;
      if (row?.lease === session.leaseId && row.text() === value) {
        this.#written(row.createRevision, row.modRevision, cause);
        // The history since the row was written may be compacted.
        return revision;
      }
      const isUnchanged = compare.modRevision(this.key, "==", row?.modRevision ?? 0);
      try {
        const set = await this.#client
          .txn()
          .if(isUnchanged)
          .then(
            op.put(this.key, value, { lease: session.leaseId }),
            op.put(witnessKeyOf(this.key), formatWitness(this.#instance)),
          )
          .commit({ ...limits(), signal });
        if (set.succeeded) {
          this.#written(row?.createRevision ?? set.revision, set.revision, cause);
          return set.revision;
        }
      } catch (error) {
        // A failing instance must lose its traffic, even if there is no room to say why.
        const isFull = error instanceof EtcdError && error.code === "no-space";
        if (isFull && cause !== undefined && row && parseRow(row)?.absence === undefined) {
          await this.#client.txn().if(isUnchanged).then(op.delete(this.key)).commit({ signal });
          this.#enter("withdrawn", cause);
        }
        if (!(error instanceof EtcdError) || !error.isOutcomeUnknown || signal.aborted) throw error;
        if (limits().deadlineMillis === 1) throw error;
        // A store without space fails at once, so pause between attempts.
        await sleep(this.#client.runtime.timers, backoff.next(), signal);
      }
    }
  }

  /** Whether a row is a predecessor's at another address, which serves until we are healthy. */
  #leavesInService(row: KeyValue): boolean {
    if (this.#failure === undefined || this.#leaseIds.has(row.lease)) return false;
    return parseRow(row)?.instance.address !== this.#instance.address;
  }

  #whyWithdrawn(): unknown {
    const { maintenance = this.#steering.nodeMaintenance } = this.#steering;
    return maintenance ? new Error(`It is in maintenance: ${maintenance.reason}`) : this.#failure;
  }

  /** @param cause - Why the row says that the instance is unavailable, if it does. */
  #written(createRevision: number, modRevision: number, cause: unknown): void {
    this.#token = createRevision;
    this.#writtenRevision = modRevision;
    this.#enter(cause === undefined ? "registered" : "withdrawn", cause);
  }

  /**
   * Waits for another process's row to disappear, if that process may be gone.
   *
   * For example, a rolling restart replaced host-1's process A by B, and then the store was
   * restored from a copy made before that. A's row is back, although A has ended. We notice that
   * because the row is older than the one we wrote in its place. The row expires with A's lease,
   * unless a running process renews it.
   * @throws InstanceConflictError if the row belongs to a running process.
   */
  async #outlast(row: KeyValue, signal: AbortSignal): Promise<void> {
    const conflict = new InstanceConflictError(this.key);
    if (row.lease === 0n || row.modRevision > this.#writtenRevision) throw conflict;
    this.#enter("registering", conflict);
    const { clock } = this.#client.runtime;
    const { grantedTtlSeconds } = await this.#client.lease.timeToLive(row.lease, { signal });
    // Twice its TTL, because a new leader gives every lease its full TTL again.
    const untilMillis = clock.monotonicMillis() + 2_000 * grantedTtlSeconds;
    do {
      await sleep(this.#client.runtime.timers, lookMillis, signal);
      const present = await this.#client.get(this.key, { signal });
      if (present?.modRevision !== row.modRevision) return;
    } while (clock.monotonicMillis() < untilMillis);
    throw conflict;
  }

  /** Runs the health check until the registration is closed. */
  async #watchHealth(): Promise<void> {
    if (this.#options.health === undefined) return;
    const over = AbortSignal.any([this.#closed.signal, this.#client.closed]);
    while (!over.aborted) {
      const limitMillis = this.#hasPassed ? Infinity : startingMillis;
      await sleep(this.#client.runtime.timers, Math.min(this.#intervalMillis, limitMillis), over);
      if (isAborted(over)) return;
      await this.check();
    }
  }

  #take(result: HealthResult, failure: unknown = new Error(result.output)): void {
    this.#failure = result.status === "critical" ? failure : undefined;
    this.#hasPassed ||= this.#failure === undefined;
    if (this.#check.add(result, this.#client.runtime.clock.wallMillis())) this.#isBehind = true;
  }

  get #intervalMillis(): number {
    return this.#options.healthIntervalMillis ?? ((this.#options.ttlSeconds ?? 15) * 1_000) / 3;
  }

  /** @returns Why the instance is not healthy; undefined if it is. */
  async #checkHealth(limitMillis: number): Promise<unknown> {
    const { health } = this.#options;
    const { timers } = this.#client.runtime;
    return (
      health && (await checkHealth(health, Math.min(this.#intervalMillis, limitMillis), timers))
    );
  }

  #displace(error: InstanceConflictError): void {
    this.#enter("displaced", error);
    this.#session?.detach();
    this.#lost.abort(error);
  }

  #enter(state: RegistrationState, cause: unknown): void {
    const why = state === "withdrawn" && this.isInMaintenance ? "maintenance" : "failure";
    const event = cause === undefined ? state : `${state} by ${why}`;
    if (this.#lastEvent === event || this.#state === "displaced" || this.#state === "closed")
      return;
    this.#lastEvent = event;
    this.#state = state;
    this.#options.onEvent?.({ state, cause });
  }
}

function resultOf(failure: unknown): HealthResult {
  if (failure === undefined) return { status: "passing", output: "The instance is healthy" };
  return { status: "critical", output: messageOf(failure) };
}

function isUnconfirmed(error: unknown): boolean {
  return error instanceof LeaseLostError && error.reason === "deadline";
}

function isLeaseGone(error: unknown): boolean {
  return error instanceof ServerError && error.code === "lease-not-found";
}
