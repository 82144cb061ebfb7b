/** Keys of a store that hold rules. The first two are M3's, the last one is not read by M3. */
export interface RuleKeys {
  /** The list of namespaces. @default "_kv/default_env//namespaces" */
  readonly namespaces: string;
  /** Followed by a namespace: its rule set. @default "_kv/default_env//ruleset/" */
  readonly ruleSetPrefix: string;
  /**
   * Followed by a namespace: why its rules were changed, and the document that was applied last.
   *
   * Keep it outside the range from the first key to the last rule set, which every matcher watches.
   * @default "_kv/default_env/quorate-rules/"
   */
  readonly notesPrefix: string;
}

/**
 * The keys of an M3 environment: `_kv/<environment>/`, followed by the names that M3's rule service
 * and coordinator use by default. These begin with a slash, which is why there are two.
 *
 * @param environment - The `env` of M3's configuration.
 */
export function m3Keys(environment: string = "default_env"): RuleKeys {
  const root = environment === "" ? "_kv/" : `_kv/${environment}/`;
  return {
    namespaces: `${root}/namespaces`,
    ruleSetPrefix: `${root}/ruleset/`,
    notesPrefix: `${root}quorate-rules/`,
  };
}

/**
 * Followed by a namespace: the options of its rules. It lies between the list of namespaces and the
 * rule sets, so one watch delivers all three, and whoever may watch the two may read it.
 */
export function optionsPrefix(keys: RuleKeys): string {
  return `${keys.namespaces}-options/`;
}

/** Versions have so many digits in keys, so that their order is that of the numbers. */
const versionDigits = 10;

/** Prefix of the notes of a namespace. A slash in its name is escaped. */
export function notesPrefix(keys: RuleKeys, namespace: string): string {
  return `${keys.notesPrefix}${encodeURIComponent(namespace)}/changes/`;
}

/** Why a version of a rule set was made. */
export function noteKey(keys: RuleKeys, namespace: string, version: number): string {
  return notesPrefix(keys, namespace) + String(version).padStart(versionDigits, "0");
}

/** The text of the document that was applied last. */
export function documentKey(keys: RuleKeys, namespace: string): string {
  return `${keys.notesPrefix}${encodeURIComponent(namespace)}/document`;
}

/** Whether a key holds a namespace's rule set or its options, in any environment of M3. */
export function isRulesKey(key: string): boolean {
  const keys = m3Keys("");
  const root = keys.namespaces.slice(0, keys.namespaces.indexOf("/") + 1);
  const folders = [keys.ruleSetPrefix, optionsPrefix(keys)].map((each) => each.slice(root.length));
  return key.startsWith(root) && folders.some((folder) => key.includes(folder, root.length));
}
