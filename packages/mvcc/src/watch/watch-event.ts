import { varintSize, writeVarint } from "@quorate/encoding";
import type { Memory } from "@quorate/platform";
import { encodeDeletedKeyValue } from "../key-value.ts";
import type { Key } from "../key.ts";

/**
 * One change of one key. Its `mvccpb.Event` wire form is encoded when the first watcher needs it
 * and then shared by all: at most once without and once with the previous pair.
 */
export class WatchEvent {
  readonly key: Key;
  readonly main: number;
  readonly isTombstone: boolean;
  /** What there was no memory for: the previous pair, or the events of its revision. */
  refused: "previous" | "revision" | undefined;
  /** Stored bytes; for a tombstone only the key. */
  readonly #row: Uint8Array;
  /** Whether the change created the key, so that there is no previous pair. */
  readonly #isCreation: boolean;
  #previous: Uint8Array | undefined;
  #plain: Uint8Array | undefined;
  #withPrevious: Uint8Array | undefined;

  constructor(key: Key, main: number, row: Uint8Array, isTombstone: boolean, isCreation: boolean) {
    this.key = key;
    this.main = main;
    this.isTombstone = isTombstone;
    this.#row = row;
    this.#isCreation = isCreation;
  }

  /** The approximate length of the wire form, in bytes. */
  get sizeBytes(): number {
    return this.#row.length + (this.#previous?.length ?? 0);
  }

  /** The wire form; shared, must not be changed. */
  plain(): Uint8Array {
    return (this.#plain ??= encodeEvent(this.#keyValue(), this.isTombstone, undefined));
  }

  /**
   * Looks up the previous pair for {@link WatchEvent.withPrevious}. Call it when the change
   * happens: a compaction may remove the pair before the event is delivered.
   */
  findPrevious(previousOf: PreviousLookup): void {
    if (this.#isCreation) return;
    const previous = this.#previous ?? previousOf(this.key, this.main);
    if (previous === "refused") this.refused = "previous";
    else this.#previous = previous;
  }

  /** The wire form with the previous pair, if there was one; shared, must not be changed. */
  withPrevious(): Uint8Array {
    if (this.#previous === undefined) return this.plain();
    this.#withPrevious ??= encodeEvent(this.#keyValue(), this.isTombstone, this.#previous);
    return this.#withPrevious;
  }

  #keyValue(): Uint8Array {
    return this.isTombstone ? encodeDeletedKeyValue(this.key, this.main) : this.#row;
  }
}

/**
 * Whether so many events can still be encoded and sent. Call it for each one more; it seldom looks.
 */
export function hasRoomForEvents(memory: Memory, count: number): boolean {
  const bytes = count * 400;
  return count % 16_384 !== 0 || memory.room(bytes, "objects") >= bytes;
}

/** Stored bytes of a key just before a revision; undefined if there were none or they are gone. */
export type PreviousLookup = (key: Key, main: number) => Uint8Array | "refused" | undefined;

const typeTag = 0x08;
const deleteType = 1;
const keyValueTag = 0x12;
const previousTag = 0x1a;

function encodeEvent(
  keyValue: Uint8Array,
  isTombstone: boolean,
  previous: Uint8Array | undefined,
): Uint8Array {
  let size = (isTombstone ? 2 : 0) + 1 + varintSize(keyValue.length) + keyValue.length;
  if (previous !== undefined) size += 1 + varintSize(previous.length) + previous.length;
  const target = Buffer.allocUnsafe(size);
  let at = 0;
  if (isTombstone) {
    target[at++] = typeTag;
    target[at++] = deleteType;
  }
  target[at++] = keyValueTag;
  at = writeVarint(target, at, keyValue.length);
  target.set(keyValue, at);
  at += keyValue.length;
  if (previous !== undefined) {
    target[at++] = previousTag;
    at = writeVarint(target, at, previous.length);
    target.set(previous, at);
  }
  return target;
}
