/** Samples of one request that are thinned out, and may turn out to be the last of their series. */
export interface LeftOut {
  /** Differs from the ids of all others that are kept. */
  readonly id: number;
  readonly tenant: string;
  readonly prometheusUrl?: string | undefined;
  /** The interval of the thinning rule. A series without a sample for so long has fallen silent. */
  readonly intervalMillis: number;
  readonly samples: number;
  readonly hasStartTimes?: boolean | undefined;
  /** A remote-write request, compressed with Snappy. */
  readonly body: Uint8Array;
}

/** How an entry of the log changes the samples that are left out. */
export interface LeftOutChanges {
  readonly leftOut?: readonly LeftOut[] | undefined;
  /** The ids of those that are needed no more, since they or newer samples have been queued. */
  readonly settled?: readonly number[] | undefined;
}
