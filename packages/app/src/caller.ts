/** A `fetch` that takes service names as hosts. */
import type { Client } from "@quorate/client";
import { within } from "@quorate/platform";
import {
  Catalog,
  CatalogError,
  hostPortOf,
  type Instance,
  NoInstanceError,
  Picker,
  type Service,
} from "@quorate/registry";
import { catalogParts } from "@quorate/registry/internal";
import type { AppMetrics } from "./metrics.ts";

/** How long the first request to a service waits for its instances. */
const lookUpMillis = 10_000;
/** The time that instances get to register with a recovered store. */
const graceMillis = 10_000;
/** The most instances that one request is sent to, since the request itself may be crashing them. */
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
const redirectStatuses = new Set([301, 302, 303, 307, 308]);
const maxRedirects = 20;

/** Balances requests over the instances in a catalog that holds only the services that are called. */
export class Caller implements Disposable {
  readonly #client: Client;
  readonly #metrics: AppMetrics;
  readonly #catalog: Catalog;
  readonly #pickers = new Map<string, Picker>();
  /** The last view of each service that had an available instance. */
  readonly #lastViews = new Map<string, Service>();
  readonly #closed = new AbortController();
  #replacedMillis = -Infinity;
  #starting: Promise<true> | undefined;
  #isStarted = false;

  constructor(client: Client, metrics: AppMetrics) {
    [this.#client, this.#metrics] = [client, metrics];
    this.#catalog = new Catalog(client, { isPartial: true });
    client.clusterChoice.listen((isReplaced) => {
      if (isReplaced) this.#replacedMillis = client.runtime.clock.monotonicMillis();
    }, this.#closed.signal);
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

  async fetch(
    input: string | URL | Request,
    init: RequestInit = {},
    redirects: number = 0,
  ): Promise<Response> {
    if (input instanceof Request) {
      const { url, method, headers, body, signal, redirect } = new Request(input, init);
      return await this.fetch(url, {
        ...init,
        method,
        headers,
        body,
        signal,
        redirect,
        duplex: "half",
      });
    }
    const url = new URL(input);
    const [service, part] = [url.hostname, catalogParts.service(url.hostname)];
    if (service === "")
      throw new TypeError(
        `Cannot fetch "${url.href}": expected a URL such as http://prices/items/7`,
      );
    // Acquiring the part on each request keeps it in the catalog.
    if (!this.#isStarted || !this.#catalog.has(part))
      await this.#lookUp(service, lookUpMillis, init.signal ?? undefined);
    else void this.#catalog.acquire(part);
    const isSafe = init.method === undefined || safeMethods.has(init.method.toUpperCase());
    if (isSafe || (init.redirect ?? "follow") !== "follow")
      return await this.#send(url, init, isSafe);
    // If fetch followed redirects itself, a refused connection would not prove that the request had no
    // effect.
    const response = await this.#send(url, { ...init, redirect: "manual" }, false);
    const location = redirectStatuses.has(response.status)
      ? response.headers.get("location")
      : null;
    if (location === null) return response;
    await response.body?.cancel();
    if (redirects >= maxRedirects)
      throw new TypeError(`Cannot fetch "${url.href}": too many redirects`);
    const next = new URL(location, response.url);
    const isSame = next.origin === new URL(response.url).origin;
    const rest = redirected(init, response.status, isSame);
    return await (isSame
      ? this.fetch(new URL(next.pathname + next.search, url), rest, redirects + 1)
      : fetch(next, rest));
  }

  /** Stops watching the catalog. Known instances can still be called. */
  [Symbol.dispose](): void {
    this.#closed.abort();
    this.#catalog.close();
  }

  /** A recovered store may lack all instances of a service until they have registered again. */
  #viewOf(service: string): Service {
    const view = this.#catalog.service(service);
    if (view.available.length > 0) {
      this.#lastViews.set(service, view);
      return view;
    }
    const sinceMillis = this.#client.runtime.clock.monotonicMillis() - this.#replacedMillis;
    return (sinceMillis < graceMillis ? this.#lastViews.get(service) : undefined) ?? view;
  }

  #createPicker(service: string): Picker {
    const catalog = this.#catalog;
    const source = {
      service: (name: string) => this.#viewOf(name),
      get ageMillis() {
        return catalog.ageMillis;
      },
    };
    return new Picker(source, service, { clock: this.#client.runtime.clock });
  }

  async #lookUp(
    service: string,
    waitMillis: number,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const [catalog, part] = [this.#catalog, catalogParts.service(service)];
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

  async #send(url: URL, init: RequestInit, isSafe: boolean): Promise<Response> {
    const service = url.hostname;
    const picker = this.#pickers.get(service) ?? this.#createPicker(service);
    let instance: Instance | undefined = picker.pick();
    this.#pickers.set(service, picker);
    const tried = new Set<Instance>();
    for (let sent = 0; ;) {
      const host = hostPortOf(url.port === "" ? instance : withPort(instance, Number(url.port)));
      try {
        const response = await fetch(`${url.protocol}//${host}${url.pathname}${url.search}`, init);
        picker.reportSuccess(instance);
        this.#metrics.add("quorate_client_requests_total", { service, outcome: "response" });
        return response;
      } catch (error) {
        const { name, message, cause }: Partial<Error> = Object(error);
        const isNetwork = message === "fetch failed";
        if (!isNetwork && name !== "TimeoutError") throw error;
        picker.reportFailure(instance);
        this.#metrics.add("quorate_client_requests_total", { service, outcome: "failure" });
        const mayRepeat = isUnsent(cause) || (isSafe && ++sent < maxSent);
        const isStream = Symbol.asyncIterator in Object(init.body);
        instance =
          isNetwork && mayRepeat && !isStream
            ? this.#pickOther(picker, service, tried.add(instance))
            : undefined;
        if (instance === undefined) throw error;
      }
    }
  }

  #pickOther(picker: Picker, service: string, tried: ReadonlySet<Instance>): Instance | undefined {
    const { available } = this.#viewOf(service);
    const picked = available.length === 0 ? undefined : picker.pick();
    return picked !== undefined && !tried.has(picked)
      ? picked
      : available.find((each) => !tried.has(each));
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

/** The request that follows a redirect, as in the Fetch standard's "HTTP-redirect fetch". */
function redirected(init: RequestInit, status: number, isSameOrigin: boolean): RequestInit {
  const headers = new Headers(init.headers);
  const becomesGet = status === 303 || (status < 303 && init.method?.toUpperCase() === "POST");
  const bodyHeaders = ["encoding", "language", "length", "location", "type"].map(
    (name) => `content-${name}`,
  );
  const credentials = ["authorization", "cookie", "proxy-authorization"];
  for (const name of [...(becomesGet ? bodyHeaders : []), ...(isSameOrigin ? [] : credentials)])
    headers.delete(name);
  return { ...init, headers, ...(becomesGet && { method: "GET", body: null }) };
}
