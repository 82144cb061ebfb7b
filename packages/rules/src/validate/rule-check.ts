import { type TagFilter } from "../filter/tag-filter.ts";
import { type MetricType } from "../model.ts";
import { type RuleProblem } from "../problem.ts";
import { type ValidationSettings } from "./validation-settings.ts";

/** Collects the problems of one rule. */
export class RuleCheck {
  readonly settings: ValidationSettings;
  /** The rule's place in the document, such as `mappingRules[2]`. */
  readonly path: string;
  /** The rule as messages name it, such as `mapping rule "cpu"`. */
  readonly rule: string;
  /** Whether an error has been found in it. */
  hasErrors = false;
  readonly #problems: RuleProblem[];

  constructor(settings: ValidationSettings, path: string, rule: string, problems: RuleProblem[]) {
    this.settings = settings;
    this.path = path;
    this.rule = rule;
    this.#problems = problems;
  }

  /** @param path - Below the rule, such as `filter`. */
  error(path: string, message: string, isConflict = false): void {
    this.hasErrors = true;
    const conflict = isConflict ? { isConflict } : {};
    this.#add({ severity: "error", path, message, ...conflict });
  }

  warn(path: string, message: string): void {
    this.#add({ severity: "warning", path, message });
  }

  #add(problem: Omit<RuleProblem, "rule">): void {
    const path = `${this.path}.${problem.path}`;
    this.#problems.push({ ...problem, path, rule: this.rule });
  }
}

/** What is known of the metrics that a rule applies to. */
export interface MatchedMetrics {
  /** The types of the matched metrics; undefined if no setting says how to tell. */
  readonly types: readonly MetricType[] | undefined;
  /** All of them are gauges, which may fall. */
  readonly areGauges: boolean;
  /** Tags that all of them have; undefined if the filter cannot be read. */
  readonly tags: ReadonlySet<string> | undefined;
  /** The parsed filter; undefined if it cannot be read. */
  readonly filter: TagFilter | undefined;
}
