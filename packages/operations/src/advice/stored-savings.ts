/** Measures what the rules in force still save, and what they could save besides. */
import type { Prediction } from "@quorate/planner";
import { type Advice, RuleYield, SeriesTable } from "@quorate/rule-tools";
import type { Metric } from "@quorate/rules";

/** A rule in force that would save more if it removed further labels. */
export interface OpenSaving {
  readonly rule: string;
  readonly labels: readonly string[];
  readonly savedSeries: number;
}

/** Counts the inputs and results of the rules that replace or drop series. */
export class StoredSavings {
  /** The yield of each rule that has matched a series, by the rule's name. */
  readonly yields: Map<string, RuleYield> = new Map();
  /** The results that have the name of their inputs. */
  readonly results: SeriesTable = new SeriesTable();
  readonly #rules = new Map<string, string>();

  add(metric: Metric, { isPassedOn, results, aggregations }: Prediction, type?: string): void {
    const dropping = aggregations.filter(({ snapshot }) => snapshot.aggregate.dropsInputs);
    const rule =
      dropping.find(({ snapshot }) => snapshot.aggregate.outputs.length > 0) ?? dropping[0];
    if (isPassedOn || rule === undefined) return;
    const { snapshot } = rule;
    const result = results.find((each) => each.metric.name === metric.name)?.metric;
    const counts = this.yields.getOrInsertComputed(snapshot.name, () => new RuleYield(snapshot));
    if (!counts.add(metric, result) || result === undefined) return;
    this.results.add(result, type ?? snapshot.options?.inputType);
    this.#rules.getOrInsert(metric.name, snapshot.name);
  }

  /**
   * Says of the metrics whose rule no longer saves what it could that this is so.
   *
   * @param further - The advice on {@link results}.
   */
  explain(
    { leftAlone }: Advice,
    further: Advice,
  ): Pick<Advice, "leftAlone"> & { readonly openSavings: readonly OpenSaving[] } {
    const openSavings: OpenSaving[] = [];
    const explained = leftAlone.map((each) => {
      const { cause, names = [] } = each;
      const [rule] = names.flatMap((name) => this.#rules.get(name) ?? []);
      const counts = this.yields.get(rule ?? "");
      if (cause !== "stored" || rule === undefined || counts === undefined) return each;
      const own = further.suggestions.filter((one) => one.names.some((n) => names.includes(n)));
      const labels = [...new Set(own.flatMap((one) => one.rule.aggregate.labels))];
      const savedSeries = own.reduce((sum, one) => sum + one.series - one.seriesAfter, 0);
      const title = `the stored rule "${rule}"`;
      if (labels.length === 0)
        return counts.isFutile ? { ...each, reason: `${title} merges none of its series` } : each;
      openSavings.push({ rule, labels, savedSeries });
      const state = counts.saved === 0 ? "no longer saves any of them" : "saves less than it could";
      const reason = `${title} ${state}; without ${labels.join(", ")} it would save ${savedSeries} more`;
      return { ...each, reason };
    });
    return { leftAlone: explained, openSavings };
  }
}
