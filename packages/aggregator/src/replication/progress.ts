/**
 * How far a shard set has sent, as other shard sets and the doctor read it. There is a key for each
 * window length and receiver. Its value is the end of the last window that the receiver has, or for
 * pass-through samples the timestamp up to which it has all.
 *
 * ```text
 * quorate-aggregator/shard-sets/0/sent/60000/http://10.0.0.7:9090/api/v1/write    1800000000000
 * ```
 *
 * The user and the query of a receiver's URL may be tokens, so a key has only their hash. Releases
 * up to 0.6.0 wrote them out. Such a key is read too, and is deleted when its successor is written.
 */
import { hash } from "node:crypto";
import { compare, op, type Client } from "@quorate/client";
import { sentPart } from "@quorate/placement";
import type { SetKeys } from "./in-sync.ts";

/** The name of a receiver in the store's keys. One that is already in this form stays as it is. */
export function storedName(receiver: string): string {
  const url = URL.parse(receiver);
  if (url === null || (url.username === "" && /^(\?sha256=[\da-f]{32})?$/.test(url.search)))
    return receiver;
  url.search = `sha256=${hash("sha256", `${url.username}@${url.search}`).slice(0, 32)}`;
  url.username = "";
  return url.href;
}

/** The same for a `progressId`. */
export function storedId(id: string): string {
  const begin = id.indexOf("/") + 1;
  return id.slice(0, begin) + storedName(id.slice(begin));
}

/** @param prefix - The prefix of the shard set's keys. @returns 0 if there is no such key. */
export async function readProgress(
  client: Client,
  prefix: string,
  id: string,
  signal: AbortSignal,
): Promise<number> {
  const ids = [...new Set([storedId(id), id])];
  const kvs = await Promise.all(
    ids.map((each) => client.get(`${prefix}${sentPart}${each}`, { signal })),
  );
  return Math.max(...kvs.map((kv) => Number(kv?.text() ?? 0)));
}

/** @throws The store's error. */
export async function writeProgress(
  keys: SetKeys,
  id: string,
  endMillis: number,
  signal: AbortSignal,
): Promise<void> {
  const stored = storedId(id);
  const key = `${keys.prefix}${sentPart}${stored}`;
  const end = String(endMillis);
  // A write that timed out may still be applied after later ones, so a greater end is never
  // overwritten. All ends have 13 digits, so comparing them as text compares the times.
  const advance = keys.client
    .txn()
    .if(compare.value(key, ">", end))
    .else(op.put(key, end));
  const removals = stored === id ? [] : [op.delete(`${keys.prefix}${sentPart}${id}`)];
  await keys
    .txn()
    .then(advance.nested(), ...removals)
    .commit({ signal });
}
