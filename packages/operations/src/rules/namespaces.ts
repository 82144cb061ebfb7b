import { NamespaceNotFoundError, type RuleStore } from "@quorate/rule-store";
import { CompiledRules, planChanges } from "@quorate/rules";
import { changedRuleSet, emptyRuleSet } from "./planned-change.ts";
import type { RuleFile } from "./rule-file.ts";

/** The rules of all namespaces, ready to match. */
export interface RuleSource {
  readonly rules: ReadonlyMap<string, CompiledRules>;
  /** Of those that are stored. */
  readonly versions: ReadonlyMap<string, number>;
}

/** Rules of a store, as the aggregator has them now: deleted namespaces are among them. */
export async function storedNamespaces(store: RuleStore): Promise<RuleSource> {
  const { namespaces } = await store.namespaces();
  const [rules, versions] = [new Map<string, CompiledRules>(), new Map<string, number>()];
  for (const { name } of namespaces) {
    try {
      const { ruleSet, version } = await store.get(name);
      rules.set(name, new CompiledRules(ruleSet));
      versions.set(name, version);
    } catch (error) {
      if (!(error instanceof NamespaceNotFoundError)) throw error;
    }
  }
  return { rules, versions };
}

/** Rules of a file, as if they had always been in force. */
export function rulesOfFile(files: readonly RuleFile[]): RuleSource {
  const compiled = files.map(({ namespace, rules }) => {
    const none = emptyRuleSet(namespace);
    return [
      namespace,
      new CompiledRules(changedRuleSet(none, planChanges(none, rules), 0n)),
    ] as const;
  });
  return { rules: new Map(compiled), versions: new Map() };
}
