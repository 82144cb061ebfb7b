/** Writes the changes of an import, each on the condition that its key is as it was compared. */
import { type Client, compare, EtcdError, op, type Operation } from "@quorate/client";
import { counted } from "@quorate/operations";
import { codeOf } from "@quorate/platform";
import type { Context } from "../program/context.ts";
import { cleanUpAtInterruption } from "../program/interruption.ts";
import type { Change } from "./import-plan.ts";

/** A batch stays within the default limits of a transaction: 128 operations and 1.5 MiB. */
const maxBatchKeys = 120;
const maxBatchBytes = 1024 * 1024;

/** Why a change was not made. */
export type Obstacle = "changed" | "too-large" | "lease-ended";

/** What {@link applyChanges} calls. */
export interface ApplyHooks {
  /** Further writes for the transaction of a batch. */
  readonly marksOf?: ((batch: readonly Change[]) => readonly Operation<unknown>[]) | undefined;
  /** The other changes are still made, unless this throws. */
  readonly onObstacle: (change: Change, obstacle: Obstacle) => void;
}

/**
 * Makes the changes in batches. A batch that the store refuses is halved, down to the key that is
 * the cause.
 */
export async function applyChanges(
  context: Context,
  changes: readonly Change[],
  { marksOf, onObstacle }: ApplyHooks,
): Promise<void> {
  const { output, signal } = context;
  const client = await context.client();
  using _cleanUp = cleanUpAtInterruption(signal);
  let done = 0;
  const write = async (batch: readonly Change[]): Promise<void> => {
    signal.throwIfAborted();
    const outcome = await commit(client, batch, marksOf?.(batch), signal);
    const isRefused = typeof outcome === "string";
    if (isRefused && batch.length > 1) {
      await write(batch.slice(0, batch.length >> 1));
      return await write(batch.slice(batch.length >> 1));
    }
    const failed = isRefused ? batch : outcome;
    done += batch.length - failed.length;
    for (const change of failed) onObstacle(change, isRefused ? outcome : "changed");
    done += failed.length;
  };
  const work = async (): Promise<void> => {
    while (done < changes.length) await write(batchOf(changes.slice(done, done + maxBatchKeys)));
  };
  try {
    await output.withProgress(() => `${done} of ${counted(changes.length, "change")} made`, work);
  } catch (error) {
    const isUnsure = error instanceof EtcdError && error.isOutcomeUnknown;
    output.note(
      `Stopped after ${isUnsure ? "at least " : ""}${done} of ${counted(changes.length, "change")}. Run it again for the rest.`,
    );
    throw error;
  }
}

function batchOf(changes: readonly Change[]): readonly Change[] {
  let bytes = 0;
  return changes.filter(({ key, value }, index) => {
    bytes += 3 * key.length + value.length;
    return index === 0 || bytes <= maxBatchBytes;
  });
}

/** @returns The changes whose keys somebody else has written, or why none was made. */
async function commit(
  client: Client,
  batch: readonly Change[],
  marks: readonly Operation<unknown>[] = [],
  signal?: AbortSignal,
): Promise<readonly Change[] | Obstacle> {
  const steps = batch.map(({ kind, key, value, lease, modRevision }) =>
    client
      .txn()
      .if(compare.modRevision(key, "==", modRevision))
      .then(kind === "delete" ? op.delete(key) : op.put(key, value, { lease }))
      .nested(),
  );
  const marking = marks.map((mark) => client.txn().then(mark).nested());
  // etcd 3.4 checks no permission of a nested step, but those of a branch that never runs.
  const rights = batch.map(({ key }) => op.delete(key));
  const outcome = await client
    .txn()
    .then(...steps, ...marking)
    .else(...rights)
    .commit(signal && { signal })
    .then(
      ({ succeeded, results }) => batch.filter((_, at) => !(succeeded && results[at]?.succeeded)),
      obstacleOf,
    );
  const only = batch.length + marks.length === 1 ? batch[0] : undefined;
  if (outcome !== "too-large" || only === undefined || only.kind === "delete") return outcome;
  return await putLargest(client, only).catch(obstacleOf);
}

/**
 * Writes a value that leaves no room for a condition in its request. The history then shows whether
 * another write came just before, and that one is put back. No signal interrupts this.
 */
async function putLargest(client: Client, change: Change): Promise<readonly Change[]> {
  const { key, value, lease, modRevision } = change;
  if (((await client.get(key, { keysOnly: true }))?.modRevision ?? 0) !== modRevision)
    return [change];
  const { revision } = await client.put(key, value, { lease });
  const other = await client.get(key, { revision: revision - 1 });
  if ((other?.modRevision ?? 0) === modRevision) return [];
  const undo: Change = other
    ? { ...change, value: other.value, lease: other.lease }
    : { ...change, kind: "delete" };
  await commit(client, [{ ...undo, modRevision: revision }]);
  return [change];
}

function obstacleOf(error: unknown): Obstacle {
  const code = String(codeOf(error));
  if (code === "lease-not-found") return "lease-ended";
  if (["too-many-operations", "request-too-large", "resource-exhausted"].includes(code))
    return "too-large";
  throw error;
}
