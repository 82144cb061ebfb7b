/** Turns rules, placement and flags into an entry of the log, and back. */
import { isDeepStrictEqual } from "node:util";
import { encodePlacement, type Placement } from "@quorate/placement";
import {
  CompiledRules,
  decodeRuleSet,
  encodeRuleOptions,
  encodeRuleSet,
  withRuleOptions,
} from "@quorate/rules";
import { type Config, logVersion, type Settings, type StoredRules } from "../storage/entry.ts";

/** Picks the {@link Settings} from the options of an instance. */
export function settingsOf(options: Settings): Settings {
  const { passesOriginals, latenessMillis, storagePolicies } = options;
  const { seriesTtlMillis, settlingMillis, maxSeries } = options;
  return {
    passesOriginals,
    latenessMillis,
    storagePolicies,
    seriesTtlMillis,
    settlingMillis,
    maxSeries,
  };
}

export function configOf(
  options: Settings,
  rest: Pick<Config, "shardSet" | "receivers" | "revisions"> & {
    readonly rules: ReadonlyMap<string, CompiledRules>;
    readonly placement: Placement | undefined;
  },
): Config {
  const { rules, placement, shardSet, receivers, revisions } = rest;
  const stored = [...rules].map(([namespace, compiled]) => {
    // What a later release has added has no effect here, and so need not be kept.
    const { unsupported: _, ...ruleSet } = compiled.ruleSet;
    return { namespace, ruleSet: encodeRuleSet(ruleSet), options: encodeRuleOptions(ruleSet) };
  });
  const text = placement && encodePlacement(placement);
  return {
    version: logVersion,
    settings: settingsOf(options),
    rules: stored,
    placement: text,
    revisions,
    shardSet,
    receivers,
  };
}

/**
 * Compiles the rules of a config. Those that `before` has too are taken from `known`, its compiled
 * rules.
 */
export function rulesOf(
  { rules }: Config,
  before: Config | undefined,
  known: ReadonlyMap<string, CompiledRules>,
): ReadonlyMap<string, CompiledRules> {
  return new Map(
    rules.map((stored) => {
      const { namespace, ruleSet, options } = stored;
      const isSame = before?.rules.some((each) => isSameRules(each, stored)) === true;
      const compiled = isSame ? known.get(namespace) : undefined;
      return [
        namespace,
        compiled ?? new CompiledRules(withRuleOptions(decodeRuleSet(ruleSet), options)),
      ];
    }),
  );
}

export function isSameConfig(one: Config, other: Config | undefined): boolean {
  return (
    isDeepStrictEqual(
      { ...one, rules: one.rules.length },
      { ...other, rules: other?.rules.length },
    ) && one.rules.every((rules, at) => isSameRules(rules, other?.rules[at]))
  );
}

function isSameRules(one: StoredRules, other: StoredRules | undefined): boolean {
  const none = new Uint8Array();
  return (
    one.namespace === other?.namespace &&
    Buffer.compare(one.ruleSet, other.ruleSet) === 0 &&
    Buffer.compare(one.options ?? none, other.options ?? none) === 0
  );
}
