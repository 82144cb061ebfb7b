/** The list of deletions from which the user of `restore` chooses. */
import { counted, formatInstant, shellWord } from "@quorate/operations";
import { readDeletionTimes } from "../maintenance/full-store.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { readable } from "../program/readable.ts";
import { quote } from "./go-string.ts";
import type { KeyHistory } from "./key-history.ts";
import type { SourceFlags } from "./restore-source.ts";
import { type Revisions, revisionsText } from "./revisions.ts";

const maxChoices = 20;
const keysShown = 3;

/** The flags that the printed commands repeat, and `--dry-run`, which lists each revision. */
export interface ChoiceFlags extends SourceFlags {
  readonly leases: "skip" | "attach" | "drop";
  readonly datacenter: string | undefined;
  readonly dryRun: boolean;
}

/** What is missing below a prefix. */
export interface Deletions {
  readonly prefix: Uint8Array;
  readonly history: KeyHistory;
  /** The missing keys of the source whose deletion the history does not show. */
  readonly earlier: readonly Uint8Array[];
}

interface Choice {
  /** The revisions to undo; undefined for the keys that went missing before the history begins. */
  readonly revisions: Revisions | undefined;
  readonly size: number;
  /** The keys that are still missing. */
  readonly keys: readonly Uint8Array[];
}

/**
 * Lists the deletions, each with the command that undoes it.
 *
 * @param doubt - Why the restore cannot go ahead.
 * @throws {@link Failure} always.
 */
export async function askForChoice(
  context: Context,
  doubt: string,
  { prefix, history, earlier }: Deletions,
  flags: ChoiceFlags,
): Promise<never> {
  const all = choicesOf(history, !flags.dryRun);
  if (earlier.length > 0)
    all.unshift({ revisions: undefined, size: earlier.length, keys: earlier });
  const largest = all.toSorted((one, other) => other.keys.length - one.keys.length);
  const shown = new Set(flags.dryRun ? all : largest.slice(0, maxChoices));
  const times = await readDeletionTimes(context);
  const choices = all
    .filter((each) => shown.has(each))
    .map((each) => ({
      ...each,
      atMillis: each.revisions && times.get(each.revisions.first),
      command: commandOf(prefix, each, flags),
    }));
  if (context.output.format !== "table") {
    const listed = choices.map((each) => ({ ...each, keys: each.keys.map(readable) }));
    await context.output.print({ choices: listed }, () => "");
  }
  const lines = [`Cannot restore ${quote(prefix)}: ${doubt}. Nothing was changed.`];
  if (choices.length === 0)
    lines.push(
      "If keys are missing, give a source from before their loss. If values were replaced, add --overwrite.",
    );
  else lines.push("Choose the deletion to undo:");
  for (const choice of choices)
    lines.push("", describe(choice, choice.atMillis), `  $ ${choice.command}`);
  if (all.length > choices.length)
    lines.push("", `Not listed: ${counted(all.length - choices.length, "smaller deletion")}.`);
  if (history.sizes.size > 1 && !flags.dryRun)
    lines.push(
      "",
      "--deleted-in takes any range FIRST-LAST, and undoes all deletions in it, also the application's own.",
      "To see where the mistake begins and ends, add --dry-run: it lists each revision.",
      "To leave out keys within the range, give a longer prefix, or restore it in several ranges.",
    );
  throw new Failure("error", lines.join("\n"));
}

/** @param joinsSingleKeys - Whether successive deletions of one key each are one choice. */
function choicesOf(
  { sizes, lastDeletions, recreated }: KeyHistory,
  joinsSingleKeys: boolean,
): Choice[] {
  const missing = lastDeletions.keys().filter((id) => !recreated.has(id));
  const idsByRevision = Map.groupBy(missing, (id) => lastDeletions.get(id));
  const runs: number[][] = [];
  let isInRun = false;
  for (const [revision, size] of sizes) {
    if (isInRun && size === 1) runs.at(-1)?.push(revision);
    else runs.push([revision]);
    isInRun = joinsSingleKeys && size === 1;
  }
  return runs
    .map((run) => ({
      revisions: { first: run[0] ?? 0, last: run.at(-1) ?? 0 },
      size: run.reduce((sum, revision) => sum + (sizes.get(revision) ?? 0), 0),
      keys: run
        .flatMap((revision) => idsByRevision.get(revision) ?? [])
        .map((id) => Buffer.from(id, "latin1")),
    }))
    .filter(({ keys }) => keys.length > 0);
}

function describe({ revisions, size, keys }: Choice, atMillis: number | undefined): string {
  const names = keys.slice(0, keysShown).map(quote);
  // The last key shows how far a script got.
  if (keys.length > keysShown) names.splice(-1, 1, "...", ...keys.slice(-1).map(quote));
  const examples = `\n  ${names.join(" ")}`;
  const count = counted(size, "key");
  if (revisions === undefined)
    return `Before the history begins: ${count}, with any that the application deleted then${examples}`;
  const time =
    atMillis === undefined ? "time unknown" : formatInstant(atMillis - (atMillis % 1_000));
  const rest = keys.length < size ? `, ${keys.length} to bring back` : "";
  return revisions.first === revisions.last
    ? `Revision ${revisions.first}, ${time}: ${count} in one request${rest}${examples}`
    : `Revisions ${revisionsText(revisions)}, ${time}: ${count} one by one${rest}${examples}`;
}

function commandOf(prefix: Uint8Array, { revisions }: Choice, flags: ChoiceFlags): string {
  const flag = (name: string, value: string | undefined, placeholder: string): string[] =>
    value === undefined ? [] : [name, shellWord(value, placeholder)];
  const source = revisions
    ? ["--deleted-in", revisionsText(revisions)]
    : [
        "--deleted-earlier",
        ...flag("--rev", flags.rev?.toString(), "REVISION"),
        ...flag("--backup", flags.backup, "FILE"),
        ...flag("--old-data", flags.oldData, "DIR"),
        ...flag("--old-wal-dir", flags.oldWalDir, "DIR"),
      ];
  return [
    "quoratectl restore",
    shellWord(Buffer.from(prefix).toString(), "PREFIX"),
    ...source,
    ...(flags.leases === "skip" ? [] : ["--leases", flags.leases]),
    ...flag("--datacenter", flags.datacenter, "NAME"),
  ].join(" ");
}
