import type { Output } from "../output.ts";
import { absent } from "../../series/interner.ts";
import type { Scope } from "./rule-index.ts";
import type { Disposition } from "./selector.ts";
import type { SeriesType } from "./series-type.ts";

/** What a route follows from, and what it says. It is stored. */
export interface BindingDefinition extends Omit<Disposition, "fromMillis"> {
  /** Of the metric. */
  readonly name: string;
  readonly hasNameLabel: boolean;
  readonly tenant: string;
  /** What requests say of the series; undefined if nothing. */
  readonly statedType: SeriesType | undefined;
  readonly type: SeriesType;
  /** Of its scope. The route holds wherever the scope has this one. */
  readonly signature: string;
}

const never: Scope = {
  fromMillis: Infinity,
  untilMillis: -Infinity,
  waitedMillis: -Infinity,
  isEmpty: true,
  signature: "",
};

/** Where the samples of some series go. All pods that are summed into the same outputs share one. */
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
  /** Those that this instance makes. */
  outputs: readonly Output[];
  /** For which samples it was last found to hold, and with which state of the rules. */
  scope: Scope = never;
  generation = -1;
  /** Its number while series have it, and how many do. */
  id: number = absent;
  rows = 0;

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
    this.outputs = outputs;
  }

  get fromMillis(): number {
    return this.scope.fromMillis;
  }

  get untilMillis(): number {
    return this.scope.untilMillis;
  }
}

/** The routes that series have, by the numbers that stand in their rows. */
export class BindingTable {
  readonly #bindings: (Binding | undefined)[] = [];
  readonly #free: number[] = [];

  /** A copy, by number. */
  get all(): readonly (Binding | undefined)[] {
    return [...this.#bindings];
  }

  get(id: number): Binding | undefined {
    return id === absent ? undefined : this.#bindings[id];
  }

  /** Moves a row from the route with a number, if any, to another one, if any. @returns Its number. */
  move(id: number, to: Binding | undefined): number {
    if (to !== undefined && to.rows++ === 0) {
      to.id = this.#free.pop() ?? this.#bindings.length;
      this.#bindings[to.id] = to;
      for (const output of to.outputs) output.bindings += 1;
    }
    const from = this.get(id);
    if (from !== undefined && --from.rows === 0) {
      this.#bindings[id] = undefined;
      this.#free.push(id);
      from.id = absent;
      for (const output of from.outputs) output.bindings -= 1;
    }
    return to?.id ?? absent;
  }
}
