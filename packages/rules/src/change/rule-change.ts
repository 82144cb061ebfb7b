import {
  type AggregationDefinition,
  type BudgetDefinition,
  type MappingDefinition,
  type RollupDefinition,
  type ThinningDefinition,
} from "./rule-definition.ts";

/** A change of one rule. */
export type RuleChange =
  | ChangeOf<"mapping", MappingDefinition>
  | ChangeOf<"rollup", RollupDefinition>
  | ChangeOf<"aggregation", AggregationDefinition>
  | ChangeOf<"budget", BudgetDefinition>
  | ChangeOf<"thinning", ThinningDefinition>;

/** A change of one rule of one kind. */
export type ChangeOf<Kind extends RuleKind, Definition> =
  | { readonly kind: Kind; readonly op: "add"; readonly rule: Definition }
  | { readonly kind: Kind; readonly op: "change"; readonly id: string; readonly rule: Definition }
  | { readonly kind: Kind; readonly op: "delete"; readonly id: string };

/** The rules of each kind have names and ids of their own. */
export type RuleKind = "mapping" | "rollup" | "aggregation" | "budget" | "thinning";

/** Who changes rules, when, and from when on the change holds. */
export interface ChangeOptions {
  readonly nowNanos: bigint;
  /** The time at which the change takes effect; {@link suggestCutover} proposes one. */
  readonly cutoverNanos: bigint;
  readonly author: string;
  /** Gives each new rule its id, a UUID. */
  readonly newId: () => string;
  /**
   * What happens to versions of the changed rules that are to hold from a later instant on:
   *
   * - `refuse`: the change throws.
   * - `replace`: they never hold. M3 does this without a word.
   * - `keep`: they hold from their instant on, and what is changed now holds until then.
   *
   * @default "refuse"
   */
  readonly scheduled?: "refuse" | "replace" | "keep";
}

/** A change that cannot be made to these rules. */
export class RuleChangeError extends Error {
  override readonly name = "RuleChangeError";
  readonly code = "refused-rule-change";
  /**
   * - `not-found`: there is no such rule or namespace, or it is deleted.
   * - `name-in-use`: another rule or namespace has the name or the id.
   * - `scheduled`: a later version of the rule is scheduled, see {@link ChangeOptions.scheduled}.
   */
  readonly reason: "not-found" | "name-in-use" | "scheduled";

  constructor(reason: RuleChangeError["reason"], message: string) {
    super(message);
    this.reason = reason;
  }
}
