/**
 * Keys whose holder's session has ended. The store does not change them by itself, so readers show
 * them as free, and nobody locks one before it has been freed, which begins its lock delay.
 */
import {
  type Bytes,
  type CallOptions,
  type Client,
  compare,
  type KeyValue,
  op,
} from "@quorate/client";
import { sleep } from "@quorate/platform";
import { decodeEntry, encodeEntry, type KvRows, withoutHolder } from "./kv-rows.ts";
import { withRightsFor } from "./nested-rights.ts";

/** Shorter lock delays end by the agents' clocks, as a lease cannot be that short. */
const minLeaseMillis = 2_000;
const maxDelayMillis = 60_000;
const batch = { rows: 32, bytes: 512 * 1024 };

/** Whether a row of `delays/` still keeps its key from being locked. */
export function isDelaying(row: KeyValue | undefined, { runtime }: Client): boolean {
  const until = row?.text();
  return until === "" || Number(until) > runtime.clock.wallMillis();
}

/**
 * Releases or deletes keys of ended sessions, unless they have changed.
 * @throws Errors of the store.
 */
export async function free(
  client: Client,
  rows: KvRows,
  orphans: readonly KeyValue[],
  call: CallOptions,
): Promise<void> {
  let part: KeyValue[] = [];
  let bytes: number = 0;
  for (const [at, row] of orphans.entries()) {
    part.push(row);
    bytes += 2 * row.key.length + row.value.length;
    if (part.length < batch.rows && bytes < batch.bytes && at < orphans.length - 1) continue;
    await freeTogether(client, rows, part, call);
    part = [];
    bytes = 0;
  }
}

async function freeTogether(
  client: Client,
  rows: KvRows,
  orphans: readonly KeyValue[],
  call: CallOptions,
): Promise<void> {
  const leases = new Map<number, bigint>();
  const steps = [];
  const written: Bytes[] = [];
  for (const row of orphans) {
    const entry = decodeEntry(row);
    const freed = withoutHolder(entry);
    const writes = [freed === undefined ? op.delete(row.key) : op.put(row.key, encodeEntry(freed))];
    written.push(row.key);
    const millis = Math.min(entry.holder?.lockDelayMillis ?? 0, maxDelayMillis);
    if (millis > 0) {
      const seconds = Math.ceil(millis / 1_000);
      const lease = leases.get(seconds) ?? (await client.lease.grant(seconds, call)).id;
      leases.set(seconds, lease);
      const until = millis < minLeaseMillis ? client.runtime.clock.wallMillis() + millis : "";
      const delay = rows.keyOf("delays", rows.nameOf(row));
      writes.push(op.put(delay, String(until), { lease }));
      written.push(delay);
    }
    const isUnchanged = compare.modRevision(row.key, "==", row.modRevision);
    steps.push(
      client
        .txn()
        .if(isUnchanged)
        .then(...writes)
        .nested(),
    );
  }
  const deletions = written.map((key) => op.delete(key));
  const outcome = await withRightsFor(client, deletions)
    .then(...steps)
    .commit(call);
  const isFreed = outcome.succeeded && outcome.results.some(({ succeeded }) => succeeded);
  for (const [seconds, lease] of leases)
    if (isFreed) void endDelay(client, lease, seconds);
    else await client.lease.revoke(lease, call);
}

/**
 * Each new leader gives the lease its full TTL, so a few elections would leave a lock unheld for
 * long.
 */
async function endDelay(client: Client, lease: bigint, seconds: number): Promise<void> {
  if (await sleep(client.runtime.timers, 1_000 * seconds, client.closed))
    await client.lease.revoke(lease).catch(() => undefined);
}
