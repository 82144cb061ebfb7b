import type { NativeHistogram } from "@quorate/samples";
import type { SavedOutput } from "../aggregate/output.ts";
import type { Flush } from "../model/flush.ts";
import type { LeftOut } from "../model/left-out.ts";
import type { SavedPlaces } from "../model/saved-places.ts";
import type { BindingDefinition } from "../aggregate/matching/binding.ts";
import type { TypeException } from "../aggregate/matching/series-type.ts";
import type { Config, Position, Sending, Sent } from "./entry.ts";
import type { OldPart } from "./format-1.ts";
import type { SavedDeliveries } from "./saved-senders.ts";

/**
 * One part of a saved aggregation, as plain data. Outputs come before the bindings (`routes`) that
 * use them.
 */
export type SavedState =
  | {
      readonly part: "head";
      readonly beganMillis: number;
      /** Each window length, with the time up to which its windows are closed. */
      readonly closed: readonly (readonly [windowMillis: number, closedMillis: number])[];
      /** The shard set that the state belongs to; undefined if it belongs to none. */
      readonly shardSet?: number | undefined;
      /** When the instance last ingested samples. */
      readonly receivedMillis?: number | undefined;
      /** The state of the log; absent in formats 1 to 3. */
      readonly log?: SavedLog | undefined;
      /** A bit for each row that stands by for a twin; absent in states of 0.6.0 and earlier. */
      readonly standbys?: Uint8Array | undefined;
    }
  | { readonly part: "outputs"; readonly level: number; readonly outputs: readonly SavedOutput[] }
  | { readonly part: "routes"; readonly bindings: readonly SavedBinding[] }
  /** The next chunk of one of the series table's arrays. Their numbers are little-endian. */
  | {
      readonly part: "block";
      readonly name: (typeof blockNames)[number];
      readonly totalBytes: number;
      readonly bytes: Uint8Array;
    }
  | { readonly part: "histograms"; readonly byRow: ReadonlyMap<number, NativeHistogram> }
  | {
      readonly part: "tail";
      readonly historyNext: number;
      readonly typeExceptions: readonly TypeException[];
      /**
       * The hash of each row's series, which speeds up the journal's replay; absent in earlier
       * releases.
       */
      readonly hints?: Uint8Array | undefined;
    }
  /**
   * A record of the older checkpoint format 1. Such a checkpoint has only a head and these records.
   */
  | { readonly part: "format-1"; readonly old: OldPart };

/** What a checkpoint holds beside the aggregation. Its position is that of the last entry in it. */
export interface SavedLog extends Position {
  /** Names this copy of the log. A replica that loses or replaces its state gets another name. */
  readonly replica: string;
  readonly config: Config | undefined;
  readonly isDivided: boolean;
  /**
   * Results up to this time were computed for another shard set, and may have series that this one
   * does not own.
   */
  readonly inheritedMillis: number;
  /** The end of the last flush that each receiver has, by `progressId`. */
  readonly sent: ReadonlyMap<string, number>;
  /** The progress beyond `sent` that leaves out series which have moved; see `gated-queue.ts`. */
  readonly ahead: readonly Sent[];
  readonly sending: readonly Sending[];
  /**
   * The last batch of StatsD lines from each replica, and the replica whose copies of lines count.
   */
  readonly serials: ReadonlyMap<string, number>;
  readonly entrance: string | undefined;
  /** What the requests have shown of their senders; absent in earlier releases. */
  readonly deliveries: SavedDeliveries | undefined;
}

/**
 * One part of a checkpoint, or of a state transfer to a replica, which adds the flushes that are
 * still queued.
 */
export type TransferredState =
  | SavedState
  | SavedPlaces
  | { readonly part: "types"; readonly types: readonly TypeException[] }
  | SavedOrder
  /**
   * One request of a queued flush. `hasMore` says that further requests of the same flush follow.
   */
  | { readonly part: "results"; readonly results: Flush; readonly hasMore: boolean }
  /** A keep-alive, sent while the state is not ready, so that the replica does not time out. */
  | { readonly part: "waiting" };

/** Some entries of the table of `series-order.ts`. The checkpoints of 0.3.0 have none. */
export interface SavedOrder {
  readonly part: "order";
  readonly seed: number;
  readonly entries: Uint8Array;
  /** Samples that are thinned out, in a part without entries, which earlier releases can read. */
  readonly leftOut?: LeftOut | undefined;
}

/** A binding (the outputs that an input series goes into) as plain data. */
export interface SavedBinding {
  readonly definition: BindingDefinition;
  /** The id by which rows of the series table refer to this binding. */
  readonly id: number;
  /** The binding's outputs, as indexes into all saved outputs in their order. */
  readonly outputs: readonly number[];
}

/**
 * The arrays of the series table, in saved order. Those that a snapshot copies come first, to free
 * them early.
 */
export const blockNames = [
  "states",
  "row-places",
  "label-places",
  "label-arena",
  "row-arena",
  "history",
] as const;
