/**
 * The search for an order that explains a history: Wing and Gong's depth-first search ("Testing and
 * Verifying Concurrent Objects", 1993), with Lowe's set of visited configurations ("Testing for
 * Linearizability", 2017).
 *
 * ```
 *   Ann    write 1 .............................. done
 *   Bob              read .... 0
 *   Cat                              read .... 1
 *
 *   order: Bob's read, Ann's write, Cat's read
 * ```
 *
 * At each step the next operation can be any that was called before the first return that is still
 * to be explained. Here that is Ann's write or Bob's read. The search tries the write first. Then
 * Bob's read would have to return 1, so the model refuses it; the search goes back and places the
 * read first.
 *
 * **Visited configurations.** Two orders of the same operations that end in the same state can be
 * continued in the same ways. So each configuration (set of placed operations, state) is entered
 * once.
 *
 * **Pending operations**, which never returned, can be placed anywhere after their call, or not at
 * all. For k of them there are 2^k subsets. So one is placed only where it makes a difference: the
 * next operation must lead to another state than it would without it. Otherwise the search also
 * reaches the order without it, from which everything is possible that is possible here.
 *
 * The search succeeds when all operations that have returned are placed.
 */
import { assert } from "@quorate/encoding";
import { EventList } from "./event-list.ts";
import { isCompleted, type Operation } from "./history.ts";
import type { Model } from "./model.ts";
import { PlacedSet } from "./placed-set.ts";

/** The limit of a search, shared by the parts of a history. */
export interface Budget {
  /** Attempts to place an operation so far. */
  steps: number;
  readonly maxSteps: number;
  /** Called every 1,024 steps; true ends the search. */
  readonly shouldStop: () => boolean;
}

/** The result of a search. */
export type SearchResult<State, Input, Output> =
  | { readonly kind: "ok"; readonly order: readonly Operation<Input, Output>[] }
  | { readonly kind: "exhausted" }
  | { readonly kind: "illegal"; readonly furthest: Furthest<State, Input, Output> };

/** The attempt that explained the most. */
export interface Furthest<State, Input, Output> {
  /** An order of all operations that returned before `blocked`, and some that were only called. */
  readonly order: readonly Operation<Input, Output>[];
  /** The state after it. */
  readonly state: State;
  /** The operation whose return no order can explain. */
  readonly blocked: Operation<Input, Output>;
}

/** Placed operations, the last one first. */
interface Path {
  readonly id: number;
  readonly before: Path | undefined;
}

/** A configuration on the current path, and the operations to try next. */
interface Frame<State> {
  readonly state: State;
  /** The operations placed so far; undefined at the beginning. */
  readonly path: Path | undefined;
  /** If a pending operation was placed last, the state before it; otherwise undefined. */
  readonly stateBefore: State | undefined;
  readonly candidates: readonly number[];
  tried: number;
}

/** A search through one part of a history. */
export class Search<State extends NonNullable<unknown>, Input, Output> {
  readonly #model: Model<State, Input, Output>;
  readonly #budget: Budget;
  /** First those that have returned, then the pending ones; each by call time. */
  readonly #operations: readonly Operation<Input, Output>[];
  readonly #completedCount: number;
  readonly #events: EventList;
  readonly #placed: PlacedSet;
  readonly #entered = new Set<string>();
  readonly #frames: Frame<State>[] = [];
  #furthest: { readonly frame: Frame<State>; readonly blocked: number } | undefined;
  #furthestTime = Number.NEGATIVE_INFINITY;
  #furthestCount = -1;

  constructor(
    model: Model<State, Input, Output>,
    history: readonly Operation<Input, Output>[],
    budget: Budget,
  ) {
    this.#model = model;
    this.#budget = budget;
    const byCall = [...history].sort((one, other) => one.callTime - other.callTime);
    const completed = byCall.filter(isCompleted);
    const pending = byCall.filter((operation) => !isCompleted(operation));
    this.#operations = [...completed, ...pending];
    this.#completedCount = completed.length;
    this.#events = new EventList(this.#operations);
    this.#placed = new PlacedSet({ completed: completed.length, pending: pending.length });
  }

  /** Searches until there is a result or the budget is used up. */
  run(): SearchResult<State, Input, Output> {
    this.#push(this.#model.initial, undefined, undefined);
    while (this.#placed.placedCompleted < this.#completedCount) {
      const frame = this.#frames.at(-1);
      if (frame === undefined) {
        return { kind: "illegal", furthest: this.#report() };
      }
      const candidate = frame.candidates[frame.tried++];
      if (candidate === undefined) this.#goBack(frame);
      else if (this.#isSpent()) return { kind: "exhausted" };
      else this.#try(frame, candidate);
    }
    return { kind: "ok", order: this.#orderOf(this.#frames.at(-1)?.path) };
  }

  #isSpent(): boolean {
    const budget = this.#budget;
    budget.steps++;
    if (budget.steps > budget.maxSteps) return true;
    return budget.steps % 1_024 === 0 && budget.shouldStop();
  }

  #try(frame: Frame<State>, id: number): void {
    const state = this.#step(frame.state, id);
    if (state === undefined) return;
    const isPending = id >= this.#completedCount;
    const key = this.#model.stateKey(state);
    // A pending operation that changes nothing need not be placed.
    if (isPending && key === this.#model.stateKey(frame.state)) return;
    if (frame.stateBefore !== undefined) {
      const without = this.#step(frame.stateBefore, id);
      if (without !== undefined && this.#model.stateKey(without) === key) return;
    }
    this.#placed.add(id);
    const configuration = `${this.#placed.key()} ${key}`;
    if (this.#entered.has(configuration)) {
      this.#placed.remove(id);
      return;
    }
    this.#entered.add(configuration);
    this.#events.lift(id);
    this.#push(state, { id, before: frame.path }, isPending ? frame.state : undefined);
  }

  #step(state: State, id: number): State | undefined {
    const operation = this.#operationAt(id);
    return this.#model.step(state, operation.input, operation.output);
  }

  #push(state: State, path: Path | undefined, stateBefore: State | undefined): void {
    const candidates = this.#events.candidates();
    const frame: Frame<State> = { state, path, stateBefore, candidates, tried: 0 };
    this.#frames.push(frame);
    this.#noteFurthest(frame);
  }

  #goBack({ path }: Frame<State>): void {
    this.#frames.pop();
    if (path === undefined) return;
    this.#events.unlift(path.id);
    this.#placed.remove(path.id);
  }

  /**
   * Remembers the attempt whose first unexplained return is the latest; of several, the one that
   * has placed the most operations.
   */
  #noteFurthest(frame: Frame<State>): void {
    const blocked = this.#events.firstReturn();
    if (blocked === undefined) return;
    const time = this.#operationAt(blocked).returnTime ?? Number.POSITIVE_INFINITY;
    const count = this.#placed.placedCompleted;
    if (time < this.#furthestTime) return;
    if (time === this.#furthestTime && count <= this.#furthestCount) return;
    this.#furthestTime = time;
    this.#furthestCount = count;
    this.#furthest = { frame, blocked };
  }

  #report(): Furthest<State, Input, Output> {
    assert(this.#furthest !== undefined, "a search that fails was blocked somewhere");
    const { frame, blocked } = this.#furthest;
    return {
      order: this.#orderOf(frame.path),
      state: frame.state,
      blocked: this.#operationAt(blocked),
    };
  }

  #orderOf(last: Path | undefined): readonly Operation<Input, Output>[] {
    const order: Operation<Input, Output>[] = [];
    for (let path = last; path !== undefined; path = path.before) {
      order.push(this.#operationAt(path.id));
    }
    return order.reverse();
  }

  #operationAt(id: number): Operation<Input, Output> {
    const operation = this.#operations[id];
    assert(operation !== undefined, "operations are numbered from 0");
    return operation;
  }
}
