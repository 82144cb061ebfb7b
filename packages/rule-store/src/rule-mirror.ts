/**
 * A copy of all rules that are stored, as they were at one revision.
 *
 * The list of namespaces, each rule set and its options are keys of their own, and one change may
 * write several. The copy takes over whole revisions, so it never shows one without the other:
 *
 *   revision 40    list: web         web: version 3
 *   revision 41    list: web, api    api: version 1    both or none
 *
 * A value that cannot be read does not take the rules away: the last ones stay, and the problem is
 * listed until the key holds rules again or is deleted.
 */
import type { KeyValue, MirrorUpdate } from "@quorate/client";
import { messageOf } from "@quorate/platform";
import {
  decodeNamespaces,
  lastDeletion,
  StoredFormError,
  type CompiledRules,
  type Namespaces,
} from "@quorate/rules";

import { compileRules } from "./compile-rules.ts";
import { optionsPrefix, type RuleKeys } from "./keys.ts";
import type { KeyState } from "./stored-rules.ts";

/** All rules as they were at one revision of the store. Never changed, only replaced. */
export interface RuleView {
  readonly revision: number;
  readonly namespaces: Namespaces;
  /**
   * The rule sets by namespace. Deleted namespaces are included: their rules are in force until the
   * cut-over.
   */
  readonly ruleSets: ReadonlyMap<string, MirroredRuleSet>;
}

/** The rules of one namespace. */
export interface MirroredRuleSet extends KeyState {
  /** Ready to match metrics; they have the rule set, too. */
  readonly rules: CompiledRules;
}

/** Why rules may be older than what is stored. */
export interface UnreadableKey {
  /** The key that cannot be read; empty if the store refuses to be read at all. */
  readonly key: string;
  readonly problem: string;
  /** Milliseconds since 1970. */
  readonly sinceMillis: number;
}

/** Keeps the compiled rules of all namespaces, as of one revision of the store. @internal */
export class RuleMirror {
  readonly #keys: RuleKeys;
  readonly #wallMillis: () => number;
  readonly #problems = new Map<string, UnreadableKey>();
  #view: RuleView = { revision: 0, namespaces: { namespaces: [] }, ruleSets: new Map() };

  constructor(keys: RuleKeys, wallMillis: () => number) {
    this.#keys = keys;
    this.#wallMillis = wallMillis;
  }

  get view(): RuleView {
    return this.#view;
  }

  get unreadable(): readonly UnreadableKey[] {
    return [...this.#problems.values()];
  }

  /**
   * Takes over all changes up to a revision. Only the last value of a key is compiled.
   *
   * @param rows - All keys as of that revision.
   */
  apply({ revision, changes }: MirrorUpdate<KeyValue>, rows: ReadonlyMap<string, KeyValue>): void {
    let { namespaces } = this.#view;
    const ruleSets = new Map(this.#view.ruleSets);
    const prefixes = [optionsPrefix(this.#keys), this.#keys.ruleSetPrefix];
    const changed = new Set<string>();
    for (const { key } of changes) {
      const prefix = prefixes.find((each) => key.startsWith(each));
      if (key === this.#keys.namespaces) {
        const kv = rows.get(key);
        try {
          namespaces = kv === undefined ? { namespaces: [] } : decodeNamespaces(kv.value);
          this.note(key, undefined);
        } catch (error) {
          this.note(key, error);
        }
      } else if (prefix !== undefined) changed.add(key.slice(prefix.length));
    }
    for (const name of changed) this.#read(name, namespaces, rows, ruleSets);
    this.#view = { revision, namespaces, ruleSets };
  }

  /** Notes that something cannot be read, or can be read again. */
  note(key: string, error: unknown): void {
    if (error === undefined) {
      this.#problems.delete(key);
      return;
    }
    const { sinceMillis } = this.#problems.get(key) ?? { sinceMillis: this.#wallMillis() };
    this.#problems.set(key, { key, problem: messageOf(error), sinceMillis });
  }

  #read(
    name: string,
    namespaces: Namespaces,
    rows: ReadonlyMap<string, KeyValue>,
    ruleSets: Map<string, MirroredRuleSet>,
  ): void {
    const key = this.#keys.ruleSetPrefix + name;
    const optionsKey = optionsPrefix(this.#keys) + name;
    const kv = rows.get(key);
    let failure: unknown;
    try {
      if (kv === undefined) ruleSets.delete(name);
      else {
        const rules = compileRules(
          kv.value,
          rows.get(optionsKey)?.value,
          lastDeletion(namespaces, name),
        );
        ruleSets.set(name, { version: kv.version, revision: kv.modRevision, rules });
      }
    } catch (error) {
      failure = error;
    }
    const isOfOptions = failure instanceof StoredFormError && failure.place === "options";
    this.note(key, isOfOptions ? undefined : failure);
    this.note(optionsKey, isOfOptions ? failure : undefined);
  }
}
