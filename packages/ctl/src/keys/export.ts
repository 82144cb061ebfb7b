import { counted } from "@quorate/operations";
import { CommandLineError } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { replaceFile } from "../program/replace-file.ts";
import { firstLine, idOf, lastLine, type Pair, pairLine } from "./export-file.ts";
import { quote } from "./go-string.ts";
import { bytesOf } from "./key-range.ts";
import { readUndeleted } from "./restore-source.ts";
import { isAmong, type Revisions, revisionsText } from "./revisions.ts";

/** Flags of `quoratectl export`. */
export interface ExportFlags {
  readonly rev: number | undefined;
  readonly deletedIn: Revisions | undefined;
  readonly file: string | undefined;
}

/** Writes the keys with a prefix, at one revision. */
export async function exportKeys(
  context: Context,
  flags: ExportFlags,
  [prefix = ""]: readonly string[],
): Promise<void> {
  const { output, client, signal } = context;
  if (flags.rev && flags.deletedIn)
    throw new CommandLineError(["expected only one of --rev and --deleted-in"]);
  const pages = flags.deletedIn
    ? [await readDeleted(context, Buffer.from(bytesOf(prefix)), flags.deletedIn)]
    : (await client()).pages({ prefix: bytesOf(prefix) }, { revision: flags.rev ?? 0, signal });
  let count = 0;
  let revision = 0;
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for await (const page of pages) {
      if (revision === 0) yield Buffer.from(firstLine(prefix, page.revision));
      revision = page.revision;
      count += page.kvs.length;
      yield Buffer.concat(page.kvs.map((pair) => Buffer.from(pairLine(pair))));
    }
    yield Buffer.from(lastLine(count));
  }
  await output.withProgress(
    () => `${counted(count, "key")} exported`,
    async () => {
      if (flags.file !== undefined && flags.file !== "-") return replaceFile(flags.file, chunks());
      for await (const chunk of chunks()) output.writeData([chunk]);
    },
  );
  output.note(`Exported ${counted(count, "key")} at revision ${revision}.`);
}

/** The keys that `restore --deleted-in` would bring back, with their last values. */
async function readDeleted(
  context: Context,
  prefix: Buffer,
  revisions: Revisions,
): Promise<{ readonly revision: number; readonly kvs: readonly Pair[] }> {
  const { source, history } = await readUndeleted(context, prefix, revisions);
  if (!history.sizes.keys().some((revision) => isAmong(revision, revisions)))
    throw new Failure(
      "error",
      `Cannot export ${quote(prefix)}: no key with this prefix was deleted in revision ${revisionsText(revisions)}`,
    );
  const isLost = (id: string): boolean =>
    isAmong(history.lastDeletions.get(id), revisions) && !history.recreated.has(id);
  const kvs = [...source.pairs.values()].filter(({ key }) => isLost(idOf(key)));
  return { revision: source.revision, kvs };
}
