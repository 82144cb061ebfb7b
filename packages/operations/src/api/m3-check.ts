import { HttpError } from "@quorate/http";
import type { RuleStore } from "@quorate/rule-store";
import type { RuleSet } from "@quorate/rules";
import { OperationError } from "../io/operation-error.ts";

/**
 * The `check` for M3's API, which refuses a change that breaks a stored reader. Its code loads with
 * the first change.
 */
export async function checkM3Change(
  store: RuleStore,
  before: RuleSet | undefined,
  after: RuleSet,
): Promise<void> {
  const { refuseBreakingRuleSet } = await import("../rules/refusal.ts");
  try {
    await refuseBreakingRuleSet(store, before, after);
  } catch (error) {
    throw error instanceof OperationError ? new HttpError(409, error.message) : error;
  }
}
