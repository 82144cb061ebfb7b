import type { ProgramReport } from "@quorate/client";

/** The JSON body of a router's `GET /status`. */
export interface RouterStatus {
  readonly id: string;
  readonly role: "router";
  /** Why the router accepts no samples at all. */
  readonly problem?: string | undefined;
  readonly placementVersion: number | null;
  /**
   * How long the store has been silent, while the router accepts samples with the rules from
   * before.
   */
  readonly oldRulesSeconds?: number | undefined;
  /** Number of samples in the requests that it has confirmed. */
  readonly samples: number;
  readonly routes: readonly RouteStatus[];
  /** The shard sets of which no replica takes samples, each with the reasons. */
  readonly warnings: readonly string[];
  readonly program?: ProgramReport;
}

/** The state of a router's connection to one instance. Counts are since the router started. */
export interface RouteStatus {
  readonly id: string;
  /** The instance's URL, without user and password. */
  readonly url: string;
  readonly shardSet: number;
  /** Why the instance has not confirmed the last part. */
  readonly problem?: string | undefined;
  readonly isLeading: boolean;
  readonly sentSamples: number;
}
