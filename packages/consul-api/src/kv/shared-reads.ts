/**
 * Reads single rows at the newest revision. A call of the store costs far more than a row, so the
 * reads of one turn of the event loop share a transaction. It is sent after all of them were asked
 * for, so none misses an earlier write.
 */
import { type Bytes, type Client, EtcdError, type KeyValue, op } from "@quorate/client";
import { onAbort } from "@quorate/platform";
import { noQuorum, type Patience } from "../reads/patience.ts";

/** Rows in the order of their keys; undefined for one that does not exist. */
export interface RowsRead {
  readonly revision: number;
  readonly rows: readonly (KeyValue | undefined)[];
}

interface Reader extends PromiseWithResolvers<RowsRead> {
  readonly keys: readonly Bytes[];
  readonly call: Patience["call"];
}

interface Batch {
  readonly readers: Reader[];
  size: number;
}

/** How many rows a response may have whose values are not known: each may have 512 KiB. */
export const maxUnknownRows = 32;

/** The batch of each client that has not been sent yet. */
const batches = new WeakMap<Client, Batch>();

/** Reads rows in a transaction of their own. @throws Errors of the store. */
export async function readRows(
  client: Client,
  keys: readonly Bytes[],
  call: Patience["call"],
  options: { readonly revision?: number; readonly serializable?: boolean } = {},
): Promise<RowsRead> {
  const steps = keys.map((key) => op.get(key, options));
  const { revision, results } = await client
    .txn()
    .then(...steps)
    .commit(call);
  return { revision, rows: results.map(({ kvs }) => kvs[0]) };
}

/** Reads rows that a quorum confirms. @throws HttpError 503, errors of the store. */
export function readShared(
  client: Client,
  keys: readonly Bytes[],
  call: Patience["call"],
): Promise<RowsRead> {
  let batch = batches.get(client);
  if (batch === undefined || batch.size + keys.length > maxUnknownRows) batch = open(client);
  const { promise, resolve, reject } = Promise.withResolvers<RowsRead>();
  batch.readers.push({ keys, call, promise, resolve, reject });
  batch.size += keys.length;
  return promise;
}

function open(client: Client): Batch {
  const batch: Batch = { readers: [], size: 0 };
  batches.set(client, batch);
  client.runtime.timers.setImmediate(() => {
    if (batches.get(client) === batch) batches.delete(client);
    const { readers } = batch;
    if (readers.length > 1) void serveTogether(client, readers);
    else serveEach(client, readers);
  });
  return batch;
}

function serveEach(client: Client, readers: readonly Reader[]): void {
  for (const { keys, call, resolve, reject } of readers)
    readRows(client, keys, call).then(resolve, reject);
}

/** Each reader has its own patience, and the call ends with that of the last. */
async function serveTogether(client: Client, readers: readonly Reader[]): Promise<void> {
  const ender = new AbortController();
  let waiting = readers.length;
  const listeners = readers.map(({ call: { signal }, reject }) => {
    const leave = (): void => {
      reject(noQuorum());
      if (--waiting === 0) ender.abort();
    };
    if (signal.aborted) leave();
    return onAbort(signal, leave);
  });
  const deadlineMillis = Math.max(...readers.map(({ call }) => call.deadlineMillis));
  try {
    const all = readers.flatMap(({ keys }) => keys);
    const { revision, rows } = await readRows(client, all, {
      signal: ender.signal,
      deadlineMillis,
    });
    let begin = 0;
    for (const { keys, resolve } of readers)
      resolve({ revision, rows: rows.slice(begin, (begin += keys.length)) });
  } catch (error) {
    // A refusal may be due to one key, or to the size of all, so each reader gets its own.
    if (error instanceof EtcdError) serveEach(client, readers);
    else for (const { reject } of readers) reject(error);
  } finally {
    for (const stopListening of listeners) stopListening();
  }
}
