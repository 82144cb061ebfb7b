import { counted } from "@quorate/operations";
import { formatRules, validateRules } from "@quorate/rules";
import { convertRules } from "@quorate/rule-tools";
import type { Context } from "../program/context.ts";
import { readText } from "../program/text-file.ts";

/** Converts the rules of another program. */
export async function importRules(
  { input, output }: Context,
  { namespace }: { readonly namespace: string | undefined },
  [path = ""]: readonly string[],
): Promise<void> {
  const { aggregationRules, mappingRules, rollupRules, remarks } = convertRules(
    await readText(path, input),
  );
  const m3Count = mappingRules.length + rollupRules.length;
  const rules = {
    ...(namespace !== undefined && { namespace }),
    ...((aggregationRules.length > 0 || m3Count === 0) && { aggregationRules }),
    ...(m3Count > 0 && { mappingRules, rollupRules }),
  };
  // A line break in a name would end its comment.
  const lines = [
    ...remarks.map(
      ({ place, problem, isRefusal }) => `${isRefusal ? "Left out" : "Note"}: ${place}: ${problem}`,
    ),
    // Rules that are right by themselves can conflict with each other.
    ...validateRules(rules)
      .filter(({ severity }) => severity === "error")
      .map(({ rule, path, message }) => `Correct before applying: ${rule ?? path}: ${message}`),
  ].map((line) => line.replace(/\s+/g, " "));
  const format = output.format === "json" ? "json" : "yaml";
  if (format === "yaml") output.write(lines.map((line) => `# ${line}\n`).join(""));
  output.write(formatRules(rules, { format }));
  for (const line of lines) output.note(line);
  const made = counted(aggregationRules.length + m3Count, "rule");
  const left = remarks.filter(({ isRefusal }) => isRefusal).length;
  output.note(`${made} made, ${left} left out. Try them with: rules dry-run -f FILE`);
}
