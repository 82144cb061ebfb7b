/** The API of the page "Keys". A folder is a key prefix that ends with a slash. */
import { type Client, compare, type KeyValue, op } from "@quorate/client";
import { decodeEntry, defaultKvRoot } from "@quorate/consul-api";
import { HttpError, type Route } from "@quorate/http";
import { codeOf, keyBytes, keyText } from "@quorate/platform";
import { z } from "zod";
import type { KeyEntry, KeyHistory, KeyList, KeyVersion } from "../api.ts";
import { type Endpoints, type Query, searchOf, wholeNumber } from "./endpoint.ts";
import { leaseView } from "./queues.ts";
import {
  covers,
  keyAfter,
  rangeOf,
  readableParts,
  readableSpans,
  type Span,
  spanBelow,
  type Visitor,
} from "./visitor.ts";

const maxEntries = 100;
const maxVersions = 50;
/**
 * Time budget for a listing. After it, the entries so far are returned with a cursor for the rest.
 */
const listMillis = 700;
/**
 * A folder shows this many entries however slow the store is, so that a small one is always whole.
 */
const minEntries = 10;
const slash = 0x2f;

/**
 * The body of a write. `modRevision` is that of the version that the user has seen; 0 for a new
 * key.
 */
const change = z.object({
  key: z.string().min(1),
  modRevision: z.int().min(0),
  value: z.base64().nullable(),
});

/** The routes of the page "Keys". */
export function keyRoutes({ get, post }: Endpoints): readonly Route[] {
  return [
    get("/keys", list),
    get("/key", read),
    get("/key/history", history),
    post("/key", change, write),
  ];
}

async function list(visitor: Visitor, query: Query): Promise<KeyList> {
  const prefix = keyBytes(query("prefix"));
  const spans = await readableSpans(visitor);
  const isFolder = query("search").trim() === "";
  const found = isFolder
    ? children(visitor.client, prefix, keyBytes(query("from")), spans)
    : matches(
        visitor.client,
        readableParts(spanBelow(prefix, keyBytes(query("from"))), spans),
        query,
      );
  const isRestricted = spans !== undefined;
  const entries: KeyEntry[] = [];
  const beginMillis = performance.now();
  let untilMillis: number | undefined;
  for await (const { key, entry } of found) {
    // The time to the first key measures the latency to the store. A distant store gets a longer
    // budget.
    untilMillis ??= beginMillis + Math.max(listMillis, 3 * (performance.now() - beginMillis));
    const isLate = performance.now() > untilMillis && keyText(key) !== query("from");
    const hasEnough = !isFolder || entries.length >= minEntries;
    if (entries.length === maxEntries || (isLate && hasEnough))
      return { entries, next: keyText(key), isRestricted };
    if (entry !== undefined) entries.push(entry);
  }
  return { entries, isRestricted };
}

/** A key that the scan has reached, with its entry if it is to be listed. */
interface Found {
  readonly key: Uint8Array;
  readonly entry?: KeyEntry;
}

/**
 * Yields the keys and folders directly below a prefix. The keys inside a folder are counted and
 * then skipped. The store counts them only if the page does not hold them all.
 */
async function* children(
  client: Client,
  prefix: Buffer,
  first: Buffer,
  spans: readonly Span[] | undefined,
): AsyncGenerator<Found> {
  for (let from: Buffer | undefined = first; from !== undefined;) {
    const [part] = readableParts(spanBelow(prefix, from), spans);
    if (part === undefined) return;
    const { kvs, more } = await client.range(rangeOf(part), { limit: maxEntries, keysOnly: true });
    const last = more ? kvs.at(-1) : undefined;
    const page = last === undefined ? part : { ...part, end: keyAfter(last.key) };
    for (const [index, kv] of kvs.entries()) {
      if (from === undefined || from.compare(kv.key) > 0) continue;
      const end = kv.key.indexOf(slash, prefix.length) + 1;
      const folder = Buffer.from(kv.key.subarray(0, end));
      const after = end === 0 ? keyAfter(kv.key) : spanBelow(folder).end;
      from = after;
      if (end === 0) yield { key: kv.key, entry: entryOf(kv) };
      else {
        const next = kvs.findIndex(({ key }) => after !== undefined && after.compare(key) <= 0);
        const count = covers(page, spanBelow(folder))
          ? (next < 0 ? kvs.length : next) - index
          : await countOf(client, readableParts(spanBelow(folder), spans));
        yield { key: folder, entry: { key: keyText(folder), count } };
      }
    }
    if (!more && from !== undefined && (part.end === undefined || from.compare(part.end) < 0))
      from = part.end;
  }
}

async function countOf(client: Client, parts: readonly Span[]): Promise<number> {
  const counts = parts.map((part) => client.range(rangeOf(part), { countOnly: true }));
  return (await Promise.all(counts)).reduce((sum, { count }) => sum + count, 0);
}

async function* matches(
  client: Client,
  parts: readonly Span[],
  query: Query,
): AsyncGenerator<Found> {
  const isWanted = searchOf(query);
  for (const part of parts) {
    for await (const { kvs } of client.pages(rangeOf(part), { keysOnly: true, pageSize: 5_000 })) {
      for (const [index, kv] of kvs.entries()) {
        if (isWanted(keyText(kv.key))) yield { key: kv.key, entry: entryOf(kv) };
        else if (index === 0) yield { key: kv.key };
      }
    }
  }
}

function entryOf({ key, modRevision }: KeyValue): KeyEntry {
  return { key: keyText(key), modRevision };
}

async function read({ client }: Visitor, query: Query): Promise<KeyVersion | null> {
  const kv = await client.get(keyOf(query), { revision: wholeNumber(query("revision")) });
  if (kv === undefined) return null;
  const { createRevision, modRevision, version } = kv;
  const lease = kv.lease === 0n ? undefined : await leaseView(client, kv.lease);
  const value = Buffer.from(kv.value).toString("base64");
  return { value, consul: consulOf(kv), createRevision, modRevision, version, lease };
}

function consulOf(kv: KeyValue): KeyVersion["consul"] {
  const { value, flags, holder } = decodeEntry(kv);
  if (value.length === kv.value.length || !kv.keyText().startsWith(defaultKvRoot)) return undefined;
  return { value: Buffer.from(value).toString("base64"), flags, session: holder?.id };
}

async function history({ client }: Visitor, query: Query): Promise<KeyHistory> {
  const versions: KeyHistory["versions"][number][] = [];
  for (let revision = 0; versions.length < maxVersions;) {
    let kv: KeyValue | undefined;
    try {
      kv = await client.get(keyOf(query), { revision, keysOnly: true });
    } catch (error) {
      if (codeOf(error) === "compacted") return { versions, end: "compacted" };
      throw error;
    }
    if (kv !== undefined) versions.push({ modRevision: kv.modRevision, version: kv.version });
    if (kv === undefined || kv.version === 1) return { versions, end: "created" };
    revision = kv.modRevision - 1;
  }
  return { versions, end: "limit" };
}

/** Writes a key, which keeps its lease. A value of null deletes the key. */
async function write(
  { client }: Visitor,
  { key: text, modRevision, value }: z.infer<typeof change>,
): Promise<{ readonly modRevision: number }> {
  const key = keyBytes(text);
  const options = { ignoreLease: modRevision > 0 };
  const { succeeded, revision } = await client
    .txn()
    .if(compare.modRevision(key, "==", modRevision))
    .then(value === null ? op.delete(key) : op.put(key, Buffer.from(value, "base64"), options))
    .commit();
  if (succeeded) return { modRevision: revision };
  throw new HttpError(
    409,
    modRevision === 0
      ? `The key ${text} exists, so nothing was written. Choose another name, or open that key and edit it.`
      : "Somebody else has changed this key, so nothing was written. Look at it, and try again.",
  );
}

function keyOf(query: Query): Buffer {
  if (query("key") === "") throw new HttpError(400, "The parameter key is missing");
  return keyBytes(query("key"));
}
