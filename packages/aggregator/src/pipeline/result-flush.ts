/** Makes the flush of a closed window, from the results that have a place in their budgets. */
import type { Emit } from "../aggregate/aggregation.ts";
import { isCompanion } from "../aggregate/companions.ts";
import { gateCompanions, gateResults } from "../budgets/gates.ts";
import type { Flush, FlushWindow } from "../model/flush.ts";
import { decodeQueued, encodeQueued } from "../model/queued-request.ts";
import { RemoteWriteFlushBuilder } from "../storage/remote-write-flush-builder.ts";
import type { StateMachine } from "./state-machine.ts";

/** The fields of the entry `done`. */
interface Flushed {
  readonly results: Flush | undefined;
  readonly refused: readonly Uint8Array[] | undefined;
}

/** Companions come last, so that they take no place from another result. */
export function* flushOf(
  state: Pick<StateMachine, "budgets" | "results">,
  window: FlushWindow,
): Generator<undefined, Flushed> {
  const main = new RemoteWriteFlushBuilder(window);
  const admitted = new RemoteWriteFlushBuilder(window);
  const refused = new RemoteWriteFlushBuilder(window);
  const emit = gateResults(state.budgets, main.add.bind(main));
  const companions: Parameters<Emit>[] = [];
  yield* state.results((key, atMillis, value, plan, startMillis) => {
    if (isCompanion(key, plan)) companions.push([key, atMillis, value, plan]);
    else emit(key, atMillis, value, plan, startMillis);
  });
  yield* gateCompanions(state.budgets, companions, {
    emit: admitted.add.bind(admitted),
    refuse: refused.add.bind(refused),
  });
  const first = main.finish();
  const last = admitted.finish();
  const marked = last.requests.map((bytes) =>
    encodeQueued({ ...decodeQueued(bytes), areCompanions: true }),
  );
  const withoutRoom = refused.finish().requests;
  const samples = first.samples + last.samples;
  const requests = [...first.requests, ...marked];
  return {
    results: samples === 0 ? undefined : { ...window, requests, samples },
    refused: withoutRoom.length === 0 ? undefined : withoutRoom,
  };
}
