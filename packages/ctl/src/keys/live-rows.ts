/**
 * The rows that say who holds or runs something now. Their past is not restored, whatever the flags
 * say. The packages that write these rows recognise them; this file only puts that into words.
 */
import { acceptedStoreKey, kvRootOf, settledDeletionsKey } from "@quorate/api";
import type { Client } from "@quorate/client";
import { isPartOfLock, isSessionRow, rootOfKeyRow, unlockedRow } from "@quorate/consul-api";
import { isKeptByAggregators, isShardSetState } from "@quorate/placement";
import { isPlaceInQueue } from "@quorate/recipes";
import { aliveKeyOfRow, isDiscoveryRow } from "@quorate/registry";
import type { Difference, Verdict } from "./import-plan.ts";

const ofLock = "of a lock, an election or a session";
const ofProgram = "that Quorate's programs keep up to date";

/** @param prefixes - The agents' key prefixes, in Latin-1. */
export async function judgeLiveRow(
  client: Client,
  prefixes: readonly string[],
  { id, wanted, present }: Difference,
): Promise<Verdict> {
  const isInQueue = [wanted, present].some((pair) => pair && isPlaceInQueue(id, pair.lease));
  if (isInQueue || isSessionRow(id)) return ofLock;
  if (isShardSetState(id) || id === acceptedStoreKey) return ofProgram;
  if (id === settledDeletionsKey) return present ?? wanted;
  if (present?.lease && present.lease !== wanted?.lease) return "that another lease holds now";
  if (rootOfKeyRow(id) !== undefined) {
    if (await isPartOfLock(client, id, wanted?.value, present)) return ofLock;
    return wanted && { ...wanted, value: unlockedRow(wanted.value, present) };
  }
  const hadLease = Boolean(wanted?.lease);
  if (isKeptByAggregators(id, { hadLease, exists: present !== undefined })) return ofProgram;
  for (const prefix of prefixes) {
    if (hadLease && (isDiscoveryRow(prefix, id) || id.startsWith(kvRootOf(prefix))))
      return ofProgram;
    const alive = present && aliveKeyOfRow(prefix, id);
    if (alive && (await client.get(Buffer.from(alive, "latin1"))) !== undefined) return ofProgram;
  }
  return wanted;
}
