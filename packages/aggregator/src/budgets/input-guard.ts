import type { SeriesIndex } from "../series/series-index.ts";
import type { SeriesRef } from "../series/series-ref.ts";
import type { Budgets } from "./budgets.ts";

/** Beyond its share, a pool may have this many rows for each row that is still free. */
const rowsPerFreeRow = 4;
const sampledRows = 2_000;

/**
 * Keeps one pool from filling `--max-series` with the inputs of rules: it gets four fifths of what
 * the others leave. Nothing is counted until the table is that full; then a sample of its rows
 * tells whose they are.
 */
export class InputGuard {
  readonly #budgets: Budgets;
  #rows = new Map<string | undefined, number>();
  /** What `#rows` was counted for: the size of the table since then, and the budgets. */
  #counted = { size: -Infinity, epoch: 0, tick: 0 };

  constructor(budgets: Budgets) {
    this.#budgets = budgets;
  }

  /** Whether a new input series may have a row in `index`. */
  admits(series: SeriesRef, index: SeriesIndex): boolean {
    const budgets = this.#budgets;
    const maxRows = rowsPerFreeRow * (budgets.maxSeries - index.size);
    if (index.size < maxRows || !budgets.begin()) return true;
    const { size, epoch, tick } = this.#counted;
    if (size !== index.size || epoch !== budgets.epoch || tick !== budgets.ledger.tick)
      this.#count(index);
    const match = budgets.poolOf(series);
    const rows = this.#rows.get(match?.pool.key) ?? 0;
    const share = (match?.pool.settings?.share ?? 0) * budgets.ledger.held.fraction;
    if (match?.isEnforced === true && rows >= Math.max(maxRows, share)) {
      budgets.noteRejection(match.pool, series, 1);
      return false;
    }
    this.#rows.set(match?.pool.key, rows + 1);
    this.#counted.size += 1;
    return true;
  }

  #count(index: SeriesIndex): void {
    const { epoch, ledger } = this.#budgets;
    const step = Math.max(1, index.end / sampledRows);
    this.#counted = { size: index.size, epoch, tick: ledger.tick };
    this.#rows = new Map();
    for (let at = 0; at < index.end; at += step) {
      if (!index.has(Math.floor(at))) continue;
      const pool = this.#budgets.poolOf(index.read(Math.floor(at)))?.pool.key;
      this.#rows.set(pool, (this.#rows.get(pool) ?? 0) + step);
    }
  }
}
