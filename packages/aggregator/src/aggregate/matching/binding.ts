import type { Output } from "../output.ts";
import { PendingSums } from "../pending-sums.ts";
import { absent } from "../../series/interner.ts";
import type { Scope } from "./rule-index.ts";
import type { Disposition } from "./selector.ts";
import { isSumOrCount, type SeriesType } from "./series-type.ts";

/** The stored part of a binding: which series it is for, and what happens to their samples. */
export interface BindingDefinition extends Omit<Disposition, "fromMillis"> {
  /** The metric name of the input series. */
  readonly name: string;
  readonly hasNameLabel: boolean;
  readonly tenant: string;
  /** The type that the sender's requests state; undefined if they state none. */
  readonly statedType: SeriesType | undefined;
  /** The series' type. If that is unknown, this only says that they have plain values. */
  readonly type: SeriesType;
  /**
   * A hash of the rules that the binding was made for, and {@link untypedSuffix} if the type was
   * unknown. It is valid whenever the rules in force have this hash.
   */
  readonly signature: string;
}

/** Ends the signature of a binding whose series have no known type. */
export const untypedSuffix = "?";

const never: Scope = {
  fromMillis: Infinity,
  untilMillis: -Infinity,
  waitedMillis: -Infinity,
  isEmpty: true,
  isSimple: false,
  signature: "",
};

/**
 * The outputs that the samples of an input series go into. All series with the same outputs, such
 * as pods that are summed, share one binding.
 */
export class Binding implements Disposition, BindingDefinition {
  readonly name: string;
  readonly hasNameLabel: boolean;
  readonly tenant: string;
  readonly statedType: SeriesType | undefined;
  readonly type: SeriesType;
  readonly signature: string;
  readonly isTracked: boolean;
  readonly isPassedThrough: boolean;
  readonly wasPassedThrough: boolean;
  readonly isUnfit: boolean;
  readonly isUntyped: boolean;
  /** The outputs in this instance's shards. */
  outputs: readonly Output[];
  /** The time range in which the binding was last found valid, and the binder's generation then. */
  scope: Scope = never;
  generation = -1;
  /** The binding's id in the {@link BindingTable}, and the number of series that use it. */
  id: number = absent;
  rows = 0;
  /**
   * The usual interval of one of its series, which stands in for that of a new one; 0 if unknown.
   */
  intervalMillis = 0;

  constructor(definition: BindingDefinition, outputs: readonly Output[]) {
    this.name = definition.name;
    this.hasNameLabel = definition.hasNameLabel;
    this.tenant = definition.tenant;
    this.statedType = definition.statedType;
    this.type = definition.type;
    this.signature = definition.signature;
    this.isTracked = definition.isTracked;
    this.isPassedThrough = definition.isPassedThrough;
    this.wasPassedThrough = definition.wasPassedThrough;
    this.isUnfit = definition.isUnfit;
    this.isUntyped = definition.signature.endsWith(untypedSuffix);
    this.outputs = outputs;
  }

  /** Whether its series become counters once their histogram or summary is seen. */
  get mayGetFamily(): boolean {
    return this.isUntyped && isSumOrCount(this.name);
  }

  get fromMillis(): number {
    return this.scope.fromMillis;
  }

  get untilMillis(): number {
    return this.scope.untilMillis;
  }
}

/** The bindings in use, by id. Each row of the series table stores the id of its binding. */
export class BindingTable {
  readonly pending: PendingSums = new PendingSums();
  readonly #bindings: (Binding | undefined)[] = [];
  readonly #free: number[] = [];

  /** A copy of the table, indexed by id. */
  get all(): readonly (Binding | undefined)[] {
    return [...this.#bindings];
  }

  get(id: number): Binding | undefined {
    return id === absent ? undefined : this.#bindings[id];
  }

  /**
   * Moves one series from the binding `id` to the binding `to`; either may be absent.
   * @returns The id of `to`.
   */
  move(id: number, to: Binding | undefined): number {
    if (to !== undefined && to.rows++ === 0) {
      to.id = this.#free.pop() ?? this.#bindings.length;
      this.#bindings[to.id] = to;
      for (const output of to.outputs) output.bindings += 1;
    }
    const from = this.get(id);
    if (from !== undefined && --from.rows === 0) {
      this.pending.settle(id);
      this.#bindings[id] = undefined;
      this.#free.push(id);
      from.id = absent;
      for (const output of from.outputs) output.bindings -= 1;
    }
    return to?.id ?? absent;
  }
}
