/**
 * Makes the stored rules equal to those of a file, in two steps so that a caller can show the plan
 * first.
 */
import { inSlice, type RuleStore, type StoredRuleSet } from "@quorate/rule-store";
import { allRules, definitionsOf, mergeRules, planChanges } from "@quorate/rules";
import type { ReaderTiming } from "../readers/timing.ts";
import { cutOverEffectsOnAlerts } from "./broken-readers.ts";
import type { CutOverEffect } from "./cut-over-effects.ts";
import { changeOptionsOf, type ChangeRequest, toMillis } from "./cutover.ts";
import { type ChangedRule, changedRules, diffFiles } from "./diff.ts";
import { firstRulesCutover } from "./first-rules.ts";
import { changedRuleSet, definitionsAfter, type PlannedChange } from "./planned-change.ts";
import { brokenReaderEffects, refuseBreaking } from "./refusal.ts";
import type { RuleFile } from "./rule-file.ts";
import { findSideEffects, type SideEffect } from "./side-effects.ts";
import { checkVersion } from "./versions.ts";

/** Options of {@link planApply} and {@link applyPlan}. */
export interface ApplyOptions extends ChangeRequest {
  /** Whether stored rules that the file lacks are deleted. */
  readonly prune: boolean;
  /** The version that the namespace must have; 0 if it must not exist. @default any */
  readonly ifVersion?: number | undefined;
  /**
   * Checks the change without writing it. Broken readers are then side effects, and no error.
   * @default false
   */
  readonly isPreview?: boolean;
  /** The settings under which readers are judged. @default the stored ones */
  readonly timing?: ReaderTiming | undefined;
}

/** What applying a file did to one namespace, or would do. */
export interface AppliedRules {
  readonly namespace: string;
  /** The stored version afterwards; 0 if a preview finds no such namespace. */
  readonly version: number;
  /** When the last stored change takes effect; absent if the namespace does not exist. */
  readonly cutoverMillis?: number;
  readonly isWritten: boolean;
  /** Whether the namespace did not exist before. */
  readonly isNew: boolean;
  readonly changes: readonly ChangedRule[];
  /** The names of stored rules that stay although the file lacks them. */
  readonly kept: readonly string[];
}

/** The result of {@link applyFile}. */
export interface AppliedFile extends AppliedRules {
  readonly sideEffects: readonly SideEffect[];
  readonly cutOverEffects: readonly CutOverEffect[];
}

/** Plans and applies the rules of one namespace. @throws The errors of both steps. */
export async function applyFile(
  store: RuleStore,
  file: RuleFile,
  options: ApplyOptions,
): Promise<AppliedFile> {
  const {
    plans: [plan],
    sideEffects,
  } = await planApply(store, [file], options);
  if (plan === undefined) throw new Error("Every file has a plan");
  const cutOverEffects = await cutOverEffectsOnAlerts(store, plan.differences);
  return { ...(await applyPlan(store, plan, options)), sideEffects, cutOverEffects };
}

/**
 * Checks all files against the store, and writes nothing.
 *
 * @throws {@link OperationError} `conflict`, also if a stored reader would break;
 *   {@link InvalidRulesError}; {@link RulesTooLargeError}
 */
export async function planApply(
  store: RuleStore,
  files: readonly RuleFile[],
  { prune, ifVersion, nowMillis, author, isPreview = false, timing }: ApplyOptions,
): Promise<{
  readonly plans: readonly PlannedChange[];
  readonly sideEffects: readonly SideEffect[];
}> {
  const plans = await diffFiles(store, files, prune);
  for (const { file, stored } of plans)
    checkVersion(file.namespace, stored?.version ?? 0, ifVersion);
  const nowNanos = BigInt(Math.floor(nowMillis)) * 1_000_000n;
  for (const { ruleSet, changes, file } of plans)
    if (changes.length > 0)
      await inSlice(store.client, () =>
        store.checkSize(changedRuleSet(ruleSet, changes, nowNanos, author), file.text),
      );
  const changes = [];
  for (const plan of plans.filter((each) => each.changes.length > 0)) {
    const after = await inSlice(store.client, () => definitionsAfter(plan));
    changes.push({ namespace: plan.file.namespace, before: definitionsOf(plan.ruleSet), after });
  }
  const broken = await brokenReaderEffects(store, changes, timing);
  if (!isPreview) refuseBreaking(broken);
  const firstCutoverNanos = await firstRulesCutover(store, plans, nowMillis);
  return {
    plans: plans.map((plan) => ({ ...plan, firstCutoverNanos })),
    sideEffects: [...(await findSideEffects(store, plans)), ...broken],
  };
}

/**
 * Writes a planned change, and creates its namespace if necessary.
 *
 * @throws The errors of {@link changeOptionsOf} and {@link RuleStore.change}.
 */
export async function applyPlan(
  store: RuleStore,
  plan: PlannedChange,
  options: ApplyOptions,
): Promise<AppliedRules> {
  const isNew = plan.stored === undefined;
  const isWritten = (isNew || plan.changes.length > 0) && options.isPreview !== true;
  const stored = isWritten ? await write(store, plan, options) : plan.stored;
  return {
    namespace: plan.file.namespace,
    version: stored?.version ?? 0,
    ...(stored && { cutoverMillis: toMillis(stored.ruleSet.cutoverNanos) }),
    isWritten,
    isNew,
    changes: changedRules(plan.differences),
    kept: plan.kept,
  };
}

async function write(
  store: RuleStore,
  plan: PlannedChange,
  request: ApplyOptions,
): Promise<StoredRuleSet> {
  const { file, stored, changes } = plan;
  const { namespace, text } = file;
  const cutoverNanos = request.atMillis === undefined ? plan.firstCutoverNanos : undefined;
  const options = {
    ...changeOptionsOf(store, request, stored?.ruleSet),
    ...(cutoverNanos !== undefined && { cutoverNanos, alignsCutover: true }),
  };
  const created =
    stored ?? (await store.createNamespace(namespace, { ...options, reason: "namespace created" }));
  if (changes.length === 0) return created;
  // The stored text must describe all rules, so those that the file lacks are merged into it.
  const after = await inSlice(store.client, () => definitionsAfter(plan));
  const isWhole = allRules(after).length === allRules(file.rules).length;
  const document = isWhole || text === undefined ? text : mergeRules(text, { ...after, namespace });
  return await store.change(
    namespace,
    (present) => {
      const wanted = planChanges(present, file.rules);
      return request.prune ? wanted : wanted.filter(({ op }) => op !== "delete");
    },
    {
      ...options,
      ...(document !== undefined && { document }),
      // Pruning must not delete rules that somebody has added since the plan was made.
      ...((request.prune || request.ifVersion !== undefined) && { version: created.version }),
    },
  );
}
