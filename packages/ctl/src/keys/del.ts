import { type Client, ServerError } from "@quorate/client";
import { counted } from "@quorate/operations";
import { confirm } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";
import { printResult, wireForm } from "../program/etcdctl-output.ts";
import type { DelFlags } from "./flags.ts";
import { quote } from "./go-string.ts";
import { rangeOf, type Span, spanOf } from "./key-range.ts";
import { pairLines } from "./pairs.ts";

/** Deletes keys. */
export async function del(
  context: Context,
  flags: DelFlags & { readonly yes: boolean },
  operands: readonly string[],
): Promise<void> {
  const span = spanOf(flags, operands);
  const client = await context.client();
  if (span.end.length > 0) {
    // An empty key often comes from an unset variable in a script, so it needs `--yes`.
    const isEverything = operands[0] === "";
    await confirm(context, flags, {
      describe: () => describe(client, span, isEverything),
      needsYes: isEverything,
    });
  }
  const { header, deleted, previous } = await client.delete(rangeOf(span), {
    previous: flags.prevKv,
  });
  const form = wireForm("DeleteRangeResponse", { header, deleted, prevKvs: previous });
  await printResult(context.output, form, [String(deleted), ...pairLines(previous, flags)]);
  if (context.terminal !== undefined && span.end.length > 0 && deleted > 0) {
    context.output.note(
      `Until a compaction, get and export find them with --rev ${header.revision - 1}, and restore with --deleted-in ${header.revision}.`,
    );
  }
}

async function describe(
  client: Client,
  span: Span,
  isEverything: boolean,
): Promise<string | undefined> {
  try {
    const { count, kvs } = await client.range(rangeOf(span), { keysOnly: true, limit: 5 });
    if (count === 0) return undefined;
    const lines = kvs.map(({ key }) => `  ${quote(key)}`);
    if (count > kvs.length) lines.push("  ...");
    return [
      `This deletes ${counted(count, "key")}${isEverything ? ", all that the store has" : ""}:`,
      ...lines,
    ].join("\n");
  } catch (error) {
    // A user may have the permission to delete keys but not to read them.
    if (!(error instanceof ServerError) || error.code !== "permission-denied") throw error;
    return "This deletes all keys of the range, which you may not list.";
  }
}
