import { AlarmType } from "@quorate/api";
import { ServerError } from "@quorate/client";
import { CommandLineError } from "@quorate/program";
import { longCallOptions } from "../member/members.ts";
import { confirm } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";
import { fullStoreFailure, readDeletions } from "./full-store.ts";

/** Discards history. */
export async function compact(
  context: Context,
  flags: { readonly physical: boolean; readonly yes: boolean },
  [given]: readonly string[],
): Promise<void> {
  if (given !== undefined && !/^\d{1,15}$/.test(given)) {
    throw new CommandLineError([`REVISION is "${given}": expected a whole number`]);
  }
  const client = await context.client();
  const present = (await client.maintenance.status({})).header?.revision ?? 0;
  const revision = given === undefined ? present : Number(given);
  if (given === undefined) await checkDeletions(context, present);
  await confirm(context, flags, {
    describe: () =>
      `This discards the history before revision ${revision}; the store is at ${present}.\nWhat was deleted or replaced until then cannot be read again.`,
    needsYes: given === undefined,
  });
  try {
    await context.output.withProgress(
      () => `Compacting up to revision ${revision}`,
      () =>
        client.compact(revision, {
          physical: flags.physical,
          ...(flags.physical && longCallOptions(context)),
        }),
    );
  } catch (error) {
    // Without REVISION, "already compacted" means that there is nothing left to do.
    if (given !== undefined || !(error instanceof ServerError) || error.code !== "compacted")
      throw error;
  }
  context.output.write(`compacted revision ${revision}\n`);
}

/** A full store has given nobody the chance to restore what was deleted by mistake. */
async function checkDeletions(context: Context, present: number): Promise<void> {
  const { alarms } = await (await context.client()).maintenance.alarm({});
  if (!alarms.some(({ alarm }) => alarm === AlarmType.NOSPACE)) return;
  const open = (await readDeletions(context)).filter(
    ({ isInHistory, range }) => isInHistory && range?.isBack !== true,
  );
  if (open.length === 0) return;
  const problem =
    "Cannot compact without REVISION: that would discard deleted keys, which a full store cannot restore.";
  throw fullStoreFailure(problem, open, present);
}
