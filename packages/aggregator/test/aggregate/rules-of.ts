import {
  CompiledRules,
  applyChanges,
  createNamespace,
  parseRules,
  planChanges,
} from "@quorate/rules";

/**
 * Compiles rules that have always been in force, or that replace `before` at the time `seconds`.
 */
export function rulesOf(text: string, before?: CompiledRules, seconds = 0): CompiledRules {
  const nanos = BigInt(seconds) * 1_000_000_000n || 1n;
  const newId = () => crypto.randomUUID();
  const stamp = { nowNanos: nanos, cutoverNanos: nanos, author: "ann", newId };
  const { ruleSet } = before ?? createNamespace({ namespaces: [] }, "default", undefined, stamp);
  const [document = {}] = parseRules(text);
  return new CompiledRules(applyChanges(ruleSet, planChanges(ruleSet, document), stamp));
}
