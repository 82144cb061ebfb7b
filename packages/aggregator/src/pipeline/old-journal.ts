/** Replays the journals of formats 1 to 3, whose entries say what to do but hold no results. */
import { assertNever } from "@quorate/encoding";
import { type Input, readBatch, readInput, rereadBatch, type SeriesKey } from "@quorate/samples";
import { gateResults } from "../budgets/gates.ts";
import { absent } from "../series/interner.ts";
import { SeriesRef } from "../series/series-ref.ts";
import { RemoteWriteFlushBuilder } from "../storage/remote-write-flush-builder.ts";
import { type OldEntry, uncompress } from "../storage/state-format.ts";
import type { StateMachine } from "./state-machine.ts";

/**
 * @param lastValues - The last value of each series without a row, which the entries of one journal
 *   share.
 */
export async function redoOldEntry(
  state: StateMachine,
  entry: OldEntry,
  lastValues: Map<SeriesKey, number>,
): Promise<void> {
  const { aggregation } = state;
  state.guessTypes(true);
  switch (entry.kind) {
    case "batch":
      state.receivedMillis = entry.receivedMillis;
      return void state.ingest(rereadBatch(uncompress(entry.compressed)), entry);
    case "input":
      return redoInput(state, entry.input, lastValues);
    case "close": {
      const { windowMillis } = entry;
      for (let endMillis; (endMillis = aggregation.nextEnd(windowMillis, entry.endMillis));) {
        const builder = new RemoteWriteFlushBuilder({ windowMillis, endMillis });
        const emit = gateResults(state.budgets, builder.add.bind(builder));
        Array.from(aggregation.prepareClose(windowMillis, endMillis));
        Array.from(aggregation.close(windowMillis, endMillis, emit));
        const flush = builder.finish();
        // The queue keeps its own flush of that window, if it has one.
        if (flush.samples > 0) await state.queue.push(flush);
      }
      return;
    }
    case "totals": {
      const schedule = aggregation.outputs.scheduleOf(entry.windowMillis);
      if (schedule.groups.length === 0) schedule.closedMillis = entry.closedMillis;
      for (const { level, totals } of entry.outputs)
        aggregation.outputs.obtain(totals.plan, level).adopt(totals);
      return aggregation.noteClosed();
    }
    case "forget":
      return void Array.from(aggregation.forget(entry.closedMillis));
    default:
      assertNever(entry);
  }
}

/**
 * The writer of format 1 knew the last value of every series. So the totals that it has sent have a
 * counter's increase across the cut-over of a new rule, and the replay must add that too.
 */
export function redoInput(
  state: Pick<StateMachine, "aggregation" | "ingest">,
  input: Input,
  lastValues: Map<SeriesKey, number>,
): void {
  const { table, bindings } = state.aggregation;
  const rowOf = (key: SeriesKey): number => table.index.find(SeriesRef.of(key));
  const unknown: (readonly [key: SeriesKey, atMillis: number, value: number])[] = [];
  let current: SeriesKey | undefined;
  const sink = {
    series: (key: SeriesKey) => void (current = rowOf(key) === absent ? key : undefined),
    sample: (atMillis: number, value: number): void => {
      if (current !== undefined && Number.isFinite(value)) unknown.push([current, atMillis, value]);
    },
    histogram: () => undefined,
  };
  readInput(input, sink, { isConfirmed: true });
  const { format, receivedMillis } = input;
  const arrival = { tenant: "", receivedMillis, canRepeat: format !== "statsd" };
  state.ingest(readBatch(input, { isConfirmed: true }), arrival);
  for (const [key, atMillis, value] of unknown) {
    const row = rowOf(key);
    const last = lastValues.get(key);
    const binding = row === absent ? undefined : bindings.get(table.states.ownerAt(row));
    if (binding === undefined || atMillis < binding.fromMillis) lastValues.set(key, value);
    else if (lastValues.delete(key) && last !== undefined && binding.type === "counter")
      for (const output of binding.outputs)
        if (output.consumes === "increase" && atMillis >= output.closedMillis)
          output
            .windowAt(atMillis)
            .accumulator.add(value < last ? value : value - last, 1, row, atMillis);
  }
}
