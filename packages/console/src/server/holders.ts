/**
 * Names the client behind a place in a queue. The key of a lock often has no value, but its lease
 * may have other keys.
 */
import { isUtf8 } from "node:buffer";
import { type Client, op, toText } from "@quorate/client";
import { codeOf, keyText, parseFields } from "@quorate/platform";

const inspectedKeys = 8;

/**
 * The name in an election's value: the value itself, or a field if it is JSON, as that of an
 * aggregator is.
 */
export function nameIn(value: string): string {
  const { id, name, holder, holderIdentity, replica, hostname } = parseFields(value);
  return (
    [id, name, holder, holderIdentity, replica, hostname].find(
      (each) => typeof each === "string",
    ) ?? value
  );
}

/**
 * When the lock with this value was asked for, by its holder's clock; undefined unless it is from
 * `withLock`.
 */
export function askedMillisIn(value: string): number | undefined {
  const { askedAt } = parseFields(value);
  return (typeof askedAt === "string" && Date.parse(askedAt)) || undefined;
}

/**
 * Names the owner of a lease by its other keys: by what it campaigns as, or else by a key, such as
 * that of a registered instance. Returns undefined if it has only locks, or the user may not read
 * its keys.
 */
export async function ownerOf(client: Client, lease: bigint): Promise<string | undefined> {
  const suffix = `/${lease.toString(16)}`;
  try {
    const { keys } = await client.lease.timeToLive(lease, { keys: true });
    const reads = keys.slice(0, inspectedKeys).map((key) => op.get(key));
    const kvs = (
      await client
        .txn()
        .then(...reads)
        .commit()
    ).results.flatMap((result) => result.kvs);
    const campaign = kvs.find(
      (kv) =>
        kv.keyText().endsWith(suffix) && isUtf8(kv.value) && !["", "read"].includes(kv.text()),
    );
    if (campaign !== undefined) return nameIn(toText(campaign.value)).slice(0, 200);
    const other = kvs.find((kv) => !kv.keyText().endsWith(suffix));
    return other && `the owner of ${keyText(other.key)}`;
  } catch (error) {
    if (codeOf(error) === "permission-denied") return undefined;
    throw error;
  }
}
