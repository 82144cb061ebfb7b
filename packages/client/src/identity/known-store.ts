import type { ResponseHeader } from "@quorate/api";

/** Identifies a store and its revision. Every response header has both. */
export type StoreState = Pick<ResponseHeader, "clusterId" | "revision">;

/**
 * What the responses so far reveal about the store.
 *
 * The data of a store can be replaced while clients are running: wiped, or restored from an older
 * copy. For example, a client has seen revision 900 and the next response says 400. Either the
 * store was restored, or this member lags behind. A different cluster id means a different store
 * for certain.
 * @internal
 */
export class KnownStore {
  #state: StoreState = { clusterId: 0n, revision: 0 };

  /** The highest revision seen, of the first cluster that responded. */
  get state(): StoreState {
    return this.#state;
  }

  /** Records the header of a response, unless that is of another cluster. */
  note(header: StoreState | undefined): void {
    const known = this.#state;
    if (header === undefined || isOtherCluster(header, known)) return;
    const { clusterId, revision } = header;
    if (revision <= known.revision && known.clusterId !== 0n) return;
    this.#state = {
      clusterId: known.clusterId === 0n ? clusterId : known.clusterId,
      revision: Math.max(revision, known.revision),
    };
  }

  /** Starts over with the present store. */
  replace(state: StoreState): void {
    this.#state = state;
  }
}

/** Whether two responses certainly come from different clusters. */
export function isOtherCluster(one: StoreState, other: StoreState): boolean {
  return one.clusterId !== 0n && other.clusterId !== 0n && one.clusterId !== other.clusterId;
}

/** The header of a response, if it has one. */
export function headerOf(response: unknown): StoreState | undefined {
  return hasHeader(response) ? response.header : undefined;
}

function hasHeader(response: unknown): response is { readonly header: ResponseHeader | undefined } {
  return typeof response === "object" && response !== null && "header" in response;
}
