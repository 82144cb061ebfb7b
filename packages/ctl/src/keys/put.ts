import type { PutOptions } from "@quorate/client";
import { CommandLineError } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { printResult, wireForm } from "../program/etcdctl-output.ts";
import { readInput } from "../program/text-file.ts";
import type { PutFlags } from "./flags.ts";
import { bytesOf } from "./key-range.ts";
import { pairLines } from "./pairs.ts";

/** Writes a key. */
export async function put(
  context: Context,
  flags: PutFlags,
  [key = "", given]: readonly string[],
): Promise<void> {
  const value =
    given === undefined && !flags.ignoreValue ? await readValue(context) : bytesOf(given ?? "");
  const client = await context.client();
  const { header, previous } = await client.put(bytesOf(key), value, putOptionsOf(flags));
  const form = wireForm("PutResponse", { header, prevKv: previous });
  await printResult(context.output, form, ["OK", ...pairLines([previous], flags)]);
}

/** Converts the flags of `put` into put options. */
export function putOptionsOf({
  lease = 0n,
  prevKv,
  ignoreValue,
  ignoreLease,
}: PutFlags): PutOptions {
  return { lease, previous: prevKv, ignoreValue, ignoreLease };
}

async function readValue({ input, output }: Context): Promise<Uint8Array> {
  if (input.isTTY === true) output.note("Type the value, and end it with Ctrl-D.");
  const value = await readInput("-", input);
  // Empty input usually means an unset variable, or a failed command earlier in the pipeline.
  if (value.length === 0) {
    throw new CommandLineError([
      'VALUE is missing and standard input is empty: for an empty value, give ""',
    ]);
  }
  return value;
}
