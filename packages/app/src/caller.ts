/** A `fetch` that takes service names as hosts. */
import type { Client } from "@quorate/client";
import { codeOf, within } from "@quorate/platform";
import {
  Catalog,
  CatalogError,
  catalogParts,
  hasTags,
  hostPortOf,
  type Instance,
  NoInstanceError,
  Picker,
} from "@quorate/registry";
import type { AppMetrics } from "./metrics.ts";
import { hasStream, isOwnFault, optionsOf, redirected, targetOf } from "./requests.ts";

/** The options of the global `fetch`, and which instances may get the request. */
export interface FetchOptions extends RequestInit {
  /** The tags that an instance must all have. @default none */
  readonly tags?: readonly string[];
}

/** The instances of one service that have certain tags. */
interface Pool {
  readonly picker: Picker;
  /** How long the last response took. */
  responseMillis: number;
}

/** How long the first request to a service waits for its instances. */
const lookUpMillis = 10_000;
/** The most times that one request is sent, since the request itself may be crashing instances. */
const maxSent = 3;
const safeMethods = new Set(["GET", "HEAD", "OPTIONS"]);
/** The errors which mean that no connection was established, so that nothing was sent. */
const unsentCodes = new Set([
  "ECONNREFUSED",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "ENOTFOUND",
  "EAI_AGAIN",
  "UND_ERR_CONNECT_TIMEOUT",
]);
const closedCodes = new Set(["UND_ERR_SOCKET", "ECONNRESET", "EPIPE"]);
/** The statuses with which an instance, or a proxy before it, says that it cannot serve. */
const failingStatuses = new Set([502, 503, 504]);

/**
 * Balances requests over the instances in a catalog that holds only the services that are called.
 */
export class Caller implements Disposable {
  readonly #client: Client;
  readonly #metrics: AppMetrics;
  readonly #catalog: Catalog;
  readonly #zone: string | undefined;
  readonly #pools = new Map<string, Pool>();
  /** How many responses each instance has sent, less its requests that were given up late. */
  readonly #balances = new WeakMap<Instance, number>();
  #starting: Promise<true> | undefined;
  #isStarted = false;

  /** @param zone - The zone whose instances are preferred. */
  constructor(client: Client, metrics: AppMetrics, zone: string | undefined) {
    this.#client = client;
    this.#metrics = metrics;
    this.#zone = zone;
    this.#catalog = new Catalog(client, { isPartial: true });
  }

  /** Waits until the instances that have registered so far can be called, or the time is up. */
  async sync(waitMillis: number): Promise<void> {
    if (this.#isStarted) await this.#catalog.sync(waitMillis).catch(() => undefined);
  }

  /** Keeps watching a service from now on, whether or not it is called. */
  async keep(service: string, waitMillis: number, signal: AbortSignal | undefined): Promise<void> {
    this.#catalog.keep(catalogParts.service(service));
    await this.#lookUp(service, waitMillis, signal);
  }

  /**
   * Follows redirects itself. Otherwise a refused connection would not prove that the request had
   * no effect, nor which address has failed.
   */
  async fetch(input: string | URL | Request, given: FetchOptions): Promise<Response> {
    const { tags = [] } = given;
    if (!Array.isArray(tags) || tags.some((tag) => typeof tag !== "string"))
      throw new TypeError('Cannot fetch: expected tags to be a list such as ["primary"]');
    const isRequest = input instanceof Request || given instanceof Request;
    let [url, init] = isRequest ? await optionsOf(input, given) : [new URL(input), given];
    const service = url.hostname;
    const part = catalogParts.service(url.hostname);
    if (service === "" || url.username + url.password !== "")
      throw new TypeError(
        `Cannot fetch "${url.protocol}//${url.host}${url.pathname}": expected a URL such as http://prices/items/7, without credentials`,
      );
    // Acquiring the part on each request keeps it in the catalog.
    if (!this.#isStarted || !this.#catalog.has(part))
      await this.#lookUp(service, lookUpMillis, init.signal ?? undefined);
    else void this.#catalog.acquire(part);
    for (let redirects = 0, isOfService = true; ; redirects += 1) {
      // A hash of the result would be checked against a redirect.
      const once: RequestInit = init.integrity ? init : { ...init, redirect: "manual" };
      const response: Response = await (isOfService
        ? this.#send(url, once, tags)
        : fetch(url, once));
      const target = targetOf(response, init, redirects);
      if (target === undefined)
        return redirects === 0
          ? response
          : Object.defineProperty(response, "redirected", { value: true });
      const isSame: boolean =
        target.origin === new URL(response.url).origin || target.origin === url.origin;
      init = redirected(init, response.status, isSame);
      isOfService &&= isSame;
      url = isOfService ? new URL(`${url.origin}${target.pathname}${target.search}`) : target;
    }
  }

  /** Stops watching the catalog. Known instances can still be called. */
  [Symbol.dispose](): void {
    this.#catalog.close();
  }

  async #lookUp(
    service: string,
    waitMillis: number,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const catalog = this.#catalog;
    const part = catalogParts.service(service);
    const release = catalog.keep(part);
    this.#starting ??= catalog.start().then(
      () => {
        this.#metrics.follow("quorate_client_catalog_age_seconds", () => catalog.ageMillis / 1_000);
        return (this.#isStarted = true);
      },
      (error: unknown) => {
        this.#starting = undefined;
        throw error;
      },
    );
    try {
      const loaded = this.#starting.then(() => catalog.acquire(part)).then(() => true);
      if (await within(this.#client.runtime.timers, waitMillis, loaded, signal)) return;
    } catch (error) {
      if (!(error instanceof CatalogError)) throw error;
    } finally {
      release();
    }
    signal?.throwIfAborted();
    throw new NoInstanceError(
      { ageMillis: Infinity, service: catalog.service.bind(catalog) },
      service,
      [],
    );
  }

  async #send(url: URL, init: RequestInit, tags: readonly string[]): Promise<Response> {
    const { clock } = this.#client.runtime;
    const service = url.hostname;
    const key = [service, ...tags].join("\0");
    const pool = this.#pools.get(key) ?? {
      picker: new Picker(this.#catalog, service, { clock, tags, zone: this.#zone }),
      responseMillis: 0,
    };
    const { picker } = pool;
    let instance = picker.pick();
    this.#pools.set(key, pool);
    const tried = new Set<string>();
    for (let sent = 0; ;) {
      const host = hostPortOf(url.port === "" ? instance : withPort(instance, Number(url.port)));
      init.signal?.throwIfAborted();
      const sentMillis = clock.monotonicMillis();
      const balanceBefore = this.#balanceOf(instance);
      try {
        const response = await fetch(`${url.protocol}//${host}${url.pathname}${url.search}`, init);
        pool.responseMillis = clock.monotonicMillis() - sentMillis;
        this.#balances.set(instance, this.#balanceOf(instance) + 1);
        if (failingStatuses.has(response.status)) picker.reportFailure(instance);
        else picker.reportSuccess(instance);
        this.#metrics.add("quorate_client_requests_total", { service, outcome: "response" });
        return response;
      } catch (error) {
        const { name, message, cause }: Partial<Error> = Object(error);
        const isNetwork = message === "fetch failed" && !isOwnFault(init, cause);
        const isTimeout = name === "TimeoutError" || codeOf(cause) === "UND_ERR_HEADERS_TIMEOUT";
        // ky and axios abort a request that takes too long, without a TimeoutError as the reason.
        const isOverdue = clock.monotonicMillis() - sentMillis > 2 * pool.responseMillis;
        const isGivenUp = init.signal?.aborted === true && isOverdue;
        // If the instance has responded to most other requests meanwhile, a user may have lost
        // patience.
        const isSilent = this.#balanceOf(instance) <= balanceBefore;
        if (isGivenUp) this.#balances.set(instance, this.#balanceOf(instance) - 1);
        const isAtFault = isTimeout || (isGivenUp ? isSilent : isNetwork);
        if (isAtFault) picker.reportFailure(instance);
        if (isAtFault)
          this.#metrics.add("quorate_client_requests_total", { service, outcome: "failure" });
        if (!isNetwork || hasStream(init)) throw error;
        const other = this.#pickOther(picker, service, tags, tried.add(hostPortOf(instance)));
        const isSafe = safeMethods.has(init.method?.toUpperCase() ?? "GET");
        // A connection that was closed may have been that of one worker among several on the same
        // port.
        const mayStay = other === undefined && closedCodes.has(String(codeOf(cause)));
        if (
          isUnsent(cause)
            ? other === undefined
            : !isSafe || ++sent >= maxSent || (other === undefined && !mayStay)
        )
          throw error;
        instance = other ?? instance;
      }
    }
  }

  #balanceOf(instance: Instance): number {
    return this.#balances.get(instance) ?? 0;
  }

  /** An instance at an address that has not been tried. */
  #pickOther(
    picker: Picker,
    service: string,
    tags: readonly string[],
    tried: ReadonlySet<string>,
  ): Instance | undefined {
    const isUntried = (each: Instance): boolean =>
      hasTags(each, tags) && !tried.has(hostPortOf(each));
    const any = this.#catalog.service(service).available.find(isUntried);
    const picked = any && picker.pick();
    return picked !== undefined && isUntried(picked) ? picked : any;
  }
}

/** EHOSTUNREACH can also end a connection that was established. */
function isUnsent(cause: unknown): boolean {
  // Under Jest, Node's errors are not instances of the test's Error class.
  const { code = "", syscall = "connect" }: { code?: string; syscall?: string } = Object(cause);
  return unsentCodes.has(code) && (syscall === "connect" || syscall === "getaddrinfo");
}

function withPort(instance: Instance, port: number): Instance {
  return { ...instance, definition: { ...instance.definition, port } };
}
