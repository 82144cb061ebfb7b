/**
 * The URLs to which Prometheus servers write. Only the router or replica that gets a request sees
 * its URL, but the leader needs it, also right after a restart. So they are kept in the store:
 *
 * ```text
 * quorate-aggregator/write-urls/metrics.example.com:7206/api/v1/write
 * ```
 */
import { type Client, Mirror } from "@quorate/client";
import { sleep } from "@quorate/platform";

/** Senders choose the `Host` header, so one process notes only so many. */
const maxUrls = 100;
const retryMillis = 10_000;

/**
 * Whether requests to a URL of a Prometheus' configuration arrive with this host and path. A proxy
 * may have removed the start of the path.
 */
export function arrivesAs({ protocol, host, pathname }: URL, url: string): boolean {
  // Prometheus leaves a default port in the header if its configuration has it.
  const hosts = [host, `${host}:${protocol === "https:" ? 443 : 80}`];
  const slash = url.indexOf("/");
  return hosts.includes(url.slice(0, slash)) && pathname.endsWith(url.slice(slash));
}

export class WriteUrls {
  readonly #client: Client;
  readonly #prefix: string;
  readonly #signal: AbortSignal;
  /** Each is a host and a path, without a scheme. */
  readonly #known = new Set<string>();
  #noted = 0;
  #onNew: (() => void) | undefined;

  /** @param prefix - That of all the aggregators' keys. @param signal - Ends all background work. */
  constructor(client: Client, prefix: string, signal: AbortSignal) {
    this.#client = client;
    this.#prefix = `${prefix}write-urls/`;
    this.#signal = signal;
  }

  /** Notes the host, in lower case, and the path of a request from a Prometheus. */
  note(url: string): void {
    if (this.#known.has(url) || this.#noted >= maxUrls) return;
    this.#noted += 1;
    this.#add([url]);
    void this.#store(url);
  }

  /** Follows what all processes note, and calls `onNew` whenever there are further URLs. */
  follow(onNew: () => void): void {
    this.#onNew = onNew;
    const prefix = this.#prefix;
    const options = { parse: () => true, verifyMillis: Infinity, signal: this.#signal };
    const mirror = new Mirror(this.#client, { prefix }, options);
    mirror.start({
      onUpdate: () => this.#add([...mirror.rows.keys()].map((key) => key.slice(prefix.length))),
      // The mirror goes on, and the watch of the rules reports a store that fails.
      onError: () => undefined,
    });
  }

  /** Whether this is one of the URLs. */
  has(configured: URL): boolean {
    return [...this.#known].some((url) => arrivesAs(configured, url));
  }

  #add(urls: readonly string[]): void {
    const { size } = this.#known;
    for (const url of urls) this.#known.add(url);
    if (this.#known.size > size) this.#onNew?.();
  }

  /** Never rejects. */
  async #store(url: string): Promise<void> {
    const signal = this.#signal;
    const put = (): Promise<unknown> => this.#client.put(this.#prefix + url, "", { signal });
    do {
      if ((await put().catch(() => undefined)) !== undefined) return;
    } while (await sleep(this.#client.runtime.timers, retryMillis, signal));
  }
}
