import { once } from "node:events";
import { isIPv6 } from "node:net";
import { hostname } from "node:os";
import {
  callOptionNames,
  type CallOptions,
  checkOptions,
  type Client,
  explainRefusal,
  InvalidOptionsError,
  tlsFailureOf,
  TransportError,
} from "@quorate/client";
import { Deadline, type Logger, messageOf, within } from "@quorate/platform";
import { type Registration, type RegistrationEvent, Registry } from "@quorate/recipes";
import { firstAddress, stopMillisOf } from "@quorate/registry";
import { Matcher, type MatcherOptions } from "@quorate/rule-store";
import { Caller, type FetchOptions } from "./caller.ts";
import { Listener, NotListeningError } from "./listener.ts";
import { AppMetrics } from "./metrics.ts";
import {
  addressOf,
  checkJoinOptions,
  connectBy,
  type JoinOptions,
  loggerOf,
  readEnvironment,
  type ServiceServer,
} from "./options.ts";
import { type LeadOptions, type LockOptions, Owners, type Work } from "./owners.ts";
import { closeServer, endKeepAlive, isWorker } from "./server.ts";

/**
 * Options of {@link App.close}. Its `deadlineMillis` is 25,000 by default, and less under Docker and
 * PM2, which kill a process sooner than Kubernetes does.
 */
export interface CloseOptions extends CallOptions {
  /**
   * How long the instance goes on serving after it has deregistered.
   * @default until the calls have ceased: from 1 to 18 seconds
   */
  readonly drainMillis?: number;
  /**
   * The server to drain, if it did not exist yet when `join` was called. @default that of `join`
   */
  readonly server?: ServiceServer;
}

const processName = `${hostname()}:${process.pid}`;
const defaultMillis = 10_000;
/** The part of the time to stop that `close` may take. The program needs the rest. */
const ownShare = 5 / 6;
/** The time that requests and the work under locks get after the drain. */
const endMillis = 9_000;
const maxDrainMillis = 3_600_000;

/**
 * Connects to the store with the settings of the environment, and registers the service if there is
 * one.
 *
 * @throws InvalidOptionsError; the store's error if it refuses the client, or is not reached within
 *   the deadline.
 * @example
 * ```ts
 * import { join } from "quorate-client";
 *
 * await using app = await join({ service: "cart", port: 8080, endpoints: "127.0.0.1:2379" });
 * await app.withLock("invoices", ({ token }) => console.log("billing with token", token));
 * ```
 */
export async function join(options: JoinOptions = {}): Promise<App> {
  checkJoinOptions(options);
  const logger = loggerOf(options);
  return await App.open(options.client ?? connectBy(options, logger), options, logger);
}

/** A program that has joined a cluster. {@link join} creates it, and a process needs only one. */
export class App implements AsyncDisposable {
  /** The client, for keys and for the recipes. */
  readonly client: Client;
  readonly #options: JoinOptions;
  readonly #logger: Logger;
  readonly #metrics: AppMetrics;
  readonly #owners: Owners;
  readonly #caller: Caller;
  readonly #matchers = new Set<Matcher>();
  #registration: Registration | undefined;
  #listener: Listener | undefined;
  #hasWarned = false;
  #closing: Promise<void> | undefined;

  private constructor(client: Client, options: JoinOptions, logger: Logger) {
    this.client = client;
    this.#options = options;
    this.#logger = logger;
    this.#metrics = new AppMetrics(options.metrics);
    this.#owners = new Owners(client, options.ttlSeconds ?? 10, logger, this.#metrics);
    this.#caller = new Caller(client, this.#metrics, options.zone);
  }

  /** @internal */
  static async open(client: Client, options: JoinOptions, logger: Logger): Promise<App> {
    const app = new App(client, options, logger);
    try {
      await app.#open();
      return app;
    } catch (error) {
      app.#disconnect();
      throw error;
    }
  }

  /** The registration of the service; undefined if there is no service. */
  get registration(): Registration | undefined {
    return this.#registration;
  }

  /**
   * Works like the global `fetch`, with the name of a service as the host, and balances over its
   * healthy instances.
   *
   * If an instance fails, the request is retried on another: always if no connection was
   * established, and otherwise only for GET, HEAD and OPTIONS. The function can be passed around
   * without `bind`.
   * @throws NoInstanceError if the service has no available instance; what `fetch` throws.
   */
  readonly fetch = (input: string | URL | Request, init?: FetchOptions): Promise<Response> =>
    this.#caller.fetch(input, init ?? {});

  /**
   * Acquires a lock, waiting through store outages, then runs the work and releases the lock. Not
   * re-entrant.
   *
   * @param options - `deadlineMillis` limits only the wait; `signal` also aborts the signal of the
   *   work. `ifFree` gives up if the lock is taken. `atLeastSeconds` also keeps it taken after
   *   short work, so that a job that every replica schedules runs once.
   * @returns The result of the work.
   * @throws What the work throws; OwnershipLostError if the lock was lost before the work ended;
   *   WaitCancelledError, whose `holder` says who had the lock, and is undefined if the store did
   *   not respond.
   */
  withLock<Result>(name: string, work: Work<Result>, options: LockOptions = {}): Promise<Result> {
    const { service, id } = this.#registration?.instance ?? {};
    const holder = service === undefined ? processName : `${service}/${id}`;
    return this.#owners.withLock(name, work, options, holder);
  }

  /**
   * Campaigns, runs the work when elected, and campaigns again after every loss, once the work has
   * ended.
   *
   * The application remains the leader when the work returns. If the work throws, the error is
   * logged and another candidate may lead.
   * @returns A promise that resolves when the application closes, or the signal aborts.
   * @throws An error of the first campaign that a retry cannot fix, such as a missing permission.
   */
  lead(name: string, work: Work<unknown>, options: LeadOptions = {}): Promise<void> {
    const value = options.value ?? this.#registration?.instance.id ?? processName;
    return this.#owners.lead(name, work, { ...options, value });
  }

  /**
   * Follows the metric rules until the application closes.
   * @returns The matcher, once it has read them.
   */
  async followRules(options: MatcherOptions = {}): Promise<Matcher> {
    const matcher = new Matcher(this.client, options);
    this.#matchers.add(matcher);
    try {
      await matcher.ready;
      return matcher;
    } catch (error) {
      this.#matchers.delete(matcher);
      matcher.close();
      throw error;
    }
  }

  /**
   * Deregisters and resigns, serves until callers have noticed, closes the server, stops the work
   * under locks, and disconnects. It returns within the deadline even without a store; any
   * remaining keys then expire with their TTL. Idempotent.
   */
  async close(options: CloseOptions = {}): Promise<void> {
    checkOptions("close", options, { ...callOptionNames, server: true, drainMillis: true });
    const { drainMillis = 0 } = options;
    if (!(Number.isFinite(drainMillis) && drainMillis >= 0 && drainMillis <= maxDrainMillis))
      throw new InvalidOptionsError([`drainMillis: expected a number from 0 to ${maxDrainMillis}`]);
    await (this.#closing ??= this.#close(options));
  }

  /** Calls {@link App.close}. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #open(): Promise<void> {
    const { service, calls = [], deadlineMillis = defaultMillis, signal } = this.#options;
    const { clock } = this.client.runtime;
    const untilMillis = clock.monotonicMillis() + deadlineMillis;
    const left = () => ({
      deadlineMillis: Math.max(1, untilMillis - clock.monotonicMillis()),
      ...(signal && { signal }),
    });
    // Wrong settings must fail here, and not at the first lock. The key need not be readable.
    await this.client.get("/", left()).catch((error: unknown) => {
      if (Reflect.get(Object(error), "code") === "permission-denied") return;
      const flag = service === undefined ? [] : ["--register", service];
      if (error instanceof TransportError && error.isTransient) throw explainFailure(error);
      throw explainRefusal(error, this.client, {
        doing: "join",
        access: "read",
        prefixes: [],
        flag,
      });
    });
    await Promise.all(calls.map((name) => this.#caller.keep(name, left().deadlineMillis, signal)));
    if (service === undefined) return;
    const { id, tags = [], metadata = {}, zone, ttlSeconds = 10 } = this.#options;
    const { host, port } = await this.#addressOf(left());
    const address = `${isIPv6(host) ? `[${host}]` : host}:${port}`;
    const listener = (this.#listener = new Listener(this.client.runtime, {
      ...this.#options,
      host,
      port,
    }));
    const instance = {
      service,
      id:
        id ??
        `${address.replaceAll(/[^\w.:-]/g, "")}${(await isWorker()) ? `-${process.pid}` : ""}`,
      address,
      tags,
      ...(this.#options.weight !== undefined && { weight: this.#options.weight }),
      metadata: zone === undefined ? metadata : { ...metadata, zone },
    };
    const onEvent = (event: RegistrationEvent): void => this.#report(service, event);
    const health = (checked: AbortSignal): Promise<void> => listener.check(checked);
    const options = { ...left(), ttlSeconds, onEvent, health };
    this.#registration = await new Registry(this.client).register(instance, options);
    const checkNow = (): void => {
      if (this.#closing === undefined) void this.#registration?.check();
    };
    this.#options.server?.on("close", checkNow).on("listening", checkNow);
    if (calls.includes(service)) await this.#caller.sync(left().deadlineMillis);
  }

  async #addressOf({
    deadlineMillis,
    signal,
  }: CallOptions & { deadlineMillis: number }): Promise<{ host: string; port: number }> {
    const { server } = this.#options;
    if (server?.listening === false)
      await within(this.client.runtime.timers, deadlineMillis, once(server, "listening"), signal);
    const bound = server?.address();
    const { address = "::", port: own } = typeof bound === "string" ? {} : (bound ?? {});
    const port = this.#options.port ?? own;
    if (port === undefined)
      throw new InvalidOptionsError(["server: expected one that listens on a port"]);
    const host = addressOf(this.#options) ?? (/^[0.:]+$/.test(address) ? firstAddress() : address);
    if (!isIPv6(host) && !/^[\w.-]+$/.test(host))
      throw new InvalidOptionsError([
        `address: found ${JSON.stringify(host)}, expected a host without a port`,
      ]);
    return { host, port };
  }

  #report(service: string, { state, cause }: RegistrationEvent): void {
    this.#metrics.set("quorate_client_registered", { service }, Number(state === "registered"));
    // A framework such as NestJS joins first, and listens later.
    if (cause instanceof NotListeningError && this.#registration === undefined) return;
    if (cause !== undefined) {
      this.#hasWarned = true;
      const fields = { service, state, reason: messageOf(cause) };
      this.#logger.warn("The instance is not registered", fields);
    } else if (state === "registered" && this.#hasWarned)
      this.#logger.warn("The instance is registered now", { service });
  }

  /**
   * Each call to the store may use a quarter of the deadline. Of the time that is left after the drain,
   * requests may use three quarters, and the work under locks has the rest.
   */
  async #close(options: CloseOptions): Promise<void> {
    const { drainMillis, signal, server = this.#options.server } = options;
    const { runtime } = this.client;
    const stopMillis = options.deadlineMillis ?? stopMillisOf(readEnvironment());
    const {
      deadlineMillis = drainMillis === undefined ? ownShare * stopMillis : drainMillis + endMillis,
    } = options;
    const untilMillis = runtime.clock.monotonicMillis() + deadlineMillis;
    using deadlines = new DisposableStack();
    const after = (millis: number): AbortSignal => {
      const own = deadlines.use(new Deadline(runtime.timers, millis)).signal;
      return signal === undefined ? own : AbortSignal.any([own, signal]);
    };
    const storeMillis = (options.deadlineMillis ?? Math.min(deadlineMillis, endMillis)) / 4;
    const limits = { deadlineMillis: storeMillis, signal: after(deadlineMillis) };
    this.#owners.resign();
    if (server !== undefined) endKeepAlive(server);
    await this.#listener?.drain({
      leave: async () => await this.#registration?.close(limits),
      stopMillis,
      fixedMillis: drainMillis,
      signal: after(deadlineMillis - storeMillis),
    });
    const leftMillis = Math.min(
      Math.max(1, untilMillis - runtime.clock.monotonicMillis()),
      options.deadlineMillis ?? endMillis,
    );
    const over = after(leftMillis);
    const cutOff = after(0.75 * leftMillis);
    if (
      server !== undefined &&
      !(await closeServer(server, runtime.timers, leftMillis / 2, cutOff))
    )
      this.#logger.warn("Requests have not finished in time, and are cut off");
    await this.#owners.close({ ...limits, signal: over });
    this.#disconnect();
  }

  #disconnect(): void {
    this.#caller[Symbol.dispose]();
    for (const matcher of this.#matchers) matcher.close();
    if (this.#options.client === undefined) this.client.close();
  }
}

/** Names the settings that decide where and how the client connects. */
function explainFailure(error: TransportError): TransportError {
  const tls = tlsFailureOf(error);
  const names = tls === undefined || tls === "no-tls" ? "_ENDPOINTS" : "_CACERT, _CERT and _KEY";
  const reason = error.message.replace(/^\S+ failed: /, "");
  const message = `Cannot join: ${reason}. Check QUORATE_APP_PROFILE, or QUORATE_APP${names}.`;
  return new TransportError(error.code, message, error, error);
}
