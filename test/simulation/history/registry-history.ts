/** What observers of a registry saw. */

/** An instance as far as observers compare it. */
export interface SeenInstance {
  /** latin1 of the row's key. */
  readonly key: string;
  readonly address: string;
  readonly leaseId: bigint;
}

/** One event of a registry watch. */
export interface RegistryEvent {
  readonly kind: "snapshot" | "up" | "changed" | "down";
  readonly revision: number;
  readonly instances: readonly SeenInstance[];
}

/** Something that must come true once all is well again. */
export interface Expected {
  readonly askedMillis: number;
  /** The time at which it came true; undefined if it never did. */
  readonly reachedMillis: number | undefined;
  readonly withinMillis: number;
}

/** A service that registered once, under an id that nobody else uses: its row must be back. */
export interface KeptService extends Expected {
  readonly key: string;
  /** What its registration said of itself in the end. */
  readonly state: string;
}

/** The whole life of one observer. */
export interface RegistryObserver {
  readonly name: string;
  /** Prefix of the rows that it follows. */
  readonly prefix: string;
  readonly events: readonly RegistryEvent[];
  /**
   * A row that was written after all others had settled: from when on, and when the observer had
   * it. Undefined when the run ended before.
   */
  readonly last: (Expected & { readonly revision: number }) | undefined;
}
