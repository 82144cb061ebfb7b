import { readFile } from "node:fs/promises";
import type { Client } from "@quorate/client";
import {
  type AppliedRules,
  applyPlan,
  checkRuleFile,
  listNamespaces,
  planApply,
  type PlannedChange,
  type RuleFile,
  withAllKinds,
  withAutomaticRules,
} from "@quorate/operations";
import { rulesFileAuthor as author } from "@quorate/placement";
import { type Logger, messageOf, sleep } from "@quorate/platform";
import { RuleStore, usualMaxRuleBytes } from "@quorate/rule-store";
import { allRules, formatProblem } from "@quorate/rules";

const pollMillis = 1_000;

/** The only reader of the rules is in this process, and has the same clock. */
const propagationDelayMillis = 2_000;

/**
 * How long ago the first rules take effect, so that they cover samples that senders have queued.
 */
const firstRulesAgeMillis = 24 * 3_600_000;

/** A file of rules that the stored rules follow, as with `quoratectl rules apply --prune`. */
export class RulesFile {
  /** Why the file is not in force; undefined if it is. */
  problem: string | undefined;
  readonly #path: string;
  readonly #store: RuleStore;
  readonly #logger: Logger;
  /** The file's content at the last check, and the content that was last applied or rejected. */
  #seen: Buffer | undefined;
  #handled: Buffer | undefined;
  /** What has been logged about this content. A file that is refused is tried every second. */
  readonly #notes = new Set<string>();

  constructor(path: string, client: Client, logger: Logger) {
    this.#path = path;
    this.#store = new RuleStore(client, { propagationDelayMillis });
    this.#logger = logger;
  }

  /**
   * Applies the file to a new store. Stored rules stay until {@link check} finds the file settled.
   *
   * @throws Error if the store is new, and the file cannot be used.
   */
  async load(): Promise<void> {
    if ((await listNamespaces(this.#store)).length > 0) return await this.check();
    try {
      await this.#apply(await readFile(this.#path), true);
    } catch (error) {
      const message = `Cannot use --rules-file "${this.#path}": ${messageOf(error)}`;
      throw new Error(message, { cause: error });
    }
  }

  /** Checks the file every second, until the signal aborts. */
  async follow(signal: AbortSignal): Promise<void> {
    while (await sleep(this.#store.client.runtime.timers, pollMillis, signal)) await this.check();
  }

  /**
   * Applies a change once two checks in a row have read the same content, since a half-written file
   * could be valid. Each problem is logged once.
   */
  async check(): Promise<void> {
    try {
      const bytes = await this.#read();
      const isSettled = this.#seen?.equals(bytes) === true;
      if (!isSettled) this.#notes.clear();
      this.#seen = bytes;
      if (isSettled && this.#handled?.equals(bytes) !== true) await this.#apply(bytes, false);
    } catch (cause) {
      const error = messageOf(cause);
      const problem = `Cannot use --rules-file "${this.#path}", so the last rules stay: ${error}`;
      if (problem !== this.problem) {
        const path = this.#path;
        this.#logger.error("Cannot use the rules file; the last rules stay", { path, error });
      }
      this.problem = problem;
    }
  }

  async #read(): Promise<Buffer> {
    try {
      return await readFile(this.#path);
    } catch (error) {
      // The problem must end when the file returns, even with its old content.
      this.#handled = undefined;
      throw error;
    }
  }

  async #apply(bytes: Buffer, isFirst: boolean): Promise<void> {
    this.#handled = bytes;
    const given = this.#parse(bytes);
    // Whether the store accepts the rules may change while the file does not.
    this.#handled = undefined;
    const store = this.#store;
    const warn = (note: string): void => this.#warn(note);
    const files = await withAutomaticRules(store, await this.#complete(given), warn);
    const nowMillis = store.client.runtime.clock.wallMillis();
    const options = { author, reason: this.#path, nowMillis, prune: true };
    const { plans, sideEffects } = await planApply(store, files, options);
    for (const { message } of sideEffects) warn(message);
    const atMillis = Math.floor(nowMillis) - firstRulesAgeMillis;
    const timing = isFirst ? { atMillis, nowMillis: atMillis - propagationDelayMillis } : {};
    for (const plan of plans) {
      const request = { ...options, ...timing, scheduled: "replace" } as const;
      this.#report(plan, await applyPlan(store, plan, request));
    }
    this.#handled = bytes;
    this.#notes.clear();
    this.problem = undefined;
  }

  #parse(bytes: Buffer): readonly RuleFile[] {
    const { files, problems } = checkRuleFile(this.#path, bytes, { maxBytes: usualMaxRuleBytes });
    const lines = problems.map((problem) => formatProblem(problem, this.#path));
    if (problems.some(({ severity }) => severity === "error")) throw new Error(lines.join("\n"));
    // The parser accepts a bare "rules:", which is how every half-written file begins.
    const isEmpty = files.every(({ rules }) => allRules(rules).length === 0);
    if (isEmpty && !/^[^#\n]*\[\s*\]/m.test(bytes.toString()))
      throw new Error('it has no rules and may be half-written: expected rules, or "rules: []"');
    for (const line of lines) this.#warn(line);
    return files;
  }

  /** Adds empty lists for the namespaces and the kinds of rules that the file leaves out. */
  async #complete(given: readonly RuleFile[]): Promise<readonly RuleFile[]> {
    const absent = (await listNamespaces(this.#store))
      .filter(({ namespace }) => given.every((file) => file.namespace !== namespace))
      .map(({ namespace }) => ({ namespace, rules: {}, text: undefined }));
    return [...absent, ...given].map(withAllKinds);
  }

  /** Logs what was applied, and warns of deleted rules and of other authors' undone changes. */
  #report({ ruleSet }: PlannedChange, applied: AppliedRules): void {
    const { namespace, version, changes, cutoverMillis = 0 } = applied;
    const stored = allRules(ruleSet).map(({ rule }) => rule.snapshots.at(-1));
    for (const { op, name } of changes) {
      const by = stored.findLast((rule) => rule?.name === name)?.lastUpdatedBy ?? author;
      if (by !== author) this.#warn(`The file undoes the change by ${by} to the rule "${name}"`);
      else if (op === "delete") this.#warn(`The rule "${name}" is deleted: the file lacks it`);
    }
    this.#logger.info("Applied the rules file", {
      path: this.#path,
      namespace,
      version,
      changes: changes.map(({ op, name }) => `${op} ${name}`),
      "in-force-from": new Date(cutoverMillis).toISOString(),
    });
  }

  #warn(note: string): void {
    if (this.#notes.has(note)) return;
    this.#notes.add(note);
    this.#logger.warn("A note on the rules file", { path: this.#path, note });
  }
}
