import { counted } from "@quorate/operations/text";
import { allRules, formatProblem, ignoredByM3, type RuleProblem } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { checkRuleFile } from "./rule-file.ts";
import { noteIgnoredByM3 } from "./side-effects.ts";

/** Checks files without a store. */
export async function validate(
  { input, output }: Context,
  _flags: object,
  paths: readonly string[],
): Promise<void> {
  const results: Array<{
    readonly file: string;
    readonly rules: number;
    readonly problems: readonly RuleProblem[];
    readonly ignoredByM3: readonly string[];
  }> = [];
  for (const path of paths) {
    const { files, problems } = await checkRuleFile(path, input, { comparesNamespaces: true });
    const rules = files.flatMap((file) => allRules(file.rules));
    const ignored = files.flatMap((file) => ignoredByM3(file.rules));
    results.push({ file: path, rules: rules.length, problems, ignoredByM3: ignored });
  }
  await output.print(results, () =>
    results
      .map(({ file, rules, problems }) => {
        const lines = problems.map((problem) => `${formatProblem(problem, file)}\n`).join("");
        return problems.length === 0 ? `${file}: ${counted(rules, "rule")}, no problems\n` : lines;
      })
      .join(""),
  );
  noteIgnoredByM3(
    output,
    results.flatMap((each) => each.ignoredByM3),
  );
  const errors = results.flatMap(({ problems }) =>
    problems.filter(({ severity }) => severity === "error"),
  );
  if (errors.length > 0) throw new Failure("invalidInput", counted(errors.length, "error"));
}
