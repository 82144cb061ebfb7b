import { type Client, compare, EtcdError, op, ServerError } from "@quorate/client";
import { counted } from "@quorate/operations/text";
import { CommandLineError } from "@quorate/program";
import { confirm } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { readable } from "../program/readable.ts";
import { nameOf, readInput } from "../program/text-file.ts";
import { type Export, idOf, parseExport } from "./export-file.ts";
import { quote } from "./go-string.ts";
import { type Change, type Plan, type PlanFlags, planImport } from "./import-plan.ts";
import { bytesOf } from "./key-range.ts";

/** A batch stays within the default limits of a transaction: 128 operations and 1.5 MiB. */
const maxBatchKeys = 128;
const maxBatchBytes = 1024 * 1024;
const previewKeys = 20;

/** The flags that control how keys are written. */
export interface WriteFlags extends PlanFlags {
  readonly dryRun: boolean;
  readonly yes: boolean;
  /**
   * Labels each key in the preview. If set, kept keys are listed too, and every change needs confirmation.
   */
  readonly labelOf?: (key: Uint8Array) => string;
}

/** Writes the keys of an export. */
export async function importKeys(
  context: Context,
  flags: WriteFlags,
  [path = "", prefix = ""]: readonly string[],
): Promise<void> {
  if (flags.prune && flags.keepExisting)
    throw new CommandLineError(["expected only one of --prune and --keep-existing"]);
  const wanted = narrow(
    parseExport(nameOf(path), await readInput(path, context.input)),
    bytesOf(prefix),
  );
  await writeKeys(
    context,
    wanted,
    flags,
    "whose lease does not exist. --without-leases writes them as permanent keys",
  );
}

/**
 * Compares keys with the store, asks for confirmation, and writes those that differ.
 *
 * @param leftOut - The end of the message about skipped keys.
 */
export async function writeKeys(
  context: Context,
  wanted: Export,
  flags: WriteFlags,
  leftOut: string,
): Promise<void> {
  const { output } = context;
  const client = await context.client();
  let compared = 0;
  const plan = await output.withProgress(
    () => `${counted(compared, "key")} compared`,
    () => planImport(client, wanted, flags, (keys) => (compared = keys)),
  );
  const { changes, kept, ...rest } = plan;
  const counts = { ...countsOf(plan), ...rest, kept: kept.length };
  if (plan.leftOut > 0) output.note(`Left out: ${counted(plan.leftOut, "key")} ${leftOut}.`);
  if (flags.dryRun) {
    const listed = changes.map(({ kind, key }) => ({ kind, key: readable(key) }));
    const result = { ...counts, changes: listed, keptKeys: kept.map(readable) };
    return output.print(result, () => `${preview(plan, Infinity, flags)}\n`);
  }
  if (counts.replaced + counts.deleted + (flags.labelOf ? counts.created : 0) > 0) {
    const describe = (): string => preview(plan, previewKeys, flags);
    await confirm(context, flags, { describe, needsYes: true });
  }
  await apply(context, client, changes);
  await output.print(
    counts,
    () =>
      `Created ${counted(counts.created, "key")}, replaced ${counts.replaced}, deleted ${counts.deleted}; ${untouched(plan)}.\n`,
  );
}

function narrow(all: Export, prefix: Uint8Array): Export {
  const [own, given] = [idOf(all.prefix), idOf(prefix)];
  if (own.startsWith(given)) return all;
  if (!given.startsWith(own)) {
    throw new CommandLineError([
      `PREFIX is ${quote(prefix)}: the file has only keys that begin with ${quote(all.prefix)}`,
    ]);
  }
  return {
    prefix: Buffer.from(prefix),
    pairs: new Map([...all.pairs].filter(([id]) => id.startsWith(given))),
  };
}

function countsOf({ changes }: Plan): Record<"created" | "replaced" | "deleted", number> {
  const count = (wanted: Change["kind"]): number =>
    changes.filter(({ kind }) => kind === wanted).length;
  return { created: count("create"), replaced: count("replace"), deleted: count("delete") };
}

function untouched({ unchanged, kept }: Plan): string {
  return `${unchanged} unchanged${kept.length > 0 ? `, ${kept.length} kept with another value or lease` : ""}`;
}

function preview(plan: Plan, maxKeys: number, { labelOf }: WriteFlags): string {
  const { created, replaced, deleted } = countsOf(plan);
  // Deletions and replacements are listed first, since they lose data.
  const all = [
    ...["delete", "replace", "create"].flatMap((wanted) =>
      plan.changes.filter(({ kind }) => kind === wanted),
    ),
    ...(labelOf ? plan.kept.map((key) => ({ kind: "keep", key })) : []),
  ];
  const lines = all
    .slice(0, maxKeys)
    .map(({ kind, key }) => `${kind.padEnd(8)}${labelOf?.(key) ?? ""}${quote(key)}`);
  if (all.length > maxKeys) lines.push("... (--dry-run lists all)");
  lines.push(
    `This would create ${counted(created, "key")}, replace ${replaced} and delete ${deleted}; ${untouched(plan)}.`,
  );
  return lines.join("\n");
}

async function apply(
  { output, signal }: Context,
  client: Client,
  changes: readonly Change[],
): Promise<void> {
  let [done, maxKeys] = [0, maxBatchKeys];
  const work = async (): Promise<void> => {
    while (done < changes.length) {
      const batch = batchOf(changes.slice(done, done + maxKeys));
      try {
        await commit(client, batch, signal);
        done += batch.length;
      } catch (error) {
        // The store may be configured with lower limits. Then the batch is halved.
        const isTooLarge =
          error instanceof ServerError &&
          (error.code === "too-many-operations" || error.code === "request-too-large");
        if (!isTooLarge || batch.length === 1) throw error;
        maxKeys = Math.ceil(batch.length / 2);
      }
    }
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
    bytes += 2 * key.length + value.length;
    return index === 0 || bytes <= maxBatchBytes;
  });
}

async function commit(
  client: Client,
  batch: readonly Change[],
  signal: AbortSignal,
): Promise<void> {
  const { succeeded } = await client
    .txn()
    .if(...batch.map(({ key, modRevision }) => compare.modRevision(key, "==", modRevision)))
    .then(
      ...batch.map(({ kind, key, value, lease }) =>
        kind === "delete" ? op.delete(key) : op.put(key, value, { lease }),
      ),
    )
    .commit({ signal });
  if (succeeded) return;
  const keys = [...new Set([batch[0], batch.at(-1)])].map((each) =>
    quote(each?.key ?? new Uint8Array()),
  );
  const which = keys.length === 1 ? keys.join("") : `a key from ${keys.join(" to ")}`;
  throw new Failure("error", `Cannot import: somebody has changed ${which} since it was compared`);
}
