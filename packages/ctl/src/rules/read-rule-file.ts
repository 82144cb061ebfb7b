import { checkRuleFile, type RuleFile } from "@quorate/operations";
import { formatProblem } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { nameOf, readInput } from "../program/text-file.ts";

/**
 * Reads the rules of a file and checks them. Warnings are printed.
 *
 * @param path - `-` is standard input.
 * @param namespace - Replaces the namespace that the file names.
 * @param maxBytes - See {@link checkRuleFile}.
 * @returns One entry for each namespace of the file.
 * @throws {@link Failure} with every error.
 */
export async function readRuleFile(
  { input, output }: Pick<Context, "input" | "output">,
  path: string | undefined,
  namespace?: string,
  maxBytes: number = Infinity,
): Promise<readonly RuleFile[]> {
  if (path === undefined) {
    throw new Failure(
      "badArguments",
      "No file was given: expected -f FILE, or -f - for standard input",
    );
  }
  const { files, problems } = checkRuleFile(nameOf(path), await readInput(path, input), {
    maxBytes,
  });
  const lines = problems.map((problem) => formatProblem(problem, nameOf(path)));
  if (problems.some(({ severity }) => severity === "error")) {
    throw new Failure("invalidInput", lines.join("\n"));
  }
  for (const line of lines) output.note(line);
  if (namespace === undefined) return files;
  const [file, second] = files;
  if (file === undefined || second !== undefined) {
    const names = files.map((each) => `"${each.namespace}"`).join(" and ");
    throw new Failure(
      "badArguments",
      `--namespace cannot stand for ${names}: the file names several`,
    );
  }
  return [{ ...file, namespace }];
}
