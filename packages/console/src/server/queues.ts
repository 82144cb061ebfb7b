/**
 * The API of the page "Leaders and locks". The locks and elections of etcd's recipes and ours are
 * found by the form of their keys, `<name>/<lease in hex>`, which end with their own lease.
 * Consul's locks are found through their sessions.
 */
import { isUtf8 } from "node:buffer";
import { type Client, compare, type KeyValue, op, toText } from "@quorate/client";
import type { Lock } from "@quorate/consul-api";
import type { Route } from "@quorate/http";
import { codeOf, keyText } from "@quorate/platform";
import { defaultHistoryRoot } from "@quorate/registry";
import type { LeaseView, Page, Queue, QueueEntry } from "../api.ts";
import { type ConsulLocks, consulPrefix } from "./consul-locks.ts";
import { type Endpoints, pageOf, type Query, searchOf } from "./endpoint.ts";
import { askedMillisIn, nameIn, ownerOf } from "./holders.ts";
import {
  rangeOf,
  readableParts,
  readableSpans,
  type Span,
  spanBelow,
  type Visitor,
} from "./visitor.ts";

const shownEntries = 10;
const shownCharacters = 500;
/** The value of a reader in a read-write lock. */
const reader = "read";
const keysPerTransaction = 100;
/** A call costs about as much as reading this many keys without their values. */
const keysPerCall = 100;
const slash = 0x2f;
/** If a session queues more than once, its further keys have `@` before the lease. */
const atSign = 0x40;

/** The routes of the page "Leaders and locks". */
export function queueRoutes({ get }: Endpoints, consul: ConsulLocks): readonly Route[] {
  return [get("/queues", (visitor, query) => list(visitor, query, consul))];
}

/**
 * A lease with its remaining TTL. Some versions of etcd deny that to ordinary users; then only the
 * ID is returned.
 */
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

async function list(visitor: Visitor, query: Query, consul: ConsulLocks): Promise<Page<Queue>> {
  const { client } = visitor;
  const isWanted = searchOf(query);
  const spans = await readableSpans(visitor);
  const [queues, locks] = await Promise.all([findQueues(client, spans), consul.of(visitor, spans)]);
  const found = [
    ...Array.from(queues, ([name, kvs]) => ({ name, read: () => describe(client, name, kvs) })),
    ...locks.map((lock) => ({ name: lock.name, read: () => describeLock(client, lock) })),
  ];
  const page = pageOf(
    found.filter(({ name }) => isWanted(name)),
    query,
  );
  const items = await Promise.all(page.items.map(({ read }) => read()));
  return { ...page, items: items.filter(({ entries }) => entries.length > 0) };
}

/** Finds the keys of each queue, by queue name. @param spans - Undefined if all is readable. */
async function findQueues(
  client: Client,
  spans: readonly Span[] | undefined,
): Promise<Map<string, KeyValue[]>> {
  const leases = await leasesOf(client);
  if (leases?.size === 0) return new Map();
  const everything = spanBelow(Buffer.of());
  // Only a user who may read all keys of a lease may list them.
  const asksLeases =
    spans === undefined &&
    leases !== undefined &&
    leases.size * keysPerCall <
      (await client.range(rangeOf(everything), { countOnly: true })).count;
  const found = asksLeases
    ? await findByLeases(client, leases)
    : await findByScan(client, readableParts(everything, spans), leases);
  const queues = Map.groupBy(found, ({ key }) => keyText(key.subarray(0, key.lastIndexOf(slash))));
  // The agents' reports to the doctor end with their leases too.
  return new Map(queues.entries().filter(([name]) => !name.startsWith(defaultHistoryRoot)));
}

/** Asks each lease for its keys, and reads those that end with it. */
async function findByLeases(client: Client, leases: ReadonlySet<string>): Promise<KeyValue[]> {
  const found: KeyValue[] = [];
  // A negative ID is the end of no key.
  for (const unasked = [...leases].filter((hex) => !hex.startsWith("-")); unasked.length > 0;) {
    const own = unasked.splice(0, keysPerTransaction).map(async (hex) => {
      const { keys } = await client.lease.timeToLive(BigInt(`0x${hex}`), { keys: true });
      return keys.filter((key) => lastHexOf({ key }) === hex);
    });
    for (const keys = (await Promise.all(own)).flat(); keys.length > 0;) {
      const reads = keys
        .splice(0, keysPerTransaction)
        .map((key) => op.get(key, { keysOnly: true }));
      const { results } = await client
        .txn()
        .then(...reads)
        .commit();
      found.push(...results.flatMap(({ kvs }) => kvs));
    }
  }
  return found.sort((one, other) => Buffer.compare(one.key, other.key));
}

/** Reads all keys. A keys-only read omits leases, so key suffixes are matched against them. */
async function findByScan(
  client: Client,
  parts: readonly Span[],
  leases: ReadonlySet<string> | undefined,
): Promise<KeyValue[]> {
  const found: KeyValue[] = [];
  for (const part of parts) {
    for await (const { kvs } of client.pages(rangeOf(part), { keysOnly: true, pageSize: 5_000 })) {
      const alike = kvs.filter((kv) => {
        const hex = lastHexOf(kv);
        return leases?.has(hex) ?? /^[1-7]?[\da-f]{12,15}$/.test(hex);
      });
      found.push(...(leases === undefined ? await underOwnLease(client, alike) : alike));
    }
  }
  return found;
}

/** The IDs of all leases in hexadecimal; undefined if the user may not list them. */
async function leasesOf(client: Client): Promise<ReadonlySet<string> | undefined> {
  try {
    return new Set((await client.lease.list()).map(hexOf));
  } catch (error) {
    if (codeOf(error) !== "permission-denied") throw error;
    return undefined;
  }
}

/**
 * Keeps the keys whose hexadecimal suffix is really their lease, and not a hash. The store
 * compares, so no value is read.
 */
async function underOwnLease(client: Client, kvs: readonly KeyValue[]): Promise<KeyValue[]> {
  const found: KeyValue[] = [];
  for (let first = 0; first < kvs.length; first += keysPerTransaction) {
    const some = kvs.slice(first, first + keysPerTransaction);
    const asked = some.map((kv) =>
      client
        .txn()
        .if(compare.lease(kv.key, "==", BigInt(`0x${lastHexOf(kv)}`)))
        .nested(),
    );
    const { results } = await client
      .txn()
      .then(...asked)
      .commit();
    found.push(...some.filter((_, at) => results[at]?.succeeded));
  }
  return found;
}

/** The hexadecimal suffix after a key's last slash or `@`; empty if it cannot be a lease ID. */
// Hot: once for every key of the store.
function lastHexOf({ key }: Pick<KeyValue, "key">): string {
  let end = key.length - 1;
  while (isHexDigit(key[end] ?? 0)) end -= 1;
  if ((key[end] !== slash && key[end] !== atSign) || key.length - end > 17) return "";
  return String.fromCharCode(...key.subarray(end + 1));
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
  // A key that was deleted and created again since the scan is now at the end of the queue, and is
  // left out.
  const kvs = results
    .flatMap((result) => result.kvs)
    .filter((kv) => lastHexOf(kv) === hexOf(kv.lease))
    .filter((kv) => first.some(({ createRevision }) => createRevision === kv.createRevision))
    // A lock that is kept for a least time has two keys of one revision, which are one holder.
    .filter((kv, at, sorted) => kv.createRevision !== sorted[at - 1]?.createRevision);
  const values = kvs.map(({ value }) => shownValue(value));
  const kind = kindOf(name, values);
  const roleAt = (place: number): QueueEntry["role"] => {
    if (place === 0 || values.slice(0, place + 1).every((each) => each === reader)) return "holds";
    return kind === "lock or semaphore" && place < limitOf(name) ? "may hold" : "waits";
  };
  const entries = kvs.map(async ({ createRevision, lease }, place) => {
    const value = values[place] ?? "";
    const askedMillis = askedMillisIn(value);
    return {
      role: roleAt(place),
      holder: value === "" || value === reader ? await ownerOf(client, lease) : nameIn(value),
      value: askedMillis === undefined ? value : "",
      askedMillis,
      fencingToken: createRevision,
      lease: await leaseView(client, lease),
    };
  });
  const total = all.length - first.length + kvs.length;
  return { name, kind, keys: { prefix: `${name}/` }, entries: await Promise.all(entries), total };
}

async function describeLock(client: Client, { name, limit, contenders }: Lock): Promise<Queue> {
  const entries = contenders
    .slice(0, shownEntries)
    .map(async ({ session, lease, value, modRevision, isHolding }): Promise<QueueEntry> => ({
      role: isHolding ? "holds" : "waits",
      value: shownValue(value),
      session: `${session.name || "session"} ${session.id.slice(-8)} on ${session.node}`,
      fencingToken: modRevision,
      lease: lease === 0n ? undefined : await leaseView(client, lease),
    }));
  const key = keyText(Buffer.from(consulPrefix + name));
  return {
    name: keyText(Buffer.from(name)),
    kind: limit === undefined ? "Consul lock" : `Consul semaphore of ${limit}`,
    keys: { prefix: key.replace(/[^/]*$/, ""), ...(limit === undefined && { key }) },
    entries: await Promise.all(entries),
    total: contenders.length,
  };
}

function shownValue(value: Uint8Array): string {
  const text = isUtf8(value) ? toText(value) : keyText(value.subarray(0, shownCharacters));
  return text.slice(0, shownCharacters);
}

function kindOf(name: string, values: readonly string[]): Queue["kind"] {
  if (values.some((value) => value !== "" && value !== reader && !askedMillisIn(value)))
    return "election";
  if (values.includes(reader)) return "read-write lock";
  return limitOf(name) > 1 ? "lock or semaphore" : "lock";
}

/** The limit of a semaphore, which is the last segment of its name; 1 for other queues. */
function limitOf(name: string): number {
  return Number(/\/([1-9]\d*)$/.exec(name)?.[1] ?? 1);
}

function hexOf(lease: bigint): string {
  return lease.toString(16);
}
