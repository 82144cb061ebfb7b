import { callOptionsOf, type CallOptions, type Client } from "@quorate/client";
import {
  allRules,
  applyChanges,
  createNamespace,
  definitionsOf,
  deleteNamespace,
  encodeNamespaces,
  encodeRuleOptions,
  encodeRuleSet,
  planChanges,
  RuleChangeError,
  suggestCutover,
  type ChangeOptions as RuleChangeOptions,
  type Namespaces,
  type Rule,
  type RuleChange,
  type RuleSet,
  type RuleSnapshot,
  type ValidationSettings,
} from "@quorate/rules";
import { sleep } from "@quorate/platform";

import type { ChangeOptions, RuleEdit } from "./change-options.ts";
import { changedRules } from "./changed-rules.ts";
import { checkRules } from "./check-rules.ts";
import {
  checkSize,
  commit,
  readOptions,
  readPresent,
  type CommitSettings,
  type Present,
  defaultMaxRequestBytes,
} from "./commit.ts";
import { defaultCutover } from "./default-cutover.ts";
import { encodeWithin } from "./encode-within.ts";
import { NamespaceNotFoundError, RuleConflictError } from "./errors.ts";
import { findRuleSet, listChanges, type Moment, type RuleSetChange } from "./history.ts";
import { inSlice } from "./in-slice.ts";
import { toNanos } from "./instants.ts";
import { m3Keys, notesPrefix, type RuleKeys } from "./keys.ts";
import { longestWindow } from "./longest-window.ts";
import { newUuid } from "./new-uuid.ts";
import { formatNote, readNotes } from "./notes.ts";
import { replacePending } from "./replace-pending.ts";
import {
  readNamespaces,
  readRuleSet,
  stateOf,
  type StoredNamespaces,
  type StoredRuleSet,
} from "./stored-rules.ts";

/** Options of {@link RuleStore}. */
export interface RuleStoreOptions {
  /** Where the rules are. @default m3Keys(), those of M3's `default_env` */
  readonly keys?: Partial<RuleKeys>;
  /**
   * How long after it was made a change takes effect at the earliest, so that every reader has it
   * by then. Must be longer than a watch may lag and clocks may differ.
   * @default 60000
   */
  readonly propagationDelayMillis?: number;
  /** What rules must be like. @default see ValidationSettings */
  readonly validation?: ValidationSettings;
  /** Largest request that the store accepts: its `--max-request-bytes`. @default 1572864 */
  readonly maxRequestBytes?: number;
  /**
   * A rule set that is larger with its options loses its oldest history. What is in force or
   * scheduled always stays.
   * @default 1048576
   */
  readonly maxRuleSetBytes?: number;
  /** How many reasons are kept for each namespace. @default 1000 */
  readonly maxNotes?: number;
  /** How often a change is made again because somebody else's came first. @default 20 */
  readonly maxAttempts?: number;
}

/** What a change makes of a namespace. */
interface Wanted {
  readonly ruleSet: RuleSet;
  /** The new list of namespaces; undefined if the list does not change. */
  readonly namespaces?: Namespaces;
}

/** The keys of a namespace, and its rules if there are any. */
interface Known {
  readonly present: Present;
  readonly stored: StoredRuleSet | undefined;
}

/** The rules afterwards, or what was there instead of what the change was made for. */
type WriteResult =
  | { readonly isWritten: true; readonly stored: StoredRuleSet }
  | { readonly isWritten: false; readonly present: Present };

/** Pause before a change is made again, at most, for each time that it was tried. */
const retryMillis = 10;
/** Readers may ask for what held so many propagation delays ago. */
const delaysInForce = 10;

/**
 * Metric rules in Quorate or etcd, as M3 keeps them. M3 and this class may change the same rules.
 *
 * @example
 * ```ts
 * import { connect } from "@quorate/client";
 * import { RuleStore } from "@quorate/rule-store";
 * import { parseRules, planChanges } from "@quorate/rules";
 *
 * await using client = connect({ endpoints: "127.0.0.1:2379" });
 * const store = new RuleStore(client);
 * await store.createNamespace("web", { author: "alice", reason: "first rules" });
 * const [document = {}] = parseRules(`
 * mappingRules:
 *   - name: cpu
 *     filter: "name:cpu_*"
 *     storagePolicies: [1m:40d]
 * `);
 * const { version } = await store.change("web", (present) => planChanges(present, document), {
 *   author: "alice",
 * });
 * console.log("version", version);
 * ```
 */
export class RuleStore {
  readonly client: Client;
  readonly keys: RuleKeys;
  readonly propagationDelayMillis: number;
  readonly validation: ValidationSettings;
  readonly #settings: CommitSettings;
  readonly #maxRuleSetBytes: number;
  readonly #maxAttempts: number;
  readonly #options: RuleStoreOptions;

  constructor(client: Client, options: RuleStoreOptions = {}) {
    this.client = client;
    this.keys = { ...m3Keys(), ...options.keys };
    this.propagationDelayMillis = options.propagationDelayMillis ?? 60_000;
    this.validation = options.validation ?? {};
    this.#settings = {
      client,
      keys: this.keys,
      maxRequestBytes: options.maxRequestBytes ?? defaultMaxRequestBytes,
      maxNotes: options.maxNotes ?? 1_000,
    };
    this.#maxRuleSetBytes = options.maxRuleSetBytes ?? 1_048_576;
    this.#maxAttempts = options.maxAttempts ?? 20;
    this.#options = options;
  }

  /** The same rules through another client, such as one of another user. */
  withClient(client: Client): RuleStore {
    return new RuleStore(client, this.#options);
  }

  /** Reads the list of namespaces, deleted ones included. @throws {@link UnreadableRulesError} */
  async namespaces(options: CallOptions = {}): Promise<StoredNamespaces> {
    return readNamespaces(await this.client.get(this.keys.namespaces, callOptionsOf(options)));
  }

  /**
   * Reads the rules of a namespace. Those of a deleted namespace are there, but deleted.
   *
   * @throws {@link NamespaceNotFoundError}; {@link UnreadableRulesError};
   *   {@link OptionsDeniedError}
   */
  async get(namespace: string, options: CallOptions = {}): Promise<StoredRuleSet> {
    const { stored } = await this.#read(namespace, options);
    if (stored === undefined) throw new NamespaceNotFoundError(namespace);
    return stored;
  }

  /**
   * Creates a namespace without rules, also one that was deleted.
   *
   * @throws {@link RuleChangeError} `name-in-use` if it exists; else as {@link RuleStore.change}.
   */
  async createNamespace(name: string, options: ChangeOptions): Promise<StoredRuleSet> {
    return await this.#change(name, options, ({ present, stored }, stamp) => {
      return createNamespace(readNamespaces(present.namespaces), name, stored, stamp);
    });
  }

  /**
   * Deletes a namespace and all of its rules.
   *
   * @throws As {@link RuleStore.change}.
   */
  async deleteNamespace(name: string, options: ChangeOptions): Promise<StoredRuleSet> {
    return await this.#change(name, options, ({ present, stored }, stamp) => {
      if (stored === undefined) throw new NamespaceNotFoundError(name);
      return deleteNamespace(readNamespaces(present.namespaces), stored, stamp);
    });
  }

  /**
   * Changes rules of a namespace, all at once.
   *
   * If others change the rules at the same time, the edit is made again on what they have left.
   * Only if both touch the same rule, the later one is refused.
   *
   * @returns The rules afterwards. If there was nothing to change, they are as before.
   * @throws {@link NamespaceNotFoundError}; {@link RuleChangeError} if the change cannot be made;
   *   {@link RuleConflictError} if it no longer can; {@link InvalidRulesError};
   *   {@link RulesTooLargeError}; {@link ChangeUnknownError}; errors of the client, after which
   *   nothing was changed.
   */
  async change(namespace: string, edit: RuleEdit, options: ChangeOptions): Promise<StoredRuleSet> {
    return await this.#change(namespace, options, ({ stored }, stamp) => {
      if (stored === undefined || stored.ruleSet.tombstoned) {
        throw new NamespaceNotFoundError(namespace);
      }
      const { ruleSet } = stored;
      const { author, nowNanos: atNanos, cutoverNanos } = stamp;
      const edited = edit(ruleSet, { author, atNanos, cutoverNanos });
      if ("uuid" in edited) return { ruleSet: edited };
      const propagationDelayNanos = toNanos(this.propagationDelayMillis);
      const times = { nowNanos: atNanos, propagationDelayNanos };
      const chosenNanos =
        options.alignsCutover === true && options.cutoverNanos !== undefined
          ? suggestCutover(ruleSet, edited.filter(needsWholeWindows), {
              ...times,
              propagationDelayNanos: cutoverNanos - atNanos,
            })
          : options.cutoverNanos;
      return {
        ruleSet: applyChanges(ruleSet, edited, {
          ...stamp,
          cutoverNanos: chosenNanos ?? defaultCutover(ruleSet, edited, times),
        }),
      };
    });
  }

  /**
   * Checks, without the store, whether rules and their document could be written, if only without
   * their history.
   *
   * @throws {@link RulesTooLargeError}
   */
  checkSize(ruleSet: RuleSet, document?: string): void {
    const mappingRules = newestVersions(ruleSet.mappingRules);
    const rollupRules = newestVersions(ruleSet.rollupRules);
    const aggregationRules = newestVersions(ruleSet.aggregationRules ?? []);
    const budgets = newestVersions(ruleSet.budgets ?? []);
    const thinningRules = newestVersions(ruleSet.thinningRules ?? []);
    const newest = {
      ...ruleSet,
      mappingRules,
      rollupRules,
      aggregationRules,
      budgets,
      thinningRules,
    };
    const values = { ruleSet: encodeRuleSet(newest), options: encodeRuleOptions(newest) };
    const { namespace } = ruleSet;
    const proposal = { namespace, ...values, namespaces: undefined, document, note: "" };
    checkSize(proposal, this.#settings.maxRequestBytes);
  }

  /**
   * Lists who changed the rules of a namespace, when and why, newest first. Changes made by M3's
   * own tools are there too, without a reason.
   *
   * @throws {@link NamespaceNotFoundError}; {@link UnreadableRulesError}
   */
  async history(namespace: string, options: CallOptions = {}): Promise<readonly RuleSetChange[]> {
    return await this.#history(await this.get(namespace, options), options);
  }

  /**
   * Reads the rules as they were left by a version, or by the last change until an instant.
   *
   * @throws {@link VersionNotFoundError} if the history does not reach back so far;
   *   {@link NamespaceNotFoundError}; {@link UnreadableRulesError}
   */
  async getAt(namespace: string, moment: Moment, options: CallOptions = {}): Promise<RuleSet> {
    const stored = await this.get(namespace, options);
    if ("version" in moment && moment.version === stored.version) return stored.ruleSet;
    return findRuleSet(stored, await this.#history(stored, options), moment);
  }

  /**
   * Makes the rules what they were at an earlier version or instant, as a new change.
   *
   * @throws As {@link RuleStore.getAt} and {@link RuleStore.change}.
   */
  async rollback(namespace: string, to: Moment, options: ChangeOptions): Promise<StoredRuleSet> {
    const wanted = {
      aggregationRules: [],
      budgets: [],
      thinningRules: [],
      ...definitionsOf(await this.getAt(namespace, to, options)),
    };
    return await this.change(namespace, (present) => planChanges(present, wanted), options);
  }

  /** The longest window of all rules, also of past and future ones; 0 if they name none. */
  async longestWindowMillis(options: CallOptions = {}): Promise<number> {
    const { namespaces } = await this.namespaces(options);
    const longest = namespaces.map(async ({ name }) => {
      const kv = await this.client.get(`${this.keys.ruleSetPrefix}${name}`, callOptionsOf(options));
      if (kv === undefined) return 0n;
      const { ruleSet } = readRuleSet(kv, {
        options: await readOptions(this.#settings, name, options),
      });
      return longestWindow(allRules(ruleSet).flatMap(({ rule }) => [...rule.snapshots]));
    });
    return Math.max(0, ...(await Promise.all(longest)).map((nanos) => Number(nanos / 1_000_000n)));
  }

  async #read(namespace: string, options: CallOptions): Promise<Known> {
    const present = await readPresent(this.#settings, namespace, options);
    return await inSlice(this.client, () => toKnown(present));
  }

  async #history(stored: StoredRuleSet, options: CallOptions): Promise<readonly RuleSetChange[]> {
    const prefix = notesPrefix(this.keys, stored.ruleSet.namespace);
    const { kvs } = await this.client.getAll({ prefix }, callOptionsOf(options));
    return listChanges(stored, readNotes(kvs));
  }

  /** Reads, edits and writes, until nobody else comes first. */
  async #change(
    namespace: string,
    options: ChangeOptions,
    edit: (known: Known, stamp: RuleChangeOptions) => Wanted,
  ): Promise<StoredRuleSet> {
    const first = await this.#read(namespace, options);
    let known = first;
    for (let attempt = 1; ; attempt += 1) {
      const { present, stored } = known;
      const { version } = stateOf(present.ruleSet);
      const refuse = (problem: string): never => {
        throw new RuleConflictError(namespace, version, problem);
      };
      if (options.version !== undefined && options.version !== version) {
        refuse(`the change was made for version ${options.version}`);
      }
      let wanted: Wanted;
      try {
        wanted = await inSlice(this.client, () => {
          const stamp = this.#stamp(options);
          const edited = edit(known, stamp);
          const replaces = options.replacesPending === true && options.cutoverNanos === undefined;
          if (!replaces || stored === undefined) return edited;
          return {
            ...edited,
            ruleSet: replacePending(stored.ruleSet, edited.ruleSet, stamp.nowNanos),
          };
        });
      } catch (error) {
        if (attempt > 1 && error instanceof RuleChangeError) refuse(error.message);
        throw error;
      }
      const touched = await inSlice(this.client, () =>
        changedRules(stored?.ruleSet, wanted.ruleSet),
      );
      for (const [uuid, name] of changedRules(first.stored?.ruleSet, stored?.ruleSet)) {
        if (touched.has(uuid)) refuse(`somebody else has changed "${name}"`);
      }
      if (stored?.ruleSet === wanted.ruleSet && options.document === undefined) return stored;
      await inSlice(this.client, () =>
        checkRules(stored?.ruleSet, wanted.ruleSet, this.validation),
      );
      await options.check?.(stored?.ruleSet, wanted.ruleSet);
      const result = await this.#write(namespace, known, wanted, options);
      if (result.isWritten) return result.stored;
      if (attempt >= this.#maxAttempts) refuse(`others came first ${attempt} times`);
      const longest = attempt * retryMillis;
      await sleep(
        this.client.runtime.timers,
        this.client.runtime.random.nextInt(longest),
        options.signal,
      );
      known = toKnown(result.present);
    }
  }

  async #write(
    namespace: string,
    { present: base, stored: before }: Known,
    wanted: Wanted,
    options: ChangeOptions,
  ): Promise<WriteResult> {
    const { author, document, reason = "" } = options;
    const now = toNanos(this.client.runtime.clock.wallMillis());
    const inForceSince = now - BigInt(delaysInForce) * toNanos(this.propagationDelayMillis);
    const encoded = encodeWithin(wanted.ruleSet, this.#maxRuleSetBytes, inForceSince);
    const { ruleSet, bytes } = encoded;
    const atNanos = ruleSet.lastUpdatedAtNanos;
    const hasOptions = encoded.options !== undefined;
    const note = formatNote(
      { atNanos, author, reason, hasOptions },
      newUuid(this.client.runtime.random),
    );
    const namespaces = wanted.namespaces && encodeNamespaces(wanted.namespaces);
    // The document alone may be new, with other comments.
    const isSame = before?.ruleSet === wanted.ruleSet;
    const rules = { ruleSet: isSame ? undefined : bytes, options: encoded.options, namespaces };
    const proposal = { namespace, atNanos, base, ...rules, document, note };
    const result = await commit(this.#settings, proposal, options);
    if (!result.isWritten) return result;
    const text = document ?? base.document?.text();
    const { revision } = result;
    const stored = {
      ...(isSame ? before : { ruleSet, revision, version: stateOf(base.ruleSet).version + 1 }),
      document: text === undefined ? undefined : { text, isCurrent: document !== undefined },
    };
    return { isWritten: true, stored };
  }

  #stamp({ author, cutoverNanos, scheduled = "refuse" }: ChangeOptions): RuleChangeOptions {
    const { clock, random } = this.client.runtime;
    const nowNanos = toNanos(clock.wallMillis());
    return {
      author,
      nowNanos,
      scheduled,
      cutoverNanos: cutoverNanos ?? nowNanos + toNanos(this.propagationDelayMillis),
      newId: () => newUuid(random),
    };
  }
}

function newestVersions<Snapshot extends RuleSnapshot>(
  rules: readonly Rule<Snapshot>[],
): Rule<Snapshot>[] {
  return rules
    .filter(({ snapshots }) => snapshots.at(-1)?.tombstoned === false)
    .map((rule) => ({ ...rule, snapshots: rule.snapshots.slice(-1) }));
}

function toKnown(present: Present): Known {
  return { present, stored: present.ruleSet && readRuleSet(present.ruleSet, present) };
}

/** A new rule of M3's form begins at the very time that was chosen, as in M3. */
function needsWholeWindows({ op, kind }: RuleChange): boolean {
  return op !== "add" || kind === "aggregation";
}
