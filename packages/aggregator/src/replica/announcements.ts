import { type Client, compare, type KeyValue, op } from "@quorate/client";
import { announcedPart } from "@quorate/placement/internal";
import type { Leadership } from "@quorate/recipes";
import type { Digest } from "../model/flush.ts";

/** The digest of a leader's last flush of one window length. Receivers may have that flush, but no later one. */
export interface Announcement extends Digest {
  /** The checksum of its totals after the flushes before that one; 0 if there is none. */
  readonly trail: number;
  /** Where that leader listens. */
  readonly url: string;
}

/**
 * The announcements of a shard set in the store, one key for each window length. The value has the leader's
 * fencing token, the end of the flush, the digest, the trail and the leader's URL:
 *
 * ```text
 * quorate-aggregator/shard-sets/0/announced/60000    0000000000000042 1800000000000 7719 310 52 8841 http://a1:7206
 * ```
 */
export class Announcements {
  readonly #client: Client;
  readonly #prefix: string;

  /** @param prefix - The prefix of the shard set's keys in the store. */
  constructor(client: Client, prefix: string) {
    this.#client = client;
    this.#prefix = `${prefix}${announcedPart}`;
  }

  /** Reads the announcement of each window length, with a linearizable read. */
  async read(
    signal: AbortSignal,
  ): Promise<{ readonly all: Map<number, Announcement>; readonly revision: number }> {
    const { kvs, revision } = await this.#client.range({ prefix: this.#prefix }, { signal });
    return { all: new Map(kvs.flatMap((kv) => this.#parse(kv))), revision };
  }

  /** Yields each announcement after `revision`, with its window length. */
  async *watch(
    revision: number,
    signal: AbortSignal,
  ): AsyncGenerator<readonly [number, Announcement]> {
    const options = { startRevision: revision + 1, signal };
    for await (const event of this.#client.watch({ prefix: this.#prefix }, options))
      if (event.type === "put") yield* this.#parse(event.kv);
  }

  /** @returns Whether this instance still leads; if not, nothing is written. */
  async write(
    leadership: Leadership,
    windowMillis: number,
    announcement: Announcement,
  ): Promise<boolean> {
    const { endMillis, totals, results, inputs, trail, url } = announcement;
    const key = `${this.#prefix}${windowMillis}`;
    const token = String(leadership.token).padStart(16, "0");
    const value = [token, endMillis, totals, results, inputs, trail, url].join(" ");
    // An abandoned attempt may reach the store after later ones. Values sort by token and end.
    const advance = this.#client
      .txn()
      .if(compare.value(key, ">", value))
      .else(op.put(key, value));
    const { succeeded } = await leadership
      .txn()
      .then(advance.nested())
      .commit({ signal: leadership.lost });
    return succeeded;
  }

  /** Gives nothing for a key that another program has written. */
  #parse(kv: KeyValue): readonly (readonly [number, Announcement])[] {
    const windowMillis = Number(kv.keyText().slice(this.#prefix.length));
    const [, end, ...fields] = /^\d+ (\d+) (\d+) (\d+) (-?\d+) (\d+) (.*)$/.exec(kv.text()) ?? [];
    if (end === undefined || !(windowMillis > 0)) return [];
    const [totals = 0, results = 0, inputs = 0, trail = 0] = fields.map(Number);
    return [
      [
        windowMillis,
        { endMillis: Number(end), totals, results, inputs, trail, url: fields[4] ?? "" },
      ],
    ];
  }
}
