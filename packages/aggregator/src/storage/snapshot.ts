import type { Aggregation } from "../aggregate/aggregation.ts";
import type { Output } from "../aggregate/output.ts";
import type { Binding } from "../aggregate/matching/binding.ts";
import type { Blocks } from "../series/interner.ts";
import type { TableImage } from "../series/series-table.ts";
import type { blockNames, SavedState } from "./saved-state.ts";

const blockBytes = 1024 * 1024;
/** The most outputs, bindings or histograms in one part of a snapshot. */
const partLength = 500;

/**
 * Takes a consistent snapshot of an aggregation while ingestion goes on. A block of series' states
 * or an output is copied when it is read, or just before it changes.
 *
 * Until all parts have been read, the caller must not close windows or forget series. It must
 * encode each part before it asks for the next.
 */
export function snapshotOf(
  aggregation: Aggregation,
  rest: Pick<Extract<SavedState, { part: "head" }>, "shardSet" | "receivedMillis" | "log">,
): Iterable<SavedState> {
  const { closed, tracker, binder } = aggregation;
  aggregation.bindings.pending.settleAll();
  const { beganMillis } = tracker;
  const standbys = aggregation.table.index.twins.image();
  const head = { part: "head", beganMillis, closed, standbys, ...rest } as const;
  const levels = aggregation.outputs.groups.flatMap((group) =>
    group.levels.map((outputs, level) => ({ level, outputs: [...outputs] })),
  );
  for (const { outputs } of levels) for (const output of outputs) output.markUnsaved();
  const bindings = aggregation.bindings.all;
  const table = aggregation.table.image();
  const typeExceptions = binder.types.exceptions;
  function* parts(): Generator<SavedState> {
    yield head;
    // What can change comes first, so that little of it is copied before it is read.
    yield* blockParts([["states", table.states]]);
    const places = new Map<Output, number>();
    for (const { level, outputs } of levels) {
      for (const part of partsOf(outputs)) {
        for (const output of part) places.set(output, places.size);
        yield { part: "outputs", level, outputs: part.map((output) => output.takeSaved()) };
      }
    }
    yield* bindingParts(bindings, places);
    yield* tableParts(table);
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
  history,
  histograms,
}: TableImage<Blocks, Blocks>): Generator<SavedState> {
  yield* blockParts([
    ["label-places", labels.places],
    ["row-places", rows.places],
    ["label-arena", blocksOf(labels.arena)],
    ["row-arena", blocksOf(rows.arena)],
    ["history", blocksOf(history.entries)],
  ]);
  for (const part of partsOf(histograms)) yield { part: "histograms", byRow: new Map(part) };
}

function* blockParts(
  arrays: readonly (readonly [(typeof blockNames)[number], Blocks])[],
): Generator<SavedState> {
  // Each block is copied: states may change before it is encoded.
  let block = new Uint8Array();
  for (const [name, { totalBytes, blocks }] of arrays) {
    for (const bytes of blocks) {
      if (block.length < bytes.length) block = new Uint8Array(bytes.length);
      block.set(bytes);
      yield { part: "block", name, totalBytes, bytes: block.subarray(0, bytes.length) };
    }
  }
}

function blocksOf({ buffer, byteOffset, byteLength: totalBytes }: ArrayBufferView): Blocks {
  function* blocks(): Generator<Uint8Array> {
    for (let at = 0; at < totalBytes; at += blockBytes)
      yield new Uint8Array(buffer, byteOffset + at, Math.min(blockBytes, totalBytes - at));
  }
  return { totalBytes, blocks: blocks() };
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
