/**
 * Finds the rules whose saving a new label has ended. Numbers alone cannot tell: a rule saves just as
 * little when all pods but one have gone. So each rule remembers the labels that its results had
 * while it saved.
 *
 * ```text
 *                           inputs   outputs   labels of results
 * the rule saves            200      1         job
 * a rollout                 400      1         job            it saves more
 * one pod at night          1        1         job            no new label
 * a new label zone          200      3         job, zone      it still saves, and learns zone
 * a new label pod_ip        200      200       job, pod_ip    the saving has gone
 * ```
 */
import { toFields } from "@quorate/platform";
import type { AggregationSnapshot } from "@quorate/rules";
import { decodeLabels } from "@quorate/samples";
import type { Tally } from "./count-savings.ts";

/** What a rule was like when it last saved. */
interface Usual {
  /** The series that it saved. */
  readonly saved: number;
  /** The names of the labels with which it has saved. */
  readonly labels: readonly string[];
}

/** The sampled outputs that have one label. */
interface Spread {
  readonly values: Set<string>;
  outputs: number;
  inputs: number;
}

/** A rule saves if it removes this many inputs for each output. */
export const savingFactor = 1.5;
/** A rule with fewer outputs is not worth an alert. */
const minOutputs = 20;
const sampledOutputs = 100;
const maxLabels = 200;

/** The memory of what each rule used to save. */
export class LostSavings {
  readonly #usuals = new Map<string, Usual>();

  /** @param fields - An earlier result of {@link LostSavings.save}. */
  constructor(fields: Readonly<Record<string, unknown>> = {}) {
    for (const [rule, value] of Object.entries(fields)) {
      const { saved, labels } = toFields(value);
      if (typeof saved === "number" && Array.isArray(labels))
        this.#usuals.set(rule, { saved, labels: labels.map(String) });
    }
  }

  /** The memory as JSON. Savings are rounded down to powers of two, so that it seldom changes. */
  save(): Readonly<Record<string, Usual>> {
    return Object.fromEntries(
      [...this.#usuals].map(([rule, { saved, labels }]) => [
        rule,
        { saved: 2 ** Math.floor(Math.log2(saved)), labels },
      ]),
    );
  }

  /** Forgets all rules but these. */
  keep(rules: readonly AggregationSnapshot[]): void {
    const kept = new Set(rules.map(identityOf));
    for (const rule of this.#usuals.keys()) if (!kept.has(rule)) this.#usuals.delete(rule);
  }

  /**
   * Learns from a rule that saves.
   * @returns The labels that have ended its saving, the one with the most values first.
   */
  check(rule: AggregationSnapshot, tally: Tally): readonly string[] {
    const { removed, outputs } = tally;
    const usual = this.#usuals.get(identityOf(rule));
    if (outputs > 0 && removed >= savingFactor * outputs) {
      // During a rollout the rule still saves, but not among the series that have the new label.
      const harmless = [...spreadsOf(tally)]
        .filter(([, own]) => usual === undefined || own.inputs >= savingFactor * own.outputs)
        .map(([label]) => label);
      const labels = [...new Set([...(usual?.labels ?? []), ...harmless])].slice(0, maxLabels);
      this.#usuals.set(identityOf(rule), { saved: removed - outputs, labels });
      return [];
    }
    // A new job with a single pod adds outputs and labels, but takes nothing from the saving.
    if (usual === undefined || outputs < minOutputs || removed - outputs >= usual.saved / 2)
      return [];
    const sampled = Math.min(sampledOutputs, tally.reached.length);
    return [...spreadsOf(tally)]
      .filter(([label]) => !usual.labels.includes(label))
      .filter(([, own]) => own.values.size > 1 && own.outputs >= sampled / 2)
      .sort(([, one], [, other]) => other.values.size - one.values.size)
      .map(([label]) => label);
  }
}

/** Whoever changes which labels a rule keeps has chosen its new saving, so it starts afresh. */
function identityOf({ name, aggregate: { grouping, labels } }: AggregationSnapshot): string {
  return JSON.stringify([name, grouping, ...labels]);
}

/** The labels of a sample of a rule's outputs. */
function spreadsOf({ reached, reachedInputs }: Tally): ReadonlyMap<string, Spread> {
  const spreads = new Map<string, Spread>();
  const stride = Math.max(1, reached.length / sampledOutputs);
  for (let place = 0; place < reached.length; place += stride) {
    const at = Math.floor(place);
    for (const { name, value } of decodeLabels(reached[at]?.plan.key ?? "")) {
      const spread = spreads.getOrInsertComputed(name, () => ({
        values: new Set(),
        outputs: 0,
        inputs: 0,
      }));
      spread.values.add(value);
      spread.outputs += 1;
      spread.inputs += reachedInputs[at] ?? 0;
    }
  }
  return spreads;
}
