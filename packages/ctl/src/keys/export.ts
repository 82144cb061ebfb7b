import { counted } from "@quorate/operations/text";
import type { Context } from "../program/context.ts";
import { replaceFile } from "../program/replace-file.ts";
import { firstLine, lastLine, pairLine } from "./export-file.ts";
import { bytesOf } from "./key-range.ts";

/** Writes the keys with a prefix, at one revision. */
export async function exportKeys(
  { output, client, signal }: Context,
  flags: { readonly rev: number | undefined; readonly file: string | undefined },
  [prefix = ""]: readonly string[],
): Promise<void> {
  const pages = (await client()).pages(
    { prefix: bytesOf(prefix) },
    { revision: flags.rev ?? 0, signal },
  );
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
