import { CompiledRules, planChanges } from "@quorate/rules";
import type { StoredRules } from "../rules/namespaces.ts";
import { changedRuleSet, emptyRuleSet } from "../rules/planned-change.ts";
import type { RuleFile } from "../rules/rule-file.ts";

/** The rules of all namespaces, compiled for matching. */
export interface RuleSource {
  readonly rules: ReadonlyMap<string, CompiledRules>;
  /** The version of each stored namespace. Rules from a file have none. */
  readonly versions: ReadonlyMap<string, number>;
}

export function compileStored(stored: StoredRules): RuleSource {
  return {
    rules: new Map([...stored].map(([name, { ruleSet }]) => [name, new CompiledRules(ruleSet)])),
    versions: new Map([...stored].map(([name, { version }]) => [name, version])),
  };
}

/** Compiles the rules of a file as if they had always been in force. */
export function compileFiles(files: readonly RuleFile[]): RuleSource {
  const compiled = files.map(({ namespace, rules }) => {
    const none = emptyRuleSet(namespace);
    return [
      namespace,
      new CompiledRules(changedRuleSet(none, planChanges(none, rules), 0n)),
    ] as const;
  });
  return { rules: new Map(compiled), versions: new Map() };
}
