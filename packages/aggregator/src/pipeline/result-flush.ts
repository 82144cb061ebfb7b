/** Makes the flush of a closed window, from the results that have a place in their budgets. */
import type { Emit } from "../aggregate/aggregation.ts";
import { isCompanion } from "../aggregate/companions.ts";
import { gateCompanions, gateResults } from "../budgets/gates.ts";
import type { Flush, FlushWindow } from "../model/flush.ts";
import {
  compressedBody,
  decodeQueued,
  encodeQueued,
  extrasOf,
  samplesOf,
} from "../model/queued-request.ts";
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
  const withoutRoom = refused.finish().requests;
  const samples = first.samples + last.samples;
  const requests = [
    ...(yield* compressAll(first.requests)),
    ...(yield* compressAll(last.requests, true)),
  ];
  return {
    results: samples === 0 ? undefined : { ...window, requests, samples },
    refused: withoutRoom.length === 0 ? undefined : withoutRoom,
  };
}

/**
 * A flush is one entry of the log, which is copied, checked and written without a pause. So it must
 * be small.
 */
function* compressAll(
  requests: readonly Uint8Array[],
  areCompanions?: true,
): Generator<undefined, readonly Uint8Array[]> {
  const compressed: Uint8Array[] = [];
  for (const bytes of requests) {
    if (compressed.length > 0) yield;
    const request = decodeQueued(bytes);
    const envelope = { samples: samplesOf(request), extras: extrasOf(request), areCompanions };
    const body = compressedBody(request);
    compressed.push(encodeQueued({ ...request, ...envelope, isCompressed: true, body }));
  }
  return compressed;
}
