/**
 * How far a shard set has sent, as other shard sets and the doctor read it. There is a key for each
 * window length and receiver. Its value is the end of the last window that the receiver has, or for
 * pass-through samples the timestamp up to which it has all.
 *
 * ```text
 * quorate-aggregator/shard-sets/0/sent/60000/http://10.0.0.7:9090/api/v1/write    1800000000000
 * ```
 */
import { compare, op, type Client } from "@quorate/client";
import { sentPart } from "@quorate/placement";
import type { SetKeys } from "./in-sync.ts";

/** @param prefix - The prefix of the shard set's keys. @returns 0 if there is no such key. */
export async function readProgress(
  client: Client,
  prefix: string,
  id: string,
  signal: AbortSignal,
): Promise<number> {
  return Number((await client.get(`${prefix}${sentPart}${id}`, { signal }))?.text() ?? 0);
}

/** @throws The store's error. */
export async function writeProgress(
  keys: SetKeys,
  id: string,
  endMillis: number,
  signal: AbortSignal,
): Promise<void> {
  const key = `${keys.prefix}${sentPart}${id}`;
  const end = String(endMillis);
  // A write that timed out may still be applied after later ones, so a greater end is never
  // overwritten. All ends have 13 digits, so comparing them as text compares the times.
  const advance = keys.client
    .txn()
    .if(compare.value(key, ">", end))
    .else(op.put(key, end));
  await keys.txn().then(advance.nested()).commit({ signal });
}
