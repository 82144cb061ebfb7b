/** The rows that say who holds or runs something now. Their past is not restored, whatever the flags say. */
import type { Client, KeyValue } from "@quorate/client";
import { decodeEntry, encodeEntry } from "@quorate/consul-api/internal";
import { idOf, type Pair } from "./export-file.ts";
import type { Difference, Verdict } from "./import-plan.ts";

const ofLock = "of a lock, an election or a session";
const ofProgram = "that Quorate's programs keep up to date";

/** @param prefixes - The agents' key prefixes, as {@link idOf} gives them. */
export async function judgeLiveRow(
  client: Client,
  prefixes: readonly string[],
  { id, wanted, present }: Difference,
): Promise<Verdict> {
  const exists = async (key: string): Promise<boolean> =>
    (await client.get(Buffer.from(key, "latin1"))) !== undefined;
  if (isInQueue(wanted) || isInQueue(present) || /consul\/(sessions|held)\/[\da-f-]{36}/.test(id))
    return ofLock;
  if (/shard-sets\/\d+\/(in-sync$|sent\/|leader\/)|^\/quorate\/accepted-store$/.test(id))
    return ofProgram;
  if (id === "/quorate/settled-deletions") return present ?? wanted;
  if (present?.lease && present.lease !== wanted?.lease) return "that another lease holds now";
  const consul = /^(.*?consul\/)kv\//s.exec(id)?.[1];
  if (consul !== undefined) {
    const holder = present && decodeEntry(present).holder;
    if (holder && (await exists(`${consul}sessions/${holder.id}`))) return ofLock;
    return [wanted, present].some(isSemaphore) ? ofLock : wanted && unlocked(wanted, present);
  }
  if (
    id.startsWith("quorate-aggregator/") &&
    (wanted?.lease || (present && id.endsWith("/placement")))
  )
    return ofProgram;
  for (const prefix of prefixes.filter((each) => id.startsWith(each))) {
    const name = id.slice(prefix.length);
    if (wanted?.lease && /^(catalog|registry|history|consul)\//.test(name)) return ofProgram;
    const node = /^catalog\/(?:nodes|writes|states|requests|services\/[^/]+)\/([^/]+)/.exec(
      name,
    )?.[1];
    if (present && node && (await exists(`${prefix}catalog/alive/${node}`))) return ofProgram;
  }
  return wanted;
}

/** A contender in etcd's locks and elections names its key after its lease. */
function isInQueue(pair: Pair | undefined): boolean {
  if (!pair?.lease) return false;
  const name = idOf(pair.key).split(/[/@]/).at(-1);
  return [pair.lease, BigInt.asUintN(64, pair.lease)].some((id) => id.toString(16) === name);
}

function isSemaphore(pair: Pair | undefined): boolean {
  return (
    pair !== undefined &&
    idOf(pair.key).endsWith("/.lock") &&
    idOf(pair.value).includes('"Holders"')
  );
}

/** A key of Consul gets its value back without its holder, and its `LockIndex` does not fall. */
function unlocked(wanted: Pair, present: KeyValue | undefined): Verdict {
  const entry = decodeEntry({ value: wanted.value, createRevision: 0, modRevision: 0 });
  if (entry.holder?.behavior === "delete") return ofLock;
  const lockIndex = Math.max(entry.lockIndex, present ? decodeEntry(present).lockIndex : 0);
  return lockIndex === 0
    ? wanted
    : { ...wanted, value: encodeEntry({ ...entry, lockIndex, holder: undefined }) };
}
