/** Reads single rows. Those that are asked for in one turn of the event loop share a transaction. */
import { type Bytes, type Client, type KeyValue, op } from "@quorate/client";
import type { Patience } from "../reads/patience.ts";
import { SharedCalls } from "../reads/shared-calls.ts";

/** A row by its key, or the first one with a prefix. */
type Wanted = Bytes | { readonly prefix: string };

/** Rows in the order of their keys; undefined for one that does not exist. */
export interface RowsRead {
  readonly revision: number;
  readonly rows: readonly (KeyValue | undefined)[];
}

/** How many rows a response may have whose values are not known: each may have 512 KiB. */
export const maxUnknownRows = 32;

const reads = new SharedCalls<Wanted, RowsRead>({
  maxItems: maxUnknownRows,
  send: readRows,
  slice: ({ revision, rows }, begin, end) => ({ revision, rows: rows.slice(begin, end) }),
});

/** Reads rows in a transaction of their own. @throws Errors of the store. */
export async function readRows(
  client: Client,
  keys: readonly Wanted[],
  call: Patience["call"],
  options: { readonly revision?: number; readonly serializable?: boolean } = {},
): Promise<RowsRead> {
  const steps = keys.map((key) =>
    op.get(key, typeof key === "object" && "prefix" in key ? { ...options, limit: 1 } : options),
  );
  const { revision, results } = await client
    .txn()
    .then(...steps)
    .commit(call);
  return { revision, rows: results.map(({ kvs }) => kvs[0]) };
}

/** Reads the newest rows, which a quorum confirms. @throws HttpError 503, errors of the store. */
export function readShared(
  client: Client,
  keys: readonly Wanted[],
  call: Patience["call"],
): Promise<RowsRead> {
  return reads.send(client, keys, call);
}
