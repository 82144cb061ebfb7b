import {
  CompiledRules,
  decodeRuleSet,
  withRuleOptions,
  type NamespaceSnapshot,
} from "@quorate/rules";

import { isSameValue } from "./stored-rules.ts";

interface Compiled {
  readonly value: Buffer;
  readonly options: Buffer | undefined;
  readonly deletedAtNanos: bigint | undefined;
  readonly rules: CompiledRules;
}

/** What was compiled last, newest first. */
const compiled: Compiled[] = [];
const compiledMax = 64;

/**
 * Compiles the stored values of a rule set and its options. All matchers of a process share the
 * result, so a change reaches a thousand of them about as soon as one.
 *
 * @throws {@link StoredFormError}, {@link FilterError} for a value that cannot be used.
 * @internal
 */
export function compileRules(
  value: Uint8Array,
  options: Uint8Array | undefined,
  deletion: NamespaceSnapshot | undefined,
): CompiledRules {
  const deletedAtNanos = deletion?.lastUpdatedAtNanos;
  const known = compiled.find(
    (each) =>
      each.value.equals(value) &&
      isSameValue(each.options, options) &&
      each.deletedAtNanos === deletedAtNanos,
  );
  if (known !== undefined) return known.rules;
  const rules = new CompiledRules(withRuleOptions(decodeRuleSet(value), options, deletion));
  // A version can take megabytes. The one before it stays for matchers that are behind.
  const [, outdated] = compiled.filter(
    (each) => each.rules.ruleSet.namespace === rules.ruleSet.namespace,
  );
  if (outdated !== undefined) compiled.splice(compiled.indexOf(outdated), 1);
  compiled.unshift({
    value: Buffer.from(value),
    options: options && Buffer.from(options),
    deletedAtNanos,
    rules,
  });
  compiled.length = Math.min(compiled.length, compiledMax);
  return rules;
}
