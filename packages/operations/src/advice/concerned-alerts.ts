import { DelayCheck, type PlacedExpression } from "@quorate/rule-tools";
import { parseSelector } from "@quorate/rules";
import type { CutOverEffect } from "../rules/cut-over-effects.ts";
import { listed } from "../text/listed.ts";

/** Adds to each effect the alerts that read its metrics, directly or through recording rules. */
export function withConcernedAlerts(
  effects: readonly CutOverEffect[],
  expressions: readonly PlacedExpression[],
): readonly CutOverEffect[] {
  if (effects.length === 0) return effects;
  const check = new DelayCheck(expressions);
  return effects.map((effect) => {
    const selected = effect.selectors
      .flatMap((text) => parseSelector(text).alternatives)
      .map((matchers) => ({ matchers }));
    const alerts = check.alertsReading(selected);
    const sentence =
      alerts.length === 0
        ? "No known alert reads these metrics."
        : `Alerts that read these metrics: ${listed(alerts)}.`;
    return { ...effect, alerts, message: `${effect.message} ${sentence}` };
  });
}
