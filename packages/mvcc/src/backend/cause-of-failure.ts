import { type FileSystem, nextTurn, type Timers, within } from "@quorate/platform";
import { isDiskFull, reasonOf } from "./database.ts";

/** What {@link causeOfFailure} needs. */
export interface FailureContext {
  readonly files: Pick<FileSystem, "freeBytes">;
  readonly timers: Timers;
}

/** A disk with less free space is full, because a database writes several pages at a time. */
const fullBelowBytes = 1024 * 1024;

/** Give up after this time, because a failed disk may never answer. */
const maxAskMillis = 500;

/**
 * Finds out why a commit failed: LMDB's own error, if it comes within a turn. When only part of a
 * write fitted on the disk, LMDB calls that an input/output error. This reports a full disk
 * instead, so that the operator knows what to do.
 *
 * @param path - Of the database.
 */
export async function causeOfFailure(
  error: unknown,
  path: string,
  { files, timers }: FailureContext,
): Promise<unknown> {
  const turn = nextTurn(timers).then(() => error);
  const reason = reasonOf(error)?.catch((cause: unknown) => cause);
  const cause = await Promise.race([reason ?? error, turn]);
  if (!isInputOutputError(cause) || isDiskFull(cause)) return cause;
  const asked = files.freeBytes(path).catch(() => undefined);
  const freeBytes = await within(timers, maxAskMillis, asked);
  if (freeBytes === undefined || freeBytes >= fullBelowBytes) return cause;
  return new Error(`No space left on device: ${freeBytes} bytes are free`, { cause });
}

function isInputOutputError(error: unknown): boolean {
  return error instanceof Error && error.message.includes("Input/output error");
}
