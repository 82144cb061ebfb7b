/**
 * Looks after the witness of a service (see `instance.ts` of the client) when an instance goes out of
 * service on purpose. The witness goes on to describe another running instance, or is deleted with
 * the last one. So it outlives the instance that it describes only after a crash.
 */
import {
  type CallOptions,
  type Client,
  compare,
  formatWitness,
  type InstanceRow,
  isUnavailable,
  type KeyValue,
  op,
  parseInstance,
} from "@quorate/client";
import type { LeaseIdRange } from "./lease-id-range.ts";

/** An instance that the witness may describe. */
interface Heir extends InstanceRow {
  readonly kv: KeyValue;
}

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
 * Hands the witness over, if possible to an instance that is not in maintenance. If `isLeaving`, the
 * same transaction deletes the row at `key`, provided that it has one of `leaseIds`.
 *
 * @returns Whether there was such a row.
 * @throws Errors of the store.
 * @internal
 */
export async function handOver(
  client: Client,
  own: { readonly key: string; readonly leaseIds: LeaseIdRange; readonly isLeaving: boolean },
  limits: () => CallOptions,
): Promise<boolean> {
  const { key, leaseIds, isLeaving } = own;
  const prefix = witnessKeyOf(key);
  const heirsOf = (kv: KeyValue | undefined): readonly Heir[] => {
    const row = parseRow(kv);
    // A writer that reports no health would not hand the witness over in its turn.
    if (kv === undefined || row?.check === undefined) return [];
    return isLeaving && leaseIds.has(kv.lease) ? [] : [{ ...row, kv }];
  };
  for (;;) {
    const { results } = await client.txn().then(op.get(key), op.get(prefix)).commit(limits());
    const [row, witness] = results.map(({ kvs }) => kvs[0]);
    const isOwn = row !== undefined && leaseIds.has(row.lease);
    const namedKey = prefix + (parseRow(witness)?.instance.id ?? "");
    const named = heirsOf(namedKey === key ? row : await client.get(namedKey, limits()));
    const heirs = named.some(isInService)
      ? named
      : (await client.getAll({ prefix }, limits())).kvs.flatMap(heirsOf);
    const heir = heirs.find(isInService) ?? heirs[0];
    const change = heir ? op.put(prefix, formatWitness(heir.instance)) : op.delete(prefix);
    const { succeeded } = await client
      .txn()
      .if(
        compare.modRevision(key, "==", row?.modRevision ?? 0),
        compare.modRevision(prefix, "==", witness?.modRevision ?? 0),
        ...(heir ? [compare.modRevision(heir.kv.key, "==", heir.kv.modRevision)] : []),
      )
      .then(
        ...(isOwn && isLeaving ? [op.delete(key)] : []),
        ...(heir?.kv.keyText() === namedKey ? [] : [change]),
      )
      .commit(limits());
    if (succeeded) return isOwn;
  }
}

function isInService({ steering = {} }: Heir): boolean {
  return !isUnavailable({ steering });
}
