/** Some of the series that budgets have admitted, as they are saved and sent to other instances. */
export interface SavedPlaces {
  readonly part: "places";
  /** The pools that the copy covers, also those without places. Only its first part lists them. */
  readonly pools: readonly { readonly budget: string; readonly value: string }[];
  /**
   * Little-endian places as in `budgets/places.ts`, with positions in `pools` and ticks from now.
   */
  readonly records: Uint8Array;
}
