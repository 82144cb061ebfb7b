import type { Bytes, Client, KeyValue } from "@quorate/client";
import type { Span } from "../acl/spans.ts";
import type { Patience } from "../reads/patience.ts";
import { maxUnknownRows, readRows, readShared, type RowsRead } from "./shared-reads.ts";

/** A store takes this many operations in a transaction, unless it is told otherwise. */
export const maxStoreOperations = 128;
/** How many rows a page has without their values. */
const pageOfKeys = 1_000;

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

  /** Reads rows in one call. */
  async read(keys: readonly Bytes[]): Promise<RowsRead> {
    const { client, patience, revision, isStale } = this;
    const read = await (revision === 0 && !isStale
      ? readShared(client, keys, patience.call)
      : readRows(client, keys, patience.call, { revision, serializable: isStale }));
    this.revision ||= read.revision;
    return read;
  }

  /** Reads rows, and returns those that exist, by key. */
  async rows(keys: readonly string[]): Promise<Map<string, KeyValue>> {
    const found = new Map<string, KeyValue>();
    for (let begin = 0; begin < keys.length; begin += maxStoreOperations) {
      const part = keys.slice(begin, begin + maxStoreOperations);
      const { rows } = await this.read(part);
      for (const [at, key] of part.entries()) {
        const row = rows[at];
        if (row !== undefined) found.set(key, row);
      }
    }
    return found;
  }

  /** The rows of a span in order, no faster than the loop takes them. */
  async *pages(
    span: Span,
    keysOnly: boolean = false,
  ): AsyncGenerator<readonly KeyValue[], void, undefined> {
    const { call, renew } = this.patience;
    const pageSize = keysOnly ? pageOfKeys : maxUnknownRows;
    const at = { revision: this.revision, serializable: this.isStale };
    const options = { ...call, ...at, pageSize, keysOnly, keepsChunks: true };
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
