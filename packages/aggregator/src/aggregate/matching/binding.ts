import type { Output } from "../output.ts";
import { absent } from "../../series/interner.ts";
import type { Scope } from "./rule-index.ts";
import type { Treatment } from "./selector.ts";
import type { SeriesType } from "./series-type.ts";

/** What a route follows from, and what it says. It is stored. */
export interface RouteDefinition extends Omit<Treatment, "fromMillis"> {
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
export class Route implements Treatment, RouteDefinition {
  readonly name: string;
  readonly hasNameLabel: boolean;
  readonly tenant: string;
  readonly statedType: SeriesType | undefined;
  readonly type: SeriesType;
  readonly signature: string;
  readonly isTracked: boolean;
  readonly isPassedOn: boolean;
  readonly wasPassedOn: boolean;
  readonly isUnfit: boolean;
  /** Those that this instance makes. */
  outputs: readonly Output[];
  /** For which samples it was last found to hold, and with which state of the rules. */
  scope: Scope = never;
  generation = -1;
  /** Its number while series have it, and how many do. */
  id: number = absent;
  rows = 0;

  constructor(definition: RouteDefinition, outputs: readonly Output[]) {
    this.name = definition.name;
    this.hasNameLabel = definition.hasNameLabel;
    this.tenant = definition.tenant;
    this.statedType = definition.statedType;
    this.type = definition.type;
    this.signature = definition.signature;
    this.isTracked = definition.isTracked;
    this.isPassedOn = definition.isPassedOn;
    this.wasPassedOn = definition.wasPassedOn;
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
export class RouteTable {
  readonly #routes: (Route | undefined)[] = [];
  readonly #free: number[] = [];

  /** A copy, by number. */
  get all(): readonly (Route | undefined)[] {
    return [...this.#routes];
  }

  get(id: number): Route | undefined {
    return id === absent ? undefined : this.#routes[id];
  }

  /** Moves a row from the route with a number, if any, to another one, if any. @returns Its number. */
  move(id: number, to: Route | undefined): number {
    if (to !== undefined && to.rows++ === 0) {
      to.id = this.#free.pop() ?? this.#routes.length;
      this.#routes[to.id] = to;
      for (const output of to.outputs) output.routes += 1;
    }
    const from = this.get(id);
    if (from !== undefined && --from.rows === 0) {
      this.#routes[id] = undefined;
      this.#free.push(id);
      from.id = absent;
      for (const output of from.outputs) output.routes -= 1;
    }
    return to?.id ?? absent;
  }
}
