import { type Client, EtcdError } from "@quorate/client";
import { type Logger, parseFields, redactUrl } from "@quorate/platform";

/** Options of {@link DuplicateIds}. */
export interface DuplicateIdsOptions {
  /** Begins the keys of the candidates. */
  readonly prefix: string;
  readonly id: string;
  /** How long the key of a process outlasts it. */
  readonly ttlSeconds: number;
}

/** Time for the store to remove an expired key. */
const expiryMillis = 3_000;

/**
 * Finds other running instances with the id of this one among the candidates of its election. They
 * would count as replicas, though a placement takes them for one instance.
 */
export class DuplicateIds {
  readonly #options: DuplicateIdsOptions;
  readonly #client: Client;
  readonly #logger: Logger;
  /** When each one was first seen, by its lease. */
  #seen: ReadonlyMap<bigint, number> = new Map();
  #urls: readonly string[] = [];

  constructor(options: DuplicateIdsOptions, client: Client, logger: Logger) {
    this.#options = options;
    this.#client = client;
    this.#logger = logger;
  }

  /** Where they listen, without secrets, as of the last look. */
  get urls(): readonly string[] {
    return this.#urls;
  }

  /** Looks again, unless the store is away. @param lease - That of our own candidacy. */
  async look(lease: bigint, signal: AbortSignal): Promise<void> {
    const { prefix, id, ttlSeconds } = this.#options;
    const found = await this.#client.range({ prefix }, { signal }).catch((error: unknown) => {
      if (error instanceof EtcdError) return undefined;
      throw error;
    });
    const own = found?.kvs.find((kv) => kv.lease === lease);
    if (found === undefined || own === undefined) return;
    const nowMillis = this.#client.runtime.clock.monotonicMillis();
    const others = found.kvs.filter((kv) => kv !== own && parseFields(kv.text())["id"] === id);
    this.#seen = new Map(others.map((kv) => [kv.lease, this.#seen.get(kv.lease) ?? nowMillis]));
    const urls = others
      .filter((kv) => {
        // An older key may be that of this instance before a crash.
        const seenMillis = nowMillis - (this.#seen.get(kv.lease) ?? nowMillis);
        return (
          kv.createRevision > own.createRevision || seenMillis > ttlSeconds * 1_000 + expiryMillis
        );
      })
      .map((kv) => redactUrl(String(parseFields(kv.text())["url"])));
    for (const url of urls.filter((each) => !this.#urls.includes(each))) {
      this.#logger.error("Another instance runs with the same id; give each its own --id", {
        id,
        url,
      });
    }
    this.#urls = urls;
  }
}
