/**
 * The page "Leaders and locks". Etcd's recipes and ours queue in keys that end with their own lease,
 * `<name>/<lease in hex>`, so they are found without their names. A Consul lock is one key, and
 * does not tell who waits.
 */
import { type Client, type KeyValue, op, toText } from "@quorate/client";
import type { LeaseView, Page, Queue, QueueEntry } from "@quorate/console";
import { defaultKvRoot, type Lock, readLocks } from "@quorate/consul-api/locks";
import type { Route } from "@quorate/http";
import { codeOf } from "@quorate/platform";
import { type Endpoints, pageOf, type Query, searchOf } from "./endpoint.ts";
import { keyText } from "./key-text.ts";
import {
  mayRead,
  rangeOf,
  readableParts,
  readableSpans,
  spanBelow,
  type Visitor,
} from "./visitor.ts";

const shownEntries = 10;
const shownCharacters = 500;
/** The value of a reader in a read-write lock. */
const reader = "read";

/** Its routes. */
export function queueRoutes({ get }: Endpoints): readonly Route[] {
  return [get("/queues", list)];
}

/** A lease with its time left. Users may ask for that of any lease, except on some versions of etcd. */
export async function leaseView(client: Client, lease: bigint): Promise<LeaseView> {
  const id = hexOf(lease);
  try {
    const { ttlSeconds, grantedTtlSeconds } = await client.lease.timeToLive(lease);
    return { id, ttlSeconds: Math.max(0, ttlSeconds), grantedSeconds: grantedTtlSeconds };
  } catch (error) {
    if (codeOf(error) === "permission-denied") return { id };
    throw error;
  }
}

async function list(visitor: Visitor, query: Query): Promise<Page<Queue>> {
  const { client } = visitor;
  const isWanted = searchOf(query);
  const isLease = await leasesOf(client);
  const queues = new Map<string, KeyValue[]>();
  for (const part of readableParts(spanBelow(Buffer.of()), await readableSpans(visitor))) {
    for await (const { kvs } of client.pages(rangeOf(part), { keysOnly: true, pageSize: 5_000 })) {
      for (const kv of kvs) {
        const name = nameOf(kv, isLease);
        if (name === undefined || !isWanted(name)) continue;
        const queue = queues.get(name) ?? [];
        queues.set(name, queue);
        queue.push(kv);
      }
    }
  }
  const locks = (await mayRead(client, defaultKvRoot)) ? await readLocks(client) : [];
  const page = pageOf(
    [
      ...Array.from(
        queues,
        ([name, kvs]) =>
          () =>
            describe(client, name, kvs),
      ),
      ...locks.filter(({ key }) => isWanted(key)).map((lock) => () => describeLock(client, lock)),
    ],
    query,
  );
  const items = await Promise.all(page.items.map((read) => read()));
  return { ...page, items: items.filter(({ entries }) => entries.length > 0) };
}

/** A read of keys alone does not tell their leases. Who may not list those goes by the look of an id. */
async function leasesOf(client: Client): Promise<(hex: string) => boolean> {
  try {
    const ids = new Set((await client.lease.list()).map(hexOf));
    return (hex) => ids.has(hex);
  } catch (error) {
    if (codeOf(error) !== "permission-denied") throw error;
    return (hex) => /^[\da-f]{12,16}$/.test(hex);
  }
}

// Hot: once for every key of the store. Most do not end with hexadecimal digits alone.
function nameOf({ key }: KeyValue, isLease: (hex: string) => boolean): string | undefined {
  let end = key.length - 1;
  while (isHexDigit(key[end] ?? 0)) end -= 1;
  if (key[end] !== 0x2f || key.length - end > 17) return undefined;
  return isLease(String.fromCharCode(...key.subarray(end + 1)))
    ? keyText(key.subarray(0, end))
    : undefined;
}

function isHexDigit(byte: number): boolean {
  return (byte >= 0x30 && byte <= 0x39) || (byte >= 0x61 && byte <= 0x66);
}

async function describe(client: Client, name: string, all: readonly KeyValue[]): Promise<Queue> {
  const first = all.toSorted((a, b) => a.createRevision - b.createRevision).slice(0, shownEntries);
  const { results } = await client
    .txn()
    .then(...first.map(({ key }) => op.get(key)))
    .commit();
  // One that has left and come back since is at the end.
  const kvs = results
    .flatMap((result) => result.kvs)
    .filter((kv) => kv.keyText().endsWith(`/${hexOf(kv.lease)}`))
    .filter((kv) => first.some(({ createRevision }) => createRevision === kv.createRevision));
  const values = kvs.map((kv) => kv.text());
  const kind = kindOf(name, values);
  const roleAt = (place: number): QueueEntry["role"] => {
    if (place === 0 || values.slice(0, place + 1).every((each) => each === reader)) return "holds";
    return kind === "lock or semaphore" && place < limitOf(name) ? "may hold" : "waits";
  };
  const entries = kvs.map(async ({ createRevision, lease }, place) => ({
    role: roleAt(place),
    value: (values[place] ?? "").slice(0, shownCharacters),
    fencingToken: createRevision,
    lease: await leaseView(client, lease),
  }));
  const total = all.length - first.length + kvs.length;
  return { name, kind, entries: await Promise.all(entries), total };
}

async function describeLock(client: Client, lock: Lock): Promise<Queue> {
  const entry = {
    role: "holds",
    value: toText(lock.value).slice(0, shownCharacters),
    fencingToken: lock.lockIndex,
    lease: lock.lease === 0n ? undefined : await leaseView(client, lock.lease),
  } as const;
  const key = keyText(Buffer.from(lock.row));
  return {
    name: keyText(Buffer.from(lock.key)),
    kind: "Consul lock",
    key,
    entries: [entry],
    total: 1,
  };
}

function kindOf(name: string, values: readonly string[]): Queue["kind"] {
  if (values.some((value) => value !== "" && value !== reader)) return "election";
  if (values.includes(reader)) return "read-write lock";
  return limitOf(name) > 1 ? "lock or semaphore" : "lock";
}

/** A semaphore's name ends with its limit. */
function limitOf(name: string): number {
  return Number(/\/([1-9]\d*)$/.exec(name)?.[1] ?? 1);
}

function hexOf(lease: bigint): string {
  return lease.toString(16);
}
