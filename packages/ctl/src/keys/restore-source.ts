/**
 * Reads the keys that `restore` starts from: an earlier revision, a backup, an export or old data.
 */
import { readPrefixOfBackup, readPrefixOfOldData } from "@quorate/snapshot";
import { join } from "node:path";
import { counted, sizeText } from "@quorate/operations";
import { codeOf, messageOf } from "@quorate/platform";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { cleanUpAtInterruption } from "../program/interruption.ts";
import { type Export, idOf, type Pair } from "./export-file.ts";
import { readExport } from "./import.ts";
import { KeyHistory } from "./key-history.ts";
import type { Revisions } from "./revisions.ts";

/** The flags that name a source. */
export interface SourceFlags {
  readonly rev: number | undefined;
  readonly backup: string | undefined;
  readonly oldData: string | undefined;
  readonly oldWalDir: string | undefined;
}

/** Reads the keys with a prefix. @throws {@link Failure} if the source cannot be read. */
export async function readSource(
  context: Context,
  prefix: Buffer,
  flags: SourceFlags,
): Promise<Export> {
  const { rev, backup } = flags;
  if (rev) return { prefix, revision: rev, pairs: await readRevision(context, prefix, rev) };
  if (backup?.endsWith(".jsonl")) return await readExport(context, backup, prefix);
  return { prefix, ...(await readFiles(context, prefix, flags)) };
}

/**
 * Reads the keys with a prefix as they would be if these revisions had deleted nothing, and the
 * history from there to the present.
 *
 * @throws {@link Failure} if the store does not have these revisions.
 */
export async function readUndeleted(
  context: Context,
  prefix: Buffer,
  { first, last }: Revisions,
): Promise<{ readonly source: Export; readonly history: KeyHistory }> {
  const revision = first - 1;
  const pairs = await readRevision(context, prefix, revision);
  const source = { prefix, revision, pairs };
  const history = new KeyHistory(context, source);
  const present = await context.output.withProgress(
    () => "Reading the history",
    () =>
      history.catchUp(({ kv: { key, value, lease, modRevision } }) => {
        if (modRevision < last) pairs.set(idOf(key), { key, value, lease });
      }),
  );
  if (last > present) throw notReached(last);
  if (!history.isWhole) throw compacted(revision);
  return { source, history };
}

function notReached(revision: number, cause?: unknown): Failure {
  const message = `Cannot read revision ${revision}: the store has not reached it`;
  return new Failure("error", message, cause);
}

function compacted(revision: number, cause?: unknown): Failure {
  const message = `Cannot read revision ${revision}: it is compacted. Give restore a backup from before the mistake with --backup FILE.`;
  return new Failure("error", message, cause);
}

async function readRevision(
  { client, output, signal }: Context,
  prefix: Uint8Array,
  revision: number,
): Promise<Map<string, Pair>> {
  const pairs = new Map<string, Pair>();
  const read = async (): Promise<void> => {
    for await (const { kvs } of (await client()).pages({ prefix }, { revision, signal }))
      for (const { key, value, lease } of kvs) pairs.set(idOf(key), { key, value, lease });
  };
  await output
    .withProgress(() => `${counted(pairs.size, "key")} read`, read)
    .catch((error: unknown) => {
      if (codeOf(error) === "future-revision") throw notReached(revision, error);
      throw codeOf(error) === "compacted" ? compacted(revision, error) : error;
    });
  return pairs;
}

async function readFiles(
  { output, signal }: Context,
  prefix: Uint8Array,
  { backup, oldData = "", oldWalDir = join(oldData, "wal") }: SourceFlags,
): Promise<Omit<Export, "prefix">> {
  using _cleanUp = cleanUpAtInterruption(signal);
  let state = backup ? "Checking the backup" : "Copying the data";
  const query = {
    prefix,
    signal,
    onProgress: (bytes: number) => (state = `${sizeText(bytes)} read`),
  };
  try {
    return await output.withProgress(
      () => state,
      () =>
        backup ? readPrefixOfBackup(backup, query) : readPrefixOfOldData(oldData, oldWalDir, query),
    );
  } catch (error) {
    signal.throwIfAborted();
    throw new Failure(
      "invalidInput",
      `Cannot read "${backup || oldData}": ${messageOf(error)}`,
      error,
    );
  }
}
