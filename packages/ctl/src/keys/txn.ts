import type { Comparison } from "@quorate/client";
import { CommandLineError } from "@quorate/program";
import { confirm } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";
import { printResult, wireForm } from "../program/etcdctl-output.ts";
import { Failure } from "../program/failure.ts";
import { inputLines } from "../program/input-lines.ts";
import { parseComparison, parseStep, type Step } from "./txn-lines.ts";

interface TxnFlags {
  readonly interactive: boolean;
  readonly hex: boolean;
  readonly yes: boolean;
}

interface Parts {
  readonly comparisons: Comparison[];
  readonly success: Step[];
  readonly failure: Step[];
}

const prompts = [
  "compares:",
  "success requests (get, put, del):",
  "failure requests (get, put, del):",
];

/** Reads a transaction from standard input, and runs it. */
export async function txn(context: Context, flags: TxnFlags): Promise<void> {
  const { comparisons, success, failure } = await read(context, flags);
  if ([...success, ...failure].some((step) => step.deletesAll)) {
    // Standard input was used for the transaction, so the user cannot be asked.
    await confirm({ ...context, terminal: undefined }, flags, {
      describe: () => "A step with an empty KEY deletes all keys of the store.",
      needsYes: true,
    });
  }
  const client = await context.client();
  const { header, succeeded, results } = await client
    .txn()
    .if(...comparisons)
    .then(...success)
    .else(...failure)
    .commit();
  const form = {
    ...wireForm("TxnResponse", { header, succeeded }),
    responses: results.length > 0 ? results.map((each) => ({ Response: each.form })) : undefined,
  };
  await printResult(context.output, form, [
    succeeded ? "SUCCESS" : "FAILURE",
    ...results.flatMap(({ lines }) => ["", ...lines]),
  ]);
}

async function read({ input, output }: Context, flags: TxnFlags): Promise<Parts> {
  const parts: Parts = { comparisons: [], success: [], failure: [] };
  let part = 0;
  let number = 0;
  const prompt = (): void => {
    if (flags.interactive || input.isTTY === true) output.write(`${prompts[part]}\n`);
  };
  prompt();
  for await (const text of inputLines(input)) {
    const line = text.trim();
    number += 1;
    try {
      if (line === "") {
        part += 1;
        if (part === prompts.length) return parts;
        prompt();
      } else if (part === 0) parts.comparisons.push(parseComparison(line));
      else parts[part === 1 ? "success" : "failure"].push(parseStep(line, flags.hex));
    } catch (error) {
      if (!(error instanceof CommandLineError)) throw error;
      throw new Failure("invalidInput", `standard input:${number}: ${error.problems.join("; ")}`);
    }
  }
  throw new Failure(
    "invalidInput",
    `Cannot run the transaction: ${part} of its 3 parts are complete; each ends with an empty line`,
  );
}
