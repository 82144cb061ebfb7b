import { type Client, EtcdError } from "@quorate/client";
import { type Logger, parseFields, redactUrl } from "@quorate/platform";

export interface DuplicateIdsOptions {
  /** The prefix of the election's keys in etcd or Quorate. */
  readonly prefix: string;
  readonly id: string;
  /** The TTL of a candidate's lease: how long its key stays after the process has died. */
  readonly ttlSeconds: number;
}

/** Extra time for etcd or Quorate to delete a key whose lease has expired. */
const expiryMillis = 3_000;

/**
 * Finds other running instances with the same `--id` among the candidates of the election. They would
 * act as replicas, although a placement sees them as one instance.
 */
export class DuplicateIds {
  readonly #options: DuplicateIdsOptions;
  readonly #client: Client;
  readonly #logger: Logger;
  /** When each candidate with the same id was first seen, by its lease. */
  #seen: ReadonlyMap<bigint, number> = new Map();
  #urls: readonly string[] = [];

  constructor(options: DuplicateIdsOptions, client: Client, logger: Logger) {
    this.#options = options;
    this.#client = client;
    this.#logger = logger;
  }

  /** The URLs of the instances with the same id, without credentials, as of the last check. */
  get urls(): readonly string[] {
    return this.#urls;
  }

  /**
   * Reads the election's candidates again and updates `urls`. Does nothing if etcd or Quorate is
   * unavailable.
   *
   * @param lease - The lease of this instance's candidacy.
   */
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
        // An older key may be this instance's own from before a crash, so it counts only if it outlives
        // its TTL.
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
