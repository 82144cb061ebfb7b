import { counted } from "@quorate/operations";
import { CommandLineError } from "@quorate/program";
import { confirm } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { readable } from "../program/readable.ts";
import { nameOf, readInput } from "../program/text-file.ts";
import { applyChanges, type ApplyHooks, type Obstacle } from "./apply-changes.ts";
import { type Export, idOf, parseExport } from "./export-file.ts";
import { quote } from "./go-string.ts";
import { type Change, type Plan, type PlanFlags, planImport, type Spared } from "./import-plan.ts";
import { bytesOf } from "./key-range.ts";

const previewKeys = 20;
const reasons: Readonly<Record<Obstacle, string>> = {
  changed: "that somebody has written since",
  "too-large": "larger than the store accepts",
  "lease-ended": "whose lease has ended",
};

/** The flags that control how keys are written. */
export interface WriteFlags extends PlanFlags, Pick<ApplyHooks, "marksOf"> {
  readonly dryRun: boolean;
  readonly yes: boolean;
  /**
   * Labels each key in the preview. If set, kept keys are listed too, and every change needs
   * confirmation.
   */
  readonly labelOf?: (key: Uint8Array) => string;
  /**
   * Whether a key that somebody changes meanwhile is skipped. @default false: it ends the command
   */
  readonly skipsChanged?: boolean;
  /** Runs before the preview. @returns The keys whose changes are not to be made. */
  readonly review?: (changes: readonly Change[]) => Promise<readonly Spared[]>;
  /** Runs after the confirmation. @returns The changes that other writes have overtaken. */
  readonly findOvertaken?: (changes: readonly Change[]) => Promise<readonly Change[]>;
  /** Runs after the last write, before the result is printed. */
  readonly finish?: () => Promise<void>;
}

/** Writes the keys of an export. */
export async function importKeys(
  context: Context,
  flags: WriteFlags,
  [path = "", prefix = ""]: readonly string[],
): Promise<void> {
  if (flags.prune && flags.keepExisting)
    throw new CommandLineError(["expected only one of --prune and --keep-existing"]);
  const wanted = await readExport(context, path, bytesOf(prefix));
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
  const draft = await output.withProgress(
    () => `${counted(compared, "key")} compared`,
    () => planImport(client, wanted, flags, (keys) => (compared = keys)),
  );
  const plan = sparing(draft, (await flags.review?.(draft.changes)) ?? []);
  const { changes, kept, unchanged } = plan;
  const spared = [...plan.leftOut.map((key) => ({ key, why: leftOut })), ...plan.spared];
  const counts = { ...countsOf(plan), unchanged, leftOut: spared.length, kept: kept.length };
  const leftAlone = noteSpared(context, spared, flags.dryRun ? Infinity : previewKeys);
  if (flags.dryRun) {
    const listed = changes.map(({ kind, key }) => ({ kind, key: readable(key) }));
    const result = { ...counts, changes: listed, keptKeys: kept.map(readable), leftAlone };
    return output.print(result, () => `${preview(plan, Infinity, flags)}\n`);
  }
  if (counts.replaced + counts.deleted + (flags.labelOf ? counts.created : 0) > 0) {
    const describe = (): string => preview(plan, previewKeys, flags);
    await confirm(context, flags, { describe, needsYes: true });
  }
  const failed = new Map<Change, Obstacle>();
  const onObstacle = (change: Change, obstacle: Obstacle): void => {
    if (obstacle === "changed" && flags.skipsChanged !== true)
      throw new Failure(
        "error",
        `Cannot import: somebody has changed ${quote(change.key)} since it was compared`,
      );
    failed.set(change, obstacle);
  };
  for (const change of (await flags.findOvertaken?.(changes)) ?? []) onObstacle(change, "changed");
  const due = changes.filter((each) => !failed.has(each));
  await applyChanges(context, due, { marksOf: flags.marksOf, onObstacle });
  await flags.finish?.();
  const made = countsOf({ ...plan, changes: changes.filter((each) => !failed.has(each)) });
  const others = [
    ...(flags.labelOf ? kept : []).map((key) => ({ key, why: reasons.changed })),
    ...Array.from(failed, ([{ key }, obstacle]) => ({ key, why: reasons[obstacle] })),
  ];
  const all = [...leftAlone, ...noteSpared(context, others, previewKeys)];
  await output.print(
    { ...counts, ...made, leftOut: spared.length + failed.size, leftAlone: all },
    () =>
      `Created ${counted(made.created, "key")}, replaced ${made.replaced}, deleted ${made.deleted}; ${untouched(plan)}.\n`,
  );
  if ([...failed.values()].includes("too-large"))
    throw new Failure(
      "serverError",
      "Some values are too large: raise --max-request-bytes on the members, and run it again.",
    );
}

function sparing(plan: Plan, spared: readonly Spared[]): Plan {
  const ids = new Set(spared.map(({ key }) => idOf(key)));
  const changes = plan.changes.filter(({ key }) => !ids.has(idOf(key)));
  return { ...plan, changes, spared: [...plan.spared, ...spared] };
}

/** Names up to `maxKeys` keys for each reason. @returns All of them, for JSON. */
function noteSpared({ output }: Context, spared: readonly Spared[], maxKeys: number) {
  for (const why of new Set(spared.map((each) => each.why))) {
    const keys = spared.filter((each) => each.why === why);
    output.note(`Left out: ${counted(keys.length, "key")} ${why}.`);
    for (const { key, revision } of keys.slice(0, maxKeys))
      output.note(
        `  ${quote(key)}${revision === undefined ? "" : ` --deleted-in ${revision + 1}`}`,
      );
    if (keys.length > maxKeys) output.note("  ... (--output json lists all)");
  }
  return spared.map((each) => ({ ...each, key: readable(each.key) }));
}

/** Reads the keys with a prefix from an export. */
export async function readExport(
  { input }: Context,
  path: string,
  prefix: Uint8Array,
): Promise<Export> {
  const all = parseExport(nameOf(path), await readInput(path, input));
  const own = idOf(all.prefix);
  const given = idOf(prefix);
  if (own.startsWith(given)) return all;
  if (!given.startsWith(own)) {
    throw new CommandLineError([
      `PREFIX is ${quote(prefix)}: the file has only keys that begin with ${quote(all.prefix)}`,
    ]);
  }
  return {
    prefix: Buffer.from(prefix),
    revision: all.revision,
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
