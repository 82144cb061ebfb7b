import { compare, op, type Client, type KeyValue } from "@quorate/client";
import type { Leadership } from "@quorate/recipes";
import { sentPart } from "@quorate/placement";

/** A receiver's progress with windows of one length: `60000/http://10.0.0.7:9090/api/v1/write`. */
export type ProgressId = string;

/** @param receiver - Its name, the same for all replicas. */
export function progressId(windowMillis: number, receiver: string): ProgressId {
  return `${windowMillis}/${receiver}`;
}

/**
 * Up to which window the results of a shard set have arrived, in the store: a key for each length of
 * windows and each receiver, with the end of the last one.
 *
 * ```text
 * quorate-aggregator/shard-sets/0/sent/60000/http://10.0.0.7:9090/api/v1/write    1800000000000
 * ```
 *
 * Only the leader writes, and the store checks that it still leads. So the end never goes back, and
 * a leader that was suspended learns that it is none before it goes on.
 */
export class Progress {
  readonly #client: Client;
  readonly #prefix: string;

  /** @param prefix - Begins the keys of the shard set. */
  constructor(client: Client, prefix: string) {
    this.#client = client;
    this.#prefix = `${prefix}${sentPart}`;
  }

  /** The last ends, as of now or later. */
  async read(signal: AbortSignal): Promise<{
    readonly ends: ReadonlyMap<ProgressId, number>;
    readonly revision: number;
  }> {
    const { kvs, revision } = await this.#client.range({ prefix: this.#prefix }, { signal });
    return { ends: new Map(kvs.map((kv) => this.#endOf(kv))), revision };
  }

  /** Follows the leader: each new end. */
  async *watch(
    revision: number,
    signal: AbortSignal,
  ): AsyncGenerator<ReadonlyMap<ProgressId, number>> {
    const options = { startRevision: revision + 1, signal };
    for await (const event of this.#client.watch({ prefix: this.#prefix }, options))
      if (event.type === "put") yield new Map([this.#endOf(event.kv)]);
  }

  /** @returns Whether we still lead. If not, nothing is written. */
  async write(
    leadership: Leadership,
    id: ProgressId,
    endMillis: number,
    signal: AbortSignal,
  ): Promise<boolean> {
    const key = `${this.#prefix}${id}`;
    const end = String(endMillis);
    // An attempt that was given up may arrive after later ones. All ends have 13 digits.
    const advance = this.#client
      .txn()
      .if(compare.value(key, ">", end))
      .else(op.put(key, end));
    const { succeeded } = await leadership.txn().then(advance.nested()).commit({ signal });
    return succeeded;
  }

  #endOf(kv: KeyValue): readonly [ProgressId, number] {
    return [kv.keyText().slice(this.#prefix.length), Number(kv.text())];
  }
}
