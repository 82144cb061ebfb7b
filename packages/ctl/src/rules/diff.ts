import { counted } from "@quorate/operations/text";
import { definitionsOf, diffRules } from "@quorate/rules";
import type { RuleStore } from "@quorate/rule-store";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { changeRecords, changeText, type ChangeRecord } from "./change-text.ts";
import { planFile } from "./planned-change.ts";
import { openRules } from "./rule-access.ts";
import { readRuleFile } from "./rule-file.ts";

/** Flags of `quoratectl rules diff`. */
export interface DiffFlags {
  readonly file: string | undefined;
  readonly namespace: string | undefined;
  readonly from: number | undefined;
  readonly to: number | undefined;
  readonly prune: boolean;
  readonly "exit-code": boolean;
  readonly environment: string | undefined;
}

/** How a namespace differs. */
interface Comparison {
  readonly namespace: string;
  readonly changes: readonly ChangeRecord[];
  readonly text: string;
}

/** Shows how a file differs from the stored rules, or one version of them from another. */
export async function diff(context: Context, flags: DiffFlags): Promise<void> {
  const store = await openRules(context, flags);
  const compare = flags.from === undefined ? compareFile : compareVersions;
  const found = await compare(context, flags, store);
  await context.output.print(
    found.map(({ namespace, changes }) => ({ namespace, changes })),
    () => found.map(({ text }) => text).join(""),
  );
  const count = found.flatMap(({ changes }) => changes).length;
  if (flags["exit-code"] && count > 0)
    throw new Failure("error", `${counted(count, "rule")} ${count === 1 ? "differs" : "differ"}`);
}

async function compareFile(
  context: Context,
  flags: DiffFlags,
  store: RuleStore,
): Promise<readonly Comparison[]> {
  const files = await readRuleFile(context, flags.file, flags.namespace);
  const plans = await Promise.all(files.map((file) => planFile(store, file, flags.prune)));
  return plans.map(({ file, differences }) => ({
    namespace: file.namespace,
    changes: changeRecords(differences),
    text: changeText(context.output, differences),
  }));
}

async function compareVersions(
  { output }: Context,
  { namespace = "default", from = 0, to }: DiffFlags,
  store: RuleStore,
): Promise<readonly Comparison[]> {
  const [before, after] = await Promise.all([
    store.getAt(namespace, { version: from }),
    to === undefined
      ? store.get(namespace).then(({ ruleSet }) => ruleSet)
      : store.getAt(namespace, { version: to }),
  ]);
  const differences = diffRules(definitionsOf(before), definitionsOf(after));
  const text = changeText(output, differences);
  return [{ namespace, changes: changeRecords(differences), text }];
}
