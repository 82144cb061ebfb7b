/**
 * Finds out whether a receiver is also a sender. A Prometheus shows its `remote_write` URLs in its
 * configuration; if one of them is a URL at which this instance gets requests, there is a loop.
 * Waiting for a result to come back would be too late, since the first one already doubles a sum.
 */
import type { LayoutStatus, LoopStatus } from "@quorate/placement/internal";
import { type Clock, parseFields, sleep, type Timers, toFields } from "@quorate/platform";
import { parseStoragePolicy } from "@quorate/rules";
import { ReceiverConnection } from "./receiver-connection.ts";
import { type Receiver, shownName } from "./receiver.ts";

export interface LayoutOptions {
  readonly receivers: readonly Receiver[];
  readonly passesOriginals: boolean;
}

export interface LayoutDependencies {
  readonly clock: Clock;
  readonly timers: Timers;
  /** Called whenever {@link LayoutWatch.status} may have changed. */
  onChange(): void;
}

const writePath = /\/api\/v1\/write\/?$/;
const askAgainMillis = 60_000;
const maxHosts = 100;

/** Knows how an instance stands between its senders and receivers. */
export class LayoutWatch {
  readonly #options: LayoutOptions;
  readonly #dependencies: LayoutDependencies;
  readonly #closed = new AbortController();
  /** The path that a Prometheus has written to, by the `Host` header of its request. */
  readonly #pathsByHost = new Map<string, string>();
  /** The `remote_write` URLs of each receiver that has shown its configuration. */
  readonly #targets = new Map<Receiver, readonly URL[]>();

  constructor(options: LayoutOptions, dependencies: LayoutDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  get status(): LayoutStatus {
    const { receivers } = this.#options;
    const loops = receivers
      .filter((receiver) => this.#targets.get(receiver)?.some((url) => this.#isOwn(url)))
      .map((receiver) => this.#loopOf(receiver));
    return { loops };
  }

  /** Notes a request from a Prometheus. Receivers are not asked before the first one. */
  noteRequest(host: string, path: string): void {
    if (this.#pathsByHost.has(host) || this.#pathsByHost.size >= maxHosts) return;
    this.#pathsByHost.set(host, path);
    if (this.#pathsByHost.size > 1) this.#dependencies.onChange();
    else for (const receiver of this.#options.receivers) void this.#watch(receiver);
  }

  close(): void {
    this.#closed.abort();
  }

  #isOwn({ protocol, host, pathname }: URL): boolean {
    // Prometheus leaves a default port in the header if its configuration has it.
    const withPort = `${host}:${protocol === "https:" ? 443 : 80}`;
    return [...this.#pathsByHost].some(
      ([name, path]) => [host, withPort].includes(name.toLowerCase()) && pathname.endsWith(path),
    );
  }

  #loopOf(receiver: Receiver): LoopStatus {
    const { storagePolicies, originals = storagePolicies === undefined } = receiver;
    return {
      url: shownName(receiver),
      getsPassThrough: this.#options.passesOriginals && originals,
      windowsMillis: storagePolicies?.map((policy) =>
        Number(parseStoragePolicy(policy).windowNanos / 1_000_000n),
      ),
    };
  }

  /**
   * Reads a receiver's configuration every minute, until it turns out to have none. Never rejects.
   */
  async #watch(receiver: Receiver): Promise<void> {
    const url = new URL(receiver.url);
    if (!writePath.test(url.pathname)) return;
    url.pathname = url.pathname.replace(writePath, "/api/v1/status/config");
    const { clock, timers } = this.#dependencies;
    const { signal } = this.#closed;
    const connection = new ReceiverConnection({ ...receiver, url: url.href }, clock, timers);
    while (!signal.aborted) {
      // A receiver that is down is reported by its writer.
      const { status = 503, text = "" } = (await connection.get(signal).catch(() => {})) ?? {};
      if (status < 500 && status !== 429) {
        const targets = remoteWriteUrls(text);
        this.#targets.set(receiver, targets ?? []);
        this.#dependencies.onChange();
        // Other stores log each request for an unknown path as an error.
        if (targets === undefined) break;
      }
      await sleep(timers, askAgainMillis, signal);
    }
    connection.close();
  }
}

/**
 * Reads the `remote_write` URLs from Prometheus' `/api/v1/status/config`; undefined for any other
 * response. Prometheus prints its configuration in a fixed form, and parsing megabytes of YAML
 * would hold up samples.
 */
function remoteWriteUrls(body: string): readonly URL[] | undefined {
  const { yaml } = toFields(parseFields(body)["data"]);
  if (typeof yaml !== "string") return undefined;
  const section = yaml.split(/^(?=\w)/m).find((each) => each.startsWith("remote_write:")) ?? "";
  return [...section.matchAll(/^ *- url: (\S+)$/gm)].flatMap(([, url = ""]) =>
    URL.canParse(url) ? new URL(url) : [],
  );
}
