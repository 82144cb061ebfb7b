/** Replays the journals of formats 1 to 3, whose entries say what to do but hold no results. */
import { assertNever } from "@quorate/encoding";
import { readBatch, rereadBatch } from "@quorate/samples";
import { gateResults } from "../budgets/gates.ts";
import { RemoteWriteFlushBuilder } from "../storage/remote-write-flush-builder.ts";
import { type OldEntry, uncompress } from "../storage/state-format.ts";
import type { StateMachine } from "./state-machine.ts";

export async function redoOldEntry(state: StateMachine, entry: OldEntry): Promise<void> {
  const { aggregation } = state;
  switch (entry.kind) {
    case "batch":
      state.receivedMillis = entry.receivedMillis;
      return void state.ingest(rereadBatch(uncompress(entry.compressed)), entry);
    case "input": {
      const { format, receivedMillis } = entry.input;
      const arrival = { tenant: "", receivedMillis, canRepeat: format !== "statsd" };
      return void state.ingest(readBatch(entry.input, { isConfirmed: true }), arrival);
    }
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
