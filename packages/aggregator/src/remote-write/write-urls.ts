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

/** Senders choose the `Host` header, so one process notes only so many, of a host name's length. */
const maxUrls = 100;
const maxHostLength = 260;
const retryMillis = 10_000;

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

  /** Notes the `Host` header and the path of a request from a Prometheus. */
  note(host: string, path: string): void {
    const url = host.toLowerCase() + path;
    if (this.#known.has(url) || this.#noted >= maxUrls || host.length > maxHostLength) return;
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

  /** Whether this is one of the URLs. A proxy may have removed the start of its path. */
  has({ protocol, host, pathname }: URL): boolean {
    // Prometheus leaves a default port in the header if its configuration has it.
    const hosts = [host, `${host}:${protocol === "https:" ? 443 : 80}`];
    return [...this.#known].some((url) => {
      const slash = url.indexOf("/");
      return hosts.includes(url.slice(0, slash)) && pathname.endsWith(url.slice(slash));
    });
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
