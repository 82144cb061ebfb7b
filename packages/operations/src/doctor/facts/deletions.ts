import type { Client } from "@quorate/client";
import { NodeTimers, within } from "@quorate/platform";
import { callOptionsOf, type RequestOptions, timeoutOf } from "../../io/remote-calls.ts";
import type { ClusterFacts } from "../../members/member-facts.ts";
import type { MassDeletion } from "../../members/member-metrics.ts";

/** A recent mass deletion. */
export interface DeletionFacts extends MassDeletion {
  /** Whether the revision before the deletion can still be read. */
  readonly isInHistory: boolean;
  /**
   * The deleted range; absent if the history is compacted, the deletion too large, or the user may not
   * read all keys.
   */
  readonly range?: {
    /** The common prefix of the deleted keys. */
    readonly prefix: string;
    readonly firstKey: string;
    readonly lastKey: string;
    /** Whether the range has at least as many keys again as before the deletion. */
    readonly isBack: boolean;
  };
}

/** Larger deletions are not looked up, because all events of a revision arrive in one watch response. */
const maxKeysRead = 200_000;

/**
 * Takes the recent mass deletions from the members' metrics, and looks their keys up in the history.
 *
 * @param client - Undefined if the store serves no reads.
 */
export async function readDeletionFacts(
  client: Client | undefined,
  { members }: ClusterFacts,
  sinceMillis: number,
  options: RequestOptions,
): Promise<readonly DeletionFacts[]> {
  const all = members.flatMap(({ metrics }) => metrics ?? []);
  const recent = all.flatMap(({ massDeletions, nowMillis = 0 }) =>
    massDeletions.filter(({ atMillis }) => nowMillis - atMillis <= sinceMillis),
  );
  const compactRevision = Math.max(0, ...all.map((metrics) => metrics.compactRevision));
  const facts: DeletionFacts[] = [];
  for (const deletion of new Map(recent.map((each) => [each.revision, each])).values()) {
    const isInHistory = deletion.revision > compactRevision;
    const range =
      client !== undefined && isInHistory && deletion.keys <= maxKeysRead
        ? await readRange(client, deletion.revision, options).catch(() => undefined)
        : undefined;
    facts.push({ ...deletion, isInHistory, ...(range !== undefined && { range }) });
  }
  return facts.sort((one, other) => one.revision - other.revision);
}

async function readRange(
  client: Client,
  revision: number,
  options: RequestOptions,
): Promise<DeletionFacts["range"]> {
  await using watcher = client.watch({ prefix: "" }, { startRevision: revision, only: "deletes" });
  const batch = (await within(new NodeTimers(), timeoutOf(options), watcher.batches().next()))
    ?.value;
  const keys = (batch?.kind === "events" ? batch.events : [])
    .flatMap(({ kv }) => (kv.modRevision === revision ? [kv.key] : []))
    .sort((one, other) => Buffer.compare(one, other));
  const [first, last] = [keys[0], keys.at(-1)];
  if (first === undefined || last === undefined) return undefined;
  const range = { begin: first, end: Buffer.concat([last, Buffer.of(0)]) };
  const counting = { ...callOptionsOf(options), countOnly: true };
  const before = await client.range(range, { ...counting, revision: revision - 1 });
  const after = await client.range(range, counting);
  const [firstKey, lastKey] = [Buffer.from(first).toString(), Buffer.from(last).toString()];
  return {
    prefix: commonPrefix(firstKey, lastKey),
    firstKey,
    lastKey,
    isBack: after.count >= before.count,
  };
}

function commonPrefix(first: string, last: string): string {
  let prefix = "";
  for (const character of first) {
    if (!last.startsWith(character, prefix.length)) break;
    prefix += character;
  }
  return prefix;
}
