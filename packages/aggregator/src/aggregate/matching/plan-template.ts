/**
 * Series that the same rules match mostly have plans that differ only in the values of the labels
 * that the rules keep. So the plans of the first series serve as a template for the others:
 *
 * ```text
 * first series    requests{code="200",pod="a"}    by_code{code="200"}
 * template                                        by_code{the label at position 1}
 * next series     requests{code="404",pod="b"}    by_code{code="404"}
 * ```
 */
import { keyOfId, nameOfKey, type Plan, planOf } from "@quorate/planner";
import type { MatchResult, Tag } from "@quorate/rules";
import { decodeLabels, encodeLabels } from "@quorate/samples";
import { viewOf } from "../../series/interner.ts";
import { maxLabelBytes, type SeriesIndex } from "../../series/series-index.ts";
import { typeLabel } from "./series-type.ts";

/**
 * A label of an output: the position of an input label to copy, or the bytes of a label that the
 * rule sets.
 */
type Part = number | Uint8Array;

const key = Buffer.alloc(2 * maxLabelBytes);
const keyBytes = viewOf(key);

/** The plans of one series, with placeholders for the values of the labels that are copied. */
export class PlanTemplate {
  readonly #patterns: readonly { readonly plan: Plan; readonly parts: readonly Part[] }[];

  private constructor(labels: readonly Tag[], plans: readonly Plan[]) {
    const partOf = (label: Tag): Part => {
      const place = labels.findIndex(({ name }) => name === label.name);
      const isGiven = place < 0 || label.name === "__name__";
      return isGiven ? Buffer.from(encodeLabels([label]), "latin1") : place;
    };
    this.#patterns = plans.map((plan) => ({ plan, parts: decodeLabels(plan.key).map(partOf) }));
  }

  /**
   * @param labels - The labels of a series that shares its outputs with others. No rule may
   *   overwrite one of them.
   * @returns Undefined if label values can change more than the plans' label sets, so no template
   *   would be right.
   */
  static of(
    labels: readonly Tag[],
    { newMetrics }: MatchResult,
    plans: readonly Plan[],
  ): PlanTemplate | undefined {
    if (labels.some(({ name }) => name === typeLabel) || !plans.every(isPlain)) return undefined;
    // Rollups with the same name are sorted by their label values, so their order could differ
    // between series.
    const names = new Set(newMetrics.map(({ id }) => nameOfKey(keyOfId(id))));
    return names.size < newMetrics.length ? undefined : new PlanTemplate(labels, plans);
  }

  /**
   * The plans of the series in `row`, which must have the same selection and type as the template's
   * series.
   */
  // Hot: once for each output. See test/bench/aggregator.
  plansOf(index: SeriesIndex, row: number, tenant: string): readonly Plan[] {
    const plans: Plan[] = [];
    for (const { plan, parts } of this.#patterns) {
      let end = 0;
      for (let at = 0; at < parts.length; at++) {
        const part = parts[at] ?? 0;
        if (typeof part === "number") end = index.copyLabel(row, part, keyBytes, end);
        else {
          key.set(part, end);
          end += part.length;
        }
      }
      plans.push(planOf(key.toString("latin1", 0, end), "", tenant, plan, plan));
    }
    return plans;
  }
}

/**
 * Whether a plan can become a template: it has no later rollup, no renamed label, and a key that
 * fits the buffer.
 */
function isPlain({ key, steps, typeLabel }: Plan): boolean {
  if (key.length > maxLabelBytes || steps.some(({ type }) => type === "rollup")) return false;
  return typeLabel === "none" || !key.includes(`exported_${typeLabel}`);
}
