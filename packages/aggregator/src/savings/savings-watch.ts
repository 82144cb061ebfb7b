import { otherRules, type RuleSaving, type SavingPoint, type Savings } from "@quorate/placement";
import { type Logger, type Runtime, sleep } from "@quorate/platform";
import type { Aggregation } from "../aggregate/aggregation.ts";
import { inTurns } from "../model/in-turns.ts";
import type { KeptFields } from "../storage/kept-fields.ts";
import { countSavings, type Tallies } from "./count-savings.ts";
import { LostSavings, savingFactor } from "./lost-savings.ts";

export interface SavingsDependencies extends Pick<Runtime, "clock" | "timers"> {
  readonly logger: Logger;
  /** Keeps what the rules used to save through a restart. */
  readonly kept: Pick<KeptFields, "read" | "write">;
  /** The present state; undefined while the instance has none. */
  aggregation(): Aggregation | undefined;
  isLeading(): boolean;
}

/** The most rules that are reported by name. */
const maxRules = 200;
/** Series are counted once in the shortest window, within these bounds. */
const minPauseMillis = 2_500;
const maxPauseMillis = 30_000;
const minuteMillis = 60_000;
const hourMillis = 60 * minuteMillis;

/**
 * Keeps count of what the rules save. Followers count too, so that a new leader knows the history,
 * and what each rule used to save.
 */
export class SavingsWatch {
  readonly #dependencies: SavingsDependencies;
  #savings: Savings | undefined;
  #lost = new LostSavings();
  #keptText = "{}";
  /** The rules whose lost saving has been logged, until they save again. */
  readonly #logged = new Set<string>();

  constructor(dependencies: SavingsDependencies) {
    this.#dependencies = dependencies;
  }

  /** The last count; undefined unless this instance leads, so that the instances' figures add up. */
  get savings(): Savings | undefined {
    return this.#dependencies.isLeading() ? this.#savings : undefined;
  }

  /** Counts again and again, until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { timers, kept } = this.#dependencies;
    this.#lost = new LostSavings(await kept.read());
    for (let millis = minPauseMillis; await sleep(timers, millis, signal);) {
      const aggregation = this.#dependencies.aggregation();
      if (aggregation === undefined) continue;
      this.#report(await inTurns(timers, countSavings(aggregation)));
      await this.#keep(aggregation);
      const lengths = aggregation.closed.map(([windowMillis]) => windowMillis);
      millis = lengths.length === 0 ? 0 : Math.min(maxPauseMillis, ...lengths);
      millis = Math.max(minPauseMillis, millis);
    }
  }

  #report({ total, byRule }: Tallies): void {
    const all = [...byRule].map(([rule, tally]): RuleSaving => {
      const labels = rule === undefined ? [] : this.#lost.check(rule, tally);
      const { inputs, outputs } = tally;
      return { rule: rule?.name ?? otherRules, inputs, outputs, lostTo: labels.slice(0, 3) };
    });
    const rules = largestOf(mergeByName(all));
    const { inputs, removed, outputs } = total;
    const saved = removed - outputs;
    const point = { atMillis: this.#dependencies.clock.wallMillis(), inputs, saved };
    const history = withPoint(this.#savings?.history ?? [], point);
    this.#savings = { inputs, outputs, saved, rules, history };
    if (this.#dependencies.isLeading()) for (const each of rules) this.#log(each);
  }

  #log({ rule, inputs, outputs, lostTo }: RuleSaving): void {
    if (lostTo.length === 0) {
      if (outputs > 0 && inputs >= savingFactor * outputs) this.#logged.delete(rule);
      return;
    }
    if (this.#logged.has(rule)) return;
    this.#logged.add(rule);
    this.#dependencies.logger.warn("A rule no longer saves series, because of a new label", {
      rule,
      label: lostTo.join(", "),
      inputs,
      outputs,
      remedy: 'add the label to the rule\'s "without", or list the labels to keep with "by"',
    });
  }

  async #keep({ options }: Aggregation): Promise<void> {
    if (JSON.stringify(this.#lost.save()) === this.#keptText) return;
    const versions = [...options.rules().values()].flatMap((each) => each.aggregations.versions);
    // An instance that has not read the rules yet must not forget them.
    if (versions.length > 0) this.#lost.keep(versions.map(({ snapshot }) => snapshot));
    const fields = this.#lost.save();
    if (await this.#dependencies.kept.write(fields)) this.#keptText = JSON.stringify(fields);
  }
}

/** Adds up the versions of a rule, and rules of one name in several namespaces. */
function mergeByName(all: readonly RuleSaving[]): readonly RuleSaving[] {
  return [...Map.groupBy(all, ({ rule }) => rule)].map(([rule, parts]) => ({
    rule,
    inputs: parts.reduce((sum, { inputs }) => sum + inputs, 0),
    outputs: parts.reduce((sum, { outputs }) => sum + outputs, 0),
    lostTo: parts.find(({ lostTo }) => lostTo.length > 0)?.lostTo ?? [],
  }));
}

/** The rules that have lost their saving, then those with the most inputs, and the rest as one. */
function largestOf(rules: readonly RuleSaving[]): readonly RuleSaving[] {
  const sorted = rules.toSorted(
    (one, other) =>
      Math.sign(other.lostTo.length) - Math.sign(one.lostTo.length) || other.inputs - one.inputs,
  );
  return mergeByName(
    sorted.map((each, at) => (at < maxRules ? each : { ...each, rule: otherRules, lostTo: [] })),
  );
}

/** Keeps the first point of each minute for an hour, that of each half hour for a day, and the last. */
export function withPoint(
  history: readonly SavingPoint[],
  point: SavingPoint,
): readonly SavingPoint[] {
  const earlier = history.filter(({ atMillis }, at) => {
    const ageMillis = point.atMillis - atMillis;
    const stepMillis = ageMillis <= hourMillis ? minuteMillis : hourMillis / 2;
    const beforeMillis = history[at - 1]?.atMillis ?? -Infinity;
    const isFirst = Math.floor(atMillis / stepMillis) > Math.floor(beforeMillis / stepMillis);
    return isFirst && ageMillis > 0 && ageMillis <= 24 * hourMillis;
  });
  return [...earlier, point];
}
