import { formatSettledDeletions, parseSettledDeletions, settledDeletionsKey } from "@quorate/api";
import { type Client, compare, op } from "@quorate/client";
import { codeOf, NodeTimers, within } from "@quorate/platform";
import { OperationError } from "../../io/operation-error.ts";
import { callOptionsOf, type RequestOptions, timeoutOf } from "../../io/remote-calls.ts";
import type { ClusterFacts } from "../../members/member-facts.ts";
import type { MassDeletion } from "../../members/member-metrics.ts";

/** A mass deletion that is recent, or still in the history. */
export interface DeletionFacts extends MassDeletion {
  /** Whether it lies before the period that the doctor was asked about. @default false */
  readonly isOld?: boolean;
  /** Whether the revision before the deletion can still be read. */
  readonly isInHistory: boolean;
  /**
   * The deleted range; absent if the history is compacted, the deletion too large, or the user may
   * not read all keys.
   */
  readonly range?: {
    /** The common prefix of the deleted keys. */
    readonly prefix: string;
    readonly firstKey: string;
    readonly lastKey: string;
    /** Whether each of the deleted keys exists again. */
    readonly isBack: boolean;
  };
}

/**
 * Larger deletions are not looked up, because all events of a revision arrive in one watch
 * response.
 */
const maxKeysRead = 200_000;

const maxSettled = 100;

/**
 * Ends the findings about the deletions in these revisions.
 * @throws {@link OperationError} for a future one.
 */
export async function settleDeletions(client: Client, revisions: readonly number[]): Promise<void> {
  const {
    revision,
    kvs: [row],
  } = await client.range(settledDeletionsKey);
  if (Math.max(...revisions) > revision)
    throw new OperationError(
      "invalid-argument",
      `The store is only at revision ${revision}: expected that of a deletion which the doctor reports`,
    );
  const all = new Set([...parseSettledDeletions(row?.text()), ...revisions]);
  const { succeeded } = await client
    .txn()
    .if(compare.modRevision(settledDeletionsKey, "==", row?.modRevision ?? 0))
    .then(op.put(settledDeletionsKey, formatSettledDeletions([...all].slice(-maxSettled))))
    .commit()
    .catch((error: unknown) => {
      if (codeOf(error) !== "no-space") throw error;
      throw new OperationError(
        "conflict",
        "Cannot note that in a full store. To give up the deleted keys and make room, run " +
          `"quoratectl compact ${revision} --physical" unless that is compacted already, ` +
          'then "quoratectl defrag --cluster" and "quoratectl alarm disarm"',
      );
    });
  if (!succeeded) await settleDeletions(client, revisions);
}

/**
 * Takes the unsettled mass deletions from the members' metrics, and looks their keys up in the
 * history.
 *
 * @param client - Undefined if the store serves no reads.
 * @param restored - Keys in Latin-1 that count as back, since a restore has written or named them.
 */
export async function readDeletionFacts(
  client: Client | undefined,
  { members }: ClusterFacts,
  sinceMillis: number,
  options: RequestOptions,
  restored?: Pick<ReadonlySet<string>, "has">,
): Promise<readonly DeletionFacts[]> {
  const all = members.flatMap(({ metrics }) => metrics ?? []);
  const noted = all.flatMap(({ massDeletions, nowMillis = 0 }) =>
    massDeletions.map((each) => ({ ...each, isOld: nowMillis - each.atMillis > sinceMillis })),
  );
  if (noted.length === 0) return [];
  const settled = await client?.get(settledDeletionsKey, callOptionsOf(options)).then(
    (row) => parseSettledDeletions(row?.text()),
    () => undefined,
  );
  const compactRevision = Math.max(0, ...all.map((metrics) => metrics.compactRevision));
  const facts: DeletionFacts[] = [];
  for (const deletion of new Map(noted.map((each) => [each.revision, each])).values()) {
    const isInHistory = deletion.revision > compactRevision;
    // Whoever may not read what is settled would never see an old finding end.
    if (deletion.isOld && (!isInHistory || settled === undefined)) continue;
    if (settled?.includes(deletion.revision)) continue;
    const range =
      client !== undefined && isInHistory && deletion.keys <= maxKeysRead
        ? await readRange(client, deletion.revision, options, restored).catch(() => undefined)
        : undefined;
    facts.push({ ...deletion, isInHistory, ...(range !== undefined && { range }) });
  }
  return facts.sort((one, other) => one.revision - other.revision);
}

async function readRange(
  client: Client,
  revision: number,
  options: RequestOptions,
  restored: Pick<ReadonlySet<string>, "has"> | undefined,
): Promise<DeletionFacts["range"]> {
  await using watcher = client.watch({ prefix: "" }, { startRevision: revision, only: "deletes" });
  const batch = (await within(new NodeTimers(), timeoutOf(options), watcher.batches().next()))
    ?.value;
  const keys = (batch?.kind === "events" ? batch.events : [])
    .flatMap(({ kv }) => (kv.modRevision === revision ? [kv.key] : []))
    .sort((one, other) => Buffer.compare(one, other));
  const first = keys[0];
  const last = keys.at(-1);
  if (first === undefined || last === undefined) return undefined;
  const range = { begin: first, end: Buffer.concat([last, Buffer.of(0)]) };
  const idOf = (key: Uint8Array): string => Buffer.from(key).toString("latin1");
  const missing = new Set(keys.map(idOf).filter((id) => restored?.has(id) !== true));
  for await (const { kvs } of client.pages(range, { ...callOptionsOf(options), keysOnly: true }))
    for (const { key } of kvs) missing.delete(idOf(key));
  const firstKey = Buffer.from(first).toString();
  const lastKey = Buffer.from(last).toString();
  return {
    prefix: commonPrefix(firstKey, lastKey),
    firstKey,
    lastKey,
    isBack: missing.size === 0,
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
