import type { RangeRequest } from "@quorate/api";
import { keyFromBytes, type Key } from "@quorate/mvcc";
import type { ServiceContext } from "../service-context.ts";

/** Shorter responses are made as quickly as they are found. */
const minBytes = 4 * 1024;
const maxBytes = 4 * 1024 * 1024;

/** A response without its header. */
export interface ReadList {
  readonly chunks: readonly Uint8Array[];
  /** How many keys are in it. */
  readonly pairs: number;
}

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
  /** The kept lists, by the bytes of their request. */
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

  /** Keeps what was read at the current revision. */
  keep(bytes: Key, { chunks, pairs }: ReadList): void {
    const size = chunks.reduce((sum, { length }) => sum + length, bytes.length);
    if (size < minBytes || size > maxBytes) return;
    if (this.#bytes + size > maxBytes) {
      this.#lists.clear();
      this.#bytes = 0;
    }
    const { currentRevision: revision, compactRevision } = this.#context.member.state.store;
    this.#bytes += size - (this.#lists.get(bytes)?.size ?? 0);
    this.#lists.set(bytes, { chunks, pairs, size, revision, compactRevision });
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
    const isSame =
      revision > 0 || store.isUnchangedSince(list.revision, begin, end, 2 * list.pairs);
    if (isSame) list.revision = store.currentRevision;
    return isSame;
  }
}
