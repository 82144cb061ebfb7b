import { messageOf } from "@quorate/platform";
import type { NativeHistogram } from "@quorate/samples";
import { Aggregation, type AggregationOptions } from "../aggregate/aggregation.ts";
import type { Output } from "../aggregate/output.ts";
import { OutputSet } from "../aggregate/output-set.ts";
import { Binding } from "../aggregate/matching/binding.ts";
import { absent, reserve } from "../series/interner.ts";
import { SeriesState } from "../series/series-state.ts";
import { SeriesTable } from "../series/series-table.ts";
import { Migration } from "./migration.ts";
import type { blockNames, SavedState } from "./saved-state.ts";
import { StateFormatError } from "./state-format.ts";

type Part<Name> = Extract<SavedState, { readonly part: Name }>;

/**
 * Rebuilds an aggregation from the parts of a saved state, without matching any series against
 * rules.
 */
export class Restorer {
  readonly #options: AggregationOptions;
  readonly #outputSet = new OutputSet();
  readonly #outputs: Output[] = [];
  readonly #bindings = new Map<number, Binding>();
  readonly #blocks = new Map<string, { readonly bytes: Uint8Array; filled: number }>();
  readonly #histograms = new Map<number, NativeHistogram>();
  #head: Part<"head"> | undefined;
  #tail: Part<"tail"> | undefined;
  #migration: Migration | undefined;

  constructor(options: AggregationOptions) {
    this.#options = options;
  }

  get head(): Part<"head"> | undefined {
    return this.#head;
  }

  /** Adds the next part of the state. @throws {@link StateFormatError} */
  add(part: SavedState): void {
    checked(() => this.#add(part));
  }

  /**
   * Returns the aggregation, which is empty if no part was added. @throws {@link StateFormatError}
   */
  finish(): Aggregation {
    const aggregation = checked(() => this.#migration?.finish() ?? this.#finish());
    aggregation.tracker.beganMillis = this.#head?.beganMillis ?? Infinity;
    const standbys = this.#head?.standbys;
    if (standbys === undefined) aggregation.tracker.standbys.elect();
    else aggregation.table.index.twins.restore(standbys);
    return aggregation;
  }

  #add(part: SavedState): void {
    switch (part.part) {
      case "head":
        this.#head = part;
        for (const [windowMillis, closedMillis] of part.closed)
          this.#outputSet.scheduleOf(windowMillis).closedMillis = closedMillis;
        break;
      case "outputs":
        for (const saved of part.outputs) {
          const output = this.#outputSet.obtain(saved.plan, part.level);
          output.restore(saved);
          this.#outputs.push(output);
        }
        break;
      case "routes":
        for (const saved of part.bindings) {
          const outputs = saved.outputs.map(
            (place) => this.#outputs[place] ?? missing("an output"),
          );
          this.#bindings.set(saved.id, new Binding(saved.definition, outputs));
        }
        break;
      case "block": {
        const block = this.#blocks.get(part.name) ?? {
          bytes: roomyBytes(part.name, part.totalBytes),
          filled: 0,
        };
        this.#blocks.set(part.name, block);
        block.bytes.set(part.bytes, block.filled);
        block.filled += part.bytes.length;
        break;
      }
      case "histograms":
        for (const [row, histogram] of part.byRow) this.#histograms.set(row, histogram);
        break;
      case "tail":
        this.#tail = part;
        break;
      case "format-1":
        this.#migration ??= new Migration(this.#options, this.#outputSet);
        this.#migration.add(part.old);
    }
  }

  #finish(): Aggregation {
    const isEmpty = this.#outputs.length === 0 && this.#blocks.size === 0;
    if (this.#tail === undefined && !isEmpty) missing("its last record");
    const bytesOf = (name: (typeof blockNames)[number]): Uint8Array => {
      const { bytes, filled } = this.#blocks.get(name) ?? { bytes: new Uint8Array(), filled: 0 };
      return filled === bytes.length ? bytes : missing(`a part of "${name}"`);
    };
    const table = new SeriesTable({
      labels: {
        arena: bytesOf("label-arena"),
        places: new Int32Array(bytesOf("label-places").buffer),
      },
      rows: { arena: bytesOf("row-arena"), places: new Int32Array(bytesOf("row-places").buffer) },
      states: bytesOf("states"),
      history: { entries: bytesOf("history"), next: this.#tail?.historyNext ?? 0 },
      hints: this.#tail?.hints,
      histograms: this.#histograms,
    });
    const aggregation = new Aggregation(this.#options, { table, outputs: this.#outputSet });
    aggregation.binder.types.restore(this.#tail?.typeExceptions ?? []);
    const state = new SeriesState();
    for (let row = 0; row < table.index.end; row++) {
      if (!table.index.has(row)) continue;
      const binding =
        this.#bindings.get(table.states.read(row, state).owner) ?? missing("a binding");
      table.states.write(row, state, aggregation.bindings.move(absent, binding));
    }
    return aggregation;
  }
}

/** The arrays that the table takes over get room to grow, so that the next series copies none. */
function roomyBytes(name: string, sizeBytes: number): Uint8Array {
  if (name.endsWith("-places")) return new Uint8Array(sizeBytes);
  return new Uint8Array(reserve(sizeBytes), 0, sizeBytes);
}

function checked<T>(restore: () => T): T {
  try {
    return restore();
  } catch (cause) {
    throw new StateFormatError(`Cannot restore the state: ${messageOf(cause)}`, { cause });
  }
}

function missing(what: string): never {
  throw new TypeError(`${what} is missing`);
}
