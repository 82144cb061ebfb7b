import { type Client, type KeyValue, op } from "@quorate/client";
import type { Span } from "../acl/spans.ts";
import type { Patience } from "../reads/patience.ts";

/** A store takes this many operations in a transaction, unless it is told otherwise. */
export const maxStoreOperations = 128;
/** Small, because each value may have 512 KiB. */
const pageSize = 32;

/** Reads rows of the store, all at one revision. */
export class Snapshot {
  readonly client: Client;
  readonly patience: Patience;
  /** Whether any member may respond. Otherwise a quorum confirms each read. */
  readonly isStale: boolean;
  /** 0 until the first read has chosen the newest. */
  revision: number;

  constructor(client: Client, patience: Patience, isStale: boolean = false, revision: number = 0) {
    this.client = client;
    this.patience = patience;
    this.isStale = isStale;
    this.revision = revision;
  }

  /** The same revision, with the rights of another client. */
  through(client: Client): Snapshot {
    return new Snapshot(client, this.patience, this.isStale, this.revision);
  }

  /** Reads rows, and returns those that exist, by key. */
  async rows(keys: readonly string[]): Promise<Map<string, KeyValue>> {
    const found = new Map<string, KeyValue>();
    for (let begin = 0; begin < keys.length; begin += maxStoreOperations) {
      const part = keys.slice(begin, begin + maxStoreOperations);
      const options = { revision: this.revision, serializable: this.isStale };
      const { revision, results } = await this.client
        .txn()
        .then(...part.map((key) => op.get(key, options)))
        .commit(this.patience.call);
      this.revision ||= revision;
      for (const [at, key] of part.entries()) {
        const row = results[at]?.kvs[0];
        if (row !== undefined) found.set(key, row);
      }
    }
    return found;
  }

  /** The rows of a span in order, no faster than the loop takes them. */
  async *pages(span: Span): AsyncGenerator<readonly KeyValue[], void, undefined> {
    const { call, renew } = this.patience;
    const options = { ...call, pageSize, revision: this.revision, serializable: this.isStale };
    let pages = 0;
    for await (const { revision, kvs } of this.client.pages(span, options)) {
      this.revision ||= revision;
      // A long read gets more time while it makes progress. Pages after the first are cut by their
      // bytes.
      if (++pages > 1 || kvs.length === pageSize) renew();
      yield kvs;
    }
  }
}
