/** Reads queued results back, for the rare cases in which their values matter. */
import { type NativeHistogram, readInput, type SeriesKey } from "@quorate/samples";
import type { Destination } from "./destination.ts";
import { decodeQueued, plainBody } from "./queued-request.ts";

/** One series of a flush, with its samples in the order of time. */
export interface QueuedSeries {
  readonly key: SeriesKey;
  readonly destination: Destination;
  readonly samples: (readonly [atMillis: number, value: number | NativeHistogram])[];
}

export function* seriesIn(requests: readonly Uint8Array[]): Generator<QueuedSeries> {
  for (const request of requests.map(decodeQueued)) {
    const { destination } = request;
    const found: QueuedSeries[] = [];
    const add = (atMillis: number, value: number | NativeHistogram): void =>
      void found.at(-1)?.samples.push([atMillis, value]);
    readInput(
      { format: "prometheus-1", source: "", receivedMillis: 0, bytes: plainBody(request) },
      {
        series: (key) => void found.push({ key, destination, samples: [] }),
        sample: add,
        histogram: add,
      },
      { isConfirmed: true },
    );
    yield* found;
  }
}
