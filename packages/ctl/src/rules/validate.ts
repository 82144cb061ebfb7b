import {
  checkRuleFile,
  counted,
  ignoredByM3Effects,
  type Validation,
  validationOf,
} from "@quorate/operations";
import { formatProblem, type RuleDocument } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { nameOf, readInput } from "../program/text-file.ts";

/** Checks files without a store. */
export async function validate(
  { input, output }: Context,
  _flags: object,
  paths: readonly string[],
): Promise<void> {
  const results: Array<Validation & { readonly file: string }> = [];
  const documents: RuleDocument[] = [];
  for (const path of paths) {
    const checked = checkRuleFile(nameOf(path), await readInput(path, input), {
      comparesNamespaces: true,
    });
    results.push({ file: path, ...validationOf(checked) });
    documents.push(...checked.files.map(({ rules }) => rules));
  }
  await output.print(results, () =>
    results
      .map(({ file, rules, problems }) => {
        const lines = problems.map((problem) => `${formatProblem(problem, file)}\n`).join("");
        return problems.length === 0 ? `${file}: ${counted(rules, "rule")}, no problems\n` : lines;
      })
      .join(""),
  );
  for (const { message } of ignoredByM3Effects(documents)) output.note(message);
  const errors = results.flatMap(({ problems }) =>
    problems.filter(({ severity }) => severity === "error"),
  );
  if (errors.length > 0) throw new Failure("invalidInput", counted(errors.length, "error"));
}
