import type { NativeHistogram } from "@quorate/samples";
import type { SavedOutput } from "../aggregate/output.ts";
import type { Flush } from "../model/flush.ts";
import type { BindingDefinition } from "../aggregate/matching/binding.ts";
import type { TypeException } from "../aggregate/matching/series-type.ts";
import type { OldPart } from "./format-1.ts";

/** What an aggregation consists of, in parts of plain data. Outputs come before routes. */
export type SavedState =
  | {
      readonly part: "head";
      readonly beganMillis: number;
      /** Length of windows, and up to where those are closed. */
      readonly closed: readonly (readonly [windowMillis: number, closedMillis: number])[];
      /** Whose results it goes on with; undefined for those of none. */
      readonly shardSet?: number | undefined;
      /** When it last took samples. */
      readonly receivedMillis?: number | undefined;
    }
  | { readonly part: "outputs"; readonly level: number; readonly outputs: readonly SavedOutput[] }
  | { readonly part: "routes"; readonly bindings: readonly SavedBinding[] }
  /** The next bytes of one of the table's arrays, whose numbers are little-endian. */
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
    }
  /** In place of all but the head. */
  | { readonly part: "format-1"; readonly old: OldPart };

/** What another instance needs to take the place of this one. */
export type TransferredState =
  | SavedState
  /** One request of a closed window that no receiver has accepted yet; it may have more. */
  | { readonly part: "results"; readonly results: Flush; readonly hasMore: boolean }
  /** Nothing yet. Whoever waits for the state knows by it that the connection is sound. */
  | { readonly part: "waiting" };

/** A route as plain data. */
export interface SavedBinding {
  readonly definition: BindingDefinition;
  /** What rows call it. */
  readonly id: number;
  /** By their places in the state. */
  readonly outputs: readonly number[];
}

/** The arrays of a table of series. Those that a snapshot has to copy come first, and are freed soonest. */
export const blockNames = [
  "states",
  "row-places",
  "label-places",
  "label-arena",
  "row-arena",
  "history",
] as const;
