/**
 * Deletes the row of an instance, and in the same transaction looks after the witness of its
 * service (see `instance.ts` of the client). The witness goes on to describe another running
 * instance, or is deleted if there is none. So it outlives the service only after a crash.
 */
import {
  type CallOptions,
  type Client,
  compare,
  formatWitness,
  type Instance,
  type InstanceRow,
  type KeyValue,
  op,
  parseInstance,
} from "@quorate/client";
import type { LeaseIdRange } from "./lease-id-range.ts";

/** The key of a service's witness, which is also the prefix of its rows. @internal */
export function witnessKeyOf(instanceKey: string): string {
  return instanceKey.slice(0, instanceKey.lastIndexOf("/") + 1);
}

/** Parses a row below any root; undefined if it is missing or invalid. @internal */
export function parseRow(kv: KeyValue | undefined): InstanceRow | undefined {
  const parsed = kv && parseInstance(kv.keyText().split("/").slice(-2).join("/"), kv.text());
  return parsed && "instance" in parsed ? parsed : undefined;
}

/**
 * Deregisters the instance at a key, if its row has one of these leases.
 *
 * @returns Whether there was such a row.
 * @throws Errors of the store.
 * @internal
 */
export async function deregister(
  client: Client,
  key: string,
  leaseIds: LeaseIdRange,
  limits: () => CallOptions,
): Promise<boolean> {
  const prefix = witnessKeyOf(key);
  // Only a writer that reports its health deletes the witness in its turn.
  const heirOf = (kv: KeyValue | undefined): { kv: KeyValue; instance: Instance } | undefined => {
    const row = parseRow(kv);
    if (kv === undefined || row?.check === undefined || leaseIds.has(kv.lease)) return undefined;
    return { kv, instance: row.instance };
  };
  for (;;) {
    const { results } = await client.txn().then(op.get(key), op.get(prefix)).commit(limits());
    const [row, witness] = results.map(({ kvs }) => kvs[0]);
    const isOwn = row !== undefined && leaseIds.has(row.lease);
    const namedKey = prefix + (parseRow(witness)?.instance.id ?? "");
    const named = heirOf(namedKey === key ? row : await client.get(namedKey, limits()));
    const heir = named ?? (await client.getAll({ prefix }, limits())).kvs.map(heirOf).find(Boolean);
    const handOver = heir ? op.put(prefix, formatWitness(heir.instance)) : op.delete(prefix);
    const { succeeded } = await client
      .txn()
      .if(
        compare.modRevision(key, "==", row?.modRevision ?? 0),
        compare.modRevision(prefix, "==", witness?.modRevision ?? 0),
        ...(heir ? [compare.createRevision(heir.kv.key, "==", heir.kv.createRevision)] : []),
      )
      .then(...(isOwn ? [op.delete(key)] : []), ...(named ? [] : [handOver]))
      .commit(limits());
    if (succeeded) return isOwn;
  }
}
