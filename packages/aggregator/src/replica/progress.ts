import { compare, op, type Client, type KeyValue } from "@quorate/client";
import type { Leadership } from "@quorate/recipes";
import { sentPart } from "@quorate/placement";

/** Names one receiver's progress for one window length: `60000/http://10.0.0.7:9090/api/v1/write`. */
export type ProgressId = string;

/** @param receiver - The receiver's name, which is the same on all replicas. */
export function progressId(windowMillis: number, receiver: string): ProgressId {
  return `${windowMillis}/${receiver}`;
}

/**
 * Records in the store (etcd or Quorate) how far a shard set has sent its results. There is a key for
 * each window length and receiver, whose value is the end of the last window that the receiver has.
 *
 * ```text
 * quorate-aggregator/shard-sets/0/sent/60000/http://10.0.0.7:9090/api/v1/write    1800000000000
 * ```
 *
 * Only the leader writes, and the store checks that it still leads. So the end never goes back, and a
 * leader that was suspended learns that it was replaced before it sends more.
 */
export class Progress {
  readonly #client: Client;
  readonly #prefix: string;

  /** @param prefix - The prefix of the shard set's keys in etcd or Quorate. */
  constructor(client: Client, prefix: string) {
    this.#client = client;
    this.#prefix = `${prefix}${sentPart}`;
  }

  /** Reads the end of the last sent window for each progress id, with a linearizable read. */
  async read(signal: AbortSignal): Promise<{
    readonly ends: ReadonlyMap<ProgressId, number>;
    readonly revision: number;
  }> {
    const { kvs, revision } = await this.#client.range({ prefix: this.#prefix }, { signal });
    return { ends: new Map(kvs.map((kv) => this.#endOf(kv))), revision };
  }

  /** Yields each progress record that the leader writes after `revision`. */
  async *watch(
    revision: number,
    signal: AbortSignal,
  ): AsyncGenerator<ReadonlyMap<ProgressId, number>> {
    const options = { startRevision: revision + 1, signal };
    for await (const event of this.#client.watch({ prefix: this.#prefix }, options))
      if (event.type === "put") yield new Map([this.#endOf(event.kv)]);
  }

  /**
   * Records that a window was sent. @returns Whether this instance still leads; if not, nothing is
   * written.
   */
  async write(
    leadership: Leadership,
    id: ProgressId,
    endMillis: number,
    signal: AbortSignal,
  ): Promise<boolean> {
    const key = `${this.#prefix}${id}`;
    const end = String(endMillis);
    // A write that timed out may still be applied after later ones, so a greater end is never
    // overwritten. All ends have 13 digits, so comparing them as text compares the times.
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
