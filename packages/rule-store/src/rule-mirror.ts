/**
 * A copy of all rules that are stored, as they were at one revision.
 *
 * The list of namespaces and each rule set are keys of their own, and one change may write two of
 * them. The copy takes over whole revisions, so it never shows one without the other:
 *
 *   revision 40    list: web         web: version 3
 *   revision 41    list: web, api    api: version 1    both or none
 *
 * A value that cannot be read does not take the rules away: the last ones stay, and the problem is
 * listed until the key holds rules again or is deleted.
 */
import type { KeyValue, MirrorUpdate } from "@quorate/client";
import { messageOf } from "@quorate/platform";
import { decodeNamespaces, type CompiledRules, type Namespaces } from "@quorate/rules";

import { compileRules } from "./compile-rules.ts";
import type { RuleKeys } from "./keys.ts";
import type { KeyState } from "./stored-rules.ts";

/** All rules as they were at one revision of the store. Never changed, only replaced. */
export interface RuleView {
  readonly revision: number;
  readonly namespaces: Namespaces;
  /** By namespace. Those of deleted ones are there too: they hold until their cut-over. */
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

/** See the head of the file. @internal */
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

  /** Takes over all changes up to a revision. Only the last value of a key is compiled. */
  apply({ revision, changes }: MirrorUpdate<KeyValue>): void {
    const kvs = new Map(changes.map(({ key, row }) => [key, row]));
    let { namespaces } = this.#view;
    const ruleSets = new Map(this.#view.ruleSets);
    for (const [key, kv] of kvs) {
      try {
        if (key === this.#keys.namespaces) {
          namespaces = kv === undefined ? { namespaces: [] } : decodeNamespaces(kv.value);
        } else if (key.startsWith(this.#keys.ruleSetPrefix)) {
          const name = key.slice(this.#keys.ruleSetPrefix.length);
          if (kv === undefined) ruleSets.delete(name);
          else {
            const { version, modRevision: revision } = kv;
            ruleSets.set(name, { version, revision, rules: compileRules(kv.value) });
          }
        }
        this.note(key, undefined);
      } catch (error) {
        this.note(key, error);
      }
    }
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
}
