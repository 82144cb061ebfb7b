import { formatRules } from "@quorate/rules";
import { convertRules } from "@quorate/rule-tools";
import { counted } from "../counted.ts";
import type { Context } from "../program/context.ts";
import { readText } from "../program/text-file.ts";

/** Converts the rules of another program. */
export async function importRules(
  { input, output }: Context,
  flags: { readonly namespace: string | undefined; readonly retention: string | undefined },
  [path = ""]: readonly string[],
): Promise<void> {
  const { mappingRules, rollupRules, remarks } = convertRules(
    await readText(path, input),
    flags.retention ?? "40d",
  );
  const { namespace } = flags;
  const rules = { ...(namespace !== undefined && { namespace }), mappingRules, rollupRules };
  output.write(formatRules(rules, { format: output.format === "json" ? "json" : "yaml" }));
  for (const { place, problem } of remarks) output.note(`${place}: ${problem}`);
  const count = mappingRules.length + rollupRules.length;
  output.note(
    `${counted(count, "rule")} made; ${counted(remarks.length, "remark")}. Try them with: rules dry-run -f FILE`,
  );
}
