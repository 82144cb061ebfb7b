import type { RangeRequest } from "@quorate/api";
import { keyFromBytes, type Key } from "@quorate/mvcc";
import type { ServiceContext } from "../service-context.ts";
import { type ReadList, scannedKeysPerSlice } from "./range-slices.ts";

/** Shorter responses are made as quickly as they are found. */
const minBytes = 4 * 1024;
const maxBytes = 4 * 1024 * 1024;

/** When a list was read. */
interface KeptList extends ReadList {
  readonly size: number;
  revision: number;
  readonly compactRevision: number;
}

/**
 * Lists that were read and encoded, for as long as nothing in their ranges is written. Many clients
 * often ask for the same one: all instances of a service that poll a catalogue, or all that connect
 * again after an outage.
 */
export class SharedLists {
  readonly #context: ServiceContext;
  /** The kept lists, by the bytes of their request; the oldest first. */
  readonly #lists = new Map<Key, KeptList>();
  #bytes = 0;

  constructor(context: ServiceContext) {
    this.#context = context;
  }

  /** What follows the header in the response to such a request, if it would be the same now. */
  find(bytes: Key, request: RangeRequest): readonly Uint8Array[] | undefined {
    const list = this.#lists.get(bytes);
    if (list === undefined || !this.#isCurrent(list, request)) return undefined;
    // To metrics it is a range like any other.
    this.#context.member.state.store.counters.rangeTotal += 1;
    return list.chunks;
  }

  /** Keeps a list in place of the one before, and of the oldest others if it needs their room. */
  keep(bytes: Key, { chunks, pairs, revision }: ReadList): void {
    const size = chunks.reduce((sum, { length }) => sum + length, bytes.length);
    if (size < minBytes || size > maxBytes) return;
    this.#drop(bytes);
    for (const oldest of this.#lists.keys()) {
      if (this.#bytes + size <= maxBytes) break;
      this.#drop(oldest);
    }
    // It is not above the list's revision, or the last slice would have failed.
    const { compactRevision } = this.#context.member.state.store;
    this.#bytes += size;
    this.#lists.set(bytes, { chunks, pairs, size, revision, compactRevision });
  }

  #drop(bytes: Key): void {
    this.#bytes -= this.#lists.get(bytes)?.size ?? 0;
    this.#lists.delete(bytes);
  }

  #isCurrent(list: KeptList, { key, rangeEnd, revision }: RangeRequest): boolean {
    const { isRestoring, state } = this.#context.member;
    const { store } = state;
    // A compaction removes the traces of deleted keys.
    if (isRestoring || list.compactRevision !== store.compactRevision) return false;
    if (list.revision === store.currentRevision) return true;
    const begin = keyFromBytes(key);
    const end = keyFromBytes(rangeEnd);
    // Looking is cheap beside reading, but not when a page is a small part of its range.
    const maxKeys = Math.min(2 * list.pairs, scannedKeysPerSlice);
    const isSame = revision > 0 || store.isUnchangedSince(list.revision, begin, end, maxKeys);
    if (isSame) list.revision = store.currentRevision;
    return isSame;
  }
}
