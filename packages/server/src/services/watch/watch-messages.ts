/**
 * Encodes the events of a watch response once for all watchers that get the same.
 *
 * Watchers of the same range get the same batch, and their responses differ only in the watcher's
 * id. So a response is a list of shared parts, which the transport copies straight into its frames.
 */
import { bytesSize, int64ExactSize, Writer } from "@quorate/api";
import type { WatchBatch } from "@quorate/mvcc";
import type { HeaderEncoder } from "../header.ts";

/** Shared by all watch streams of a server. The returned bytes must not be changed. */
// Hot: test/bench/questions/watch.ts.
export class WatchMessages {
  readonly #headers: HeaderEncoder;
  #batch: WatchBatch | undefined;
  /** All events of the batch as fields of a response. */
  #events: Uint8Array = new Uint8Array(0);

  constructor(headers: HeaderEncoder) {
    this.#headers = headers;
  }

  /**
   * The parts of the message with a batch for one watcher.
   *
   * @param idField - See {@link encodeIdField}.
   */
  compose(batch: WatchBatch, raftTerm: number, idField: Uint8Array): readonly Uint8Array[] {
    if (batch !== this.#batch) {
      this.#batch = batch;
      this.#events = encodeEvents(batch.events);
    }
    return [this.#headers.field(batch.revision, raftTerm), idField, this.#events];
  }
}

/** Field 2 of a `WatchResponse`; empty for id 0. */
export function encodeIdField(id: bigint): Uint8Array {
  if (id === 0n) return new Uint8Array(0);
  const writer = new Writer(1 + int64ExactSize(id));
  writer.byte(0x10);
  writer.varintExact(id);
  return writer.finish();
}

function encodeEvents(events: readonly Uint8Array[]): Uint8Array {
  let size = 0;
  for (const event of events) size += 1 + bytesSize(event.length);
  const writer = new Writer(size);
  for (const event of events) {
    writer.byte(0x5a);
    writer.view(event);
  }
  return writer.finish();
}
