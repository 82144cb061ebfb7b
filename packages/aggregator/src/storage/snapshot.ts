import type { Aggregation } from "../aggregate/aggregation.ts";
import type { Output } from "../aggregate/output.ts";
import type { Binding } from "../aggregate/matching/binding.ts";
import type { TableImage } from "../series/series-table.ts";
import { free } from "../series/short-lived.ts";
import { blockNames, type SavedState } from "./saved-state.ts";

const blockBytes = 1024 * 1024;
/** The most outputs, bindings or histograms in one part of a snapshot. */
const partLength = 2_000;

/**
 * Takes a consistent snapshot of an aggregation while ingestion goes on. The table's arrays are copied
 * at once; an output is copied when it is read, or just before it changes.
 *
 * Until all parts have been read, the caller must not close windows or forget series. It must encode
 * each part before it asks for the next.
 */
export function snapshotOf(
  aggregation: Aggregation,
  rest: Pick<Extract<SavedState, { part: "head" }>, "shardSet" | "receivedMillis" | "log">,
): Iterable<SavedState> {
  const { closed, tracker, binder } = aggregation;
  aggregation.bindings.pending.settleAll();
  const head = { part: "head", beganMillis: tracker.beganMillis, closed, ...rest } as const;
  const levels = aggregation.outputs.groups.flatMap((group) =>
    group.levels.map((outputs, level) => ({ level, outputs: [...outputs] })),
  );
  for (const { outputs } of levels) for (const output of outputs) output.markUnsaved();
  const bindings = aggregation.bindings.all;
  const table = aggregation.table.image();
  const typeExceptions = binder.types.exceptions;
  function* parts(): Generator<SavedState> {
    yield head;
    yield* tableParts(table);
    const places = new Map<Output, number>();
    for (const { level, outputs } of levels) {
      for (const part of partsOf(outputs)) {
        for (const output of part) places.set(output, places.size);
        yield { part: "outputs", level, outputs: part.map((output) => output.takeSaved()) };
      }
    }
    yield* bindingParts(bindings, places);
    yield { part: "tail", historyNext: table.history.next, typeExceptions, hints: table.hints };
  }
  return parts();
}

function* bindingParts(
  bindings: readonly (Binding | undefined)[],
  places: ReadonlyMap<Output, number>,
): Generator<SavedState> {
  for (const part of partsOf(bindings.entries())) {
    const saved = part.flatMap(([id, binding]) => {
      if (binding === undefined) return [];
      const outputs = binding.outputs.map((output) => places.get(output) ?? -1);
      return [{ id, definition: binding, outputs }];
    });
    yield { part: "routes", bindings: saved };
  }
}

function* tableParts({
  labels,
  rows,
  states,
  history,
  histograms,
}: TableImage): Generator<SavedState> {
  const arrays = {
    "label-arena": labels.arena,
    "label-places": labels.places,
    "row-arena": rows.arena,
    "row-places": rows.places,
    states,
    history: history.entries,
  };
  // V8 reads a short-lived buffer six times more slowly, so each block is copied before its checksum is made.
  let block = new Uint8Array();
  for (const name of blockNames) {
    const { buffer, byteOffset, byteLength: totalBytes } = arrays[name];
    for (let at = 0; at < totalBytes; at += blockBytes) {
      const bytes = new Uint8Array(buffer, byteOffset + at, Math.min(blockBytes, totalBytes - at));
      if (block.length < bytes.length) block = new Uint8Array(bytes.length);
      block.set(bytes);
      yield { part: "block", name, totalBytes, bytes: block.subarray(0, bytes.length) };
    }
    free(buffer);
  }
  for (const part of partsOf(histograms)) yield { part: "histograms", byRow: new Map(part) };
}

/** Splits items into parts small enough to encode without blocking the event loop for long. */
function* partsOf<T>(items: Iterable<T>): Generator<readonly T[]> {
  let part: T[] = [];
  for (const item of items) {
    if (part.push(item) < partLength) continue;
    yield part;
    part = [];
  }
  if (part.length > 0) yield part;
}
